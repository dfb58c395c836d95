import { chooseBlockSize } from '../../backend/distributed/stripes.ts';
import { TransferMemory, type Direction } from '../../s3/transfer_memory.ts';
import type { Config } from '../config/config.ts';
import { transferMetrics } from '../metrics/memory.ts';
import { sharersOf, type ProcessContext } from '../process/context.ts';
import type { MemoryPlan } from '../config/memory.ts';

const kib = 1024;
/** Size of the reads and writes in buckets with a `pathname`. */
const servedRunBytes = 1024 * kib;
/** For the frames of encryption and compression. */
const frameBytes = 256 * kib;

/** Creates a thread's share of the memory for transfers, with its metrics. The library has no budget. */
export function openTransferMemory(context: ProcessContext): TransferMemory | undefined {
  const { memory, settings, roles, meters, threads, mainThread } = context;
  if (memory === undefined) return undefined;
  // The threads that run also have the shares of those that aren't started yet.
  const shares = (): number => Math.max(1, ((threads ?? mainThread)?.gateways ?? 1) / sharersOf(context));
  const limitBytes = (): number => Math.floor(shares() * memory.ofThread.transferBytes);
  const transfers = new TransferMemory({
    limitBytes: limitBytes(),
    mostBytes: (direction, sizeBytes) =>
      mostBytes(settings.current, {
        plan: memory,
        code: settings.code,
        ownNodes: roles.nodes.length,
        sizeBytes,
      })[direction],
  });
  settings.onChange(() => transfers.setLimit(limitBytes()));
  if (meters !== undefined) transferMetrics(meters.registry, transfers);
  return transfers;
}

/**
 * Returns what the transfer of a slow client holds. An upload fills one stripe, while each shard node keeps its block
 * of the stripe before. A download has one block in its socket, the same again encrypted by TLS, and the next one.
 * What quick clients get beyond that has its own limits.
 */
function mostBytes(
  { backend, storage_classes: classes, objects, buckets }: Config,
  {
    plan,
    code,
    ownNodes,
    sizeBytes,
  }: {
    readonly plan: MemoryPlan;
    readonly code: Config['rs'];
    readonly ownNodes: number;
    readonly sizeBytes: number;
  },
): Record<Direction, number> {
  const fileRunBytes = buckets.some(({ pathname }) => pathname !== undefined)
    ? servedRunBytes
    : plan.fileRunBytes;
  const overheadBytes = frameBytes + plan.ofThread.bodyBufferBytes;
  const largest = (bytesOf: (code: { data: number; parity: number }) => number): number =>
    backend === 'filesystem' ? fileRunBytes : Math.max(...[code, ...classes].map(bytesOf));
  const blockBytes = (data: number, contentBytes: number | undefined): number =>
    chooseBlockSize(data, contentBytes, objects.chunk_size);
  const writtenBytes = plan.avoidsBigBlocks ? undefined : sizeBytes;
  const upload =
    overheadBytes +
    largest(
      ({ data, parity }) => (data + Math.min(ownNodes, data + parity)) * blockBytes(data, writtenBytes),
    );
  const download = overheadBytes + 3 * largest(({ data }) => blockBytes(data, Infinity));
  return { upload, download, copy: upload + download };
}
