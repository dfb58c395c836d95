import { randomBytes } from 'node:crypto';
import type { Job } from '../../base/async/job.ts';
import { systemClock } from '../../base/time/clock.ts';
import { AuditWorker } from '../../backend/distributed/audit/audit_worker.ts';
import { EngineContentIndex } from '../../backend/distributed/content_index.ts';
import type { DistributedDataStore } from '../../backend/distributed/data_store.ts';
import type { MemberRegistry } from '../../backend/distributed/members/member_registry.ts';
import { finishEmptying } from '../../backend/distributed/members/members.ts';
import { NodeLineage } from '../../backend/distributed/audit/node_lineage.ts';
import { OrphanAudit } from '../../backend/distributed/audit/orphan_audit.ts';
import { Pace } from '../../base/async/pace.ts';
import { defaultTiming } from '../../backend/distributed/ports.ts';
import { Rebalancer } from '../../backend/distributed/rebalance/rebalancer.ts';
import { RemovalQueue } from '../../backend/distributed/audit/removal_queue.ts';
import { RepairCleanup } from '../../backend/distributed/repair/repair_cleanup.ts';
import { RepairScanner } from '../../backend/distributed/repair/repair_scanner.ts';
import { RepairWorker } from '../../backend/distributed/repair_worker.ts';
import { RetiredSweep } from '../../backend/distributed/audit/retired_sweep.ts';
import { Spreader } from '../../backend/distributed/rebalance/spreader.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { Lineage } from '../../backend/state/lineage.ts';
import { SharedPace } from '../../backend/jobs/shared_pace.ts';
import type { Config } from '../config/config.ts';
import { rateOr } from '../config/units.ts';
import type { ProcessContext } from '../process/context.ts';
import type { LiveNodes } from './live_nodes.ts';

/** Number of metadata rows per second that the jobs which move shards read. */
const scannedRowsPerSecond = 2000;
/** Lowest number of shards per second that the audit checks, in the whole cluster. */
const auditedShardsPerSecond = 5000;
/**
 * Maximum pause between two runs of the audit worker. While something is written, also the interval at which the nodes
 * get new lineage marks, which link their shards to the current metadata.
 */
const longestAuditIntervalMs = 5000;

/** Parts of a process that repair needs. The benchmarks have no others. */
interface RepairContext extends Pick<ProcessContext, 'shutdown' | 'logger' | 'admission'> {
  readonly settings: {
    readonly current: Pick<Config, 'gc'> & { readonly repair: Omit<Config['repair'], 'disk_rate'> };
  };
}

interface KeptParts {
  readonly data: DistributedDataStore;
  readonly state: GlobalState;
  readonly nodes: Pick<LiveNodes, 'members'>;
  readonly registry: Pick<MemberRegistry, 'current' | 'change'>;
  readonly holder: string;
  /** Whether the store has no other gateway as a rule. */
  readonly isAlone?: boolean;
  /** Resolves with whether the metadata takes writes. Default: it does. */
  readonly takesWrites?: () => Promise<boolean>;
  /** Called with each job before it starts. */
  readonly onJob?: (job: Job) => void;
}

/**
 * Starts repair, rebalancing and audits. One process of the cluster at a time works on the repair queue, looks for
 * unnoticed damage, moves shards to the nodes that the current member set selects for them, and deletes shards that no
 * metadata references. These jobs are stopped before the engine is closed.
 */
export function startRepair(context: RepairContext, parts: KeptParts): void {
  const { settings, shutdown, logger } = context;
  const config = settings.current;
  const { data, state, nodes, registry, holder, isAlone, onJob } = parts;
  const contents = new EngineContentIndex(state);
  const clock = systemClock;
  const timing = defaultTiming;
  const members = (): LiveNodes['members'] => nodes.members;
  const ports = { contents, state, nodes: members, clock, timing, logger };
  const rowPace = new Pace({ perSecond: scannedRowsPerSecond, clock });
  const scanner = new RepairScanner(ports);
  const { repairer, mover } = data.repairTools({
    contents,
    pace: new SharedPace({
      perSecond: () => rateOr(settings.current.repair.rate, Infinity),
      jobs: ['repair', 'rebalance'],
      turn: (signal) => context.admission?.turn({ isRepair: true, signal }),
      state,
      clock,
    }),
  });
  const rebalancer = new Rebalancer({
    ...ports,
    mover,
    members: () => registry.current,
    onEmptied: async (emptied) => {
      await registry.change((set) => {
        const still = emptied.filter((member) =>
          set.members.some((now) => now.id === member.id && now.sinceVersion === member.sinceVersion),
        );
        return still.length === 0
          ? set
          : finishEmptying(
              set,
              still.map((member) => member.id),
            );
      });
      logger.info({ nodes: emptied.map((member) => member.id) }, 'nodes are empty and may be switched off');
    },
    pace: rowPace,
    downMs: config.repair.down_after,
    holder,
    randomBytes,
  });
  const spreader = new Spreader({ ...ports, mover, pace: rowPace });
  const worker = RepairWorker.open({
    ...ports,
    repairer,
    scanner,
    rebalancer,
    spreader,
    randomBytes,
    holder,
    isAlone,
    onJob,
  });
  shutdown.add('repair worker', () => worker.close());
  const cleanup = RepairCleanup.open({ ...ports, randomBytes, holder, onJob });
  shutdown.add('cleanup of the repair queue', () => cleanup.close());

  const lineage = new NodeLineage({
    ...ports,
    lineage: new Lineage({ state, clock, randomBytes, logger }),
    everyMs: longestAuditIntervalMs,
    mayRaise: parts.takesWrites,
  });
  const audit = new OrphanAudit({
    ...ports,
    lineage,
    shardsPerSecond: auditedShardsPerSecond,
    everyMs: 24 * 3_600_000,
  });
  const sweep = new RetiredSweep({ ...ports, lineage, delayMs: () => settings.current.gc.delay });
  const removals = new RemovalQueue({ ...ports, lineage });
  const auditor = AuditWorker.open({
    ...ports,
    audit,
    sweep,
    removals,
    lineage,
    randomBytes,
    holder,
    isAlone,
    onJob,
    intervalMs: Math.max(1000, Math.min(longestAuditIntervalMs, config.gc.delay / 2, config.gc.epoch / 8)),
  });
  shutdown.add('audit worker', () => auditor.close());
}
