import type { ContentLayout } from '../../../backend/distributed/locator.ts';
import { urgencyOf } from '../../../backend/distributed/rebalance/urgency.ts';
import { partitionOf } from '../../../backend/jobs/partitions.ts';
import type { PlannedCluster } from './cluster.ts';

/** What the machines can do. All times are in seconds. */
export interface Speeds {
  readonly diskBytesPerSecond: number;
  /** What the disks of one host write together. */
  readonly hostBytesPerSecond: number;
  /** CPU time of a gateway for each rebuilt byte. */
  readonly cpuPerByte: number;
  /** Time from the failure until s3d rebuilds the shards on other disks. */
  readonly decision: number;
  /** Time from the failure until an empty disk is in the place of a failed one. */
  readonly replacement: number;
  /** Time of one pass over all rows at the database's full speed. */
  readonly pass: number;
}

/** When the lost shards of one content of the sample were there again, counted from the failure. */
export interface Rebuilt {
  /** Further shards that it could lose until then. */
  readonly spare: number;
  readonly seconds: number;
}

interface Loss {
  readonly lost: readonly number[];
  readonly speeds: Speeds;
  /** Size of all the shards for which one shard of the sample stands. */
  readonly shardBytes: number;
}

/**
 * Rebuilds the sample's shards on the lost disks in s3d's order: the least protected first, and among equals each host
 * takes one partition after the other. A disk serves one transfer at a time, and a host writes one.
 */
export function rebuild(cluster: PlannedCluster, sample: readonly ContentLayout[], loss: Loss): Rebuilt[] {
  const { lost, speeds, shardBytes } = loss;
  const isLost = (id: number | null): boolean => id === null || lost.includes(id);
  const hit = sample.filter(({ placement }) => placement.some(isLost));
  const outage = { down: new Set(lost), lost: new Set(lost), leaving: new Set<number>() };
  const laps = Map.groupBy(hit, (content) => urgencyOf(content, outage));
  const rebalance = cluster.rebalancing(lost);
  const hosts = new Set(cluster.nodes.filter(({ id }) => !isLost(id)).map(({ host }) => host)).size;
  const busyUntil = new Map<number | string | null, number>(lost.map((id) => [id, speeds.replacement]));
  const rebuilt: Rebuilt[] = [];
  let lapStart = speeds.decision;
  for (const [, contents] of [...laps].sort(([a], [b]) => b - a)) {
    const inOrder = contents.toSorted((a, b) => Buffer.compare(a.contentId, b.contentId));
    const partitions = [...Map.groupBy(inOrder, ({ contentId }) => partitionOf(contentId)).values()];
    const workers = partitions.splice(0, hosts).map((left) => ({ left, now: lapStart }));
    let lapEnd = lapStart + speeds.pass;
    for (;;) {
      const [worker] = workers.sort((a, b) => a.now - b.now);
      if (worker === undefined) break;
      if (worker.left.length === 0) worker.left = partitions.shift() ?? [];
      const content = worker.left.shift();
      if (content === undefined) {
        workers.shift();
        continue;
      }
      const after = rebalance(content);
      const sources = content.placement.filter((id) => !isLost(id)).slice(0, content.data);
      // A shard that has no other place waits for the replacement of its disk.
      const targets = after.filter((id, at) => isLost(id) || id !== content.placement[at]);
      const start = Math.max(worker.now, ...targets.filter(isLost).map(() => speeds.replacement));
      worker.now = start + targets.length * shardBytes * speeds.cpuPerByte;
      const uses = [
        ...[...sources, ...targets].map((id) => [id, speeds.diskBytesPerSecond] as const),
        ...targets.map((id) => [cluster.nodes[id ?? -1]?.host ?? null, speeds.hostBytesPerSecond] as const),
      ];
      for (const [used, bytesPerSecond] of uses) {
        const end = Math.max(start, busyUntil.get(used) ?? 0) + shardBytes / bytesPerSecond;
        busyUntil.set(used, end);
        worker.now = Math.max(worker.now, end);
      }
      rebuilt.push({ spare: content.parity - content.placement.filter(isLost).length, seconds: worker.now });
      lapEnd = Math.max(lapEnd, worker.now);
    }
    lapStart = lapEnd;
  }
  return rebuilt;
}
