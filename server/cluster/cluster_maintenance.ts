import { randomBytes, randomUUID } from 'node:crypto';
import type { ClusterMaintenance, NodeScrub } from '../../admin/maintenance/ports.ts';
import { inspectShards } from '../../backend/distributed/inspect_shards.ts';
import type { MemberRegistry } from '../../backend/distributed/members/member_registry.ts';
import type { ShardNode } from '../../backend/distributed/ports.ts';
import {
  isRebalanceStopped,
  readScrubOrder,
  setRebalanceStopped,
  writeScrubOrder,
} from '../../backend/distributed/repair/operator_rows.ts';
import { rebalanceRow } from '../../backend/distributed/rebalance/rebalance_row.ts';
import { hasRepairs } from '../../backend/distributed/transfer/repair_rows.ts';
import { scanProgress, scanWanted } from '../../backend/distributed/repair/scan_cursor.ts';
import { forgetDroppedDamage } from '../../backend/engine/content/damage_list.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { essential } from '../../s3db/database.ts';
import { askScrub } from '../../shards/scrub_protocol.ts';
import { ShardClient } from '../../shards/shard_client.ts';
import { automaticScrubRate } from '../../shards/store/scrubber.ts';
import { rateOr } from '../config/units.ts';
import type { InService } from '../disks/in_service.ts';
import type { ProcessContext } from '../process/context.ts';
import type { LiveNodes } from './live_nodes.ts';
import type { OwnNode } from '../shard_host/own_node.ts';

interface MaintenanceParts {
  readonly state: GlobalState;
  readonly nodes: Pick<LiveNodes, 'members'>;
  readonly own: InService<OwnNode>;
  readonly registry: Pick<MemberRegistry, 'current'>;
}

/** Returns the functions with which the admin listener shows and steers the background work of a cluster. */
export function clusterMaintenance(context: ProcessContext, parts: MaintenanceParts): ClusterMaintenance {
  const { settings, logger } = context;
  const { state, nodes, own, registry } = parts;
  const scrubOf = async (node: ShardNode): Promise<NodeScrub> => {
    const { id, storage } = node;
    if (node.state() === 'down') return { id, state: 'unreachable' };
    try {
      if (storage instanceof ShardClient)
        return { id, ...((await askScrub(storage.peer)) ?? { state: 'unsupported' }) };
      return { id, ...((await own.current.get(id)?.scrubStatus()) ?? { state: 'unreachable' }) };
    } catch (error) {
      logger.info({ err: error, node: id }, 'a node did not tell the state of its scrub');
      return { id, state: 'unreachable' };
    }
  };
  const nodesUp = (): number[] => nodes.members.filter((node) => node.state() === 'up').map(({ id }) => id);
  return {
    get code() {
      return settings.code;
    },
    heal: async () => {
      // A comparison fills the repair queue before it ends. Read in this order, its findings are never missed.
      const progress = await scanProgress(state, nodesUp());
      return { ...progress, hasRepairs: await hasRepairs(state) };
    },
    startHeal: async () => {
      const up = nodesUp();
      const why = 'an administrator asked for a comparison';
      await state.batch({
        conditions: [essential],
        operations: nodes.members.map(({ id }) =>
          scanWanted({ node: id, why, isForLater: !up.includes(id), nonce: randomBytes(8) }),
        ),
      });
      return nodes.members.map(({ id }) => id).filter((id) => !up.includes(id));
    },
    scrub: async () => {
      const { isPaused } = await readScrubOrder(state);
      // A drained node may be switched off, and nobody should wait for it.
      const scrubs = await Promise.all(
        nodes.members.filter((node) => node.emptying !== true || node.state() !== 'down').map(scrubOf),
      );
      const { rate, interval: intervalMs } = settings.current.scrub;
      const totalBytes = Math.max(0, ...scrubs.map((node) => node.totalBytes ?? 0));
      const bytesPerSecond = rateOr(
        rate,
        Math.round(automaticScrubRate('clients', { totalBytes, intervalMs })),
      );
      return { isPaused, bytesPerSecond, isAutomatic: rate === 'auto', intervalMs, nodes: scrubs };
    },
    orderScrub: async (order) => {
      await writeScrubOrder(state, {
        isPaused: order === 'pause',
        request: order === 'start' ? randomUUID() : undefined,
      });
      if (order === 'start') await forgetDroppedDamage({ state, logger });
    },
    rebalance: async () => {
      const [isStopped, row] = await Promise.all([isRebalanceStopped(state), rebalanceRow.read(state)]);
      const isBehind = (row?.membersVersion ?? Infinity) < registry.current.version;
      return { isStopped, isPending: row === undefined || row.at !== undefined || isBehind };
    },
    switchRebalance: (order) => setRebalanceStopped(state, order === 'stop'),
    shards: (content, options) => inspectShards(content, { ...options, nodes: nodes.members }),
  };
}
