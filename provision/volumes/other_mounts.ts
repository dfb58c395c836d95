/**
 * Looks for a store on the mounted disks that the line doesn't name. A container that is made again has forgotten all but its
 * volumes, so only these can tell that an empty folder replaces a disk of a store.
 */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { readLocalPoints } from '../../base/files/mount_table.ts';
import { shellQuote } from '../../base/text/shell_quote.ts';
import { mountPointOf } from '../../server/disks/directories.ts';
import { inTime, readStateCopy } from '../../server/disks/state_copies.ts';
import { UsageError } from '../../server/errors.ts';
import { ownFolder } from '../plan/store_plan.ts';

const maxFoldersPerMount = 100;

/**
 * Takes the folders of a line that has no store. It looks at each mount point and at the folders directly in it.
 * @throws UsageError if a disk there lists one of them as a disk of its store
 */
export async function refuseDisksOfMountedStore(paths: readonly string[]): Promise<void> {
  const points = new Set((await readLocalPoints()).filter((point) => point !== '/'));
  const folders = new Set((await Promise.all([...points].map(withSubfolders))).flat());
  const others = await Promise.all(
    [...folders]
      .filter((folder) => !paths.includes(folder))
      .map(async (folder) => ({ folder, listed: await disksListedOn(folder) })),
  );
  // A copy of a disk, or a disk that is mounted elsewhere now, doesn't list its own path.
  const living = others.filter(
    ({ folder, listed }) => listed.includes(folder) && listed.some((path) => paths.includes(path)),
  );
  if (living.length === 0) return;
  const found = living.map(({ folder }) => folder).sort();
  const line = new Set([...paths, ...living.flatMap(({ listed }) => listed)]);
  throw new UsageError(
    `no new store is made in ${paths.join(', ')}, because the store that was there still has its data on ${found.join(', ')}; name all its disks on the line, also an empty one: ${[...line].map(shellQuote).join(' ')}. To make a separate store, name another folder, or unmount those disks`,
  );
}

// These mounts mostly belong to other programs, so one that can't be read is no reason to refuse a first start.
async function withSubfolders(point: string): Promise<string[]> {
  const entries = await inTime(point, readdir(point, { withFileTypes: true })).catch(() => []);
  const below = entries.filter((entry) => entry.isDirectory()).slice(0, maxFoldersPerMount);
  return [point, ...below.map(({ name }) => join(point, name))];
}

async function disksListedOn(folder: string): Promise<string[]> {
  const reading = readStateCopy(join(folder, ownFolder), 'disks.json');
  const copy = await inTime(folder, reading).catch(() => undefined);
  if (typeof copy !== 'object') return [];
  // A disk that is named through a link is listed twice.
  return copy.folders.map(({ path }) => mountPointOf(path));
}
