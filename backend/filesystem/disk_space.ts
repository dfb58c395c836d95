import type { Logger } from '../../base/logger.ts';
import { diskOf, type Disk } from '../../base/files/free_space.ts';
import { readableBytes } from '../../base/text/byte_sizes.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { DiskStatus } from './disk_status.ts';

/** Largest reserve, and the largest share of a small disk that it takes. */
const reserve = { bytes: 128 * 1024 * 1024, share: 0.05 };
/** Deleted content is freed early while there is less free space than this multiple of the reserve. */
const pressure = 4;
/** Maximum age of a measurement. */
const freshMs = 500;
const pageBytes = 4096;
/** A measurement also expires after writes of so many pages: a fast disk would fill its reserve within `freshMs`. */
const freshPages = 512;
const logAgainMs = 60_000;

interface DiskSpaceOptions {
  readonly directory: string;
  readonly logger: Logger;
  /** Disk of the metadata, if it may be another one. New content is also refused when that is full. */
  readonly metadata?: DiskSpace | undefined;
  /** Counts the refusals, together with those of other disks and threads. */
  readonly status?: DiskStatus;
  readonly measure?: (directory: string) => Promise<Disk>;
  readonly monotonicMs?: () => number;
}

/**
 * Keeps a reserve of free space for the metadata: deletions have to write it, and without them a full disk stays full.
 * New content is refused when only the reserve is left.
 */
export class DiskSpace {
  readonly #directory: string;
  readonly #logger: Logger;
  readonly #metadata: DiskSpace | undefined;
  readonly #measure: (directory: string) => Promise<Disk>;
  readonly #monotonicMs: () => number;
  #last: { readonly atMs: number; readonly pages: number; readonly disk: Promise<Disk> } | undefined;
  #loggedMs = -Infinity;
  #isFull = false;
  readonly #status: DiskStatus;

  constructor({
    directory,
    logger,
    metadata,
    status = metadata === undefined ? new DiskStatus() : metadata.#status,
    measure = diskOf,
    monotonicMs = () => performance.now(),
  }: DiskSpaceOptions) {
    this.#directory = directory;
    this.#logger = logger;
    this.#metadata = metadata;
    this.#status = status;
    this.#measure = measure;
    this.#monotonicMs = monotonicMs;
  }

  /** Number of writes that were refused since the start because the disk was full. */
  get refusals(): number {
    return this.#status.refusals;
  }

  /**
   * Checks the free space before a write of `sizeBytes`.
   * @throws UnavailableError if only the reserve is left
   */
  async requireRoom(sizeBytes = 0): Promise<void> {
    this.#status.count('pages', Math.ceil(sizeBytes / pageBytes));
    await this.#metadata?.requireRoom();
    const disk = await this.#current();
    if (disk.freeBytes < reserveOf(disk)) {
      this.#isFull = true;
      throw this.refuse(undefined, disk);
    }
    if (!this.#isFull) return;
    this.#isFull = false;
    this.#logger.info({ directory: this.#directory, ...disk }, 'the disk has free space again');
  }

  /**
   * Refuses changes that only add metadata, such as tags or new uploads, when half of the reserve is used. Uploads that were
   * accepted can still be committed in the first half, and the second one stays for deletions.
   * @throws UnavailableError
   */
  async requireMetadataRoom(): Promise<void> {
    const disk = await this.#current();
    if (disk.freeBytes < reserveOf(disk) / 2) throw this.refuse(undefined, disk);
  }

  /** Counts and logs a write that found no space, and returns the error for its caller. */
  refuse(cause: unknown, disk?: Disk): UnavailableError {
    this.#status.count('refusals');
    const nowMs = this.#monotonicMs();
    if (nowMs - this.#loggedMs >= logAgainMs) {
      this.#loggedMs = nowMs;
      this.#logger.error(
        { err: cause, directory: this.#directory, ...disk, refusals: this.refusals },
        'the disk is full: new content is refused with 503 until there is space; add space, or delete objects',
      );
    }
    return new UnavailableError('the disk is full', { cause });
  }

  /** Returns whether so little space is free that deleted content should not wait to be freed. */
  async isScarce(): Promise<boolean> {
    const disk = await this.#current();
    return disk.freeBytes < pressure * reserveOf(disk);
  }

  /** Returns whether the metadata may take content. Its compactions need room, more than the reserve of a small disk. */
  async hasInlineRoom(): Promise<boolean> {
    const disk = await (this.#metadata ?? this).#current();
    return reserveOf(disk) === reserve.bytes && disk.freeBytes >= pressure * reserve.bytes;
  }

  async freeBytes(): Promise<number> {
    return (await this.#current()).freeBytes;
  }

  /** Returns one line if new content is refused now. */
  async warnings(): Promise<readonly string[]> {
    const disk = await this.#current();
    if (disk.freeBytes >= reserveOf(disk)) return (await this.#metadata?.warnings()) ?? [];
    return [
      `the disk with ${this.#directory} is full (${readableBytes(disk.freeBytes)} free): new content is refused; add space, or delete objects`,
    ];
  }

  #current(): Promise<Disk> {
    const nowMs = this.#monotonicMs();
    const { pages } = this.#status;
    if (
      this.#last === undefined ||
      Math.abs(pages - this.#last.pages) > freshPages ||
      nowMs - this.#last.atMs > freshMs
    ) {
      this.#last = { atMs: nowMs, pages, disk: this.#measure(this.#directory) };
    }
    return this.#last.disk;
  }
}

/** Returns the free space below which a disk counts as full. */
export function reserveOf({ sizeBytes }: Disk): number {
  return Math.min(reserve.bytes, reserve.share * sizeBytes);
}
