import type { ClusterView } from '../../admin/cluster/cluster_view.ts';
import type { ClusterMaintenance } from '../../admin/maintenance/ports.ts';
import { isRebalanceStopped, readScrubOrder } from '../../backend/distributed/repair/operator_rows.ts';
import { scanProgress } from '../../backend/distributed/repair/scan_cursor.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import type { InService } from '../disks/in_service.ts';
import type { JobBoard } from '../process/job_board.ts';
import { sharedReading } from '../metrics/reading.ts';
import type { OwnNode } from '../shard_host/own_node.ts';

/** Keeps the jobs of this process's shard nodes on the board while their disks are in service. */
export function addNodeJobs(jobs: JobBoard, own: InService<OwnNode>): void {
  own.accompany('jobs of the shard nodes', (node) => {
    const removers = node.jobs.map(({ job, ...more }) => jobs.add(job, { node: node.id, ...more }));
    return async () => removers.forEach((remove) => remove());
  });
}

/** Gives the jobs the figures and switches of `s3d admin heal`, `scrub` and `rebalance`, so that all commands agree. */
export function linkClusterJobs(
  jobs: JobBoard,
  parts: {
    readonly state: GlobalState;
    readonly view: Pick<ClusterView, 'repair'>;
    readonly cluster: ClusterMaintenance;
  },
): void {
  const { state, view, cluster } = parts;
  jobs.link('repair', {
    progress: sharedReading(async () => {
      const { objects, etaSeconds } = await view.repair();
      return { left: objects, leftSeconds: objects === 0 ? undefined : etaSeconds };
    }),
  });
  jobs.link('heal-scan', {
    progress: sharedReading(async () => {
      const { left } = await scanProgress(state);
      return { share: left === undefined ? undefined : 1 - left };
    }),
    makeDue: () => cluster.startHeal(),
  });
  jobs.link('spread', {
    progress: sharedReading(async () => ({ left: (await view.repair()).rebalance.crowded })),
  });
  jobs.link('rebalance', {
    progress: sharedReading(async () => {
      const { counting, objectsLeft: left, movedObjects, etaSeconds } = (await view.repair()).rebalance;
      if (counting === true) return {};
      if (left === 0) return { left };
      return { left, share: movedObjects / (movedObjects + left), leftSeconds: etaSeconds || undefined };
    }),
    pause: {
      read: () => isRebalanceStopped(state),
      write: (isPaused) => cluster.switchRebalance(isPaused ? 'stop' : 'start'),
    },
  });
  const orderScrub = async (order: 'start' | 'pause' | 'resume'): Promise<void> => {
    await cluster.orderScrub(order);
    // Nodes that are asked for their state read the order at once.
    await cluster.scrub();
  };
  jobs.link('scrub', {
    pause: {
      read: async () => (await readScrubOrder(state)).isPaused,
      write: (isPaused) => orderScrub(isPaused ? 'pause' : 'resume'),
    },
    makeDue: () => orderScrub('start'),
  });
  // A gateway without shard nodes takes orders for them too.
  jobs.link('compaction', {});
}
