/** Decides which store the disks of this machine hold, and writes their store files. */
import { isDeepStrictEqual } from 'node:util';
import type { DirectoryLock } from '../../base/files/file_system.ts';
import { counted } from '../../base/text/counted.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import { inTime } from '../../server/disks/state_copies.ts';
import { UsageError } from '../../server/errors.ts';
import { claimDisks } from './claim.ts';
import type { Secrets } from './secrets.ts';
import { storeFileName, writeStoreFile, type StoreFile } from './store_file.ts';
import { surveyDisks, type Disk } from './survey.ts';

/** A disk with its place in the store, which is the ID of its shard node. */
export interface PlacedDisk extends Disk {
  readonly position: number;
}

export interface ClaimedDisks {
  readonly disks: readonly Disk[];
  /** The store files that can be read. None if the store is new. */
  readonly files: readonly StoreFile[];
  /** Whether the store has never served, so that empty disks are new ones rather than missing ones. */
  readonly isFounding: boolean;
  /** Whether files of MinIO on the disks are the store's to move in. A spare disk may have those of any former MinIO. */
  readonly besideMinio: boolean;
  readonly lock: DirectoryLock;
}

/**
 * Surveys and locks the folders.
 * @param count number of the store's disks, with those of other hosts
 * @throws UsageError if they are neither all new nor of one store with so many disks
 */
export async function openDisks(paths: readonly string[], count = paths.length): Promise<ClaimedDisks> {
  const first = judge(await surveyDisks(paths), count);
  const lock = await claimDisks(first.disks, { creates: first.isFounding });
  try {
    // Another start may have come and gone before the locks were taken.
    const second = judge(await surveyDisks(paths), count);
    if (second.isFounding && !first.isFounding)
      throw new UsageError("the store's disks have vanished during the start", { kind: 'unavailable' });
    return { ...second, lock };
  } catch (error) {
    await lock.release();
    throw error;
  }
}

function judge(disks: readonly Disk[], count: number): Omit<ClaimedDisks, 'lock'> {
  const files = disks.flatMap(({ file }) => file ?? []);
  const had = files.find((file) => file.disks !== count)?.disks;
  if (had !== undefined) {
    throw new UsageError(
      [
        `this store was made with ${counted(had, 'folder')}, but the line names ${count}; nothing was changed`,
        had > count
          ? 'name all of them, also one that is dead or empty'
          : "'s3d server' can't add disks; start a second store on all the new ones, and copy this one with 's3d admin migrate'",
      ].join('\n'),
    );
  }
  const ofMinio = disks.filter(({ hasMinio }) => hasMinio).length;
  if (files.some(({ isFounded }) => isFounded)) {
    // Most disks have such files if a MinIO was started on the store's folders.
    const besideMinio = files.some((file) => file.besideMinio) || 2 * ofMinio > count;
    return { disks, files, isFounding: false, besideMinio };
  }
  const failed = disks.find(({ state }) => state === 'failed');
  if (failed !== undefined) {
    throw new UsageError(
      `${failed.path} can't be used (${failed.reason}); it may hold a store, so no new one is made`,
      {
        kind: 'unavailable',
      },
    );
  }
  const remains = disks.find(({ state, file }) => state === 'used' && file === undefined);
  if (remains !== undefined) {
    throw new UsageError(
      `${remains.folder} has the remains of a store, but no disk has a ${storeFileName} that can be read; mount the other disks or put back a copy of that file, or move the folder away to begin again`,
    );
  }
  return { disks, files, isFounding: true, besideMinio: ofMinio > 0 };
}

/**
 * Returns the disks in the order of their places. A disk that doesn't know its own gets one that is free.
 * @param positions the places of this machine's disks, in the order of the command line
 */
export function placeDisks(
  disks: readonly Disk[],
  positions: readonly number[] = disks.map((_, at) => at),
): PlacedDisk[] {
  const stray = disks.find(({ member }) => member !== undefined && !positions.includes(member.position));
  if (stray !== undefined)
    throw new UsageError(`${stray.path} is a disk of another host of this store; mount it there`);
  const places = disks.map(({ member }) => member?.position);
  for (const [at, own] of positions.entries()) if (!places.includes(own)) places[at] ??= own;
  const free = positions.filter((position) => !places.includes(position));
  return disks
    .map((disk, at) => ({ ...disk, position: places[at] ?? free.shift() ?? at }))
    .sort((a, b) => a.position - b.position);
}

/** The fields that are equal in all store files of a store. */
interface Recorded {
  readonly secrets: Secrets;
  readonly count: number;
  readonly isFounded: boolean;
  readonly besideMinio?: boolean;
}

/** Returns what the store file of a disk should have. */
export function storeFileOf(
  { position }: Pick<PlacedDisk, 'position'>,
  { secrets, count, isFounded, besideMinio = false }: Recorded,
): StoreFile {
  return {
    version: 1,
    clusterId: secrets.clusterId,
    disks: count,
    position,
    isFounded,
    ...(besideMinio && { besideMinio }),
    seal: secrets.seal,
  };
}

/**
 * Writes the store file to these disks, unless they have it.
 * @returns a line for each disk that hasn't taken it
 */
export async function saveStoreFiles(disks: readonly PlacedDisk[], store: Recorded): Promise<string[]> {
  const problems = await Promise.all(
    disks.map(async (disk) => {
      const file = storeFileOf(disk, store);
      if (isDeepStrictEqual(disk.file, file)) return [];
      return inTime(disk.path, writeStoreFile(disk.folder, file)).then(
        () => [],
        (error: unknown) => [`${disk.path} can't take the store's ${storeFileName}: ${messageOf(error)}`],
      );
    }),
  );
  return problems.flat();
}
