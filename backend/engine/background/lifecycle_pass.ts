import type { Job } from '../../../base/job.ts';
import { given } from '../../../base/given.ts';
import { setImmediate as breathe } from 'node:timers/promises';
import { BackendError } from '../../errors.ts';
import type { Authorize } from '../../backend.ts';
import { abortsUpload, actionOf, mostKept, prefixesOf, type RuleTime } from '../../lifecycle/due.ts';
import { decodeLifecycle, type LifecycleRule } from '../../lifecycle/rules.ts';
import { abortMultipartUpload } from '../uploads/abort_upload.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import type { EngineContext } from '../context.ts';
import { uploadIdText } from '../ids.ts';
import { carryOut, type DueVersion } from './lifecycle_actions.ts';
import { KeyEvaluation, ruledVersion, ruleTime, type Place } from './lifecycle_evaluation.ts';
import { keyOfOrdered, orderedPrefix, uploadIdOfKey, versionsOfKey } from '../rows/row_keys.ts';
import { decodeUpload, decodeVersion, type VersionRow } from '../rows/rows.ts';
import type { ReadRow } from '../read_bucket.ts';

const actionsAtOnce = 8;

/** Progress of a pass over one bucket. Versions are processed before uploads. */
export interface PassPlace {
  readonly table: 'versions' | 'multipart';
  /** Row key up to which everything was processed. */
  readonly after?: Uint8Array;
}

export interface PassOptions {
  readonly bucket: LoadedBucket;
  readonly debugDayMs: number | undefined;
  readonly signal: AbortSignal;
  readonly job?: Job;
  readonly rowsPerPage: number;
  readonly from: PassPlace;
  /** Called between pages to renew the lease and store the progress. The pass ends if it resolves with false. */
  readonly reached: (place: PassPlace) => Promise<boolean>;
}

/**
 * Result of a pass. `undone`: something failed or has changed during the pass, so another pass is needed. `stopped`:
 * the pass was interrupted and can continue from its last position.
 */
export type PassOutcome = 'done' | 'undone' | 'stopped';

/** The rules of a bucket changed while a pass executed them. */
class RulesChangedError extends Error {}

/**
 * Applies a bucket's rules to its versions and uploads, page by page. After each page, it pauses for as long as the
 * page took. It reads only keys with the prefixes of the rules.
 */
export class LifecyclePass {
  readonly #context: EngineContext;
  readonly #options: PassOptions;
  readonly #rules: readonly LifecycleRule[];
  readonly #authorize: Authorize;
  #outcome: PassOutcome = 'done';

  constructor(context: EngineContext, options: PassOptions) {
    this.#context = context;
    this.#options = options;
    const text = options.bucket.settings.get('lifecycle') ?? '[]';
    this.#rules = decodeLifecycle(text);
    this.#authorize = (bucket) => {
      if (bucket.settings.get('lifecycle') !== text) throw new RulesChangedError();
    };
  }

  async run(): Promise<PassOutcome> {
    const { from } = this.#options;
    try {
      if (from.table === 'versions') await this.#eachPage('versions', from.after);
      await this.#eachPage('multipart', from.table === 'multipart' ? from.after : undefined);
    } catch (error) {
      if (!(error instanceof RulesChangedError)) throw error;
      return 'undone';
    }
    return this.#outcome;
  }

  async #eachPage(table: PassPlace['table'], after: Uint8Array | undefined): Promise<void> {
    const { bucket, reached } = this.#options;
    for (const prefix of prefixesOf(this.#rules)) {
      const range = orderedPrefix(bucket.name, prefix);
      let startAfter = after;
      if (after !== undefined && !startsWith(after, range)) {
        if (Buffer.compare(after, range) > 0) continue;
        startAfter = undefined;
      }
      do {
        if (this.#isStopped()) {
          this.#outcome = 'stopped';
          return;
        }
        const beganMs = performance.now();
        const page = await this.#context.state.scan({
          table,
          prefix: range,
          limit: this.#options.rowsPerPage,
          ...given({ startAfter }),
        });
        startAfter = table === 'versions' ? await this.#versions(page) : await this.#uploads(page);
        // Don't store the progress, because some actions of this page may not have been executed.
        if (this.#isStopped()) {
          this.#outcome = 'stopped';
          return;
        }
        this.#options.job?.did(page.items.length);
        const place = startAfter ?? page.items.at(-1)?.key;
        if (place !== undefined && !(await reached({ table, after: place }))) this.#outcome = 'stopped';
        await this.#pause(performance.now() - beganMs);
      } while (startAfter !== undefined);
    }
  }

  #isStopped(): boolean {
    return this.#options.signal.aborted || this.#outcome === 'stopped';
  }

  /**
   * Evaluates a page of versions and executes the actions that are due. If the last object key may have more versions
   * on the next page, these are read too, so that the next page begins with a new key.
   * @returns the position of the next page; undefined after the last
   */
  async #versions(page: Page): Promise<Uint8Array | undefined> {
    const { bucket } = this.#options;
    const stacks = new Map<string, readonly DueVersion[]>();
    let evaluation: KeyEvaluation<DueVersion> | undefined;
    const take = ({ key: rowKey, value }: Page['items'][number]): void => {
      const key = keyOfOrdered(bucket.name, rowKey);
      if (evaluation?.key !== key) {
        this.#finish(evaluation, stacks);
        evaluation = new KeyEvaluation(key, {
          mostKept: mostKept(this.#rules),
          dueOf: (version, place) => this.#dueOf(key, version, place),
        });
      }
      evaluation.take({ key: rowKey, bytes: value, row: decodeVersion(value) });
    };
    for (const item of page.items) take(item);
    let next = page.next;
    while (next !== undefined && evaluation !== undefined) {
      const rest = await this.#context.state.scan({
        table: 'versions',
        prefix: versionsOfKey(bucket.name, evaluation.key),
        startAfter: next,
        limit: this.#options.rowsPerPage,
      });
      for (const item of rest.items) take(item);
      next = rest.items.at(-1)?.key ?? next;
      if (rest.next === undefined) break;
      // The key has very many versions. Execute what is due so far, to limit the memory used.
      await this.#doAll(evaluation.takeDue());
    }
    this.#finish(evaluation, stacks);
    await this.#lanes([...stacks.values()]);
    return next;
  }

  #finish(
    evaluation: KeyEvaluation<DueVersion> | undefined,
    stacks: Map<string, readonly DueVersion[]>,
  ): void {
    if (evaluation === undefined) return;
    evaluation.end();
    const due = evaluation.takeDue();
    if (due.length > 0) stacks.set(evaluation.key, due);
  }

  #dueOf(key: string, version: ReadRow<VersionRow>, place: Place): DueVersion | undefined {
    const { position, newer } = place;
    const action = actionOf(this.#rules, ruledVersion(key, version.row, position), this.#now());
    if (action === undefined) return undefined;
    const bucket = this.#options.bucket.name;
    return {
      ...{ bucket, key, version, newest: position.newest, action, authorize: this.#authorize },
      ...given({ newer }),
    };
  }

  #now(): RuleTime {
    return ruleTime(this.#context, this.#options.debugDayMs);
  }

  async #uploads(page: Page): Promise<Uint8Array | undefined> {
    const { bucket } = this.#options;
    const now = this.#now();
    for (const { key: rowKey, value } of page.items) {
      const key = keyOfOrdered(bucket.name, rowKey);
      const { initiatedMs, storedMs } = decodeUpload(value);
      if (!abortsUpload(this.#rules, { key, mtimeMs: initiatedMs, storedMs }, now)) continue;
      const uploadId = uploadIdText(uploadIdOfKey(rowKey));
      const request = { bucket: bucket.name, key, uploadId, authorize: this.#authorize };
      await this.#try(key, () => abortMultipartUpload(this.#context, request));
    }
    return page.next;
  }

  /**
   * Executes the due actions: for a few object keys in parallel, and for the versions of each key one after another.
   */
  async #lanes(stacks: readonly (readonly DueVersion[])[]): Promise<void> {
    const waiting = stacks.values();
    const lane = async (): Promise<void> => {
      for (const stack of waiting) await this.#doAll(stack);
    };
    await Promise.all(Array.from({ length: Math.min(actionsAtOnce, stacks.length) }, lane));
    if (stacks.length > 0) this.#context.wakeGarbage();
  }

  async #doAll(due: readonly DueVersion[]): Promise<void> {
    for (const one of due) {
      if (this.#options.signal.aborted) return;
      await this.#try(one.key, () => carryOut(this.#context, one));
    }
  }

  /** Runs `work` for one key. A failure doesn't affect other keys and is retried by another pass. */
  async #try(key: string, work: () => Promise<unknown>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (error instanceof RulesChangedError) throw error;
      if (error instanceof BackendError && error.code === 'NoSuchUpload') return;
      if (error instanceof BackendError && error.code === 'NoSuchBucket') throw new RulesChangedError();
      this.#outcome = 'undone';
      this.#context.logger.warn(
        { err: error, bucket: this.#options.bucket.name, key },
        'could not execute a lifecycle rule; will retry',
      );
    }
  }

  async #pause(workedMs: number): Promise<void> {
    const { signal } = this.#options;
    if (signal.aborted) return;
    if (workedMs < 1) await breathe();
    else await this.#context.sleep(workedMs, signal).catch(endOfRest(signal));
  }
}

interface Page {
  readonly items: readonly { readonly key: Uint8Array; readonly value: Uint8Array }[];
  readonly next?: Uint8Array;
}

export function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  return bytes.length >= prefix.length && Buffer.compare(bytes.subarray(0, prefix.length), prefix) === 0;
}

/** Returns an error handler for a pause. It ignores the error if the pause was aborted because the worker stops. */
function endOfRest(signal: AbortSignal): (error: unknown) => void {
  return (error) => {
    if (!signal.aborted) throw error;
  };
}
