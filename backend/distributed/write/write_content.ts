import type { Logger } from '../../../base/logger.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import type { Condition } from '../../../s3db/database.ts';
import { sleep, type Clock } from '../../../base/time/clock.ts';
import type { ContentId } from '../../data_store.ts';
import type { Epochs, EpochUse } from '../epochs.ts';
import type { Codec } from '../erasure/codec.ts';
import type { ContentLayout } from '../locator.ts';
import type { Timing } from '../ports.ts';
import type { SlowNodes } from '../slow_nodes.ts';
import { chooseBlockSize } from '../stripes.ts';
import { abortReason, Interruptible, withDeadline } from '../waiting.ts';
import type { BufferPool } from '../../../base/bytes/buffer_pool.ts';
import { ContentWriter } from './content_writer.ts';
import { RunCutter, type Run } from './run_cutter.ts';
import { RunLengths } from './run_lengths.ts';
import type { WriteMemory } from './write_memory.ts';
import type { WriteCandidates } from './write_targets.ts';

/**
 * Time that a failed write waits for the removal of its shards. If removal takes longer, it continues in the
 * background.
 */
const cleanUpMs = 3000;
/** Pause between two looks for enough nodes. */
const retryPauseMs = 50;

interface ContentWriteOptions {
  readonly id: ContentId;
  readonly codec: Codec;
  /** Announced size of the content, if known. */
  readonly sizeBytes: number | undefined;
  /** Content bytes per stripe. Absent or 0: chosen by the size. */
  readonly stripeBytes?: number | undefined;
  readonly avoidsBigBlocks?: boolean | undefined;
  readonly signal: AbortSignal | undefined;
  readonly epochs: Pick<Epochs, 'acquire'>;
  /**
   * Returns the nodes to choose from. Called after the epoch was acquired, because the epoch is only valid for the
   * members that are known then.
   */
  readonly candidates: () => WriteCandidates;
  readonly pool: BufferPool;
  /**
   * Running deletions of shards that no metadata will reference. The write adds its own, which can take longer than the
   * write itself.
   */
  readonly cleanUps: Set<Promise<void>>;
  readonly clock: Clock;
  readonly timing: Timing;
  readonly slowNodes: SlowNodes;
  readonly memory: WriteMemory;
  readonly logger: Logger;
}

/** Content whose shards are durable, but which no metadata references yet. */
interface StoredContent {
  readonly layout: ContentLayout;
  /** Indexes of the shards that are not stored. */
  readonly missing: readonly number[];
  /** Conditions for the metadata batch that references the shards. Empty content has no shards and no conditions. */
  readonly conditions: readonly Condition[];
}

/** Epoch of a write and the writer that stores its shards under this epoch. */
interface Upload {
  readonly use: EpochUse;
  readonly writer: ContentWriter;
}

/**
 * Stores the body as shards. If the body fails, the signal aborts, or too few nodes can store their shards, deletes the
 * stored shards and rejects. It doesn't wait for a body that hangs.
 * @throws UnavailableError when too few nodes accept their shards
 */
export async function writeContent(
  body: AsyncIterable<Uint8Array>,
  options: ContentWriteOptions,
): Promise<StoredContent> {
  const { id: contentId, codec, signal, clock } = options;
  const interruptible = new Interruptible();
  const onAbort = (): void => {
    if (signal !== undefined) interruptible.interrupt(abortReason(signal));
  };
  signal?.addEventListener('abort', onAbort);
  if (signal?.aborted === true) onAbort();
  let upload: Upload | undefined;
  let sizeBytes = 0;
  let blockSizeBytes = 0;
  try {
    for await (const run of cutIntoRuns(body, { ...options, interruptible })) {
      if (upload === undefined) {
        // Acquire the epoch only now, because empty content needs none.
        upload = await beginUpload(options, interruptible);
        blockSizeBytes = run.blockBytes;
      }
      sizeBytes += run.contentBytes;
      await interruptible.wait(upload.writer.push(run));
    }
    const stored = upload && (await interruptible.wait(upload.writer.finish()));
    // Only shards on replaced nodes are left to delete. The write doesn't wait for that.
    if (upload !== undefined) void cleanUp(upload, options);
    const { data, parity } = codec;
    const placement = stored?.placement ?? [];
    return {
      layout: { sizeBytes, data, parity, blockSizeBytes, contentId, layout: 0, placement },
      missing: stored?.missing ?? [],
      conditions: upload === undefined ? [] : [upload.use.condition],
    };
  } catch (error) {
    if (upload !== undefined) {
      upload.writer.fail(error instanceof Error ? error : new Error('the body failed', { cause: error }));
      await withDeadline(cleanUp(upload, options), { clock, ms: cleanUpMs }).catch(ignore);
    }
    throw error;
  } finally {
    signal?.removeEventListener('abort', onAbort);
  }
}

async function* cutIntoRuns(
  body: AsyncIterable<Uint8Array>,
  options: ContentWriteOptions & { readonly interruptible: Interruptible },
): AsyncGenerator<Run, void, undefined> {
  const { sizeBytes, pool, memory, clock, interruptible } = options;
  const { data } = options.codec;
  const blockSizeBytes = chooseBlockSize(
    data,
    options.avoidsBigBlocks === true ? undefined : sizeBytes,
    options.stripeBytes,
  );
  const lengths = new RunLengths({ data, blockSizeBytes, memory, clock });
  const cutter = new RunCutter({
    data,
    blockSizeBytes,
    sizeBytes,
    allocate: (bytes) => pool.take(bytes),
    free: ({ buffer }) => pool.give(buffer),
    stripesOfRun: lengths.next,
  });
  const iterator = body[Symbol.asyncIterator]();
  let ended = false;
  try {
    for (;;) {
      const result = await interruptible.wait(iterator.next());
      if (result.done === true) break;
      for (const run of cutter.push(result.value)) {
        // From here on, the writer counts the run's memory.
        lengths.release();
        yield run;
      }
    }
    ended = true;
    for (const run of cutter.finish()) yield run;
  } finally {
    lengths.release();
    // Tell the source that nobody reads any further. Don't wait for it, since it may hang, and ignore its result.
    if (!ended) iterator.return?.().then(ignore, ignore);
  }
}

/** @throws UnavailableError */
export function acquireForWrite(epochs: Pick<Epochs, 'acquire'>): Promise<EpochUse> {
  return epochs.acquire().catch((cause: unknown) => {
    // Nothing of this write is stored yet, so it can simply be tried again, even if the epoch row was written.
    throw new UnavailableError('could not start an epoch for this write', { cause });
  });
}

async function beginUpload(options: ContentWriteOptions, interruptible: Interruptible): Promise<Upload> {
  const { id: contentId, codec, pool, clock, timing, slowNodes, memory, logger } = options;
  await memory.admit();
  const use = await acquireForWrite(options.epochs);
  const giveUpMs = clock.monotonicMs() + timing.unavailableMs;
  for (;;) {
    try {
      const writer = new ContentWriter({
        codec,
        contentId,
        epoch: use.epoch,
        candidates: options.candidates(),
        clock,
        timing,
        slowNodes,
        memory,
        logger,
        onFail: (error) => {
          interruptible.interrupt(error);
        },
        pool,
      });
      return { use, writer };
    } catch (error) {
      // Too few nodes are up. Nothing is stored yet, so wait for them, as a read does.
      if (!(error instanceof UnavailableError) || clock.monotonicMs() >= giveUpMs) {
        use.release();
        throw error;
      }
    }
    try {
      await interruptible.wait(sleep(retryPauseMs, { clock }));
    } catch (error) {
      use.release();
      throw error;
    }
  }
}

/** Deletes the shards that no metadata will reference, then releases the epoch. Never rejects. */
function cleanUp(upload: Upload, options: ContentWriteOptions): Promise<void> {
  const { cleanUps } = options;
  const running = deleteUnreferencedShards(upload.writer, options).then(() => {
    // Release the epoch only now: while it exists, no audit counts these shards as orphans.
    upload.use.release();
    cleanUps.delete(running);
  });
  cleanUps.add(running);
  return running;
}

async function deleteUnreferencedShards(writer: ContentWriter, options: ContentWriteOptions): Promise<void> {
  const { id: contentId, clock, timing, logger } = options;
  const deletions = writer.unreferencedShards().map(async (answer) => {
    const shard = await answer;
    if (shard === undefined) return;
    const deletion = shard.node.storage.delete({ contentId, index: shard.index });
    await withDeadline(deletion, { clock, ms: timing.callMs });
  });
  for (const result of await Promise.allSettled(deletions)) {
    if (result.status === 'fulfilled') continue;
    logger.warn(
      { err: result.reason as unknown },
      'could not delete a shard of a failed write; an audit will delete it',
    );
  }
}

function ignore(): void {
  // Failed deletions are logged, and the result of an abandoned body is not needed.
}
