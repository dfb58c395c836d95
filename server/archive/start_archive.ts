import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import { DiskArchive } from '../../backend/distributed/archive/disk_archive.ts';
import type { DistributedDataStore } from '../../backend/distributed/data_store.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import { systemClock } from '../../base/time/clock.ts';
import { isShardSpaceScarce } from '../cluster/garbage_options.ts';
import { readGcDelayMs } from '../config/stored_values.ts';
import type { ConnectedDatabase } from '../database/databases.ts';
import type { NearbyReplica } from '../database/hosted_replica.ts';
import type { Nearby } from '../disks/in_service.ts';
import { formatGate } from '../history/format_gate.ts';
import type { ProcessContext } from '../process/context.ts';
import type { JobBoard } from '../process/job_board.ts';
import { ArchiveWorker } from './archive_worker.ts';
import { LeaderSource } from './leader_source.ts';
import { examineArchive } from './newer_files.ts';
import type { ArchiverPorts } from './ports.ts';

interface Parts extends Pick<ArchiverPorts, 'state' | 'nodes'> {
  /** The metadata without its gate, which opens only after the archive was compared with its rows. */
  readonly ungated: ArchiverPorts['state'];
  readonly data: DistributedDataStore;
  readonly database: ConnectedDatabase;
  readonly databases: Nearby<NearbyReplica>;
  readonly jobs: JobBoard;
  readonly holder: string;
  readonly mustWait: () => boolean;
}

/** A leader that is silent for this long is probably being replaced. */
const stallMs = 1500;
/** Time that a stop waits for the last changes to be copied. */
const closeMs = 5000;

/** Runs the job `archive` until the process ends. Returns `examineArchive` for its disks. */
export function startArchive(context: ProcessContext, parts: Parts): () => Promise<string | undefined> {
  const { config, settings, roles, identity, logger, shutdown } = context;
  const { data, state, nodes, database, databases, jobs, holder, mustWait } = parts;
  const { endpoints } = database;
  const hasLog = endpoints !== undefined;
  const source = new LeaderSource({
    endpoints: async () => endpoints?.() ?? [],
    localFeed: (timeoutMs) =>
      [...databases.current.values()]
        .find(({ server }) => server.leads && server.healthy)
        ?.server.logFeed?.(timeoutMs),
    stallMs,
  });
  const ports = { state, nodes, logger, clock: systemClock };
  const onDisks = { ...ports, data, secret: identity.secret, randomBytes };
  const disks = new DiskArchive(onDisks);
  const worker = new ArchiveWorker({
    ...ports,
    source,
    settings,
    holder,
    hasLog,
    mustWait,
    disks,
    clusterId: identity.clusterId,
    // Gateways without disks may be containers that are all alike.
    place:
      roles.nodes.length === 0
        ? randomBytes(8).toString('hex')
        : [hostname(), ...roles.nodes.map(({ id }) => id)].join(),
    isAlone: roles.isWholeStore,
    code: () => data.code,
    windowMs: () => readGcDelayMs(config, state),
    isSpaceScarce: (options) => isShardSpaceScarce(nodes(), data.code.data + data.code.parity, options),
    requireFormat: formatGate(state, context.clock),
  });
  if (hasLog) jobs.add(worker.job);
  worker.start();
  shutdown.add('archive on the disks', async () => {
    const late = (): void => logger.warn({}, 'stopping before the archive on the disks has the last changes');
    await withTimeout(worker.close(), { ms: closeMs, late });
    await source.close();
  });
  const witness = new DiskArchive({ ...onDisks, state: parts.ungated });
  return () => examineArchive({ state, disks: witness, source, clusterId: identity.clusterId });
}
