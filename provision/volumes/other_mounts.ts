/**
 * Looks for a store on the mounted disks that the line doesn't name. A container that is made again has forgotten all but its
 * volumes, so only these can tell that an empty folder replaces a disk of a store.
 */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { readLocalPoints } from '../../base/files/mount_table.ts';
import { shellQuote } from '../../base/text/shell_quote.ts';
import { parseDiskEntries } from '../../server/config/disks_file.ts';
import { mountPointOf } from '../../server/disks/directories.ts';
import { inTime, readStateCopy } from '../../server/disks/state_copies.ts';
import { UsageError } from '../../server/errors.ts';
import { ownFolder } from '../plan/store_plan.ts';

const maxFoldersPerMount = 100;

/**
 * Takes the folders of a line that has no store. It looks at each mount point and at the folders directly in it.
 * Most mounts belong to other programs, so one that can't be read is no reason to refuse a first start.
 * @throws UsageError if a disk there lists one of them as a disk of its store
 */
export async function refuseDisksOfMountedStore(paths: readonly string[]): Promise<void> {
  const points = new Set((await readLocalPoints()).filter((point) => point !== '/'));
  const folders = new Set((await Promise.all([...points].map(withSubfolders))).flat());
  const others = await Promise.all(
    [...folders]
      .filter((folder) => !paths.includes(folder))
      .map(async (folder) => ({
        folder,
        listed: await inTime(folder, disksListedOn(folder)).catch(() => []),
      })),
  );
  // A copy of a disk, or a disk that is mounted elsewhere now, doesn't list its own path.
  const living = others.filter(
    ({ folder, listed }) =>
      listed.flat().includes(folder) && listed.flat().some((path) => paths.includes(path)),
  );
  if (living[0] === undefined) return;
  const found = living.map(({ folder }) => folder).sort();
  const line = living[0].listed.flatMap(
    (names) => names.find((name) => paths.includes(name)) ?? names.slice(0, 1),
  );
  throw new UsageError(
    `no new store is made in ${paths.join(', ')}, because the store that was there still has its data on ${found.join(', ')}; name all its disks on the line, also an empty one: ${line.map(shellQuote).join(' ')}. To make a separate store, name another folder, or unmount those disks`,
  );
}

async function withSubfolders(point: string): Promise<string[]> {
  const entries = await inTime(point, readdir(point, { withFileTypes: true })).catch(() => []);
  const below = entries.filter((entry) => entry.isDirectory()).slice(0, maxFoldersPerMount);
  return [point, ...below.map(({ name }) => join(point, name))];
}

/** Returns the paths of each disk of the store. A disk that is named through a link has two. */
async function disksListedOn(folder: string): Promise<string[][]> {
  const copy = await readStateCopy(join(folder, ownFolder), 'disks.json');
  if (typeof copy !== 'object') return [];
  const released = parseDiskEntries('/disks.json', copy.text).flatMap(({ role, id, state }) =>
    role === 'node' && state === 'released' ? id : [],
  );
  const current = copy.folders.filter(({ node }) => !released.includes(node));
  return [...Map.groupBy(current, ({ node }) => node).values()].map((names) =>
    names.map(({ path }) => mountPointOf(path)),
  );
}
