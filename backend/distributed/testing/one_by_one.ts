import { decodeLocator } from '../locator.ts';
import type { ShardMover } from '../transfer/shard_mover.ts';

/** Returns a mover that calls `place` for each content of a batch, so that a test can act between two of them. */
export function oneByOne(place: ShardMover['place']): Pick<ShardMover, 'placeMany'> {
  return {
    placeMany: async (requests, { signal }) => {
      const results = [];
      for (const { locator, goal } of requests) {
        results.push(
          ...(await Promise.allSettled([place(decodeLocator(locator).contentId, { goal, signal })])),
        );
      }
      return results;
    },
  };
}
