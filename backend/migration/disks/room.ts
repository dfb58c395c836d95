import { stat } from 'node:fs/promises';
import { reusedFor } from '../../../base/async/reused_for.ts';
import { diskOf, type Disk } from '../../../base/files/free_space.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import type { Amount } from '../rows.ts';
import { unlessLost } from './activity.ts';

/**
 * The space that stays free on each file system, for clients and the metadata: a share of it, but at most `bytes`. While the copies are
 * urgent, or each makes room for the next, only the small share stays free beyond what the backend keeps itself.
 */
const reserve = { share: 0.1, smallShare: 0.01, bytes: 4 * 1024 ** 3 };
/** Estimate for the rows of a version, and for the blocks that its content fills in part. */
const bytesPerVersion = 4096;
const freshMs = 250;
const noRoomStart = 'the disks have no room for ';

export interface Space extends Disk {
  /** Equal for the folders of one file system. */
  readonly device: string;
}

export interface RoomRules {
  /** Bytes that are stored for each byte of content. */
  readonly overhead: number;
  /** Returns the free space below which the backend refuses content. Default: 0. */
  readonly floorBytes?: (disk: Disk) => number;
  readonly isUrgent?: boolean;
}

/** The copies would leave less than the reserve. */
export class NoRoomError extends Error {
  override readonly name = 'NoRoomError';

  constructor(bytes: number) {
    super(
      noRoomText(
        `${readableBytes(bytes)} more; add space, or let s3d delete MinIO's files of each key once it is copied: 's3d admin migrate free -as-copied'`,
      ),
    );
  }
}

/** Returns the `error` of a migration that waits for room. */
export function noRoomText(what: string): string {
  return noRoomStart + what;
}

/** Returns whether the `error` of a migration says that it waits for room. */
export function lacksRoom(error: string | undefined): boolean {
  return error?.startsWith(noRoomStart) === true;
}

export function neededBytes({ versions, bytes }: Amount): number {
  return bytes + versions * bytesPerVersion;
}

/** Returns undefined for a folder that is missing or has failed. */
export async function spaceOf(
  folder: string,
  measure: (folder: string) => Promise<Disk> = diskOf,
): Promise<Space | undefined> {
  return unlessLost(folder, async () => ({
    device: String((await stat(folder)).dev),
    ...(await measure(folder)),
  }));
}

/**
 * Returns how many bytes of content fit before the first file system has only its reserve left.
 * @param spaces one for each folder that gets an equal share of the content; undefined if it can't be measured
 */
export function fittingBytes(spaces: readonly (Space | undefined)[], rules: RoomRules): number {
  const measured = spaces.filter((space) => space !== undefined);
  const fitting = measured.map((space) => {
    const partOf = (share: number): number => Math.min(reserve.bytes, share * space.sizeBytes);
    const leastBytes = (rules.floorBytes?.(space) ?? 0) + partOf(reserve.smallShare);
    const keptBytes = Math.max(leastBytes, rules.isUrgent === true ? 0 : partOf(reserve.share));
    const folders = measured.filter(({ device }) => device === space.device).length;
    return Math.floor((Math.max(0, space.freeBytes - keptBytes) * spaces.length) / folders / rules.overhead);
  });
  return Math.min(...fitting);
}

/** Like `fittingBytes`, for folders of this host. */
export async function roomBytes(
  { folders, ...rules }: RoomRules & { readonly folders: readonly string[] },
  measure?: (folder: string) => Promise<Disk>,
): Promise<number> {
  return fittingBytes(await Promise.all(folders.map((folder) => spaceOf(folder, measure))), rules);
}

/** Keeps the copies from filling the disks, which they share with MinIO's files. */
export class Room {
  readonly #measured: () => Promise<{
    readonly fitting: (isUrgent: boolean) => number;
    readonly endedBytes: number;
  }>;
  /** Sums over all copies so far. */
  #takenBytes = 0;
  #endedBytes = 0;
  #freeings = 0;

  /** @param measure measures the disks, and returns a function that tells the bytes of content that fit */
  constructor(measure: () => Promise<(isUrgent: boolean) => number>) {
    const read = async (): Promise<{ fitting: (isUrgent: boolean) => number; endedBytes: number }> => {
      const endedBytes = this.#endedBytes;
      return { endedBytes, fitting: await measure() };
    };
    this.#measured = reusedFor(freshMs, read, () => String(this.#freeings));
  }

  /** Tells that files were deleted, so that the next copy measures again. */
  hasGrown(): void {
    this.#freeings += 1;
  }

  /**
   * Sets room aside for a copy, until the result is disposed of.
   * @throws NoRoomError
   */
  async take(amount: Amount, { isUrgent = false } = {}): Promise<Disposable> {
    const bytes = neededBytes(amount);
    const { fitting, endedBytes } = await this.#measured();
    // The measurement may lack all that had not ended when it began.
    if (bytes > 0 && this.#takenBytes - endedBytes + bytes > fitting(isUrgent)) throw new NoRoomError(bytes);
    this.#takenBytes += bytes;
    return { [Symbol.dispose]: () => void (this.#endedBytes += bytes) };
  }

  async fittingBytes({ isUrgent = false } = {}): Promise<number> {
    return (await this.#measured()).fitting(isUrgent);
  }
}
