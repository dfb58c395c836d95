import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { essential, maxRowLocks, type Operation } from '../../../s3db/database.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import {
  deleteRow,
  isAbsenceCertain,
  scanPages,
  tryBatch,
  tryInBatches,
  unchanged,
} from '../../state/state_rows.ts';
import type { EngineContext } from '../context.ts';
import { endedBuckets, finishEndedBucket } from '../buckets/ended_buckets.ts';
import { makeGarbage } from '../versions/version_change.ts';
import { scanParts } from '../uploads/read_parts.ts';
import { uploadIdOfState } from '../rows/row_keys.ts';
import type { StateRow } from '../../state/row.ts';
import { decodeContent, ownedParts } from '../rows/content_row.ts';
import { uploadCleanups } from '../rows/upload_rows.ts';

const rowsPerPage = 100;
/**
 * Beside clients, a job gets only a few steps a second. With one upload in each, clients could end uploads faster than they
 * are cleaned up, and the collection of all other garbage waits for that.
 */
const uploadsPerStep = 25;
const partsPerBatch = maxRowLocks;
/** Time for which a repeated request gets the same response as the first one. */
const completedMemoryMs = 60 * 60 * 1000;
/** Minimum time between two searches for old responses, because each one reads all responses of the last hour. */
const completedPauseMs = 5 * 60 * 1000;
const responsesPerPage = 1000;

/**
 * Cleans up after ended uploads: ends the uploads of deleted buckets and deletes part rows.
 */
export class CleanupPass {
  readonly #context: EngineContext;
  readonly #run: LeasedRun;

  constructor(context: EngineContext, run: LeasedRun) {
    this.#context = context;
    this.#run = run;
  }

  async run(): Promise<void> {
    await this.#eachRow({ prefix: endedBuckets.key, perStep: 1 }, async (key) => {
      if (await this.#isAbsenceCertain()) await finishEndedBucket(this.#context, key);
    });
    await this.#eachRow({ prefix: uploadCleanups.key, perStep: uploadsPerStep }, (key, value) =>
      this.#cleanUp(key, value),
    );
  }

  async #eachRow(
    { prefix, perStep }: { readonly prefix: Uint8Array; readonly perStep: number },
    visit: (key: Uint8Array, value: Uint8Array) => Promise<void>,
  ): Promise<void> {
    for await (const page of scanPages(this.#context.state, { table: 'state', prefix, limit: rowsPerPage })) {
      for (let at = 0; at < page.items.length; at += perStep) {
        if (this.#run.signal.aborted || !(await this.#run.keep())) return;
        await mapConcurrently(page.items.slice(at, at + perStep), perStep, ({ key, value }) =>
          visit(key, value),
        );
      }
    }
  }

  /**
   * Deletes the part rows of an ended upload. The content of parts that no object uses becomes garbage in the same
   * batch. The used parts are listed in the object's content row, which was written together with this cleanup row and
   * is deleted only after its parts. So if the content row is missing, all remaining parts are garbage or already
   * removed.
   */
  async #cleanUp(key: Uint8Array, value: Uint8Array): Promise<void> {
    const uploadId = uploadIdOfState(key);
    const taken = await this.#takenOver(uploadCleanups.decode(value).contentId);
    if (taken === undefined) return;
    for (let more = true; more;) {
      if (this.#run.signal.aborted) return;
      const page = await scanParts(this.#context, uploadId, { after: 0, limit: partsPerBatch });
      more = page.more;
      const operations = page.parts.flatMap((part): Operation[] => [
        { type: 'delete', table: 'parts', key: part.key },
        ...(taken.has(nameOf(part.row.contentId)) ? [] : [makeGarbage(this.#context, part.row.contentId)]),
      ]);
      if (!(await this.#apply(key, value, operations))) return;
    }
    await this.#apply(key, value, [deleteRow(key)]);
  }

  /**
   * Applies the operations if the cleanup row still exists. Returns false if another gateway has completed the cleanup.
   */
  async #apply(key: Uint8Array, value: Uint8Array, operations: readonly Operation[]): Promise<boolean> {
    if (operations.length === 0) return true;
    return tryBatch(this.#context.state, { conditions: [essential, unchanged(key, value)], operations });
  }

  #isAbsenceCertain(): Promise<boolean> {
    return isAbsenceCertain(this.#context.state, this.#run.signal);
  }

  /** Returns the parts that the object uses, or undefined if its row may be damaged. */
  async #takenOver(contentId: Uint8Array | undefined): Promise<ReadonlySet<string> | undefined> {
    if (contentId === undefined) return new Set();
    const bytes = await this.#context.state.get('objects', contentId);
    if (bytes === undefined) return (await this.#isAbsenceCertain()) ? new Set() : undefined;
    return new Set(ownedParts(decodeContent(bytes)).map(nameOf));
  }
}

/** Deletes what was stored for the repetition of a request after an hour. */
export class StoredAnswers<Answer> {
  readonly #context: EngineContext;
  readonly #rows: StateRow<Answer>;
  readonly #timeOf: (answer: Answer) => number;
  /** Time when the next response can be old enough. */
  #nextMs = -Infinity;

  constructor(context: EngineContext, rows: StateRow<Answer>, timeOf: (answer: Answer) => number) {
    this.#context = context;
    this.#rows = rows;
    this.#timeOf = timeOf;
  }

  async forgetOld(run: LeasedRun): Promise<void> {
    const { state } = this.#context;
    const nowMs = this.#context.clock();
    // A time further ahead comes from a clock that was wrong.
    if (nowMs < this.#nextMs && this.#nextMs <= nowMs + completedMemoryMs) return;
    let oldestMs = nowMs;
    let forgotten = 0;
    const request = { table: 'state', prefix: this.#rows.key, limit: responsesPerPage } as const;
    for await (const page of scanPages(state, request)) {
      if (run.signal.aborted || !(await run.keep())) return;
      const operations: Operation[] = [];
      for (const { key, value } of page.items) {
        const atMs = this.#timeOf(this.#rows.decode(value));
        // A time in the future was recorded by a clock that was wrong then.
        if (Math.abs(nowMs - atMs) >= completedMemoryMs) operations.push(deleteRow(key));
        else oldestMs = Math.min(oldestMs, atMs);
      }
      await tryInBatches(state, { conditions: [], operations });
      forgotten += operations.length;
    }
    this.#nextMs = Math.max(oldestMs + completedMemoryMs, forgotten > 0 ? nowMs + completedPauseMs : 0);
  }
}

function nameOf(contentId: Uint8Array): string {
  return Buffer.from(contentId).toString('hex');
}
