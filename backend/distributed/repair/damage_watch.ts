import type { Logger } from '../../../base/logger.ts';
import { sleep, type Clock } from '../../../base/time/clock.ts';
import type { ShardKey } from '../../../shards/shard_storage.ts';
import type { GlobalState } from '../../state/global_state.ts';
import type { ContentIndex } from '../content_index.ts';
import { decodeLocator } from '../locator.ts';
import { addToRepair } from '../transfer/repair_rows.ts';

export interface DamageWatchOptions {
  readonly node: number;
  readonly store: {
    /** Returns the shards that were found damaged and not replaced since. */
    damaged(): readonly { readonly shard: ShardKey }[];
    /** Grows with each shard that is added to them. */
    readonly damageFinds: number;
  };
  readonly contents: Pick<ContentIndex, 'find'>;
  readonly state: GlobalState;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Polling interval in milliseconds (default 10 s). */
  readonly intervalMs?: number;
}

/** Maximum number of shards that are looked up per poll. */
const maxAtOnce = 500;

/** Queues shards for repair that a node of this process found damaged, by scrubbing or while reading. */
export class DamageWatch {
  readonly #options: DamageWatchOptions;
  readonly #stop = new AbortController();
  #damage = new Map<string, { readonly shard: ShardKey; lastTurn: number; isReported: boolean }>();
  #turns = 0;
  /** The store's `damageFinds` at the last poll, if that left nothing to report. */
  #reportedFinds: number | undefined;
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

  /** Whether the repair queue has all damage that the node has found in shards that are in use. */
  get isReported(): boolean {
    return this.#reportedFinds === this.#options.store.damageFinds;
  }

  /**
   * Reports new damage first. The rest is looked up again in turn, because another report can replace its row, and a
   * restore can bring its content back.
   */
  async #look(): Promise<void> {
    const { store } = this.#options;
    const finds = store.damageFinds;
    this.#damage = new Map(
      store.damaged().map(({ shard }) => {
        const name = `${Buffer.from(shard.contentId).toString('hex')}/${shard.index}`;
        return [name, this.#damage.get(name) ?? { shard, lastTurn: 0, isReported: false }];
      }),
    );
    const all = [...this.#damage.values()].sort((a, b) => a.lastTurn - b.lastTurn);
    try {
      for (const damage of all.slice(0, maxAtOnce)) {
        if (this.#stop.signal.aborted) return;
        damage.lastTurn = ++this.#turns;
        damage.isReported = false;
        await this.#report(damage.shard);
        damage.isReported = true;
      }
    } finally {
      this.#reportedFinds = all.every(({ isReported }) => isReported) ? finds : undefined;
    }
  }

  /** Queues the repair of a shard, unless its content is deleted or has the shard on another node. */
  async #report({ contentId, index }: ShardKey): Promise<void> {
    const { contents, state, node, logger } = this.#options;
    const locator = await contents.find(contentId);
    if (locator === undefined || decodeLocator(locator).placement[index] !== node) return;
    if (!(await addToRepair(state, { locator, index }))) return;
    logger.warn(
      { contentId: Buffer.from(contentId).toString('hex'), shard: index, node },
      'queued a damaged shard for repair',
    );
  }

  async #run(): Promise<void> {
    const { clock, logger, intervalMs = 10_000 } = this.#options;
    const { signal } = this.#stop;
    const isClosed = (): boolean => signal.aborted;
    while (!isClosed()) {
      try {
        await this.#look();
      } catch (error) {
        if (!isClosed()) logger.warn({ err: error }, 'could not queue damaged shards for repair; will retry');
      }
      await sleep(intervalMs, { clock, signal });
    }
  }
}
