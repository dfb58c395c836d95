/**
 * Looks for a store on the mounted disks that the line doesn't name. A container that is made again has forgotten all but its
 * volumes, so only these can tell that an empty folder replaces a disk of a store.
 */
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { readLocalPoints } from '../../base/files/mount_table.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { shellQuote } from '../../base/text/shell_quote.ts';
import { parseDiskEntries } from '../../server/config/disks_file.ts';
import { mountPointOf } from '../../server/disks/directories.ts';
import { inTime, readStateCopy } from '../../server/disks/state_copies.ts';
import { ownFolder } from '../plan/store_plan.ts';
import type { Reporter } from '../reporter.ts';
import type { FormerStore } from './remembered_growth.ts';

const maxFoldersPerMount = 100;
/** Containers have mounts that are single files, and hosts have folders of other users. */
const ofOthers = ['ENOTDIR', 'EACCES', 'EPERM'];

/**
 * Returns the store of a disk that lists one of these folders. It looks at each mount point and at the folders directly in it.
 * Nothing ties a disk that can't be read to these folders, so it gets a warning, and doesn't prevent a first start.
 */
export async function findMountedStore(
  paths: readonly string[],
  say: Reporter['note'],
): Promise<FormerStore | undefined> {
  const unreadable = new Set<string>();
  const look = <T>(folder: string, call: Promise<T[]>): Promise<T[]> =>
    inTime(folder, call).catch(() => {
      unreadable.add(folder);
      return [];
    });
  const points = [...new Set(await readLocalPoints())].filter((point) => point !== '/');
  const folders = await Promise.all(points.map((point) => look(point, withSubfolders(point))));
  const others = await Promise.all(
    [...new Set(folders.flat())]
      .filter((folder) => !paths.includes(folder))
      .map(async (folder) => ({ folder, listed: await look(folder, disksListedOn(folder)) })),
  );
  // A copy of a disk, or a disk that is mounted elsewhere now, doesn't list its own path.
  const living = others.filter(
    ({ folder, listed }) =>
      listed.flat().includes(folder) && listed.flat().some((path) => paths.includes(path)),
  );
  if (living[0] === undefined) {
    const unknown = [...unreadable].filter((folder) => !paths.includes(folder)).sort();
    if (unknown.length > 0)
      say(
        `warning: can't read ${unknown.join(', ')}; if a store there had ${paths.join(', ')} as a disk, stop s3d, and name all its disks on the line`,
      );
    return undefined;
  }
  const line = living[0].listed.flatMap(
    (names) => names.find((name) => paths.includes(name)) ?? names.slice(0, 1),
  );
  return {
    living: living.map(({ folder }) => folder).sort(),
    line: line.map(shellQuote).join(' '),
    wayOut: 'name another folder, or unmount those disks',
  };
}

async function withSubfolders(point: string): Promise<string[]> {
  const entries = (await unlessMissing(readdir(point, { withFileTypes: true }), ...ofOthers)) ?? [];
  const below = entries.filter((entry) => entry.isDirectory()).slice(0, maxFoldersPerMount);
  return [point, ...below.map(({ name }) => join(point, name))];
}

/** Returns the paths of each disk of the store. A disk that is named through a link has two. */
async function disksListedOn(folder: string): Promise<string[][]> {
  const own = join(folder, ownFolder);
  if ((await unlessMissing(stat(own), ...ofOthers)) === undefined) return [];
  const copy = await readStateCopy(own, 'disks.json');
  if (copy === 'damaged') throw new Error(`the list of disks in ${own} is damaged`);
  if (copy === undefined) return [];
  const released = parseDiskEntries('/disks.json', copy.text).flatMap(({ role, id, state }) =>
    role === 'node' && state === 'released' ? id : [],
  );
  const current = copy.folders.filter(({ node }) => !released.includes(node));
  return [...Map.groupBy(current, ({ node }) => node).values()].map((names) =>
    names.map(({ path }) => mountPointOf(path)),
  );
}
