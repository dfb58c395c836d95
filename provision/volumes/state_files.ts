/** Restores the files that s3d changes in `base_path` from their copies on the disks. */
import { relative, join } from 'node:path';
import { parseDiskEntries, releaseBarrier, withBarrier } from '../../server/config/disks_file.ts';
import {
  copiedFiles,
  inTime,
  newestCopy,
  readStateCopy,
  type StateCopy,
} from '../../server/disks/state_copies.ts';
import { UsageError } from '../../server/errors.ts';
import { isInside } from '../plan/lists.ts';
import type { PlacedDisk } from './store.ts';

/**
 * Returns the newest text of each file by its name.
 * @throws UsageError if a file has copies, but none that can be read
 */
export async function stateFiles(disks: readonly PlacedDisk[]): Promise<Record<string, string>> {
  const used = disks.filter(({ member }) => member !== undefined);
  const files: Record<string, string> = {};
  for (const name of copiedFiles) {
    const found = await Promise.all(
      used.map(({ folder }) => inTime(folder, readStateCopy(folder, name)).catch(() => 'damaged' as const)),
    );
    const copy = newestCopy(found);
    if (copy !== undefined) files[name] = name === 'disks.json' ? withPresentPaths(copy, disks) : copy.text;
    // A file is saved on at least half of the disks, so one bad disk among many can't have the only copy.
    else if (found.filter((one) => one === 'damaged').length >= Math.max(1, used.length / 2))
      throw new UsageError(`no disk has a ${name}.copy that can be read; mount the other disks of the store`);
  }
  return files;
}

/** Lets the paths in the disks file follow their disks. */
function withPresentPaths({ text, folders }: StateCopy, disks: readonly PlacedDisk[]): string {
  const entries = parseDiskEntries('/disks.json', text).map((entry) => {
    const moves = folders.flatMap(({ node, path }) => {
      const disk = disks.find(({ position }) => position === node);
      return disk !== undefined && isInside(entry.path, path)
        ? join(disk.folder, relative(path, entry.path))
        : [];
    });
    return { ...entry, path: moves[0] ?? entry.path };
  });
  return withBarrier(JSON.stringify({ version: 1, entries }), text.startsWith(releaseBarrier));
}
