import type { Logger } from '../../../base/logger.ts';
import type { Lineage, MarkedStore, Standing } from '../../state/lineage.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { Membership, ShardNode, Timing } from '../ports.ts';
import { withDeadline } from '../waiting.ts';

interface NodeLineageOptions {
  readonly lineage: Lineage;
  readonly nodes: Membership;
  readonly clock: Clock;
  readonly timing: Timing;
  readonly logger: Logger;
  /**
   * Interval in milliseconds at which lineage marks are compared with the metadata, and renewed if something was
   * written (default 5 s).
   */
  readonly everyMs?: number;
  /** Resolves with false while the metadata takes no writes. A new mark would then claim changes that nobody has made. */
  readonly mayRaise?: (() => Promise<boolean>) | undefined;
}

const defaultEveryMs = 5000;

/** Manages the lineage marks of the shard nodes. See `Lineage`. */
export class NodeLineage {
  readonly #options: NodeLineageOptions;
  #comparedMs = Number.NEGATIVE_INFINITY;
  /** Shard counts and sizes of the nodes when they got their last marks. */
  #marked = '';
  #unmarked: readonly number[] = [];

  constructor(options: NodeLineageOptions) {
    this.#options = options;
  }

  /** IDs of nodes that have content but no lineage mark, according to the last comparison. */
  get unmarked(): readonly number[] {
    return this.#unmarked;
  }

  /**
   * Compares the nodes' lineage marks with the metadata if the interval has passed, and renews them if something was
   * written since. So a copy of the metadata that is older than the last renewal doesn't know the marks, and is
   * recognized as outdated.
   */
  async follow(): Promise<void> {
    const { clock, everyMs = defaultEveryMs } = this.#options;
    if (clock.monotonicMs() - this.#comparedMs < everyMs) return;
    this.#comparedMs = clock.monotonicMs();
    // Read the usage before the marks, so that later writes count for the next comparison.
    const held = await this.#usages();
    const standings = await this.compare({ raise: held !== this.#marked });
    if (standings !== undefined) this.#marked = held;
  }

  /**
   * Compares the lineage mark of each node that is up with the metadata. See `Lineage.compare`. Also resolves with
   * undefined if `mayRaise` forbids the new marks.
   */
  async compare(options: {
    readonly raise: boolean;
    readonly admit?: ReadonlySet<number>;
  }): Promise<ReadonlyMap<number, Standing> | undefined> {
    if (options.raise && (await this.#options.mayRaise?.()) === false) return undefined;
    const standings = await this.#options.lineage.compare(this.stores(), options);
    this.#unmarked = [...(standings ?? [])].flatMap(([id, standing]) =>
      standing === 'unmarked' ? [id] : [],
    );
    return standings;
  }

  /**
   * Returns whether the metadata still knows the node's mark, so that shards may be deleted there (see
   * `Lineage.confirms`). Also returns false if the node doesn't answer.
   */
  async confirms(node: ShardNode): Promise<boolean> {
    try {
      return await this.#options.lineage.confirms(this.#storeOf(node));
    } catch (error) {
      this.#options.logger.info(
        { err: error, node: node.id },
        'cannot compare the lineage mark; nothing is deleted there for now',
      );
      return false;
    }
  }

  /** See `Lineage.lastDecision`. */
  lastDecision(): Promise<string> {
    return this.#options.lineage.lastDecision();
  }

  /** Returns the nodes that are up. */
  stores(): readonly MarkedStore[] {
    return this.#options
      .nodes()
      .filter((node) => node.state() === 'up')
      .map((node) => this.#storeOf(node));
  }

  #storeOf(node: ShardNode): MarkedStore {
    const { clock, timing } = this.#options;
    const limit = { clock, ms: timing.callMs };
    return {
      id: node.id,
      name: `node ${node.id}`,
      isWitness: true,
      mark: (change) => withDeadline(node.storage.mark(change), limit),
      isEmpty: async () => (await withDeadline(node.storage.usage(), limit)).shards === 0,
    };
  }

  async #usages(): Promise<string> {
    const { clock, timing, nodes } = this.#options;
    const usages = await Promise.all(
      nodes().map(async (node) => {
        if (node.state() !== 'up') return `${node.id} is not up`;
        try {
          const usage = await withDeadline(node.storage.usage(), { clock, ms: timing.callMs });
          return `${node.id} ${usage.shards} ${usage.liveBytes} ${usage.usedBytes}`;
        } catch {
          // Try again next time. A change to or from this text counts as a write.
          return `${node.id} does not answer`;
        }
      }),
    );
    return usages.join('\n');
  }
}
