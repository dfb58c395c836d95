import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { crc32 } from '../../base/bytes/crc32.ts';
import { CRC32, CrcCombiner } from '../../base/bytes/crc_combine.ts';
import type { LogRecord } from '../../wal/append_log.ts';
import type { Log } from '../../wal/log.ts';
import type { GatheredRuns } from './gathered_runs.ts';
import { encodeBlockKey, RECORD_BLOCK, type BlockPlace } from './shard_format.ts';

const combiner = new CrcCombiner(CRC32);

type BlockRecord = LogRecord & { readonly payload: readonly Uint8Array[] };

/** Returns the lent memory of a block that is written. */
export function releaseBlock(block: BlockRecord): void {
  for (const piece of block.payload) bufferPool.sent(piece);
}

/**
 * Result of writing a shard's body. The caller appends `last` together with the close record.
 */
interface WrittenBody {
  readonly sizeBytes: number;
  readonly checksum: number;
  readonly blocks: readonly BlockPlace[];
  readonly last: BlockRecord | undefined;
}

/**
 * Cuts a body into blocks and appends them, except a short last one or the only one. It takes no further block while more
 * than `maxUnwrittenBytes` wait for the log. The blocks stay invisible, and need no sync, until a close record refers to them.
 */
export async function writeBody(
  log: Log,
  put: {
    readonly shardKey: Uint8Array;
    readonly putId: number;
    readonly blockSizeBytes: number;
    readonly maxUnwrittenBytes: number;
    readonly runs: GatheredRuns;
    readonly body: AsyncIterable<Uint8Array>;
    /** Called before a block is appended. */
    readonly onBlock: () => void;
  },
): Promise<WrittenBody> {
  const { shardKey, putId, blockSizeBytes } = put;
  const blocks: BlockPlace[] = [];
  let underwayBytes = 0;
  let failure: { readonly cause: unknown } | undefined;
  let wake: (() => void) | undefined;
  let number = 0;
  let pieces: Uint8Array[] = [];
  let piecesBytes = 0;
  let payloadCrc = 0;
  let sizeBytes = 0;
  let checksum = 0;

  const nextRecord = (): BlockRecord => {
    // Combining spares a second pass over the bytes, but pays only for a length that occurs again.
    if (number === 0) checksum = payloadCrc;
    else if (piecesBytes < blockSizeBytes) for (const piece of pieces) checksum = crc32(piece, checksum);
    else
      checksum = Number(
        combiner.combine(BigInt(checksum), { crc: BigInt(payloadCrc), lengthBytes: piecesBytes }),
      );
    const key = encodeBlockKey(shardKey, { putId, number });
    const record = { type: RECORD_BLOCK, key, payload: pieces, payloadCrc };
    put.onBlock();
    number += 1;
    pieces = [];
    piecesBytes = 0;
    payloadCrc = 0;
    return record;
  };
  const appendBlock = (place: number, record: BlockRecord): void => {
    const settle = (): void => {
      underwayBytes -= blockSizeBytes;
      wake?.();
    };
    underwayBytes += blockSizeBytes;
    log.append([record], { defersSync: true }).then(
      ([position]) => {
        releaseBlock(record);
        if (position !== undefined) blocks[place] = { segment: position.segment, offset: position.offset };
        settle();
      },
      (cause: unknown) => {
        failure ??= { cause };
        settle();
      },
    );
  };
  const untilUnderway = (mostBytes: number): Promise<void> =>
    new Promise((resolve) => {
      wake = () => underwayBytes <= mostBytes && resolve();
      wake();
    });

  const run = put.runs.open();
  try {
    for await (const chunk of put.body) {
      sizeBytes += chunk.length;
      let rest = chunk;
      // A shard of one block shares its sync with the close record. Other blocks don't wait for the next chunk.
      while (rest.length > 0 || (piecesBytes === blockSizeBytes && number > 0)) {
        if (piecesBytes === blockSizeBytes) {
          // Unless the log is busy, the blocks of a chunk are appended without a pause, and share a write.
          if (!log.isReady) await log.ready(blockSizeBytes);
          const [place, record] = [number, nextRecord()];
          run.add(blockSizeBytes, () => appendBlock(place, record));
          if (underwayBytes > put.maxUnwrittenBytes) await untilUnderway(put.maxUnwrittenBytes);
          if (failure !== undefined) throw failure.cause;
          continue;
        }
        const taken = rest.subarray(0, blockSizeBytes - piecesBytes);
        pieces.push(taken);
        payloadCrc = crc32(taken, payloadCrc);
        piecesBytes += taken.length;
        rest = rest.subarray(taken.length);
      }
    }
    run.flush();
  } finally {
    run.close();
    // Also a put that fails waits for its appends, because they use the caller's memory.
    if (underwayBytes > 0) await untilUnderway(0);
  }
  if (failure !== undefined) throw failure.cause;
  const last = piecesBytes > 0 ? nextRecord() : undefined;
  return { sizeBytes, checksum, blocks, last };
}
