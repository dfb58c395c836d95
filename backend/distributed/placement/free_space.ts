import type { Clock } from '../../../base/time/clock.ts';
import type { Logger } from '../../../base/logger.ts';
import { RESERVE_BYTES } from '../../../shards/store/shard_store.ts';
import type { ShardNode } from '../ports.ts';
import { withDeadline } from '../waiting.ts';
import { perList } from './member_lists.ts';

/** A node refuses shards below its reserve. The rest is for what is written until it is asked again. */
const leastFreeBytes = 2 * RESERVE_BYTES;
const maxAgeMs = 2000;
const callMs = 2000;
/** Least time between two searches of one list for nodes to ask. Every write would search it otherwise. */
const searchIntervalMs = 100;

/** Last known free space of the nodes. It has no timer, so an idle process asks nobody. */
export class FreeSpace {
  readonly #options: { readonly clock: Clock; readonly logger: Logger };
  readonly #freeBytes = new Map<number, number>();
  readonly #askedMs = new Map<number, number>();
  readonly #lastSearch = perList((_: readonly ShardNode[]) => ({ atMs: -Infinity }));

  constructor(options: { readonly clock: Clock; readonly logger: Logger }) {
    this.#options = options;
  }

  /** Returns whether the node has room for a shard of this size. True as long as it has never answered. */
  hasRoom(node: ShardNode, shardBytes: number): boolean {
    return (this.#freeBytes.get(node.id) ?? Infinity) >= leastFreeBytes + shardBytes;
  }

  /** Returns whether the node would have refused a shard of this size when it last answered. */
  isFull(node: ShardNode, shardBytes: number): boolean {
    return (this.#freeBytes.get(node.id) ?? Infinity) < RESERVE_BYTES + shardBytes;
  }

  /** Asks those of the nodes that are up and were not asked recently. Never rejects. */
  async refresh(nodes: readonly ShardNode[]): Promise<void> {
    const nowMs = this.#options.clock.monotonicMs();
    const search = this.#lastSearch(nodes);
    if (nowMs - search.atMs < searchIntervalMs) return;
    search.atMs = nowMs;
    const due = nodes.filter(
      (node) => nowMs - (this.#askedMs.get(node.id) ?? -Infinity) >= maxAgeMs && node.state() === 'up',
    );
    for (const { id } of due) this.#askedMs.set(id, nowMs);
    await Promise.all(due.map((node) => this.#ask(node)));
  }

  async #ask(node: ShardNode): Promise<void> {
    const { clock, logger } = this.#options;
    try {
      const { freeBytes } = await withDeadline(node.storage.usage(), { clock, ms: callMs });
      this.#freeBytes.set(node.id, freeBytes);
    } catch (error) {
      logger.debug(
        { err: error, node: node.id },
        'a node did not report its free space; using its last report',
      );
    }
  }
}
