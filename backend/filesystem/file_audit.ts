import { Job } from '../../base/async/job.ts';
import type { Logger } from '../../base/logger.ts';
import { setTimeout as delay } from 'node:timers/promises';
import {
  auditApprovedKey,
  auditReportRow,
  isLikeCrash,
  isSuspicious,
  type AuditReport,
} from '../state/audit_report.ts';
import type { DataStore } from '../data_store.ts';
import type { GlobalState } from '../state/global_state.ts';
import { type Lineage, type MarkedStore } from '../state/lineage.ts';
import { isAbsenceCertain } from '../state/state_rows.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import type { StoredContent } from './content_directory.ts';
import type { FileDataStore } from './file_data_store.ts';
import { markedContent } from './open_lineage_file.ts';

const filesPerPause = 100;
const pauseMs = 20;
/** Interval at which the lineage mark is renewed while content is written. */
const raiseEveryMs = 5000;
/** Maximum number of orphans that one pass removes. The next pass removes the rest. */
const defaultMaxOrphans = 100_000;
const retryMs = 60_000;

interface FileAuditPorts {
  readonly state: GlobalState;
  readonly data: FileDataStore;
  readonly lineage: Lineage;
  readonly logger: Logger;
  /** Returns milliseconds since 1970. */
  readonly clock: () => number;
  /** Maximum number of orphans that one pass removes. */
  readonly maxOrphans?: number;
}

/**
 * Removes orphans: files that a crash left after the content was written and before metadata referenced it. If no row
 * references a file from an earlier start, none ever will, because its upload ended with its process. The audit runs
 * slowly in the background after each start, once the metadata has passed its check, and again after an operator's
 * decision.
 *
 * This conclusion is valid only for the metadata under which the files were written. So nothing is removed if the
 * metadata doesn't know the directory's lineage mark (see `Lineage`). If more than 1% of the files are orphans, an
 * operator must approve the removal, and is asked to unless a crash explains them.
 */
export class FileAudit {
  readonly job = new Job({
    name: 'orphan-audit',
    scope: 'store',
    unit: 'files',
    makeDue: () => (this.#isDue = true),
  });
  readonly #ports: FileAuditPorts;
  readonly #store: MarkedStore;
  readonly #loop: WorkLoop;
  #isDue = true;
  /** The loop doesn't wait for the check itself, because it must renew the mark meanwhile. */
  #hasCheckEnded = false;
  #raisedMs = Number.NEGATIVE_INFINITY;
  #raisedWrites = 0;

  constructor(ports: FileAuditPorts) {
    this.#ports = ports;
    const { data, logger } = ports;
    this.#store = markedContent(data);
    this.#loop = new WorkLoop({
      name: 'the orphan audit',
      jobs: [this.job],
      turn: async () => {
        await this.#follow();
        if (this.job.isPaused || !this.#hasCheckEnded || !this.#takeDue()) return raiseEveryMs;
        await this.job.round(() => this.run());
        return this.#isDue ? 0 : raiseEveryMs;
      },
      failed: (error) => {
        this.#isDue = true;
        this.job.failed(error);
        logger.warn({ err: error }, 'the search for orphaned content failed; will retry');
        return retryMs;
      },
    });
  }

  /**
   * Compares the directory's lineage mark with the metadata and renews it. Call this before the service starts. Then a
   * copy of the metadata that was made while the service was down doesn't know the mark, and is recognized as outdated.
   */
  async prepare(): Promise<void> {
    this.#raisedMs = performance.now();
    await this.#ports.lineage.compare([this.#store], { raise: true });
  }

  start(): void {
    const ended = (): void => {
      this.#hasCheckEnded = true;
      this.#loop.wake();
    };
    // The first pass asks again, and deals with the answer.
    isAbsenceCertain(this.#ports.state).then(ended, ended);
    this.#loop.start();
  }

  /**
   * Searches for orphans once and removes them if that is allowed. Resolves with undefined if it was interrupted, if
   * deletion is halted, or if the metadata is damaged.
   */
  async run(): Promise<AuditReport | undefined> {
    const { state, lineage, logger, clock } = this.#ports;
    if (!(await isAbsenceCertain(state))) return undefined;
    const standings = await lineage.compare([this.#store], { raise: true });
    if (standings === undefined) return undefined;
    const approved = await state.exists('state', auditApprovedKey);
    const found = await this.#findOrphans();
    if (found === undefined) return undefined;
    const counts = { orphans: found.count, shards: found.files };
    const needsApproval = !approved && isSuspicious(counts);
    const isUnmarked = standings.get(this.#store.id) === 'unmarked';
    // There are few orphans, or an operator has approved their deletion. So the metadata belongs to this directory,
    // which gets its first mark. Without an approval, the orphans are removed only after a later start.
    if (isUnmarked && !needsApproval)
      await lineage.compare([this.#store], { admit: new Set([this.#store.id]) });
    const mayDelete = !needsApproval && (approved || !isUnmarked);
    const deleted = mayDelete ? await this.#remove(found.orphans) : 0;
    if (deleted === undefined) return undefined;
    const asks =
      needsApproval && !isLikeCrash(counts, { isMarked: standings.get(this.#store.id) === 'known' });
    const awaitingApproval = asks ? [{ node: this.#store.id, ...counts }] : [];
    const report = { finishedMs: clock(), ...counts, deleted, awaitingApproval };
    await auditReportRow.write(state, report);
    // If there are too many orphans for one pass, the approval stays valid for the next ones.
    const isMore = deleted === found.orphans.length && deleted < found.count;
    if (approved && isMore) this.#isDue = true;
    else if (approved) await state.delete('state', auditApprovedKey);
    if (deleted > 0) logger.info({ removed: deleted }, 'removed orphaned content that a crash had left');
    if (asks) {
      logger.error(
        counts,
        "no metadata references more than 1% of the content: nothing is deleted until an operator runs 's3d admin audit approve'",
      );
    } else if (needsApproval)
      logger.info(counts, "kept a few orphans; 's3d admin audit approve' deletes them");
    return report;
  }

  /** Starts a pass that removes the orphans, however many there are. */
  async approve(): Promise<void> {
    await this.#ports.state.set('state', auditApprovedKey, Buffer.of(1));
    this.#wake();
  }

  /** Allows deletion again after it was halted, because an operator has decided to continue with this metadata. */
  async resume(): Promise<void> {
    await this.#ports.lineage.resume([this.#store]);
    this.#wake();
  }

  async close(): Promise<void> {
    await this.#loop.close();
  }

  /** Returns the data store with a `close` that ends the audit first. */
  guarding(data: FileDataStore): DataStore {
    return {
      write: (id, body, options) => data.write(id, body, options),
      read: (locator, options) => data.read(locator, options),
      remove: (locator) => data.remove(locator),
      isInline: (locator) => data.isInline(locator),
      close: async () => {
        await this.close();
        await data.close();
      },
    };
  }

  /**
   * Returns whether a pass is due and resets the flag. Called before a pass, so that a decision made during it causes
   * another one.
   */
  #takeDue(): boolean {
    const isDue = this.#isDue;
    this.#isDue = false;
    return isDue;
  }

  #wake(): void {
    this.#isDue = true;
    this.#loop.wake();
  }

  /** Renews the lineage mark if the interval has passed and something was written since. */
  async #follow(): Promise<void> {
    const { data, lineage } = this.#ports;
    const nowMs = performance.now();
    if (nowMs - this.#raisedMs < raiseEveryMs || data.status.writes === this.#raisedWrites) return;
    const { writes } = data.status;
    await lineage.compare([this.#store], { raise: true });
    this.#raisedMs = nowMs;
    this.#raisedWrites = writes;
  }

  /** Counts all orphans and returns the first ones, up to the limit. */
  async #findOrphans(): Promise<
    { readonly files: number; readonly count: number; readonly orphans: readonly StoredContent[] } | undefined
  > {
    const { state, data, maxOrphans = defaultMaxOrphans } = this.#ports;
    const orphans: StoredContent[] = [];
    let files = 0;
    let count = 0;
    for await (const stored of data.earlierContents()) {
      files += 1;
      this.job.did(1);
      if (files % filesPerPause === 0 && !(await this.#pause())) return undefined;
      if (await state.exists('objects', stored.contentId)) continue;
      count += 1;
      if (orphans.length < maxOrphans) orphans.push(stored);
    }
    return { files, count, orphans };
  }

  /** Removes orphans and returns how many. Undefined if it was interrupted. */
  async #remove(orphans: readonly StoredContent[]): Promise<number | undefined> {
    const { data, lineage } = this.#ports;
    let removed = 0;
    for (const orphan of orphans) {
      if (removed % filesPerPause === 0) {
        if (!(await this.#pause())) return undefined;
        if (!(await lineage.confirms(this.#store))) return removed;
      }
      await data.removeStored(orphan);
      removed += 1;
    }
    return removed;
  }

  /** Pauses. Resolves with false if the audit must end. */
  async #pause(): Promise<boolean> {
    await this.#follow();
    await delay(pauseMs);
    await this.job.turn(this.#loop.signal);
    // The pass begins again when the job is resumed.
    this.#isDue ||= this.job.isPaused;
    return !this.#loop.signal.aborted && !this.job.isPaused;
  }
}
