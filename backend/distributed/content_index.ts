import { given } from '../../base/given.ts';
import { essential, type Condition, type Operation } from '../../s3db/database.ts';
import { ConditionFailedError } from '../../s3db/errors.ts';
import type { ContentId, Locator } from '../data_store.ts';
import { ARN_PREFIX, deletedKey } from '../engine/rows/row_keys.ts';
import { decodeContent, encodeContent } from '../engine/rows/rows.ts';
import type { GlobalState } from '../global_state.ts';

const contentIdBytes = 32;

/**
 * Access to the metadata rows that reference content. Repair reads and changes only the locators in these rows; the
 * other fields belong to the object engine.
 */
export interface ContentIndex {
  /**
   * Returns the locator of live content. Undefined if no row references it, or if it was deleted and waits for garbage
   * collection.
   */
  find(contentId: ContentId): Promise<Locator | undefined>;
  /**
   * Returns the locator of content whose bytes still exist, even if it was deleted. Undefined if no row references it.
   */
  locate(contentId: ContentId): Promise<Locator | undefined>;
  /** Returns a page of content after `startAfter`, ordered by ID. */
  list(options: { readonly startAfter: ContentId | undefined; readonly limit: number }): Promise<ContentPage>;
  /**
   * Replaces the locator `from` by `to` if the given conditions hold. Resolves with false if the content was deleted or
   * moved in the meantime.
   */
  replace(change: LocatorChange): Promise<boolean>;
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
    if (await this.#state.exists('objects', deletedKey(contentId))) return undefined;
    return this.locate(contentId);
  }

  async locate(contentId: ContentId): Promise<Locator | undefined> {
    const row = await this.#state.get('objects', contentId);
    return row === undefined ? undefined : decodeContent(row).locator;
  }

  async list(options: {
    readonly startAfter: ContentId | undefined;
    readonly limit: number;
  }): Promise<ContentPage> {
    const page = await this.#state.scan({
      table: 'objects',
      prefix: new Uint8Array(0),
      limit: options.limit,
      ...given({ startAfter: options.startAfter }),
    });
    const contents = page.items.flatMap(({ key, value }) => {
      if (key.byteLength !== contentIdBytes || isOfCurrentVersion(key)) return [];
      const { locator } = decodeContent(value);
      return locator === undefined ? [] : [{ contentId: key, locator }];
    });
    return { contents, next: page.next };
  }

  async replace(change: LocatorChange): Promise<boolean> {
    const { contentId, from, to, conditions, operations = [] } = change;
    const row = await this.#state.get('objects', contentId);
    if (row === undefined) return false;
    const content = decodeContent(row);
    if (content.locator === undefined || Buffer.compare(content.locator, from) !== 0) return false;
    try {
      await this.#state.batch({
        conditions: [essential, { table: 'objects', key: contentId, equals: row }, ...conditions],
        operations: [
          {
            type: 'put',
            table: 'objects',
            key: contentId,
            value: encodeContent({ ...content, locator: to }),
          },
          ...operations,
        ],
      });
      return true;
    } catch (error) {
      if (error instanceof ConditionFailedError) return false;
      throw error;
    }
  }
}

/**
 * Returns whether a row key belongs to the current version of an object, and is not a content ID. Such a row key can
 * also have 32 bytes if the names of bucket and object are short, but it begins with a prefix that a hash never has.
 */
function isOfCurrentVersion(key: Uint8Array): boolean {
  return Buffer.from(key.subarray(0, ARN_PREFIX.length)).toString('latin1') === ARN_PREFIX;
}
