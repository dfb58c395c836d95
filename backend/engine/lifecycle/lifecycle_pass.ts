import type { Job } from '../../../base/async/job.ts';
import { given } from '../../../base/given.ts';
import { setImmediate as breathe } from 'node:timers/promises';
import { bytesEqual, startsWith } from '../../../s3db/key_bytes.ts';
import { BackendError } from '../../errors.ts';
import type { Authorize } from '../../backend.ts';
import { abortsUpload, classesOf, mostKept, transitionOf, type RuleTime } from '../../lifecycle/due.ts';
import { pairRuleDays, prefixesIn } from '../../lifecycle/pair_rule.ts';
import { decodeLifecycle, type LifecycleRule } from '../../lifecycle/rules.ts';
import { abortMultipartUpload } from '../uploads/abort_upload.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import type { EngineContext } from '../context.ts';
import { uploadIdText } from '../ids.ts';
import { commitMany, type Change } from '../commit_many.ts';
import { rest } from '../engine_job.ts';
import { holdsBackRules } from '../versions/replication_queue.ts';
import { changeFor, type DueVersion } from './lifecycle_actions.ts';
import type { PassPlace } from './lifecycle_progress.ts';
import {
  actionIn,
  classesFor,
  KeyEvaluation,
  ruledVersion,
  ruleTime,
  staysInPlace,
  type Place,
  type StoreClasses,
} from './lifecycle_evaluation.ts';
import { afterAllOf, keyOfOrdered, orderedPrefix, uploadIdOfKey, versionsOfKey } from '../rows/row_keys.ts';
import { decodeUpload } from '../rows/upload_rows.ts';
import { decodeVersion, type VersionRow } from '../rows/version_row.ts';
import type { ReadRow } from '../read_bucket.ts';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import type { LeasedRun } from '../../jobs/lease.ts';
import { isDamage, movesAtOnce, type Mover } from '../tiers/mover.ts';
import { headOf } from '../versions/targets.ts';

export interface PassOptions extends LeasedRun {
  readonly bucket: LoadedBucket;
  readonly debugDayMs: number | undefined;
  readonly mover: Mover;
  readonly job: Job;
  readonly rowsPerPage: number;
  /** Speed that the pass needs to end in time. Its pauses are shortened as far as it is slower. */
  readonly rowsPerSecond: number;
  readonly from: PassPlace;
  /** End of a range from `nextRange`. The pass then leaves later versions and all uploads alone. */
  readonly until?: Uint8Array | undefined;
  /**
   * Called after each page with its number of rows, to renew the lease and store the progress. The pass ends if it resolves
   * with false.
   */
  readonly reached: (place: PassPlace, rows: number) => Promise<boolean>;
}

export interface PassOutcome {
  /** Whether the pass was interrupted. It can continue from its last position. */
  readonly isStopped: boolean;
  /** Whether something failed or the rules have changed, so that another pass is needed. */
  readonly mustRepeat: boolean;
}

/** The rules of a bucket changed while a pass executed them. */
class RulesChangedError extends Error {}

/**
 * Applies a bucket's rules to its versions and uploads, page by page. After each page, it pauses for at most as long
 * as the page took. It reads only keys with the prefixes of the rules.
 */
export class LifecyclePass {
  readonly #context: EngineContext;
  readonly #options: PassOptions;
  readonly #rules: readonly LifecycleRule[];
  readonly #authorize: Authorize;
  readonly #mostKept: number;
  #classes: StoreClasses = { kinds: new Map(), tiers: [] };
  /** Transitions that are due among the versions evaluated so far. */
  readonly #moves: Parameters<Mover['move']>[0][] = [];
  #wasStopped = false;
  #mustRepeat = false;

  constructor(context: EngineContext, options: PassOptions) {
    this.#context = context;
    this.#options = options;
    const text = options.bucket.settings.get('lifecycle') ?? '[]';
    this.#rules = decodeLifecycle(text);
    this.#mostKept = mostKept(this.#rules);
    this.#authorize = (bucket) => {
      if ((bucket.settings.get('lifecycle') ?? '[]') !== text || bucket.settings.has('migration'))
        throw new RulesChangedError();
      if (pairRuleDays(bucket) !== pairRuleDays(options.bucket)) throw new RulesChangedError();
    };
  }

  async run(): Promise<PassOutcome> {
    const { from, until, bucket, job } = this.#options;
    this.#classes = await classesFor(this.#context, this.#rules);
    for (const name of classesOf(this.#rules)) {
      if (!this.#classes.kinds.has(name))
        job.failed(
          new Error(
            `a rule of bucket '${bucket.name}' names the storage class ${name}, which no longer exists`,
          ),
        );
    }
    try {
      if (from.table === 'versions') await this.#eachPage('versions', from.after);
      if (until === undefined)
        await this.#eachPage('multipart', from.table === 'multipart' ? from.after : undefined);
    } catch (error) {
      if (!(error instanceof RulesChangedError)) throw error;
      return { isStopped: false, mustRepeat: true };
    }
    return { isStopped: this.#wasStopped, mustRepeat: this.#mustRepeat };
  }

  async #eachPage(table: PassPlace['table'], after: Uint8Array | undefined): Promise<void> {
    const { bucket, reached, until, job, rowsPerPage } = this.#options;
    for (const { prefix, ...start } of rangesOf(this.#rules, { bucket, after })) {
      if (until !== undefined && Buffer.compare(prefix, until) > 0) return;
      let { startAfter } = start;
      do {
        if (this.#isStopped()) return;
        const beganMs = performance.now();
        const whole = await this.#context.state.scan({
          table,
          prefix,
          limit: job.atOnce(rowsPerPage),
          ...given({ startAfter }),
        });
        const page = pageUntil(whole, until);
        startAfter = table === 'versions' ? await this.#versions(page) : await this.#uploads(page);
        // Don't store the progress, because some actions of this page may not have been executed.
        if (this.#isStopped()) return;
        const rows = page.items.length;
        job.did(rows);
        const place = startAfter ?? page.items.at(-1)?.key;
        if (place !== undefined && !(await reached({ table, after: place }, rows))) this.#wasStopped = true;
        await this.#pause({ rows, workedMs: performance.now() - beganMs });
      } while (startAfter !== undefined);
    }
  }

  #isStopped(): boolean {
    return (this.#wasStopped ||= this.#options.signal.aborted);
  }

  /**
   * Evaluates a page of versions and executes the actions that are due. If the last object key may have more versions
   * on the next page, these are read too, so that the next page begins with a new key.
   * @returns the position of the next page; undefined after the last
   */
  async #versions(page: Page): Promise<Uint8Array | undefined> {
    const { bucket } = this.#options;
    const due: DueVersion[] = [];
    let evaluation: KeyEvaluation<DueVersion> | undefined;
    const finish = (): void => {
      evaluation?.end();
      due.push(...(evaluation?.takeDue() ?? []));
    };
    const take = ({ key: rowKey, value }: Page['items'][number]): void => {
      const key = keyOfOrdered(bucket.name, rowKey);
      if (evaluation?.key !== key) {
        finish();
        evaluation = new KeyEvaluation(key, {
          mostKept: this.#mostKept,
          actionOf: (version) => actionIn(bucket, this.#rules, version, this.#now()),
          dueOf: (version, place) => this.#dueOf(key, version, place),
        });
      }
      evaluation.take({ key: rowKey, bytes: value, row: decodeVersion(value) });
    };
    for (const item of page.items) take(item);
    let next = page.next;
    while (next !== undefined && evaluation !== undefined) {
      const more = await this.#context.state.scan({
        table: 'versions',
        prefix: versionsOfKey(bucket.name, evaluation.key),
        startAfter: next,
        limit: this.#options.rowsPerPage,
      });
      for (const item of more.items) take(item);
      next = more.items.at(-1)?.key ?? next;
      if (more.next === undefined) break;
      // The key has very many versions. Execute what is due so far, to limit the memory used.
      await this.#doAll(evaluation.takeDue());
      await this.#moveAll();
    }
    finish();
    await this.#doAll(due);
    await this.#moveAll();
    return next;
  }

  #dueOf(key: string, version: ReadRow<VersionRow>, place: Place): DueVersion | undefined {
    const { position, newer } = place;
    const { row } = version;
    // Another site still needs this version, or it hasn't arrived here yet.
    const waits = row.replication === 'PENDING' || row.replication === 'FAILED';
    if ((row.copies?.some(holdsBackRules) ?? waits) || row.isAtSource === true) return undefined;
    const bucket = this.#options.bucket.name;
    const { kinds, tiers } = this.#classes;
    const ruled = ruledVersion(key, row, position);
    const now = this.#now();
    const action = actionIn(this.#options.bucket, this.#rules, ruled, now);
    const storageClass = transitionOf(this.#rules, ruled, { now, kinds });
    if (storageClass !== undefined && staysInPlace(this.#context, { action, row })) {
      const { versionId, contentId } = row;
      this.#moves.push({
        ...{ bucket, key, versionId, contentId, from: row.storageClass, storageClass },
        tier: tiers.find(({ name }) => name === storageClass),
        authorize: this.#authorize,
        isWanted: (target) =>
          target.version !== undefined &&
          bytesEqual(target.version.bytes, version.bytes) &&
          (headOf(target)?.row.versionId === versionId) === position.newest,
      });
    }
    if (action === undefined) return undefined;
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
      await abortMultipartUpload(this.#context, request).catch((error: unknown) => this.#failed(key, error));
    }
    return page.next;
  }

  async #doAll(due: readonly DueVersion[]): Promise<void> {
    if (due.length === 0) return;
    const changes = due.map(changeFor).map(({ object, attempt }): Change<boolean> => ({
      object,
      // While the database is away, each attempt waits for it. A stop must not wait for all of them.
      attempt: async (context, round) =>
        this.#options.signal.aborted
          ? { conditions: [], operations: [], result: false }
          : attempt(context, round),
    }));
    const outcomes = await commitMany(this.#context, changes);
    this.#context.wakeGarbage();
    for (const [at, { key }] of due.entries()) {
      const outcome = outcomes[at];
      if (outcome?.status === 'rejected') this.#failed(key, outcome.reason);
    }
  }

  async #moveAll(): Promise<void> {
    await mapConcurrently(
      this.#moves.splice(0),
      () => this.#options.job.atOnce(movesAtOnce),
      async (move) => {
        if (this.#isStopped()) return;
        try {
          const outcome = await this.#options.mover.move(move, this.#options);
          if (outcome === 'stopped') this.#wasStopped = true;
          if (outcome === 'postponed') this.#mustRepeat = true;
        } catch (error) {
          this.#failed(move.key, error);
          this.#options.job.failed(error);
        }
      },
    );
  }

  /** Handles the failure of one key. It doesn't affect other keys and is retried by another pass. */
  #failed(key: string, error: unknown): void {
    if (error instanceof RulesChangedError) throw error;
    if (error instanceof BackendError && error.code === 'NoSuchUpload') return;
    if (error instanceof BackendError && error.code === 'NoSuchBucket') throw new RulesChangedError();
    // Damaged content waits for the next day's pass.
    if (!isDamage(error)) this.#mustRepeat = true;
    this.#context.logger.warn(
      { err: error, bucket: this.#options.bucket.name, key },
      'could not execute a lifecycle rule; will retry',
    );
  }

  async #pause({ rows, workedMs }: { readonly rows: number; readonly workedMs: number }): Promise<void> {
    const { signal, rowsPerSecond } = this.#options;
    const ms = Math.min(workedMs, (1000 * rows) / rowsPerSecond - workedMs);
    await (ms < 1 ? breathe() : rest(this.#context, { ms, signal }));
  }
}

/**
 * Finds the range that a pass reads next: about `limit` versions. It ends between two object keys, because the versions of
 * a key are evaluated together.
 * @returns its end, or no end if it is all that is left, and its number of rows
 */
export async function nextRange(
  context: EngineContext,
  {
    bucket,
    from,
    limit,
  }: { readonly bucket: LoadedBucket; readonly from: PassPlace; readonly limit: number },
): Promise<{ readonly until?: Uint8Array; readonly rows: number }> {
  let rows = 0;
  if (from.table !== 'versions') return { rows };
  const rules = decodeLifecycle(bucket.settings.get('lifecycle') ?? '[]');
  for (const range of rangesOf(rules, { bucket, after: from.after })) {
    const { items, next } = await context.state.scan({ table: 'versions', ...range, limit: limit - rows });
    rows += items.length;
    const last = items.at(-1);
    if (last !== undefined && (next !== undefined || rows >= limit)) {
      return { until: afterAllOf(bucket.name, keyOfOrdered(bucket.name, last.key)), rows };
    }
  }
  return { rows };
}

/** Returns the scans that find the rows to which the rules apply, after a row key. */
function rangesOf(
  rules: readonly LifecycleRule[],
  { bucket, after }: { readonly bucket: LoadedBucket; readonly after: Uint8Array | undefined },
): { readonly prefix: Uint8Array; readonly startAfter?: Uint8Array }[] {
  return prefixesIn(bucket, rules).flatMap((text) => {
    const prefix = orderedPrefix(bucket.name, text);
    if (after !== undefined && startsWith(after, prefix)) return { prefix, startAfter: after };
    return after !== undefined && Buffer.compare(after, prefix) > 0 ? [] : { prefix };
  });
}

interface Page {
  readonly items: readonly { readonly key: Uint8Array; readonly value: Uint8Array }[];
  readonly next?: Uint8Array;
}

function pageUntil(page: Page, until: Uint8Array | undefined): Page {
  const end = until === undefined ? -1 : page.items.findIndex(({ key }) => Buffer.compare(key, until) > 0);
  return end < 0 ? page : { items: page.items.slice(0, end) };
}
