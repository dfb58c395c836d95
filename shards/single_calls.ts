import { inSlices } from '../base/async/in_slices.ts';
import { ShardDamagedError, ShardNotFoundError } from './errors.ts';
import type { BackgroundStorage, ShardStorage, WantedShard, WholeShard } from './shard_storage.ts';

/** Number of calls at a time. Puts that arrive together share a sync. */
const callsAtOnce = 16;

/** Does background work with one ordinary call for each shard, as older nodes need it. */
export function bySingleCalls(storage: Pick<ShardStorage, 'get' | 'put' | 'stat'>): BackgroundStorage {
  return {
    get: (...args) => storage.get(...args),
    put: (...args) => storage.put(...args),
    statMany: (shards) => inSlices(shards, callsAtOnce, (shard) => storage.stat(shard)),
    getMany: (shards, signal) =>
      inSlices(shards, callsAtOnce, (shard) => {
        signal?.throwIfAborted();
        return getWhole(storage, shard);
      }),
    putMany: async (shards, signal) => {
      await inSlices(shards, callsAtOnce, ({ contentId, index, epoch, blockSizeBytes, pieces }) =>
        storage.put({ contentId, index }, { epoch, blockSizeBytes }, streamOf(pieces), signal),
      );
    },
    scanLog: () => Promise.resolve(undefined),
  };
}

/** Reads one shard as `getMany` does. */
export async function getWhole(
  storage: Pick<ShardStorage, 'get'>,
  { contentId, index, sizeBytes }: WantedShard,
): Promise<WholeShard | undefined> {
  try {
    const { stat, body } = await storage.get({ contentId, index });
    const pieces: Uint8Array[] = [];
    let readBytes = 0;
    for await (const piece of body) {
      if (stat.sizeBytes !== sizeBytes) return undefined;
      pieces.push(piece);
      readBytes += piece.length;
    }
    return readBytes === sizeBytes ? { epoch: stat.epoch, pieces } : undefined;
  } catch (error) {
    if (error instanceof ShardNotFoundError || error instanceof ShardDamagedError) return undefined;
    throw error;
  }
}

export async function* streamOf(pieces: readonly Uint8Array[]): AsyncGenerator<Uint8Array, void> {
  for (const piece of pieces) yield piece;
}
