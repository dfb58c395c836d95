import { crc32 } from 'node:zlib';
import { LRUCache } from 'lru-cache';
import { ErasureSet, type Asking, type KeyInSet, type Peeks } from './erasure_set.ts';
import { asUnreadable, UnreadableError } from './errors.ts';
import type { Hashes } from './hashes.ts';
import type { Layout } from './layout.ts';
import { isPath } from './paths.ts';
import { isLeftover, newestFirst, type Decided } from './quorum.ts';
import { SortedNames, type SortOptions } from './sorted_names.ts';

/** MinIO stores the key `a/` in the folder `a__XLDIR__`. */
const slashSuffix = '__XLDIR__';

/** A little more than a page of a listing. */
const keyCacheKeys = 1100;
const keyCacheBytes = 48 * 1024 ** 2;
const keyCacheMs = 30_000;
const folderCacheBytes = 32 * 1024 ** 2;
const folderCacheMs = 3_600_000;

export interface FoundVersion extends Decided {
  /** Absent if this only stands for a folder that can't be read. */
  readonly place?: KeyInSet;
}

export interface FoundKey {
  readonly key: string;
  /** Newest first. */
  readonly versions: readonly FoundVersion[];
  readonly places: readonly KeyInSet[];
}

/** The sets that may have a folder, and what is known of it. */
export type Among = ReadonlyMap<ErasureSet, Peeks>;

/** An entry of a folder. */
export interface Name {
  /** One character for each byte. A slash at the end stands for `slashSuffix`. */
  readonly name: string;
  /** The sets that have it. */
  readonly sets: ErasureSet[];
  /** Tells that it has no key, and none below it. A folder that only shrinks then leaves it out. */
  forget(): void;
}

interface Sorted {
  readonly stamp: string;
  readonly names: SortedNames;
}

/** The keys and folders of all pools together. */
export class KeySpace {
  readonly sets: readonly ErasureSet[];
  readonly everywhere: Among;
  readonly #pools: readonly ((name: string) => ErasureSet | undefined)[];
  readonly #sorting: SortOptions;
  /** Lets a copy use what the listing before it has read. Listings don't rely on it. */
  readonly #keys = new LRUCache<string, FoundKey>({
    max: keyCacheKeys,
    maxSize: keyCacheBytes,
    ttl: keyCacheMs,
  });
  readonly #folders = new LRUCache<string, Sorted>({
    maxSize: folderCacheBytes,
    ttl: folderCacheMs,
    updateAgeOnGet: true,
  });
  /** Frees the memory of the keys when no more come. */
  #purge: NodeJS.Timeout | undefined;
  readonly #reading = new Map<string, Promise<Sorted>>();

  constructor(layout: Layout, { hashes, ...sorting }: SortOptions & { readonly hashes: Hashes }) {
    const key = Buffer.from(layout.deploymentId.replaceAll('-', ''), 'hex');
    const pools = layout.pools.map((pool) => ({
      ...pool,
      sets: pool.sets.map((set) => new ErasureSet(set, hashes)),
    }));
    this.sets = pools.flatMap(({ sets }) => sets);
    this.everywhere = new Map(this.sets.map((set) => [set, []]));
    this.#pools = pools.map(({ sets, usesCrc }) => {
      const modulus = sets.length;
      return (name) => sets[usesCrc ? crc32(name) % modulus : hashes.sipModulo(name, { key, modulus })];
    });
    this.#sorting = sorting;
  }

  /** See `ErasureSet.confirm`. */
  async confirm(): Promise<void> {
    await Promise.all(this.sets.map((set) => set.confirm())).catch((error: unknown) => {
      // Names may have been forgotten because their disks were away.
      this.#folders.clear();
      throw error;
    });
  }

  /** Returns whether a folder at the top is a bucket, and not what an absent disk has kept of a deleted one. */
  async hasBucket(bucket: string): Promise<boolean> {
    for (const { disks } of this.sets) {
      const votes = await Promise.all(
        disks.map(async (disk) => {
          const stats = await disk?.stat(bucket).catch(asUnreadable);
          if (stats instanceof UnreadableError) return 'unknown';
          return stats?.isDirectory ?? (disk?.isHealing === false ? false : 'unknown');
        }),
      );
      const count = (wanted: true | 'unknown'): number => votes.filter((vote) => vote === wanted).length;
      if (!isLeftover({ disks: disks.length, having: count(true), unknown: count('unknown') })) return true;
    }
    return false;
  }

  /** Returns the versions of a key, as they were a moment ago. */
  async find(bucket: string, key: string): Promise<FoundKey> {
    return this.#keys.get(`${bucket}/${key}`) ?? this.remember(bucket, await this.read(bucket, key));
  }

  /** Keeps a key for `find`. */
  remember(bucket: string, found: FoundKey): FoundKey {
    const { key, versions, places } = found;
    if (versions.length === 0 || versions.some(({ doubt }) => doubt !== undefined)) {
      this.#keys.delete(`${bucket}/${key}`);
      return found;
    }
    const size = sum(
      places.flatMap(({ files }) => [...files.values()].map(({ memoryBytes }) => memoryBytes)),
    );
    // A key with very many versions must fit too, or each of them would read all the others.
    this.#keys.set(`${bucket}/${key}`, found, {
      size: Math.min(size + 2000 * versions.length, keyCacheBytes / 4),
    });
    (this.#purge ??= setTimeout(() => this.#keys.clear(), keyCacheMs).unref()).refresh();
    return found;
  }

  /** Reads the versions of a key from the disks. */
  async read(
    bucket: string,
    key: string,
    { among = this.everywhere, asksAll }: { readonly among?: Among } & Asking = {},
  ): Promise<FoundKey> {
    const name = folderOf(key);
    if (!isPath(name) || key.endsWith(slashSuffix)) return { key, versions: [], places: [] };
    const sets = this.#pools.flatMap((setOf) => setOf(name) ?? []).filter((set) => among.has(set));
    const places = await Promise.all(
      sets.map((set) => set.read(`${bucket}/${name}`, { peeks: among.get(set) ?? [], asksAll })),
    );
    const all = places.flatMap((place) => place.versions.map((decided) => ({ ...decided, place })));
    all.sort((a, b) => newestFirst(a.version, b.version));
    // A pool whose disks say nothing about the key may have its newest version.
    const isSilent = ({ version, doubt }: Decided): boolean =>
      doubt !== undefined && version.kind === 'legacy';
    all.sort((a, b) => Number(isSilent(b)) - Number(isSilent(a)));
    // While MinIO moves a version to another pool, both have it.
    const versions = [...Map.groupBy(all, ({ version }) => version.id).values()].flatMap((same) =>
      same.slice(0, 1),
    );
    return { key, versions, places };
  }

  /**
   * Yields the entries of a folder in order, beginning at `first`.
   * @throws UnreadableError
   */
  async *names(
    folder: string,
    { first, among }: { readonly first: string; readonly among: Among },
  ): AsyncGenerator<Name> {
    const { names, stamp } = await this.#sorted(folder, among);
    const shrinks = stamp.includes('shrinking');
    let entry: Name | undefined;
    let places: number[] = [];
    for await (const { text, place } of names.from(first)) {
      const [name = '', set] = text.split('\0');
      // `first` may end in a zero byte too.
      if (name < first) continue;
      if (entry?.name !== name) {
        if (entry !== undefined) yield entry;
        const own: number[] = (places = []);
        entry = { name, sets: [], forget: () => names.remove(shrinks ? own : []) };
      }
      places.push(place);
      entry.sets.push(...this.sets.slice(Number(set), Number(set) + 1));
    }
    if (entry !== undefined) yield entry;
  }

  /** Listings that need the same folder at once share one read of it. */
  async #sorted(folder: string, among: Among): Promise<Sorted> {
    if ([...among].every(([set, peeks]) => set.foldersIn(peeks) !== undefined))
      return { stamp: '', names: await SortedNames.of(this.#unsorted(folder, among), this.#sorting) };
    const reading =
      this.#reading.get(folder) ?? this.#sort(folder, among).finally(() => this.#reading.delete(folder));
    this.#reading.set(folder, reading);
    return reading;
  }

  async #sort(folder: string, among: Among): Promise<Sorted> {
    const stamps = await Promise.all([...among.keys()].map((set) => set.stamp(folder)));
    // The other sets don't have the folder, and a later caller may ask them too.
    const stamp = stamps.filter((one) => /\d|failed/.test(one)).join();
    const cached = this.#folders.get(folder);
    if (cached?.stamp === stamp) return cached;
    const names = await SortedNames.of(this.#unsorted(folder, among), this.#sorting);
    if (!names.isSmall)
      this.#folders.set(
        folder,
        { stamp, names },
        { size: Math.min(names.memoryBytes, folderCacheBytes / 2) },
      );
    return { stamp, names };
  }

  /** Yields each name with a zero byte and the number of its set, which keeps the order of the names. */
  async *#unsorted(folder: string, among: Among): AsyncGenerator<string[]> {
    for (const [set, peeks] of among) {
      const known = set.foldersIn(peeks);
      const ending = `\0${this.sets.indexOf(set)}`;
      for await (const names of known === undefined ? set.folders(folder) : [known]) {
        const slashed = names
          .filter((name) => name.endsWith(slashSuffix))
          .map((name) => `${name.slice(0, -slashSuffix.length)}/`);
        yield [...names, ...slashed].map((name) => toBytes(name + ending));
      }
    }
  }
}

export function folderOf(key: string): string {
  return key.endsWith('/') ? key.slice(0, -1) + slashSuffix : key;
}

export function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}

/** Returns a string with one character for each byte of UTF-8. Such strings compare in the order of listings. */
export function toBytes(text: string): string {
  return Buffer.from(text).toString('latin1');
}

export function fromBytes(bytes: string): string {
  return Buffer.from(bytes, 'latin1').toString();
}
