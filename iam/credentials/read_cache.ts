import { isDeepStrictEqual } from 'node:util';
import { makeRoom } from '../../base/make_room.ts';

const maxEntries = 10_000;

interface Entry<T> {
  readonly value: Promise<T>;
  /** Time at which the read began. */
  readonly readMs: number;
}

/** Caches reads by name. Requests share a read that is in progress, and a read that fails isn't kept. */
export class ReadCache<T> {
  readonly #entries = new Map<string, Entry<T>>();
  /** The last value that was read for a name. It is returned in place of an equal one, so callers can compare objects. */
  readonly #values = new Map<string, T>();
  readonly #options: { readonly freshMs: number; readonly monotonicMs: () => number };

  constructor(options: { readonly freshMs: number; readonly monotonicMs: () => number }) {
    this.#options = options;
  }

  get(name: string, read: () => Promise<T>): Promise<T> {
    const readMs = this.#options.monotonicMs();
    const known = this.#entries.get(name);
    if (known !== undefined && readMs - known.readMs < this.#options.freshMs) return known.value;
    const value: Promise<T> = read().then(
      (found) => this.#reuse(name, found),
      (error: unknown) => {
        if (this.#entries.get(name)?.value === value) this.#entries.delete(name);
        throw error;
      },
    );
    this.#entries.delete(name);
    makeRoom(this.#entries, maxEntries);
    this.#entries.set(name, { value, readMs });
    return value;
  }

  forget(): void {
    this.#entries.clear();
  }

  #reuse(name: string, found: T): T {
    const last = this.#values.get(name);
    if (last !== undefined && isDeepStrictEqual(last, found)) return last;
    makeRoom(this.#values, maxEntries);
    this.#values.set(name, found);
    return found;
  }
}
