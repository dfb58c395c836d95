/** Restores the files that s3d changes in `base_path` from their copies on the disks. */
import { relative, join } from 'node:path';
import {
  parseDiskEntries,
  releaseBarrier,
  withBarrier,
  type DiskEntry,
} from '../../server/config/disks_file.ts';
import {
  copiedFiles,
  inTime,
  newestCopy,
  readStateCopy,
  type CopiedFile,
  type StateCopy,
} from '../../server/disks/state_copies.ts';
import { UsageError } from '../../server/errors.ts';
import { isInside } from '../plan/lists.ts';
import { foldersOnDisk } from '../plan/store_plan.ts';
import type { Disk, PlacedDisk } from './survey.ts';

type Holder = Pick<Disk, 'folder' | 'member'>;
export type Place = Pick<PlacedDisk, 'folder' | 'position' | 'isOnLine'>;

/**
 * Returns the newest text of each file by its name.
 * @throws UsageError if a file has copies, but none that can be read
 */
export async function stateFiles(disks: readonly (Holder & Place)[]): Promise<Record<string, string>> {
  const files: Record<string, string> = {};
  for (const name of copiedFiles) {
    const copy = await newestOn(disks, name);
    if (copy !== undefined) files[name] = name === 'disks.json' ? withPresentPaths(copy, disks) : copy.text;
  }
  return files;
}

/**
 * Returns the entries of the disks file for shard nodes, and the folders that all disks had when it was saved.
 * @throws as `stateFiles` does
 */
export async function recordedNodes(
  disks: readonly Holder[],
): Promise<{ readonly entries: readonly DiskEntry[]; readonly folders: readonly string[] }> {
  const copy = await newestOn(disks, 'disks.json');
  if (copy === undefined) return { entries: [], folders: [] };
  const entries = parseDiskEntries('/disks.json', copy.text).filter(({ role }) => role === 'node');
  return { entries, folders: copy.folders.map(({ path }) => path) };
}

/** @throws as `stateFiles` does */
export async function newestOn(disks: readonly Holder[], name: CopiedFile): Promise<StateCopy | undefined> {
  const used = disks.filter(({ member }) => member !== undefined);
  const found = await Promise.all(
    used.map(({ folder }) => inTime(folder, readStateCopy(folder, name)).catch(() => 'damaged' as const)),
  );
  const copy = newestCopy(found);
  // A file is saved on at least half of the disks, so one bad disk among many can't have the only copy.
  if (copy === undefined && found.filter((one) => one === 'damaged').length >= Math.max(1, used.length / 2))
    throw new UsageError(`no disk has a ${name}.copy that can be read; mount the other disks of the store`);
  return copy;
}

/** Lets the paths in the disks file follow their disks. */
function withPresentPaths({ text, folders }: StateCopy, disks: readonly Place[]): string {
  const folderOf = (node: number): string | undefined =>
    disks.find(({ position }) => position === node)?.folder;
  const entries = parseDiskEntries('/disks.json', text).map((entry) => {
    const own = entry.role === 'node' ? folderOf(entry.id) : undefined;
    if (own !== undefined) return { ...entry, path: join(own, foldersOnDisk.node) };
    const moves = folders.flatMap(({ node, path }) => {
      const folder = folderOf(node);
      const follows = folder !== undefined && entry.role === 'db' && isInside(entry.path, path);
      return follows ? join(folder, relative(path, entry.path)) : [];
    });
    return { ...entry, path: moves[0] ?? entry.path };
  });
  // Only an entry tells the next start where a disk is that the line doesn't name. Its address comes from the config.
  const unnamed = disks
    .filter(
      ({ isOnLine, position }) =>
        !isOnLine && !entries.some(({ role, id }) => role === 'node' && id === position),
    )
    .map(({ position, folder }) => ({
      role: 'node',
      id: position,
      host: 'unused',
      port: 1,
      path: join(folder, foldersOnDisk.node),
    }));
  return withBarrier(
    JSON.stringify({ version: 1, entries: [...entries, ...unnamed] }),
    text.startsWith(releaseBarrier),
  );
}
