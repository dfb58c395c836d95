import type { ContentLayout } from '../../../backend/distributed/locator.ts';
import type { PlannedCluster } from './cluster.ts';

export interface Balance {
  /** Disks that get shards. Those of an incomplete erasure set get none. */
  readonly usedDisks: number;
  /** Standard deviation of these disks' fill, as a share of the mean. */
  readonly deviation: number;
  /** Expected fill of the fullest one, divided by the mean. */
  readonly fullest: number;
}

/** Estimates the balance of very many objects from a random sample, by taking out the variance that sampling adds. */
export function balanceOf(sample: readonly ContentLayout[]): Balance {
  const shards = new Map<number | null, number>();
  for (const { placement } of sample) for (const id of placement) shards.set(id, (shards.get(id) ?? 0) + 1);
  const counts = [...shards.values()];
  const mean = counts.reduce((sum, count) => sum + count) / counts.length;
  const variance = counts.reduce((sum, count) => sum + (count - mean) ** 2, 0) / counts.length;
  const ofSampling = mean * (1 - mean / sample.length);
  const deviation = Math.sqrt(Math.max(variance - ofSampling, 0)) / mean;
  // The disks of an erasure set are equally full, which makes this bound a little high for them.
  return {
    usedDisks: counts.length,
    deviation,
    fullest: 1 + deviation * Math.sqrt(2 * Math.log(counts.length)),
  };
}

/** Returns the share of the shards that rebalancing moves when the sample's cluster has become `grown`. */
export function movedShare(sample: readonly ContentLayout[], grown: PlannedCluster): number {
  const rebalance = grown.rebalancing();
  const moved = sample.flatMap((content) =>
    rebalance(content).filter((id, at) => id !== content.placement[at]),
  );
  return moved.length / (sample.length * (grown.shape.data + grown.shape.parity));
}
