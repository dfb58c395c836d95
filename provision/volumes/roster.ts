/** Matches the folders with the disks that the store has on this machine, after all that were added and removed. */
import { dirname } from 'node:path';
import { counted } from '../../base/text/counted.ts';
import { shellQuote } from '../../base/text/shell_quote.ts';
import type { DiskEntry } from '../../server/config/disks_file.ts';
import { mountPointOf } from '../../server/disks/directories.ts';
import { UsageError } from '../../server/errors.ts';
import { placeDisks, type ClaimedDisks, type PlacedDisk } from './store.ts';
import type { Disk } from './survey.ts';

export interface Roster {
  /** The store's disks, by position. A missing one has the folder at which it is expected. */
  readonly disks: readonly PlacedDisk[];
  /** The own folder for each position of the founding plan, also for a disk that has been removed. */
  readonly foundingFolders: readonly string[];
  /** Folders of the line that stand for no disk of the store. `planGrowth` decides whether they join. */
  readonly newFolders: readonly Disk[];
  /** Whether a disk was ever added or removed. */
  readonly hasGrown: boolean;
  /** Lines for the log of the start. */
  readonly notes: readonly string[];
}

/**
 * Gives each disk of the store its folder.
 * @param positions the places of this machine's disks in the founding plan
 * @throws UsageError if a disk has no folder
 */
export function rosterOf(
  { disks: found, files, entries, isFounding }: Omit<ClaimedDisks, 'lock'>,
  positions: readonly number[],
): Roster {
  if (isFounding) {
    const disks = placeDisks(found, positions);
    const foundingFolders = disks.map(({ folder }) => folder);
    return { disks, foundingFolders, newFolders: [], hasGrown: false, notes: [] };
  }
  const released = entries.filter(({ state }) => state === 'released');
  const added = entries.filter(({ id }) => !positions.includes(id));
  const ids = [...positions, ...added.map(({ id }) => id)].filter(
    (id) => !released.some((one) => one.id === id),
  );
  const placed = placeMembers(found, { ids, positions, entries });
  const disks = [...placed].map(([position, disk]) => ({ ...disk, position }));
  const left = found.filter((disk) => disk.isOnLine && ![...placed.values()].includes(disk));
  const removed = left.filter((disk) => isRemoved(disk, released));
  const newFolders = left.filter((disk) => !removed.includes(disk));
  // A disk that is being added has only its mark.
  const stray = newFolders.find(({ file }) => file !== undefined);
  if (stray !== undefined)
    throw new UsageError(
      `${stray.path} is a disk of this store, but the other disks here don't list it; mount all disks of this machine, and if it is a disk of another host, mount it there`,
    );
  if (placed.size < ids.length) {
    const named = found.filter((disk) => disk.isOnLine && !removed.includes(disk)).length;
    const had = ids.length === positions.length ? 'was made with' : 'has';
    throw new UsageError(
      `this store ${had} ${counted(ids.length, 'folder')}, but the line names ${named} of them; nothing was changed\nname all of them, also one that is dead or empty; 's3d disk remove' takes one out of the running store`,
    );
  }
  if (disks.every(({ member }) => member === undefined))
    throw new UsageError(
      `only disks that were removed from the store are there; mount ${disks.map(({ path }) => path).join(', ')}`,
      { kind: 'unavailable' },
    );
  return {
    disks: disks.sort((a, b) => a.position - b.position),
    foundingFolders: positions.map(
      (id) => placed.get(id)?.folder ?? dirname(released.find((one) => one.id === id)?.path ?? ''),
    ),
    newFolders,
    hasGrown: added.length + released.length > 0 || files.some(({ version }) => version > 1),
    notes: [
      ...disks.flatMap(({ path, isOnLine }) =>
        isOnLine ? [] : `${path} is a disk of the store too, although the line doesn't name it`,
      ),
      ...removed.map(
        ({ path }) =>
          `warning: ${path} was removed from the store, and is not used; take it off the line, or empty it and run: s3d disk add ${shellQuote(path)}`,
      ),
    ],
  };
}

/** Returns a note for `health` if the line names so few of the disks that the store could outlive all of them. */
export function shortLineNotes(
  disks: readonly string[],
  line: readonly string[],
): { problem: string; remedy: string }[] {
  const { named = [], others = [] } = Object.groupBy(disks, (path) =>
    line.includes(path) ? 'named' : 'others',
  );
  if (named.length > others.length) return [];
  return [
    {
      problem: `the command line names only ${named.join(', ')}, so a start can't find the store if ${named.length === 1 ? 'that disk is' : 'those disks are'} lost`,
      remedy: `add the other disks to the line: ${others.map(shellQuote).join(' ')}`,
    },
  ];
}

/** Returns the folder of each of `ids`, as far as there are folders. */
function placeMembers(
  found: readonly Disk[],
  {
    ids,
    positions,
    entries,
  }: Record<'ids' | 'positions', readonly number[]> & { readonly entries: readonly DiskEntry[] },
): Map<number, Disk> {
  const placed = new Map<number, Disk>();
  const released = entries.filter(({ state }) => state === 'released');
  const isLastPlace = (disk: Disk, id: number): boolean =>
    entries.some((entry) => entry.id === id && isAt(disk, entry));
  const isSpare = (disk: Disk): boolean => disk.isOnLine && !isRemoved(disk, released);
  const rules: readonly ((disk: Disk, id: number) => boolean)[] = [
    (disk, id) => disk.member?.position === id,
    (disk, id) => disk.isOnLine && isLastPlace(disk, id),
    (disk, id) => isSpare(disk) && found[positions.indexOf(id)] === disk,
    // The line has always had to name these, so another folder on it stands for the missing one.
    (disk, id) => isSpare(disk) && positions.includes(id),
    isLastPlace,
    (disk) => isSpare(disk) || !disk.isOnLine,
  ];
  for (const [at, fits] of rules.entries()) {
    for (const id of ids.filter((one) => !placed.has(one))) {
      const free = found.filter(
        (one) => (at === 0 || one.member === undefined) && ![...placed.values()].includes(one),
      );
      const disk = free.find((one) => fits(one, id));
      if (disk !== undefined) placed.set(id, disk);
    }
  }
  return placed;
}

/** A removed disk stays removed when it is wiped, although the line may still name it. */
function isRemoved(disk: Disk, released: readonly DiskEntry[]): boolean {
  return released.some((entry) =>
    disk.member === undefined ? isAt(disk, entry) : disk.member.position === entry.id,
  );
}

function isAt({ path, realPath }: Disk, entry: DiskEntry): boolean {
  return [path, realPath].includes(mountPointOf(entry.path));
}
