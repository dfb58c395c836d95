/** Decides which store the disks of this machine hold, and writes their store files. */
import { isDeepStrictEqual } from 'node:util';
import type { DirectoryLock } from '../../base/files/file_system.ts';
import { counted } from '../../base/text/counted.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import type { DiskEntry } from '../../server/config/disks_file.ts';
import { mountPointOf } from '../../server/disks/directories.ts';
import type { Unmounted } from '../../server/disks/mounts/await_mounts.ts';
import { inTime } from '../../server/disks/state_copies.ts';
import { UsageError } from '../../server/errors.ts';
import { claimDisks } from './claim.ts';
import { outvoteForeign, refuseTwins } from './majority.ts';
import type { Secrets } from './secrets.ts';
import { recordedNodes } from './state_files.ts';
import { lacksSpare, storeFileName, writeStoreFile, type StoreFile } from './store_file.ts';
import { asForeign, surveyDisks, type Disk, type PlacedDisk } from './survey.ts';

export type { PlacedDisk };

export interface ClaimedDisks {
  /** The folders of the line in its order, and then those of added disks that it doesn't name. */
  readonly disks: readonly Disk[];
  /** The store files that can be read. None if the store is new. */
  readonly files: readonly StoreFile[];
  /** Number of the disks that the store was founded with, with those of other hosts. */
  readonly count: number;
  /** The entries for shard nodes in the newest copy of the disks file. */
  readonly entries: readonly DiskEntry[];
  /** Whether the store has never served, so that empty disks are new ones rather than missing ones. */
  readonly isFounding: boolean;
  /** Whether files of MinIO on the disks are the store's to move in. A spare disk may have those of any former MinIO. */
  readonly besideMinio: boolean;
  readonly lock: DirectoryLock;
}

interface OpenOptions {
  /** Number of the disks of a store that is founded now, with those of other hosts. */
  readonly count?: number;
  readonly unmounted?: Unmounted | undefined;
}

/**
 * Surveys and locks the folders. `rosterOf` says what they are to the store.
 * @throws UsageError if they are neither all new nor mostly of one store
 */
export async function openDisks(
  paths: readonly string[],
  { count = paths.length, unmounted }: OpenOptions = {},
): Promise<ClaimedDisks> {
  const first = await judgeDisks(paths, { count, unmounted });
  const lock = await claimDisks(first.disks, { creates: first.isFounding });
  try {
    // Another start may have come and gone before the locks were taken.
    const second = await judgeDisks(paths, { count, unmounted });
    if (second.isFounding && !first.isFounding)
      throw new UsageError("the store's disks have vanished during the start", { kind: 'unavailable' });
    return { ...second, lock };
  } catch (error) {
    await lock.release();
    throw error;
  }
}

/** Like `openDisks`, but it takes no locks, and so writes nothing. */
export async function judgeDisks(
  paths: readonly string[],
  { count = paths.length, unmounted }: OpenOptions = {},
): Promise<Omit<ClaimedDisks, 'lock'>> {
  return judge(await findDisks(paths, unmounted), count);
}

type Found = Pick<ClaimedDisks, 'disks' | 'entries'>;

/** Surveys the line, and the folders at which the disks file has further disks. These may have a newer disks file. */
async function findDisks(paths: readonly string[], unmounted: Unmounted | undefined): Promise<Found> {
  const disks = await outvoteForeign(await surveyDisks(paths, unmounted));
  const clusterId = disks.find(({ member }) => member !== undefined)?.member?.clusterId;
  const isKnown = (path: string): boolean => disks.some((disk) => [disk.path, disk.realPath].includes(path));
  const asked = new Set<string>();
  for (;;) {
    const { entries, folders } = await recordedNodes(disks);
    // If the whole line is elsewhere now, it may name a copy, which must not open the disks of the original.
    const wanted = folders.map(mountPointOf).some(isKnown) ? entries : [];
    const next = wanted
      .flatMap(({ path, state }) => (state === 'released' ? [] : mountPointOf(path)))
      .filter((path) => !isKnown(path) && !asked.has(path));
    if (next.length === 0) {
      refuseTwins(disks);
      return { disks, entries };
    }
    for (const path of next) asked.add(path);
    for (const disk of (await Promise.all(next.map((path) => surveyDisks([path])))).flat()) {
      const isForeign = disk.member !== undefined && disk.member.clusterId !== clusterId;
      if (!isKnown(disk.realPath))
        disks.push({ ...(isForeign ? asForeign(disk) : disk), isOnLine: false, bucketFolders: [] });
    }
  }
}

function judge({ disks, entries }: Found, wanted: number): Omit<ClaimedDisks, 'lock'> {
  const files = disks.flatMap(({ file }) => file ?? []);
  const count = files[0]?.disks ?? wanted;
  const ofMinio = disks.filter(({ hasMinio }) => hasMinio).length;
  if (files.some(({ isFounded }) => isFounded)) {
    // Most disks have such files if a MinIO was started on the store's folders.
    const besideMinio = files.some((file) => file.besideMinio) || 2 * ofMinio > Math.max(count, disks.length);
    return { disks, files, count, entries, isFounding: false, besideMinio };
  }
  if (count !== wanted)
    throw new UsageError(
      `the first start of this store had ${counted(count, 'folder')} and was cut off, but the line names ${wanted}; nothing was changed; start it once with the same folders`,
    );
  const failed = disks.find(({ state }) => state !== 'empty' && state !== 'used');
  if (failed !== undefined) {
    throw new UsageError(
      `${failed.path} can't be used (${failed.reason ?? 'it is of another store'}); it may hold a store, so no new one is made`,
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
  return { disks, files, count, entries, isFounding: true, besideMinio: ofMinio > 0 };
}

/**
 * Returns the disks of a new store in the order of their places. A disk that doesn't know its own gets one that is free.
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
  readonly hasGrown?: boolean;
  readonly isConverted?: boolean;
}

/** Returns the store file that a disk should have. */
export function storeFileOf(
  { position }: Pick<PlacedDisk, 'position'>,
  { secrets, count, isFounded, besideMinio = false, hasGrown = false, isConverted = false }: Recorded,
): StoreFile {
  return {
    version: hasGrown || isConverted ? 2 : 1,
    clusterId: secrets.clusterId,
    disks: count,
    position,
    isFounded,
    ...(besideMinio && { besideMinio }),
    ...(isConverted && { isConverted }),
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
      const save = async (): Promise<void> => {
        if (!isDeepStrictEqual(disk.file, file) || (await lacksSpare(disk.folder, file)))
          await writeStoreFile(disk.folder, file);
      };
      return inTime(disk.path, save()).then(
        () => [],
        (error: unknown) => [`${disk.path} can't take the store's ${storeFileName}: ${messageOf(error)}`],
      );
    }),
  );
  return problems.flat();
}
