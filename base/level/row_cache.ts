import { BoundedCache } from '../bounded_cache.ts';
import { byteString } from '../bytes/byte_string.ts';

type Values = (Uint8Array | undefined)[];

const bytesPerEntry = 96;

/**
 * The most recently read rows of a Level database, and which ones are absent. A hit saves a call on the thread pool.
 *
 * The cache is never stale: a row leaves it when a write of that row begins, and enters it only by a read during which the
 * row was not being written.
 */
export class RowCache {
  hits = 0;
  misses = 0;
  /** Values as byte strings, which no reader can change. Null means that the row is absent. */
  readonly #rows: BoundedCache<string | null>;
  /** For each read under way: the keys whose values it may put into the cache. */
  readonly #filling = new Set<Set<string>>();
  #writing: ReadonlySet<string> = new Set();

  constructor(limitBytes: number) {
    this.#rows = new BoundedCache(
      limitBytes,
      (value, name) => bytesPerEntry + name.length + (value?.length ?? 0),
    );
  }

  /** Returns the values in the order of `keys`. Calls `load` at once for those that aren't cached. */
  async read(keys: readonly Uint8Array[], load: (keys: Uint8Array[]) => Promise<Values>): Promise<Values> {
    const missing: { readonly key: Uint8Array; readonly name: string; readonly at: number }[] = [];
    const values: Values = keys.map((key, at) => {
      const name = byteString(key);
      const cached = this.#rows.get(name);
      if (cached === undefined) missing.push({ key, name, at });
      return typeof cached === 'string' ? Buffer.from(cached, 'latin1') : undefined;
    });
    this.hits += keys.length - missing.length;
    this.misses += missing.length;
    if (missing.length === 0) return values;
    const unchanged = new Set(missing.map(({ name }) => name).filter((name) => !this.#writing.has(name)));
    this.#filling.add(unchanged);
    try {
      const loaded = await load(missing.map(({ key }) => key));
      for (const [i, { name, at }] of missing.entries()) {
        const value = loaded[i];
        values[at] = value;
        if (unchanged.has(name)) this.#rows.set(name, value === undefined ? null : byteString(value));
      }
      return values;
    } finally {
      this.#filling.delete(unchanged);
    }
  }

  /** Runs the write of these rows. Only one may run at a time. */
  async write(rows: readonly { readonly key: Uint8Array }[], run: () => Promise<void>): Promise<void> {
    this.#writing = new Set(rows.map(({ key }) => byteString(key)));
    for (const name of this.#writing) this.#rows.delete(name);
    for (const unchanged of this.#filling) {
      for (const name of unchanged) if (this.#writing.has(name)) unchanged.delete(name);
    }
    try {
      await run();
    } finally {
      this.#writing = new Set();
    }
  }
}
