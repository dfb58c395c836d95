import { isDenial, messageOf } from '../../api/http.ts';
import type { Entry, Page } from '../../api/s3.ts';

const maxCachedPages = 8;
/** Rows before and after the visible ones that are loaded in advance. */
const readAheadRows = 400;

const maxRowsAtOnce = 20_000;

/** Reads all pages of a listing. @throws Error if they have too many rows to hold */
export async function readAll(read: (token: string) => Promise<Page>): Promise<Entry[]> {
  const rows: Entry[] = [];
  for (let token: string | undefined = ''; token !== undefined;) {
    const page: Page = await read(token);
    rows.push(...page.entries);
    if (rows.length > maxRowsAtOnce) {
      const limit = maxRowsAtOnce.toLocaleString('en');
      throw new Error(`At most ${limit} items can be sorted or selected at once. Filter by prefix first.`);
    }
    token = page.next;
  }
  return rows;
}

interface PageSlot {
  token: string;
  /** Number of rows when the page was last read. S3 may return fewer than asked for. */
  count: number;
}

/**
 * Gives access to the rows of a listing by index. It keeps the pages near the visible rows, and of all others only their
 * continuation token and size. Dispatches `change`.
 */
export class Listing extends EventTarget {
  /** Number of rows found so far. */
  count = 0;
  isComplete = false;
  /** Whether all remaining pages are being read to find the end. */
  isSeekingEnd = false;
  error: string | undefined;
  isDenied = false;
  readonly #read: (token: string) => Promise<Page>;
  readonly #slots: PageSlot[] = [{ token: '', count: 0 }];
  readonly #cache = new Map<number, { readonly entries: readonly Entry[]; readonly generation: number }>();
  #visible = { first: 0, last: 0 };
  #generation = 0;
  #isLoading = false;

  constructor(read: (token: string) => Promise<Page>) {
    super();
    this.#read = read;
  }

  /** Returns a row, or undefined while its page isn't loaded. */
  at(index: number): Entry | undefined {
    const { page, offset } = this.#locate(index);
    return this.#cache.get(page)?.entries[offset];
  }

  /** Returns all rows. @throws Error if there are too many to hold */
  async all(): Promise<readonly Entry[]> {
    const pages = this.#slots.map((_, page) => this.#cache.get(page)?.entries);
    const isCached = this.isComplete && pages.every((page) => page !== undefined);
    return isCached ? pages.flat() : readAll(this.#read);
  }

  /** Loads what is needed to show these rows. */
  show(first: number, last: number): Promise<void> {
    this.#visible = { first, last };
    return this.#load();
  }

  seekEnd(isWanted: boolean): Promise<void> {
    this.isSeekingEnd = isWanted && !this.isComplete;
    return this.#load();
  }

  /** Reads the rows again. The old ones stay visible until then. */
  refresh(): Promise<void> {
    this.#generation += 1;
    this.error = undefined;
    this.isDenied = false;
    return this.#load();
  }

  #locate(index: number): { page: number; offset: number } {
    let page = 0;
    let offset = index;
    for (const { count } of this.#slots) {
      if (offset < count || page === this.#slots.length - 1) break;
      offset -= count;
      page += 1;
    }
    return { page, offset };
  }

  #wantedPages(): number[] {
    const { first, last } = this.#visible;
    const from = this.#locate(first - readAheadRows).page;
    const to = this.#locate(last + readAheadRows).page;
    return Array.from({ length: to - from + 1 }, (_, at) => from + at);
  }

  #nextPage(): number | undefined {
    const missing = this.#wantedPages().find(
      (page) => this.#cache.get(page)?.generation !== this.#generation,
    );
    return missing ?? (this.isSeekingEnd ? this.#slots.length - 1 : undefined);
  }

  async #load(): Promise<void> {
    if (this.#isLoading) return;
    this.#isLoading = true;
    for (
      let page = this.#nextPage();
      page !== undefined && this.error === undefined;
      page = this.#nextPage()
    ) {
      try {
        await this.#loadPage(page);
      } catch (error) {
        this.error = messageOf(error);
        this.isDenied = isDenial(error);
        this.isSeekingEnd = false;
      }
      this.dispatchEvent(new Event('change'));
    }
    this.#isLoading = false;
  }

  async #loadPage(page: number): Promise<void> {
    const generation = this.#generation;
    const token = this.#slots[page]?.token ?? '';
    const { entries, next } = await this.#read(token);
    this.#slots[page] = { token, count: entries.length };
    this.#cache.set(page, { entries, generation });
    const following = this.#slots[page + 1];
    if (next === undefined) {
      this.#slots.length = page + 1;
      this.isComplete = true;
      this.isSeekingEnd = false;
    } else if (following?.token !== next) {
      // Either the next page is new, or keys have changed and it would now repeat or skip some.
      this.#slots[page + 1] = { token: next, count: following?.count ?? 0 };
      this.#cache.delete(page + 1);
      if (following === undefined) this.isComplete = false;
    }
    this.count = this.#slots.reduce((sum, { count }) => sum + count, 0);
    const wanted = this.#wantedPages();
    for (const cached of this.#cache.keys()) {
      if (this.#cache.size > maxCachedPages && !wanted.includes(cached)) this.#cache.delete(cached);
    }
  }
}
