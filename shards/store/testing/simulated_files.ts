import { Log } from '../../../wal/log.ts';
import { ShardStore } from '../shard_store.ts';
import type { ShardKey } from '../../shard_storage.ts';
import { MemoryIndex } from '../../../base/level/testing/memory_index.ts';
import { DiskCrashedError, type SimulatedDisk } from '../../../base/files/testing/simulated_disk.ts';

/** Opens a log on a disk that may crash. Its segments are so small that a short history has many of them. */
export function openSimulatedLog(disk: SimulatedDisk, { preallocatedBytes = 0 } = {}): Promise<Log> {
  return Log.open({
    directory: '/log',
    fileSystem: disk,
    segmentSizeBytes: 8192,
    minPaddedBytes: 2048,
    maxUnsyncedBytes: 3000,
    seeks: true,
    preallocatedBytes,
    reserveBytes: 0,
  });
}

/**
 * Opens a shard store on a disk that may crash. `values` are the contents of its index's database, which crashes
 * together with the disk.
 */
export function openSimulatedStore(
  disk: SimulatedDisk,
  values: Map<string, Uint8Array>,
): Promise<ShardStore> {
  return ShardStore.open({
    directory: '/node',
    stamp: { clusterId: 'c', nodeId: 1 },
    fileSystem: disk,
    openIndex: async () => new MemoryIndex(values, (apply) => disk.change('/node/index', apply)),
    flushIntervalMs: 0,
    defersChecks: true,
    runMemoryBytes: 2000,
    log: { segmentSizeBytes: 4096, reserveBytes: 0, seeks: true },
  });
}

/** Returns the shard key that tests use for a number from 0 to 255. */
export function numberedShard(number: number): ShardKey {
  return { contentId: Buffer.alloc(32, number), index: number };
}

/** Yields the text in pieces of 300 bytes. */
export async function* bodyOf(text: string): AsyncGenerator<Uint8Array> {
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length; at += 300) yield bytes.subarray(at, at + 300);
}

/** Whether an error was caused by the disk's crash, directly or indirectly. */
export function isCrash(error: unknown): boolean {
  if (error instanceof DiskCrashedError) return true;
  return error instanceof Error && error.cause !== undefined && isCrash(error.cause);
}
