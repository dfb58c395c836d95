/** Number of shards that move from one node to another. */
export interface Transfer {
  /** Null for shards that had no node. */
  readonly from: number | null;
  readonly to: number;
  readonly shards: number;
}

/** Node of each shard of some content, before and after its move. */
export interface PlacementChange {
  readonly before: readonly (number | null)[];
  readonly after: readonly (number | null)[];
}

/** Keeps the rebalancing row small. */
const maxTransfers = 64;

/** Counts the moving shards for each pair of nodes. Returns the pairs with the most shards. */
export function largestTransfers(changes: Iterable<PlacementChange>): Transfer[] {
  const byPair = new Map<string, Transfer>();
  for (const { before, after } of changes) {
    after.forEach((to, index) => {
      const from = before[index] ?? null;
      if (to === null || to === from) return;
      const key = [from, to].join();
      byPair.set(key, { from, to, shards: (byPair.get(key)?.shards ?? 0) + 1 });
    });
  }
  return [...byPair.values()].sort((a, b) => b.shards - a.shards).slice(0, maxTransfers);
}
