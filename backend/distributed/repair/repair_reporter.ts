import { makeRoom } from '../../../base/make_room.ts';
import type { Turn } from '../../../base/async/pace.ts';
import { essential, type Operation } from '../../../s3db/database.ts';
import type { Logger } from '../../../base/logger.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { GlobalState } from '../../state/global_state.ts';
import type { ContentId, Locator } from '../../data_store.ts';
import { decodeLocator, encodeLocator, type ContentLayout } from '../locator.ts';
import { repairOperation } from '../transfer/repair_rows.ts';

/** Time for which the same content is not reported again. */
const quietMs = 60_000;
/** Maximum number of reports to remember. */
const maxRemembered = 10_000;
/** Maximum number of reports that wait to be written. */
const maxWaiting = 100;
/** The first reports of a series are written at once, so that `health` knows of the damage. A pause ends a series. */
const series = { prompt: 8, pauseMs: 30_000 };

interface RepairReporterOptions {
  readonly state: Pick<GlobalState, 'batch'>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly repairTurn?: Turn | undefined;
  /** Returns the content's locator as the metadata has it now. Absent: reads are taken to have that one. */
  readonly locate?: (contentId: ContentId) => Promise<Locator | undefined>;
}

interface Report {
  readonly key: string;
  readonly content: ContentLayout;
  readonly missing: readonly number[];
}

/**
 * Queues shards for repair that reads found missing or damaged. Reads never wait for it. If there are too many reports,
 * some are dropped; the next read or the scrubber finds the same shards again.
 *
 * While an empty disk is filled, many reads report, and a commit costs more than the read. So a series of reports is
 * background work: it waits for its turn, and shares commits.
 */
export class RepairReporter {
  readonly #options: RepairReporterOptions;
  readonly #reported = new Map<string, number>();
  readonly #closing = new AbortController();
  readonly #waiting: Report[] = [];
  #writing: Promise<void> | undefined;
  #series = { reports: 0, lastMs: -Infinity };

  constructor(options: RepairReporterOptions) {
    this.#options = options;
  }

  /** Reports shards of the content as missing or damaged. */
  report(content: ContentLayout, missing: readonly number[]): void {
    const { clock } = this.#options;
    const contentId = Buffer.from(content.contentId).toString('hex');
    const key = `${contentId}/${[...missing].sort((a, b) => a - b).join()}`;
    const nowMs = clock.monotonicMs();
    if (nowMs - (this.#reported.get(key) ?? -Infinity) < quietMs) return;
    if (this.#waiting.length >= maxWaiting) return;
    this.#reported.delete(key);
    makeRoom(this.#reported, maxRemembered);
    this.#reported.set(key, nowMs);
    const { reports, lastMs } = this.#series;
    this.#series = { reports: nowMs - lastMs < series.pauseMs ? reports + 1 : 1, lastMs: nowMs };
    this.#waiting.push({ key, content, missing });
    this.#writing ??= this.#writeAll();
  }

  /** Waits until all reports are written or have failed. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#writing;
  }

  async #writeAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      if (this.#series.reports > series.prompt) await this.#options.repairTurn?.(this.#closing.signal);
      await this.#writeWaiting();
    }
    this.#writing = undefined;
  }

  async #writeWaiting(): Promise<void> {
    const { state, logger } = this.#options;
    const reports = this.#waiting.splice(0);
    try {
      const operations = (await Promise.all(reports.map((report) => this.#operationsOf(report)))).flat();
      if (operations.length > 0) await state.batch({ conditions: [essential], operations });
    } catch (error) {
      for (const { key } of reports) this.#reported.delete(key);
      logger.warn(
        { err: error, content: reports[0]?.key, contents: reports.length },
        'could not queue a repair; the next read or scan will find the damage again',
      );
    }
  }

  /** Leaves out the shards that have moved since the read began: their old copies are deleted after `[gc] delay`. */
  async #operationsOf({ content, missing: reported }: Report): Promise<Operation[]> {
    const { locate, logger } = this.#options;
    const locator = (await locate?.(content.contentId)) ?? encodeLocator(content);
    const now = decodeLocator(locator);
    const missing = reported.filter((index) => now.placement[index] === content.placement[index]);
    if (missing.length === 0) return [];
    const contentId = Buffer.from(content.contentId).toString('hex');
    logger.warn({ contentId, missing }, 'a read found missing or damaged shards; they are queued for repair');
    return [repairOperation(now, { locator, missing })];
  }
}
