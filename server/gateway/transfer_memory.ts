import { chooseBlockSize } from '../../backend/distributed/stripes.ts';
import { TransferMemory, type Direction } from '../../s3/transfer_memory.ts';
import type { Config } from '../config/config.ts';
import { transferMetrics } from '../metrics/memory.ts';
import type { ProcessContext } from '../process/context.ts';
import type { MemoryPlan } from '../config/memory.ts';

const kib = 1024;
/** Size of the reads and writes in buckets with a `pathname`. */
const servedRunBytes = 1024 * kib;
/** For the frames of encryption and compression. */
const frameBytes = 256 * kib;

/** Creates a thread's share of the memory for transfers, with its metrics. The library has no budget. */
export function openTransferMemory({ memory, settings, meters }: ProcessContext): TransferMemory | undefined {
  if (memory === undefined) return undefined;
  let most = mostBytes(settings.current, memory);
  settings.onChange((config) => (most = mostBytes(config, memory)));
  const transfers = new TransferMemory({
    limitBytes: memory.ofThread.transferBytes,
    mostBytes: (direction) => most[direction],
  });
  if (meters !== undefined) transferMetrics(meters.registry, transfers);
  return transfers;
}

/**
 * Returns what the transfer of a slow client holds. An upload fills one stripe. A download has one block in its socket,
 * the same again encrypted by TLS, and the next one. What quick clients get beyond that has its own limits.
 */
function mostBytes(
  { backend, rs, storage_classes: classes, objects, buckets }: Config,
  plan: MemoryPlan,
): Record<Direction, number> {
  const fileRunBytes = buckets.some(({ pathname }) => pathname !== undefined)
    ? servedRunBytes
    : plan.fileRunBytes;
  const overheadBytes = frameBytes + plan.ofThread.bodyBufferBytes;
  const largest = (bytesOf: (data: number) => number): number =>
    backend === 'filesystem' ? fileRunBytes : Math.max(...[rs, ...classes].map(({ data }) => bytesOf(data)));
  const blockBytes = (data: number): number => chooseBlockSize(data, Infinity, objects.chunk_size);
  const upload = overheadBytes + largest((data) => data * blockBytes(data));
  const download = overheadBytes + 3 * largest(blockBytes);
  return { upload, download, copy: upload + download };
}
