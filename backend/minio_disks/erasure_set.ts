import type { StoredShards } from '../remotes/remote.ts';
import { freedKeysFolder, tmpFolder, type Disk } from './disk.ts';
import { asUnreadable, damaged, outage, UnreadableError } from './errors.ts';
import type { Hashes } from './hashes.ts';
import { KeyFile, type ReadOptions } from './key_file.ts';
import type { Peek } from './peek_thread.ts';
import { decide, isSameWrite, majorityOf, readQuorum, type Decided, type Vote } from './quorum.ts';
import type { DiskVersion, SeenEntries } from './xl_meta.ts';

/** What the disks of a set have in a folder, by their position, as far as it is known. */
export type Peeks = readonly (Peek | undefined)[];

export interface Asking {
  /** Whether every disk is read, and not only enough of them. Default: false. */
  readonly asksAll?: boolean | undefined;
}

/** The disks over which MinIO has spread the shards of some keys. */
export class ErasureSet {
  readonly id: string;
  /** In MinIO's order. Missing ones are undefined. */
  readonly disks: readonly (Disk | undefined)[];
  readonly #hashes: Hashes;
  /** Number of disks that the last key has needed. The next one likely needs as many. */
  #needed: number;
  readonly #missing = damaged('a disk is missing');

  constructor({ id, disks }: Pick<ErasureSet, 'id' | 'disks'>, hashes: Hashes) {
    this.id = id;
    this.disks = disks;
    this.#needed = majorityOf(disks.length);
    this.#hashes = hashes;
  }

  /**
   * Confirms that what was just found absent is so.
   * @throws RemoteError, a transient one, if a disk has gone or come back since the last call, or too few are left
   */
  async confirm(): Promise<void> {
    const disks = this.#present();
    const goneRoots = (): string[] => disks.filter(({ isGone }) => isGone).map(({ root }) => root);
    const before = goneRoots();
    await Promise.all(disks.map((disk) => disk.check()));
    const gone = goneRoots();
    if (gone.join() !== before.join() || 2 * (disks.length - gone.length) < this.disks.length)
      throw outage(gone.length === 0 ? 'a disk has just come back' : `${gone.join(', ')}: gone or hanging`);
  }

  /** Reads a folder on as many disks as a key usually needs, unless it is known already. */
  peek(folder: string, { known, asksAll = false }: { readonly known: Peeks } & Asking): Promise<Peeks> {
    let wanted = asksAll ? Infinity : this.#needed;
    return Promise.all(
      this.disks.map(async (disk, at) =>
        disk?.isGone !== false || wanted-- <= 0 ? undefined : (known[at] ?? disk.peek(folder)),
      ),
    );
  }

  /** Returns the names of the folders in a folder, if a majority of the disks have told them. */
  foldersIn(peeks: Peeks): string[] | undefined {
    const known = peeks.filter(
      (peek, at) => peek?.folders !== undefined && this.disks[at]?.isHealing === false,
    );
    if (known.length < majorityOf(this.disks.length)) return undefined;
    return known.flatMap((peek) => peek?.folders?.map(([name]) => name) ?? []);
  }

  /** Reads the metadata of the key that a folder may be. */
  async read(
    folder: string,
    { peeks, asksAll = false }: { readonly peeks: Peeks } & Asking,
  ): Promise<KeyInSet> {
    const seen: SeenEntries = new Map();
    const key = new KeyInSet(this, folder);
    const votes: Vote[] = this.disks.map(() => this.#missing);
    const waiting = [...this.disks.keys()].filter((at) => this.disks[at] !== undefined);
    const ask = async (count: number): Promise<void> => {
      await Promise.all(
        waiting
          .splice(0, count)
          .map(async (at) => (votes[at] = await key.vote(at, { peek: peeks[at], seen }))),
      );
    };
    // The disks that weren't asked count as failed. If the others agree, their answers would change nothing.
    const majority = majorityOf(this.disks.length);
    await ask(asksAll ? waiting.length : majority);
    const answers = answersIn(votes);
    const needed = answers.flat().reduce((most, { content }) => Math.max(most, content?.data ?? 0), majority);
    if (needed > majority) this.#needed = needed;
    await ask(Math.max(0, needed - answers.length));
    key.versions = decide(votes);
    if (waiting.length > 0 && !isUnanimous(votes, key.versions)) {
      await ask(waiting.length);
      key.versions = decide(votes);
    }
    return key;
  }

  readFile(at: number, options: Omit<ReadOptions, 'hashes'>): Promise<KeyFile | undefined> {
    const disk = this.disks[at];
    if (disk === undefined) return Promise.reject(this.#missing);
    return KeyFile.read(disk, { ...options, hashes: this.#hashes });
  }

  /**
   * Yields the names of the folders in a folder, as a majority of the disks have them, so with repetitions.
   * @throws UnreadableError if a key could be on the failed disks alone
   */
  async *folders(folder: string): AsyncGenerator<string[]> {
    let [complete, failure] = [0, this.#missing];
    for (const disk of this.#present()) {
      try {
        yield* disk.folders(folder);
        if (!disk.isHealing && ++complete === majorityOf(this.disks.length)) return;
      } catch (error) {
        failure = asUnreadable(error);
      }
    }
    if (2 * complete < this.disks.length) throw failure;
  }

  /**
   * Returns a text that changes whenever `folders` would yield something else. While s3d frees a bucket's keys, its folders change
   * all the time, but only MinIO adds names. The text then has the word `shrinking`, and ignores the names that go.
   */
  async stamp(folder: string): Promise<string> {
    const mark = `${freedKeysFolder}/${folder.split('/')[0]}`;
    const stampOn = async (disk: Disk): Promise<string> => {
      const [stats, marked] = await Promise.all([disk.stat(folder), disk.stat(mark)]);
      if (stats === undefined) return '';
      if (marked?.isFile !== true) return stats.stamp;
      return `shrinking ${stats.inode} ${(await disk.stat(tmpFolder))?.stamp}`;
    };
    const stamps = await Promise.all(this.#present().map((disk) => stampOn(disk).catch(asUnreadable)));
    return stamps.map((stamp) => (stamp instanceof UnreadableError ? 'failed' : stamp)).join();
  }

  #present(): Disk[] {
    return this.disks.filter((disk) => disk !== undefined);
  }
}

function answersIn(votes: readonly Vote[]): (readonly DiskVersion[])[] {
  return votes.filter((vote): vote is readonly DiskVersion[] => !(vote instanceof UnreadableError));
}

function isUnanimous(votes: readonly Vote[], versions: readonly Decided[]): boolean {
  const [first = [], ...others] = answersIn(votes);
  const isSame = (other: readonly DiskVersion[]): boolean =>
    other.length === first.length && other.every((one, at) => isSameWrite(one, first[at] ?? one));
  return (
    1 + others.length >= majorityOf(votes.length) &&
    others.every(isSame) &&
    versions.every(({ doubt }) => doubt === undefined)
  );
}

type Known = Pick<ReadOptions, 'peek' | 'seen'>;

/** What the disks of one set have of a key. */
export class KeyInSet {
  readonly set: ErasureSet;
  readonly folder: string;
  versions: readonly Decided[] = [];
  /** The files that have been read, by the position of their disk. */
  readonly files = new Map<number, KeyFile>();

  constructor(set: ErasureSet, folder: string) {
    this.set = set;
    this.folder = folder;
  }

  /** @throws UnreadableError */
  async file(at: number, known: Known = {}): Promise<KeyFile | undefined> {
    const file = this.files.get(at) ?? (await this.set.readFile(at, { ...known, folder: this.folder }));
    if (file !== undefined) this.files.set(at, file);
    return file;
  }

  /** Returns how well a version is protected. All disks must have been asked. */
  shardsOf(version: DiskVersion): Omit<StoredShards, 'stamps' | 'isReadable'> {
    const { id, disks } = this.set;
    const needed = readQuorum(version, disks.length);
    const holders = [...this.files.values()].filter(({ versions }) =>
      versions.some((other) => isSameWrite(version, other)),
    );
    return {
      set: id,
      disks: disks.length,
      absent: [...disks.keys()].filter((at) => disks[at]?.isGone !== false && !this.files.has(at)),
      parity: disks.length - needed,
      spare: holders.length - needed,
    };
  }

  async vote(at: number, known: Known): Promise<Vote> {
    const file = await this.file(at, known).catch(asUnreadable);
    if (file instanceof UnreadableError) return file;
    const disk = this.set.disks[at];
    return (
      file?.versions ??
      (disk?.isHealing === true ? damaged(`MinIO has not finished healing ${disk.root}`) : [])
    );
  }
}

/** Returns what the peeks of a folder tell about a folder in it. */
export function peeksInside(peeks: Peeks, name: string): Peeks {
  return peeks.map((peek) => {
    if (peek?.folders === undefined) return undefined;
    const entry = peek.folders.find(([other]) => other === name);
    return entry === undefined ? { file: undefined, folders: [] } : entry[1];
  });
}
