import { byteString } from '../../base/bytes/byte_string.ts';
import { given } from '../../base/given.ts';
import { essential, type Batch, type Condition, type Operation, type ScanPage } from '../../s3db/database.ts';
import { ConditionFailedError } from '../../s3db/errors.ts';
import type { ContentId, Locator } from '../data_store.ts';
import { isReferenced } from '../engine/rows/reference_rows.ts';
import { deletedKey, deletedPrefix, isContentKey, pastOtherRows } from '../engine/rows/row_keys.ts';
import { mapConcurrently } from '../../base/async/concurrently.ts';
import { decodeContent, encodeContent } from '../engine/rows/content_row.ts';
import { withinRowLocks } from '../../s3db/locked_rows.ts';
import type { GlobalState } from '../state/global_state.ts';
import { beforePartition, partitionOf } from '../jobs/partitions.ts';

/** Number of conditions and operations at which a batch of changes is sent. Requests wait while it is applied. */
const itemsPerBatch = 400;
const readsAtOnce = 32;

/**
 * Access to the metadata rows that reference content. Repair reads and changes only the locators in these rows; the
 * other fields belong to the object engine.
 */
export interface ContentIndex {
  /**
   * Returns the locator of live content. Undefined if no row references it, or if it was deleted and waits for garbage
   * collection. Content that a copy shares is live, whatever has become of its first owner.
   */
  find(contentId: ContentId): Promise<Locator | undefined>;
  /**
   * Returns the locator of content whose bytes still exist, even if it was deleted. Undefined if no row references it.
   */
  locate(contentId: ContentId): Promise<Locator | undefined>;
  /** Returns for each content whether it was deleted. The IDs must be neighbours in ascending order, as in a page. */
  areDeleted(contentIds: readonly ContentId[]): Promise<boolean[]>;
  /** Returns a page of content, ordered by ID. A page can be short or empty without being the last. */
  list(request: ContentPageRequest): Promise<ContentPage>;
  /**
   * Replaces the locator `from` by `to` if the given conditions hold. Resolves with false if the content was deleted or
   * moved in the meantime.
   */
  replace(change: LocatorChange): Promise<boolean>;
  /**
   * Like `replace` for each change, in few batches. A failed condition drops only the changes that have it, and of
   * several changes of one content only the first is tried. Resolves with the changes that were made.
   */
  replaceMany(changes: readonly LocatorChange[]): Promise<ReadonlySet<LocatorChange>>;
}

export interface ContentPageRequest {
  readonly startAfter: ContentId | undefined;
  readonly limit: number;
  /** Lists only this partition of the IDs (see partitions.ts), and reads no row of another. */
  readonly partition?: number | undefined;
}

export interface ContentPage {
  readonly contents: readonly { readonly contentId: ContentId; readonly locator: Locator }[];
  /** Value of `startAfter` for the next page. Undefined on the last page. */
  readonly next: ContentId | undefined;
}

export interface LocatorChange {
  readonly contentId: ContentId;
  readonly from: Locator;
  readonly to: Locator;
  readonly conditions: readonly Condition[];
  /** Further operations for the database batch that replaces the locator. */
  readonly operations?: readonly Operation[];
}

/** Content index based on the engine's content rows: table `objects`, keyed by 32-byte content IDs. */
export class EngineContentIndex implements ContentIndex {
  readonly #state: GlobalState;

  constructor(state: GlobalState) {
    this.#state = state;
  }

  async find(contentId: ContentId): Promise<Locator | undefined> {
    // Garbage collection removes the mark and the row together. Read in the other order, the row might still be there
    // and the mark no longer.
    const isMarked = await this.#state.exists('objects', deletedKey(contentId));
    if (isMarked && !(await isReferenced(this.#state, contentId))) return undefined;
    return this.locate(contentId);
  }

  async locate(contentId: ContentId): Promise<Locator | undefined> {
    const row = await this.#state.get('objects', contentId);
    return row === undefined ? undefined : decodeContent(row).locator;
  }

  async areDeleted(contentIds: readonly ContentId[]): Promise<boolean[]> {
    const keys = contentIds.map((id) => Buffer.from(deletedKey(id)));
    const [first, last] = [keys[0], keys.at(-1)];
    if (first === undefined || last === undefined) return [];
    const marks = new Set<string>();
    let startAfter: Uint8Array | undefined = first.subarray(0, -1);
    // A scan has no upper bound, so its pages begin small.
    for (
      let limit = 32;
      startAfter !== undefined && last.compare(startAfter) > 0;
      limit = Math.min(2 * limit, 1024)
    ) {
      const page: ScanPage = await this.#state.scan({
        table: 'objects',
        prefix: deletedPrefix(),
        startAfter,
        limit,
      });
      for (const { key } of page.items) marks.add(Buffer.from(key).toString('latin1'));
      startAfter = page.next;
    }
    return mapConcurrently(
      contentIds,
      readsAtOnce,
      async (id) => marks.has(byteString(deletedKey(id))) && !(await isReferenced(this.#state, id)),
    );
  }

  async list({ startAfter, limit, partition }: ContentPageRequest): Promise<ContentPage> {
    // A scan has no upper bound but its prefix, so a partition is read by the first bytes of its IDs.
    const firstByte = partition === undefined ? undefined : firstByteIn(partition, startAfter);
    const prefix = firstByte === undefined ? new Uint8Array(0) : Uint8Array.of(firstByte);
    const page = await this.#state.scan({ table: 'objects', prefix, limit, ...given({ startAfter }) });
    const contents = page.items.flatMap(({ key, value }) => {
      if (!isContentKey(key)) return [];
      const { locator } = decodeContent(value);
      return locator === undefined ? [] : [{ contentId: key, locator }];
    });
    if (page.next !== undefined) return { contents, next: pastOtherRows(page.next) };
    if (firstByte === undefined || firstByte === 0xff) return { contents, next: undefined };
    const next = Uint8Array.of(firstByte + 1, 0, 0, 0);
    return { contents, next: partitionOf(next) === partition ? next : undefined };
  }

  async replace(change: LocatorChange): Promise<boolean> {
    return (await this.replaceMany([change])).has(change);
  }

  async replaceMany(changes: readonly LocatorChange[]): Promise<ReadonlySet<LocatorChange>> {
    // In one batch, two changes of a content would both pass their conditions. The placement of one could then name a
    // shard that the other has retired.
    const firsts = new Map(changes.toReversed().map((change) => [byteString(change.contentId), change]));
    const made = new Set<LocatorChange>();
    let some: LocatorChange[] = [];
    let items = 0;
    for (const [at, change] of [...firsts.values()].reverse().entries()) {
      some.push(change);
      items += 2 + change.conditions.length + (change.operations?.length ?? 0);
      if (items < itemsPerBatch && at < firsts.size - 1) continue;
      for (const group of withinRowLocks(some, rowsOfChange))
        for (const done of await this.#replaceTogether(group)) made.add(done);
      some = [];
      items = 0;
    }
    return made;
  }

  async #replaceTogether(changes: readonly LocatorChange[]): Promise<readonly LocatorChange[]> {
    for (let left = changes; ;) {
      // Reading the rows again drops all contents at once that another process has changed.
      const parts = (await Promise.all(left.map((change) => this.#prepare(change)))).flat();
      if (parts.length === 0) return [];
      const conditions = [essential, ...new Set(parts.flatMap((part) => part.conditions))];
      try {
        await this.#state.batch({ conditions, operations: parts.flatMap((part) => part.operations) });
        return parts.map(({ change }) => change);
      } catch (error) {
        const failed = error instanceof ConditionFailedError ? conditions[error.condition] : undefined;
        if (failed === undefined || failed === essential) throw error;
        left = parts.filter((part) => !part.conditions.includes(failed)).map(({ change }) => change);
      }
    }
  }

  /** Returns the change with its part of a batch, or nothing if the content no longer has the locator `from`. */
  async #prepare(change: LocatorChange): Promise<(Batch & { readonly change: LocatorChange })[]> {
    const { contentId: key, from, to, conditions, operations = [] } = change;
    const row = await this.#state.get('objects', key);
    if (row === undefined) return [];
    const content = decodeContent(row);
    if (content.locator === undefined || Buffer.compare(content.locator, from) !== 0) return [];
    const value = encodeContent({ ...content, locator: to });
    return [
      {
        change,
        conditions: [{ table: 'objects', key, equals: row }, ...conditions],
        operations: [{ type: 'put', table: 'objects', key, value }, ...operations],
      },
    ];
  }
}

/** Returns the first byte of the next IDs of a partition. */
function firstByteIn(partition: number, startAfter: Uint8Array | undefined): number {
  const first = partition === 0 ? 0 : (beforePartition(partition)[0] ?? 0) + 1;
  return Math.max(first, startAfter?.[0] ?? 0);
}

/** Returns the rows that the batch of a change locks. */
function rowsOfChange({ contentId: key, conditions, operations = [] }: LocatorChange): Batch {
  return { conditions: [{ table: 'objects', key, exists: true }, ...conditions], operations };
}
