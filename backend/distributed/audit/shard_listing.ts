import { given } from '../../../base/given.ts';
import type { ShardKey, ShardStat, ShardStorage } from '../../../shards/shard_storage.ts';
import { isArchiveId } from '../../state/archive_ids.ts';
import { contentIdBefore } from '../shard_order.ts';
import { withDeadline, type Deadline } from '../waiting.ts';

/** Returns all shards of a node whose content IDs have this prefix. */
export async function shardsWithPrefix(
  storage: Pick<ShardStorage, 'scan'>,
  { prefix, deadline }: { readonly prefix: Uint8Array; readonly deadline: Deadline },
): Promise<ShardStat[]> {
  const shards: ShardStat[] = [];
  const before = contentIdBefore(Buffer.concat([prefix], 32));
  // A scan has no upper bound, so its pages begin small.
  for (let limit = 32; ; limit = Math.min(4 * limit, 1000)) {
    const startAfter = shards.at(-1) ?? (before && { contentId: before, index: 255 });
    const page = await withDeadline(storage.scan({ limit, ...given({ startAfter }) }), deadline);
    const own = page.filter(({ contentId }) => prefix.every((byte, at) => contentId[at] === byte));
    shards.push(...own);
    if (own.length < limit) return shards;
  }
}

/**
 * The shards of one node in their order, read a page ahead. Several listings can so advance in step. Those of the archive
 * on the disks are left out, because it has a sweep of its own.
 */
export class ShardListing {
  /** Shards that were read and not yet passed. */
  ahead: readonly ShardStat[] = [];
  /** Last shard that was passed. */
  at: ShardKey | undefined;
  readonly #since: bigint;
  #next: ShardKey | undefined;
  #isRead = false;

  /** @param from `since` is the first epoch to list, or 0 for all */
  constructor(from: { readonly since: bigint; readonly startAfter?: ShardKey | undefined }) {
    this.#since = from.since;
    this.at = this.#next = from.startAfter;
  }

  get hasEnded(): boolean {
    return this.#isRead && this.ahead.length === 0;
  }

  /** Content ID up to which the shards were read. Undefined if all were. */
  get readUntil(): Uint8Array | undefined {
    return this.#isRead ? undefined : this.#next?.contentId;
  }

  /** Reads a page, unless `limit` shards are ahead. A page that comes after its deadline is dropped. */
  async readAhead(
    storage: ShardStorage,
    options: { readonly limit: number; readonly inTime: <T>(call: Promise<T>) => Promise<T> },
  ): Promise<void> {
    const { limit, inTime } = options;
    if (this.#isRead || this.ahead.length >= limit) return;
    const place = given({ startAfter: this.#next });
    const { shards, next } = await inTime(
      this.#since > 0n
        ? storage.scanRecent({ since: this.#since, ...place })
        : storage
            .scan({ limit, ...place })
            .then((page) => ({ shards: page, next: page.length < limit ? undefined : page.at(-1) })),
    );
    this.ahead = [...this.ahead, ...shards.filter(({ contentId }) => !isArchiveId(contentId))];
    this.#next = next;
    this.#isRead = next === undefined;
  }

  /** Returns the shards ahead up to this content ID, or without one, all of them. */
  upTo(contentId: Uint8Array | undefined): readonly ShardStat[] {
    const end = contentId
      ? this.ahead.findIndex((shard) => Buffer.compare(shard.contentId, contentId) > 0)
      : -1;
    return end < 0 ? this.ahead : this.ahead.slice(0, end);
  }

  pass(count: number): void {
    this.at = this.ahead[count - 1] ?? this.at;
    this.ahead = this.ahead.slice(count);
  }
}
