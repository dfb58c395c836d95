import type { Disk } from './disk.ts';
import { asUnreadable, damaged, outage, UnreadableError } from './errors.ts';
import type { Hashes } from './hashes.ts';
import { KeyFile } from './key_file.ts';
import { decide, isSameWrite, majorityOf, type Decided, type Vote } from './quorum.ts';
import type { DiskVersion } from './xl_meta.ts';

/** A folder of up to this size, as `stat` tells it, is read in one call. */
const smallFolderBytes = 64 * 1024;
const uuidPattern = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

/** The disks over which MinIO has spread the shards of some keys. */
export class ErasureSet {
  /** In MinIO's order. Missing ones are undefined. */
  readonly disks: readonly (Disk | undefined)[];
  readonly #hashes: Hashes;
  readonly #missing = damaged('a disk is missing');

  constructor(disks: readonly (Disk | undefined)[], hashes: Hashes) {
    this.disks = disks;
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

  /** Reads the metadata of the key that a folder may be. */
  async read(folder: string): Promise<KeyInSet> {
    const key = new KeyInSet(this, folder);
    const votes: Vote[] = this.disks.map(() => this.#missing);
    const waiting = [...this.disks.keys()].filter((at) => this.disks[at] !== undefined);
    const ask = async (count: number): Promise<void> => {
      await Promise.all(waiting.splice(0, count).map(async (at) => (votes[at] = await key.vote(at))));
    };
    // The disks that weren't asked count as failed. If the others agree, their answers would change nothing.
    const majority = majorityOf(this.disks.length);
    await ask(majority);
    const answers = answersIn(votes);
    const needed = answers.flat().reduce((most, { content }) => Math.max(most, content?.data ?? 0), majority);
    await ask(needed - answers.length);
    key.versions = decide(votes);
    if (waiting.length > 0 && !isUnanimous(votes, key.versions)) {
      await ask(waiting.length);
      key.versions = decide(votes);
    }
    return key;
  }

  readFile(at: number, folder: string): Promise<KeyFile | undefined> {
    const disk = this.disks[at];
    return disk === undefined ? Promise.reject(this.#missing) : KeyFile.read(disk, folder, this.#hashes);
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

  /** Returns a text that changes whenever `folders` would yield something else. */
  async stamp(folder: string): Promise<string> {
    const stamps = this.#present().map(async (disk) => {
      const stats = await disk.stat(folder).catch(asUnreadable);
      return stats instanceof UnreadableError
        ? 'failed'
        : `${stats?.ino} ${stats?.ctimeMs} ${stats?.nlink} ${stats?.size}`;
    });
    return (await Promise.all(stamps)).join();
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
  async file(at: number): Promise<KeyFile | undefined> {
    const file = this.files.get(at) ?? (await this.set.readFile(at, this.folder));
    if (file !== undefined) this.files.set(at, file);
    return file;
  }

  async vote(at: number): Promise<Vote> {
    const file = await this.file(at).catch(asUnreadable);
    if (file instanceof UnreadableError) return file;
    const disk = this.set.disks[at];
    return (
      file?.versions ??
      (disk?.isHealing === true ? damaged(`MinIO has not finished healing ${disk.root}`) : [])
    );
  }

  /** Returns true if it is cheap to see that the set has no keys below this one. */
  async isLeaf(): Promise<boolean> {
    // Reading a file has shown that the folder is no link.
    const disks = [...this.files.keys()]
      .flatMap((at) => this.set.disks[at] ?? [])
      .filter(({ isHealing }) => !isHealing);
    const majority = majorityOf(this.set.disks.length);
    if (disks.length < majority) return false;
    try {
      if (((await disks[0]?.stat(this.folder))?.size ?? 0) > smallFolderBytes) return false;
      const answers = await Promise.all(
        disks.slice(0, majority).map((disk) => hasOnlyParts(disk, this.folder)),
      );
      return !answers.includes(false);
    } catch (error) {
      // The caller reads the folder in the usual way, which deals with failed disks.
      asUnreadable(error);
      return false;
    }
  }
}

/** A name alone doesn't tell a folder of parts from a key, because a key can be a UUID too. */
async function hasOnlyParts(disk: Disk, folder: string): Promise<boolean> {
  for (const entry of (await disk.entries(folder)) ?? []) {
    if (entry.isFile()) continue;
    if (!entry.isDirectory() || !uuidPattern.test(entry.name)) return false;
    const path = `${folder}/${entry.name}`;
    if (((await disk.stat(path))?.size ?? 0) > smallFolderBytes) return false;
    if ((await disk.entries(path))?.every((part) => part.isFile() && part.name.startsWith('part.')) !== true)
      return false;
  }
  return true;
}
