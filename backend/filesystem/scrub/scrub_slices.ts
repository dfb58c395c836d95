import type { Job } from '../../../base/async/job.ts';
import type { Pace } from '../../../base/async/pace.ts';
import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import type { Locator } from '../../data_store.ts';
import { listedDamage, tryListDamage, unlistDamage } from '../../engine/content/damage_list.ts';
import type { EngineContext } from '../../engine/context.ts';
import type { Progress } from './rows.ts';
import { faultOf, firstPosition, isAfter, usedFiles, type Step } from './used_files.ts';

/** Time after which the position is stored. A longer file is read to its end first. */
const sliceMs = 5000;
/** Fixed cost of an object or part in bytes, which stands for its rows and its seek. */
export const stepBytes = 16 * 1024;
/** Further damage of one pass is only counted. */
const maxLogged = 10_000;

/** The progress of a pass, which a slice changes in place. */
export type Counts = { -readonly [Field in keyof Progress]: Progress[Field] };

/**
 * Reads the files that objects and uploads use, a few seconds at a time, and puts the damaged ones on the list of damaged
 * objects. That list is short, so a pass remembers the range in which it found damage that didn't fit.
 */
export class ScrubSlices {
  /** Counted since the start. */
  readonly activity = { scrubbedBytes: 0, scrubs: 0, damagedRanges: 0 };
  readonly #context: EngineContext;
  readonly #job: Job;
  readonly #pace: Pace;

  constructor(context: EngineContext, { job, pace }: { readonly job: Job; readonly pace: Pace }) {
    this.#context = context;
    this.#job = job;
    this.#pace = pace;
  }

  /** Does a slice of the pass. */
  async goOn(progress: Counts, signal: AbortSignal): Promise<void> {
    const { logger, clock } = this.#context;
    const listed = (await listedDamage(this.#context)).filter(({ isMismatch }) => !isMismatch);
    let endMs = performance.now() + sliceMs;
    for await (const step of usedFiles(this.#context, { from: progress.at ?? firstPosition })) {
      const { position, file, unchecked } = step;
      progress.at = position;
      if (endsSlice(step, endMs)) return;
      const err = await this.#check(step, signal);
      if (unchecked !== undefined && progress.unchecked++ < maxLogged)
        logger.error(unchecked, 'scrub found an object whose metadata is damaged');
      if (file !== undefined && err !== undefined) {
        const { bucket, key, versionId, upload } = file.entry;
        this.activity.damagedRanges++;
        if (progress.damaged++ < maxLogged)
          logger.error({ err, bucket, key, versionId, upload }, 'scrub found a damaged or missing file');
        if (!(await tryListDamage(this.#context, file.entry))) {
          // A crash must not lose the first one, so the slice ends.
          if (progress.unlistedFrom === undefined) endMs = 0;
          widenUnlisted(progress, step);
        }
      } else if (file !== undefined && listed.some(({ partId }) => bytesEqual(partId, file.entry.partId)))
        await unlistDamage(this.#context, [file.entry.partId]);
      progress.checkedBytes += step.sizeBytes;
      this.#job.reached(Math.min(progress.checkedBytes / Math.max(progress.totalBytes, 1), 1));
    }
    const { checkedBytes: totalBytes, damaged, unchecked } = progress;
    Object.assign(progress, {
      at: undefined,
      finishedMs: Math.floor(clock()),
      totalBytes,
      uncheckedBefore: 0,
    });
    this.#job.reached(undefined);
    this.activity.scrubs++;
    if (damaged + unchecked > 0)
      logger.error({ damaged, unchecked }, "scrub found damage; see 's3d admin health'");
    else if (totalBytes > 0) logger.info({ bytes: totalBytes }, 'scrub found nothing');
  }

  /** Does a slice of the range with unlisted damage, until the list is full again. */
  async listMore(progress: Counts, signal: AbortSignal): Promise<void> {
    const endMs = performance.now() + sliceMs;
    for await (const step of usedFiles(this.#context, { from: progress.unlistedFrom ?? firstPosition })) {
      if (progress.unlistedTo !== undefined && isAfter(step.position, progress.unlistedTo)) break;
      progress.unlistedFrom = step.position;
      if (endsSlice(step, endMs)) return;
      if ((await this.#check(step, signal)) === undefined || step.file === undefined) continue;
      if (!(await tryListDamage(this.#context, step.file.entry))) return;
    }
    Object.assign(progress, { unlistedFrom: undefined, unlistedTo: undefined });
  }

  /** Reads the step's file at the pace, and returns its fault, if it has one. */
  async #check({ file }: Step, signal: AbortSignal): Promise<unknown> {
    await this.#pace.take(stepBytes, signal);
    const check = async (locator: Locator): Promise<void> => {
      for await (const chunk of await this.#context.data.read(locator, { signal })) {
        const { length } = chunk;
        bufferPool.sent(chunk);
        this.activity.scrubbedBytes += length;
        this.#job.did(length);
        await this.#pace.take(length, signal);
      }
    };
    return file && faultOf(file, { check, signal });
  }
}

/** The position of an unchecked object may be before parts that were read, so a slice never ends there. */
function endsSlice({ unchecked }: Step, endMs: number): boolean {
  return unchecked === undefined && performance.now() > endMs;
}

function widenUnlisted(progress: Counts, { position }: Step): void {
  const { unlistedFrom: from, unlistedTo: to } = progress;
  if (from === undefined || isAfter(from, position)) progress.unlistedFrom = position;
  // A range without an end reaches to the last version.
  if (from === undefined || (to !== undefined && isAfter(position, to))) progress.unlistedTo = position;
}
