import { makeRoom } from '../../../base/make_room.ts';
import { essential } from '../../../s3db/database.ts';
import type { Logger } from '../../../base/logger.ts';
import type { Clock } from '../../../base/clock.ts';
import type { GlobalState } from '../../global_state.ts';
import { encodeLocator } from '../locator.ts';
import type { ContentLayout } from '../locator.ts';
import { repairOperation } from './repair_rows.ts';

/** Time for which the same content is not reported again. */
const quietMs = 60_000;
/** Maximum number of reports to remember. */
const maxRemembered = 10_000;
/** Maximum number of rows that are written at the same time. */
const maxWriting = 8;

/**
 * Queues shards for repair that reads found missing or damaged. Reads never wait for it. If there are too many reports,
 * some are dropped; the next read or the scrubber finds the same shards again.
 */
export class RepairReporter {
  readonly #state: GlobalState;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #reported = new Map<string, number>();
  readonly #writing = new Set<Promise<void>>();

  constructor(options: { readonly state: GlobalState; readonly clock: Clock; readonly logger: Logger }) {
    this.#state = options.state;
    this.#clock = options.clock;
    this.#logger = options.logger;
  }

  /** Reports shards of the content as missing or damaged. */
  report(content: ContentLayout, missing: readonly number[]): void {
    const key = `${Buffer.from(content.contentId).toString('hex')}/${[...missing].sort((a, b) => a - b).join()}`;
    const nowMs = this.#clock.monotonicMs();
    const lastMs = this.#reported.get(key);
    if (lastMs !== undefined && nowMs - lastMs < quietMs) return;
    if (this.#writing.size >= maxWriting) return;
    this.#reported.delete(key);
    makeRoom(this.#reported, maxRemembered);
    this.#reported.set(key, nowMs);
    const writing = this.#write(content, missing).catch((error: unknown) => {
      this.#reported.delete(key);
      this.#logger.warn(
        { err: error, content: key },
        'could not queue a repair; the next read or scan will find the damage again',
      );
    });
    this.#writing.add(writing);
    void writing.then(() => this.#writing.delete(writing));
  }

  /** Waits until all reports are written or have failed. */
  async close(): Promise<void> {
    await Promise.all(this.#writing);
  }

  async #write(content: ContentLayout, missing: readonly number[]): Promise<void> {
    this.#logger.warn(
      { contentId: Buffer.from(content.contentId).toString('hex'), missing },
      'a read found missing or damaged shards; they are queued for repair',
    );
    await this.#state.batch({
      conditions: [essential],
      operations: [repairOperation(content, { locator: encodeLocator(content), missing })],
    });
  }
}
