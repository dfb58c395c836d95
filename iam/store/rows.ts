import type { GlobalState } from '../../backend/state/global_state.ts';
import { scanPages } from '../../backend/state/state_rows.ts';
import { ownText } from '../../base/files/text_file.ts';

const table = 'users';
export const rowsPerPage = 128;
export const rowsPerLargePage = 1000;
/** After this many requests for one family of rows, it is cheaper to read all of it. The largest page of IAM needs fewer. */
const maxRequestsPerFamily = 1100;

export type RowValue = Uint8Array | undefined;

/** A row with the rest of its key after a prefix. */
export interface NamedRow {
  readonly name: string;
  readonly value: Uint8Array;
}

/**
 * The table `users` as one reader or one transaction sees it. A row is read once, so it doesn't change between two
 * reads, and writes stay here until they are committed. Keys are ASCII; their part before the first colon is the family.
 */
export class Rows {
  readonly #state: GlobalState;
  #maxRequests: number;
  readonly #read = new Map<string, RowValue>();
  readonly #written = new Map<string, RowValue>();
  #latestWrites = new Map<string, RowValue>();
  /** Keys of the rows that were found or written, by their lower case. */
  readonly #spellings = new Map<string, Set<string>>();
  readonly #requests = new Map<string, number>();
  readonly #wholeFamilies = new Map<string, Promise<void>>();

  /** @param isLarge reads whole families from the start */
  constructor(state: GlobalState, { isLarge = false } = {}) {
    this.#maxRequests = isLarge ? 0 : maxRequestsPerFamily;
    this.#state = state;
  }

  /** Reads whole families from now on. */
  expectMany(): void {
    this.#maxRequests = 0;
  }

  async get(key: string): Promise<RowValue> {
    if (!this.#written.has(key) && !this.#read.has(key)) {
      const isKnown = await this.#hasFamily(key);
      this.#remember(key, isKnown ? undefined : await this.#state.get(table, Buffer.from(key)));
    }
    return this.#current(key);
  }

  /** Writes a row, or deletes it if the value is undefined. */
  set(key: string, value: RowValue): void {
    this.#written.set(key, value);
    this.#latestWrites.set(key, value);
    this.#addSpelling(key);
  }

  /** Yields the rows under a prefix in order, each with the rest of its key. */
  async *scan(
    prefix: string,
    { after, limit }: { readonly after?: string | undefined; readonly limit?: number } = {},
  ): AsyncGenerator<NamedRow> {
    let start = after;
    do {
      const { items, next } = await this.page(prefix, { after: start, limit });
      for (const { name } of items) {
        // The caller may have changed the row since the page was read.
        const value = this.#current(prefix + name);
        if (value !== undefined) yield { name, value };
      }
      start = next;
    } while (start !== undefined);
  }

  /** Returns the first rows of a scan, and the `after` for the others if there are any. */
  async page(
    prefix: string,
    { after = '', limit }: { readonly after?: string | undefined; readonly limit?: number | undefined },
  ): Promise<{ readonly items: NamedRow[]; readonly next: string | undefined }> {
    const start = prefix + after;
    const { keys, isCut } = await this.#page(prefix, { start: after === '' ? undefined : start, limit });
    const end = isCut ? keys.at(-1) : undefined;
    const written = [...this.#written.keys()].filter(
      (key) => key.startsWith(prefix) && key > start && (end === undefined || key <= end),
    );
    const items = [...new Set([...keys, ...written])].sort().flatMap((key) => {
      const value = this.#current(key);
      return value === undefined ? [] : [{ name: key.slice(prefix.length), value }];
    });
    return { items, next: end?.slice(prefix.length) };
  }

  /** Returns the names under a prefix that differ from `name` at most in case. It needs no index, and reads few pages. */
  async spellings(prefix: string, name: string): Promise<string[]> {
    if (!(await this.#hasFamily(prefix))) await this.#readSpellings(prefix, name);
    return [...(this.#spellings.get((prefix + name).toLowerCase()) ?? [])]
      .filter((key) => key.startsWith(prefix) && this.#current(key) !== undefined)
      .map((key) => key.slice(prefix.length));
  }

  /** Reads all rows again. If none has changed, there was a moment at which all had the values that were read. */
  async areUnchanged(): Promise<boolean> {
    const checks = [...this.#read].map(async ([key, value]) =>
      isSame(value, await this.#state.get(table, Buffer.from(key))),
    );
    return (await Promise.all(checks)).every(Boolean);
  }

  /** The rows as they were read, without the writes. */
  get stored(): ReadonlyMap<string, RowValue> {
    return this.#read;
  }

  /** Returns the writes since the last call. */
  takeWrites(): ReadonlyMap<string, RowValue> {
    const writes = this.#latestWrites;
    this.#latestWrites = new Map();
    return writes;
  }

  #current(key: string): RowValue {
    return (this.#written.has(key) ? this.#written : this.#read).get(key);
  }

  #remember(key: string, value: RowValue): void {
    if (this.#read.has(key)) return;
    this.#read.set(key, value);
    if (value !== undefined) this.#addSpelling(key);
  }

  #addSpelling(key: string): void {
    const folded = key.toLowerCase();
    this.#spellings.set(folded, (this.#spellings.get(folded) ?? new Set<string>()).add(key));
  }

  async #page(
    prefix: string,
    { start, limit = rowsPerPage }: { start?: string | undefined; limit?: number | undefined } = {},
  ): Promise<{ keys: string[]; isCut: boolean }> {
    const { items, truncated } = await this.#state.scan({
      ...{ table, prefix: Buffer.from(prefix), limit },
      ...(start === undefined ? {} : { startAfter: Buffer.from(start) }),
    });
    for (const { key, value } of items) this.#remember(textOf(key), value);
    return { keys: items.map(({ key }) => textOf(key)), isCut: truncated };
  }

  /** Follows the name letter by letter in both cases, until the rows that begin so fit in a page. */
  async #readSpellings(prefix: string, rest: string): Promise<void> {
    if (!(await this.#page(prefix)).isCut || rest === '') return;
    const letter = rest.charAt(0);
    for (const next of new Set([letter.toLowerCase(), letter.toUpperCase()]))
      await this.#readSpellings(prefix + next, rest.slice(1));
  }

  /** Counts a request, and returns whether all rows of the key's family have been read. */
  async #hasFamily(key: string): Promise<boolean> {
    const family = key.slice(0, key.indexOf(':') + 1);
    const requests = (this.#requests.get(family) ?? 0) + 1;
    this.#requests.set(family, requests);
    if (family === '' || requests <= this.#maxRequests) return false;
    const reading = this.#wholeFamilies.get(family) ?? this.#readFamily(family);
    this.#wholeFamilies.set(family, reading);
    await reading;
    return true;
  }

  async #readFamily(family: string): Promise<void> {
    const request = { table, prefix: Buffer.from(family), limit: rowsPerLargePage } as const;
    for await (const { items } of scanPages(this.#state, request))
      for (const { key, value } of items) this.#remember(textOf(key), value);
  }
}

export function textOf(bytes: Uint8Array): string {
  return ownText(bytes);
}

export function isSame(a: RowValue, b: RowValue): boolean {
  return a === undefined || b === undefined ? a === b : Buffer.compare(a, b) === 0;
}
