import { BoundedCache } from '../../base/bounded_cache.ts';
import { allowsCopies, type RowChanges } from '../../s3db/tables/row_changes.ts';
import type { GlobalState } from './global_state.ts';

/** Memory of an entry and its decoded rows, apart from what grows with their bytes. */
const bytesPerCopy = 768;

export type RowReader = Pick<GlobalState, 'get'>;

/** Cache entry: a value decoded from metadata rows, with the change counters that the rows had before the read. */
export interface Copy<Value> {
  readonly value: Value;
  readonly epoch: bigint;
  /** The slot and then the counter of each row. */
  readonly counters: readonly number[];
  readonly sizeBytes: number;
}

interface RowCopiesOptions<Value> {
  readonly changes: RowChanges;
  readonly limitBytes: number;
  /** Returns the memory that a value holds beside its rows. Default: none. */
  readonly extraBytes?: (value: Value) => number;
}

/**
 * One thread's cache of values that are made from rows, or from their absence. A hit is as good as a linearizable read,
 * but doesn't show that the database could still answer one. All callers get the same value, and must not change it.
 */
export class RowCopies<Value> {
  /** Number of times that `get` has had a current copy. */
  hits = 0;
  readonly #state: RowReader;
  readonly #options: RowCopiesOptions<Value>;
  readonly #copies: BoundedCache<Copy<Value>>;

  constructor(state: RowReader, options: RowCopiesOptions<Value>) {
    this.#state = state;
    this.#options = options;
    this.#copies = new BoundedCache(options.limitBytes, ({ sizeBytes }) => sizeBytes);
  }

  /** Whether copies can be current at all. */
  get isOn(): boolean {
    return allowsCopies(this.#options.changes.epoch);
  }

  /** Returns the copy with this name, if it is current. */
  get(name: string): Copy<Value> | undefined {
    const copy = this.#copies.get(name);
    if (copy === undefined || !this.isCurrent(copy)) return undefined;
    this.hits++;
    return copy;
  }

  /** Returns whether the copy's rows have stayed the same from before they were read until now. */
  isCurrent({ epoch, counters }: Copy<unknown>): boolean {
    const { changes } = this.#options;
    for (let at = 0; at < counters.length; at += 2) {
      const counter = changes.counterOf(counters[at] ?? 0);
      if (counter !== counters[at + 1] || (counter & 1) === 1) return false;
    }
    return epoch === changes.epoch && allowsCopies(epoch);
  }

  /**
   * Makes a value, and keeps it until one of the rows changes that `read` has got from its argument.
   * @param basis another copy that `read` uses
   */
  async load(
    name: string,
    { read, basis }: { readonly read: (state: RowReader) => Promise<Value>; readonly basis?: Copy<unknown> },
  ): Promise<Copy<Value>> {
    const { changes, extraBytes } = this.#options;
    const epoch = basis?.epoch ?? changes.epoch;
    const counters = [...(basis?.counters ?? [])];
    let sizeBytes = bytesPerCopy + 2 * name.length;
    const value = await read({
      get: async (table, key) => {
        const slot = changes.slotOf(table, key);
        counters.push(slot, changes.counterOf(slot));
        const bytes = await this.#state.get(table, key);
        sizeBytes += 2 * (bytes?.length ?? 0);
        return bytes;
      },
    });
    // An array that has grown has room to spare, which its copy hasn't.
    const copy = { value, epoch, counters: [...counters], sizeBytes: sizeBytes + (extraBytes?.(value) ?? 0) };
    if (this.isCurrent(copy)) this.#copies.set(name, copy);
    return copy;
  }
}
