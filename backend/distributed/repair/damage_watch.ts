import { essential } from '../../../s3db/database.ts';
import type { Logger } from '../../../base/logger.ts';
import { sleep, type Clock } from '../../../base/clock.ts';
import type { GlobalState } from '../../global_state.ts';
import type { ContentIndex } from '../content_index.ts';
import { decodeLocator } from '../locator.ts';
import { repairOperation } from './repair_rows.ts';

export interface DamageWatchOptions {
  readonly node: number;
  /** Returns the shards that the node's store found damaged and that were not replaced since. */
  readonly damaged: () => readonly {
    readonly shard: { readonly contentId: Uint8Array; readonly index: number };
  }[];
  readonly contents: ContentIndex;
  readonly state: GlobalState;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Polling interval in milliseconds (default 10 s). */
  readonly intervalMs?: number;
}

/** Time for which the same shard is not reported again. */
const quietMs = 300_000;
/** Maximum number of shards that are looked up per poll. */
const maxAtOnce = 500;

/** Queues shards for repair that a node of this process found damaged, by scrubbing or while reading. */
export class DamageWatch {
  readonly #options: DamageWatchOptions;
  readonly #reported = new Map<string, number>();
  readonly #stop = new AbortController();
  #running: Promise<void> = Promise.resolve();

  private constructor(options: DamageWatchOptions) {
    this.#options = options;
  }

  /** Starts polling. */
  static open(options: DamageWatchOptions): DamageWatch {
    const watch = new DamageWatch(options);
    watch.#running = watch.#run();
    return watch;
  }

  async close(): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  /** Looks for damaged shards once and queues them for repair. */
  async look(): Promise<void> {
    const { damaged, contents, state, node, clock, logger } = this.#options;
    const nowMs = clock.monotonicMs();
    for (const [name, atMs] of this.#reported) if (nowMs - atMs >= quietMs) this.#reported.delete(name);
    for (const { shard } of damaged().slice(0, maxAtOnce)) {
      const contentId = Buffer.from(shard.contentId).toString('hex');
      const name = `${contentId}/${shard.index}`;
      if (this.#reported.has(name)) continue;
      const locator = await contents.find(shard.contentId);
      this.#reported.set(name, nowMs);
      if (locator === undefined) continue;
      const content = decodeLocator(locator);
      if (content.placement[shard.index] !== node) continue;
      logger.warn({ contentId, shard: shard.index, node }, 'queued a damaged shard for repair');
      await state.batch({
        conditions: [essential],
        operations: [repairOperation(content, { locator, missing: [shard.index] })],
      });
    }
  }

  async #run(): Promise<void> {
    const { clock, logger, intervalMs = 10_000 } = this.#options;
    const { signal } = this.#stop;
    const isClosed = (): boolean => signal.aborted;
    while (!isClosed()) {
      try {
        await this.look();
      } catch (error) {
        if (!isClosed()) logger.warn({ err: error }, 'could not queue damaged shards for repair; will retry');
      }
      await sleep(intervalMs, { clock, signal });
    }
  }
}
