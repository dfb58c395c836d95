import { stat } from 'node:fs/promises';
import { reusedFor } from '../../../base/async/reused_for.ts';
import { diskOf, type Disk } from '../../../base/files/free_space.ts';
import { readableBytes } from '../../../base/text/byte_sizes.ts';
import type { Amount } from '../rows.ts';
import { unlessLost } from './activity.ts';

/** What stays free on each file system, for clients and the metadata: this share of it, but at most these bytes. */
const reserve = { share: 0.1, bytes: 4 * 1024 ** 3 };
/** Estimate for the rows of a version, and for the blocks that its content fills in part. */
const bytesPerVersion = 4096;
const freshMs = 250;

export interface RoomLayout {
  /** Folders that get equal shares of the content. Those of other hosts don't exist here, and are not measured. */
  readonly folders: readonly string[];
  /** Bytes that are stored for each byte of content. */
  readonly overhead: number;
}

/** The copies would leave less than the reserve. */
export class NoRoomError extends Error {
  override readonly name = 'NoRoomError';
}

export function neededBytes({ versions, bytes }: Amount): number {
  return bytes + versions * bytesPerVersion;
}

/** Returns how many bytes of content fit before the first file system has only its reserve left. */
export async function roomBytes(
  { folders, overhead }: RoomLayout,
  measure: (folder: string) => Promise<Disk> = diskOf,
): Promise<number> {
  const byDevice = new Map<number, { readonly folder: string; readonly count: number }>();
  for (const folder of folders) {
    // A failed disk gets no content.
    const dev = (await unlessLost(folder, () => stat(folder)))?.dev;
    if (dev !== undefined) byDevice.set(dev, { folder, count: (byDevice.get(dev)?.count ?? 0) + 1 });
  }
  let fitting = Infinity;
  for (const { folder, count } of byDevice.values()) {
    const { freeBytes, sizeBytes } = await measure(folder);
    const usableBytes = Math.max(0, freeBytes - Math.min(reserve.bytes, reserve.share * sizeBytes));
    fitting = Math.min(fitting, Math.floor((usableBytes * folders.length) / count / overhead));
  }
  return fitting;
}

/** Keeps the copies from filling the disks, which they share with MinIO's files. */
export class Room {
  readonly #measured: () => Promise<{ readonly fittingBytes: number; readonly endedBytes: number }>;
  /** Sums over all copies so far. */
  #takenBytes = 0;
  #endedBytes = 0;

  /** @param measure returns the bytes of content that fit now */
  constructor(measure: () => Promise<number>) {
    this.#measured = reusedFor(freshMs, async () => {
      const endedBytes = this.#endedBytes;
      return { endedBytes, fittingBytes: await measure() };
    });
  }

  /** @throws NoRoomError */
  async require(amount: Amount): Promise<void> {
    const { fittingBytes } = await this.#measured();
    if (neededBytes(amount) > fittingBytes) throw noRoom(amount);
  }

  /**
   * Sets room aside for a copy, until the result is disposed of.
   * @throws NoRoomError
   */
  async take(amount: Amount): Promise<Disposable> {
    const bytes = neededBytes(amount);
    const { fittingBytes, endedBytes } = await this.#measured();
    // The measurement may lack all that had not ended when it began.
    if (this.#takenBytes - endedBytes + bytes > fittingBytes) throw noRoom(amount);
    this.#takenBytes += bytes;
    return { [Symbol.dispose]: () => void (this.#endedBytes += bytes) };
  }
}

function noRoom(amount: Amount): NoRoomError {
  return new NoRoomError(
    `the disks have no room for ${readableBytes(neededBytes(amount))} more; ` +
      "finish another bucket and free it with 's3d admin migrate free', or add space",
  );
}
