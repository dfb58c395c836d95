import { withTimeout } from '../../../base/async/waiting.ts';
import type { ChangeFeed, Watch, WatchRequest } from '../../change_feed.ts';
import type { EngineContext } from '../context.ts';
import { translateErrors } from '../translate_errors.ts';
import { Feed, feedLimits, type FeedLimits } from './feed.ts';
import { sweepFeeds } from './marks.ts';

/** A shutdown doesn't wait longer for the removal of rows. What it leaves expires. */
const closeMs = 1000;

/** The watches of one engine. It does nothing until a client watches, or a watched bucket changes. */
export class Watches implements ChangeFeed {
  readonly #context: EngineContext;
  readonly #limits: FeedLimits;
  #feed: Feed | undefined;
  #sweeping: Promise<void> | undefined;
  #sweptMs = -Infinity;
  #isClosed = false;

  constructor(context: EngineContext, limits: Partial<FeedLimits> = {}) {
    this.#context = context;
    this.#limits = { ...feedLimits, ...limits };
  }

  watch(request: WatchRequest): Promise<Watch> {
    return translateErrors(this.#context, async () => {
      // An older gateway would commit changes without telling anybody.
      await this.#context.requireFormat(8);
      this.sweep();
      if (this.#feed === undefined || (this.#feed.closed !== undefined && !this.#isClosed))
        this.#feed = new Feed(this.#context, this.#limits);
      return this.#feed.add(request);
    });
  }

  /** Removes the feeds of gateways that are gone, in the background. Frequent calls cost nothing. */
  sweep(): void {
    const { monotonicMs, logger } = this.#context;
    if (this.#isClosed || this.#sweeping !== undefined) return;
    if (monotonicMs() - this.#sweptMs < this.#limits.leaseMs / 3) return;
    this.#sweptMs = monotonicMs();
    this.#sweeping = sweepFeeds(this.#context)
      .catch((error: unknown) => logger.warn({ err: error }, 'could not remove expired watches; will retry'))
      .finally(() => (this.#sweeping = undefined));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const closing = Promise.all([this.#feed?.close(), this.#sweeping]);
    await withTimeout(closing, { ms: closeMs, late: () => undefined });
  }
}
