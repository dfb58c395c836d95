import { chooseBlockSize } from '../../backend/distributed/stripes.ts';
import { TransferMemory, type Direction } from '../../s3/transfer_memory.ts';
import type { Config } from '../config/config.ts';
import { transferMetrics } from '../metrics/memory.ts';
import type { ProcessContext } from '../process/context.ts';

const kib = 1024;
/** Size of the filesystem backend's reads and writes. */
const fileRunBytes = 1024 * kib;
/** For the connection's buffers, and the frames of encryption and compression. */
const overheadBytes = 512 * kib;

/** Creates a thread's share of the memory for transfers, with its metrics. The library has no budget. */
export function openTransferMemory({ memory, settings, meters }: ProcessContext): TransferMemory | undefined {
  if (memory === undefined) return undefined;
  let most = mostBytes(settings.current);
  settings.onChange((config) => (most = mostBytes(config)));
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
function mostBytes({ backend, rs, storage_classes: classes, objects }: Config): Record<Direction, number> {
  const largest = (bytesOf: (data: number) => number): number =>
    backend === 'filesystem' ? fileRunBytes : Math.max(...[rs, ...classes].map(({ data }) => bytesOf(data)));
  const blockBytes = (data: number): number => chooseBlockSize(data, Infinity, objects.chunk_size);
  const upload = overheadBytes + largest((data) => data * blockBytes(data));
  const download = overheadBytes + 3 * largest(blockBytes);
  return { upload, download, copy: upload + download };
}
