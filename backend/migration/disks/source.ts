import { LRUCache } from 'lru-cache';
import { reusedFor } from '../../../base/async/reused_for.ts';
import { withTimeout } from '../../../base/async/waiting.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { bucketKey } from '../../engine/rows/row_keys.ts';
import type { OnDamage } from '../../minio_disks/disk_bucket.ts';
import { HostRemovedError, type DiskName, type SendToHost } from '../../minio_disks/host_calls.ts';
import { isBucketName } from '../../minio_disks/paths.ts';
import type { MinioDisks } from '../../minio_disks/minio_disks.ts';
import { RemoteError, type BucketUse, type RemoteBucket } from '../../remotes/remote.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { freedKeys } from './rows.ts';
import { blankDisk, lostDisk, SourceDisk, type DiskState } from './source_disk.ts';

const freshMs = 1000;
/** Clients wait for the state of the disks, so another host gets little time to tell it. */
const hostMs = 2000;
const maxCachedBuckets = 1000;

/** Reads objects from the disks that were there when it was opened. */
export interface DiskReader extends Pick<
  MinioDisks,
  'listBuckets' | 'readSystemObject' | 'listSystemObjects'
> {
  bucket(name: string, onDamage?: OnDamage): RemoteBucket;
}

export interface DiskSourceOptions {
  readonly state: GlobalState;
  readonly open: () => Promise<DiskReader>;
  /** Required for the disks of other hosts. */
  readonly send?: SendToHost | undefined;
}

export interface SeenDisk {
  readonly disk: SourceDisk;
  /** Undefined if the disk hangs, or its host does not answer. */
  readonly state: DiskState | undefined;
}

/** The record of the freeing of a bucket, from all disks together. */
interface Marks {
  readonly isSetAside: boolean;
  /** The highest of `readMark`. */
  readonly batches: number;
  /** Whether keys were freed that our metadata knows nothing of, because it was restored from before. */
  readonly isAheadOfMetadata: boolean;
}

/** The remote `minio:disks`. It opens the disks at the first use, and again when one comes or goes. Methods throw `RemoteError`. */
export class DiskSource {
  readonly disks: readonly SourceDisk[];
  readonly system = {
    list: (prefix: string): AsyncIterable<string> => this.#listSystem(prefix),
    read: async (key: string): Promise<Uint8Array | undefined> => (await this.#open()).readSystemObject(key),
  };
  /** Like `see`, but up to a second old. */
  readonly seenLately = reusedFor(freshMs, () => this.see());
  /** Told when a client's read has met a damaged shard. */
  onDamage: ((bucket: string, key: string) => void) | undefined;
  readonly #names: readonly DiskName[];
  readonly #options: DiskSourceOptions;
  readonly #marks = new LRUCache<string, Promise<Marks>>({ max: maxCachedBuckets, ttl: freshMs });
  #opened: { readonly presence: string; readonly reader: Promise<DiskReader> } | undefined;

  constructor(names: readonly DiskName[], options: DiskSourceOptions) {
    const { send = (host) => Promise.reject(new Error(`this process has no connection to ${host}`)) } =
      options;
    this.disks = names.map((name) => new SourceDisk(name, send));
    this.#names = names;
    this.#options = options;
  }

  /** Returns a source of the same disks that has nothing cached. */
  afresh(): DiskSource {
    return new DiskSource(this.#names, this.#options);
  }

  /** Returns the state of each disk. */
  see(): Promise<SeenDisk[]> {
    return Promise.all(
      this.disks.map(async (disk) => ({
        disk,
        state: await ifAnswered(disk, (signal) => disk.call({ name: 'state', signal }), lostDisk),
      })),
    );
  }

  /** Returns the answers of those disks that give one, and `ifRemoved` for those whose host has left the store. */
  async ask<T>(
    call: (disk: SourceDisk, signal: AbortSignal) => Promise<T>,
    ifRemoved?: T,
  ): Promise<(T | undefined)[]> {
    return Promise.all(this.disks.map((disk) => ifAnswered(disk, (signal) => call(disk, signal), ifRemoved)));
  }

  /** Returns when MinIO last used one of the disks that answer. */
  async usedMs(): Promise<number> {
    return Math.max(0, ...(await this.see()).map(({ state }) => state?.usedMs ?? 0));
  }

  /**
   * Returns a text such as `as process 7 on host2` if a MinIO is found to run on a disk.
   * @param required the disks whose hosts must answer
   */
  async runningMinio(required: readonly SourceDisk[] = []): Promise<string | undefined> {
    // The search reads every process, so each host does it once for all its disks.
    const searches = [...Map.groupBy(this.disks, ({ host }) => host).values()].flatMap((own) =>
      own.slice(0, 1).map(async (disk) => {
        const search = (signal?: AbortSignal): Promise<number | undefined> =>
          disk.call(
            { name: 'runningMinio', signal },
            own.map(({ path }) => path),
          );
        const id = await (own.some((one) => required.includes(one)) ? search() : ifAnswered(disk, search));
        return id === undefined ? [] : `as process ${id}${disk.host === undefined ? '' : ` on ${disk.host}`}`;
      }),
    );
    return (await Promise.all(searches)).flat()[0];
  }

  /** Returns the path of each folder that could be a bucket, by its name. */
  async bucketFolders(): Promise<Map<string, string>> {
    const names = await this.ask((disk, signal) => disk.call({ name: 'bucketFolders', signal }));
    const found = this.disks.flatMap(({ text }, at) =>
      (names[at] ?? []).map((name) => [name, `${text}/${name}`] as const),
    );
    return new Map(found.reverse());
  }

  /** Returns whether a folder is empty on all disks, and names a bucket of this store. A script's `mkdir` leaves such folders. */
  async isSpareFolder(name: string): Promise<boolean> {
    if (!(await this.#options.state.exists('buckets', bucketKey(name)))) return false;
    const answers = await this.ask(async (disk, signal) => {
      const names = await disk.call({ name: 'bucketFolders', signal });
      return !names.includes(name) || disk.call({ name: 'isEmptyFolder', signal }, name);
    });
    return answers.every((isEmpty) => isEmpty === true);
  }

  /** @throws RemoteError if too few disks tell their marks */
  async marks(bucket: string): Promise<Marks> {
    if (!isBucketName(bucket)) return { batches: 0, isSetAside: false, isAheadOfMetadata: false };
    const found = await this.ask((disk, signal) => disk.call({ name: 'marks', signal }, bucket), blankDisk);
    // Every disk gets a mark before any file goes. MinIO reads with half of its disks, so half of them must do here too.
    const unread = this.disks.filter((_, at) => found[at] === undefined);
    if (unread.length > found.filter((one) => one !== undefined && one.isBlank !== true).length)
      throwOutage(
        `${unread.map(({ text }) => text).join(', ')} can't be read, so it is unknown whether keys of bucket ${bucket} were freed`,
      );
    const numbers = found.map((one) => one?.batches ?? 0);
    // A disk with a damaged mark has others beside it, unless it is the only one.
    const sound = numbers.filter((number) => !Number.isNaN(number));
    const batches = Math.max(0, ...sound);
    const isUnknown = batches === 0 && sound.length < numbers.length;
    // The row is written before the marks, so it is read after them.
    const known =
      batches === 0 && !isUnknown ? undefined : await freedKeys.at(bucket).read(this.#options.state);
    return {
      batches,
      isSetAside: found.some((one) => one?.isSetAside === true),
      isAheadOfMetadata: isUnknown || batches > (known?.batches ?? 0),
    };
  }

  async listBuckets(): Promise<string[]> {
    return (await this.#open()).listBuckets();
  }

  async bucket(name: string, { isUrgent }: Pick<BucketUse, 'isUrgent'> = {}): Promise<RemoteBucket> {
    const reading = this.#marks.get(name) ?? this.marks(name);
    if (!this.#marks.has(name)) this.#marks.set(name, reading);
    // A partly deleted bucket would look complete, so it is read only while our metadata has all that is gone.
    const { isSetAside, isAheadOfMetadata } = await reading;
    if (isSetAside) throw freed(`bucket ${name} has been freed on MinIO's disks`);
    if (isAheadOfMetadata)
      throw freed(
        `keys of bucket ${name} were freed on MinIO's disks after the time of this metadata. ${afterRestore}`,
      );
    return (await this.#open()).bucket(
      name,
      isUrgent === true ? (key) => this.onDamage?.(name, key) : undefined,
    );
  }

  async #open(): Promise<DiskReader> {
    const presence = JSON.stringify((await this.seenLately()).map(({ state }) => state?.place));
    if (this.#opened?.presence !== presence) this.#opened = { presence, reader: this.#options.open() };
    const opened = this.#opened;
    return opened.reader.catch((error: unknown) => {
      if (this.#opened === opened) this.#opened = undefined;
      return throwOutage(error);
    });
  }

  async *#listSystem(prefix: string): AsyncGenerator<string> {
    yield* (await this.#open()).listSystemObjects(prefix);
  }
}

export const afterRestore =
  "Recover newer metadata, or do without these keys by 's3d admin migrate free -as-copied -accept-losses'";

/** Resolves with undefined if the disk's host does not answer, and with `ifRemoved` if it has left the store. */
async function ifAnswered<T>(
  { host }: SourceDisk,
  call: (signal: AbortSignal) => Promise<T>,
  ifRemoved?: T,
): Promise<T | undefined> {
  const late = new AbortController();
  if (host === undefined) return call(late.signal).catch(throwOutage);
  const answer = call(late.signal).catch((error: unknown) =>
    error instanceof HostRemovedError ? ifRemoved : undefined,
  );
  return withTimeout(answer, {
    ms: hostMs,
    late: (): undefined => {
      late.abort();
    },
  });
}

function freed(message: string): RemoteError {
  return new RemoteError(message, { code: 'Freed', isTransient: false });
}

function throwOutage(error: unknown): never {
  throw new RemoteError(messageOf(error), { code: 'NoAnswer', isTransient: true });
}
