/** Decides whether new folders on the line join the store. A mistyped line must not change it. Nothing here writes. */
import { access, constants, readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { readMounts } from '../../base/files/mount_table.ts';
import { hasCode, unlessMissing } from '../../base/system_errors.ts';
import { shellQuote } from '../../base/text/shell_quote.ts';
import { inTime } from '../../server/disks/state_copies.ts';
import { UsageError } from '../../server/errors.ts';
import { STAMP_FILES } from '../../shards/store/stamp.ts';
import { foldersOnDisk, ownFolder } from '../plan/store_plan.ts';
import type { Roster } from './roster.ts';
import { notWritable, type Disk } from './survey.ts';

export interface Growth {
  /** The folders that the process adds once it has started. `isShared`: it may be on the file system of another one. */
  readonly joining: readonly { readonly path: string; readonly isShared: boolean }[];
  /** Lines for the log of the start. */
  readonly notes: readonly string[];
}

/**
 * Checks the new folders. While a disk is missing, none joins, because it may be that disk's mount point; the store starts.
 * @throws UsageError with a line for each folder that can't join. Then none does.
 */
export async function planGrowth(
  { disks, newFolders }: Pick<Roster, 'disks' | 'newFolders'>,
  { allowsSystemDisk }: { readonly allowsSystemDisk: boolean },
): Promise<Growth> {
  if (newFolders.length === 0) return { joining: [], notes: [] };
  const missing = disks.filter(({ member }) => member === undefined);
  if (missing.length > 0) {
    const note = `warning: no folder joins the store while one of its disks is missing, so ${listed(newFolders)} stays unused; first mount, replace or remove ${listed(missing)}, and then restart s3d`;
    return { joining: [], notes: [note] };
  }
  refuse(newFolders, await Promise.all(newFolders.map((disk) => inTime(disk.path, whyNotEmpty(disk)))));
  const shared = await sharedDevices(disks, newFolders);
  if (!allowsSystemDisk && !shared.isTrial) {
    // The volumes of a container are mounted, although they are often folders of one file system.
    const mounts = (await readMounts()) ?? [];
    const isVolume = ({ realPath }: Disk): boolean =>
      mounts.some(({ point, root }) => point === realPath && root !== '/');
    refuse(
      newFolders,
      newFolders.map((disk, at) => (isVolume(disk) ? undefined : shared.problems[at])),
    );
  }
  return {
    joining: newFolders.map(({ path }, at) => ({ path, isShared: shared.problems[at] !== undefined })),
    notes: [`adding ${listed(newFolders)} to the store`],
  };
}

function listed(disks: readonly Disk[]): string {
  return disks.map(({ path }) => path).join(', ');
}

function refuse(folders: readonly Disk[], problems: readonly (string | undefined)[]): void {
  const lines = folders.flatMap(({ path }, at) =>
    problems[at] === undefined ? [] : `${path} ${problems[at]}`,
  );
  if (lines.length === 0) return;
  throw new UsageError(
    [
      ...lines.slice(0, 10),
      ...(lines.length > 10 ? [`and ${lines.length - 10} more`] : []),
      'only empty, mounted folders join a store, and nothing was changed; correct that, or take these off the line',
    ].join('\n'),
    { kind: folders.some(({ state }) => state === 'unmounted') ? 'unavailable' : 'config' },
  );
}

async function whyNotEmpty({ path, folder, state, reason }: Disk): Promise<string | undefined> {
  if (state === 'failed') return `can't be used (${reason})`;
  if (state === 'unmounted') return `is not mounted (${reason})`;
  if (state === 'foreign') return 'holds a disk of another store';
  const names = await unlessMissing(readdir(path));
  if (names === undefined)
    return `doesn't exist; mount a disk there, or for a trial run: mkdir ${shellQuote(path)}`;
  // An earlier start may have been cut off while it marked the folder.
  const marks = STAMP_FILES.flatMap((name) => [name, `${name}.tmp`]);
  const others = [
    ...names.filter((name) => name !== 'lost+found' && name !== ownFolder),
    ...(await namesBut(folder, ['lock', 'tmp', foldersOnDisk.node])),
    ...(await namesBut(join(folder, foldersOnDisk.node), marks)),
  ];
  if (others.length > 0)
    return `has other files (${others.slice(0, 5).join(', ')}); to use it beside them, start without it and run: s3d disk add ${shellQuote(path)}`;
  try {
    await access(names.includes(ownFolder) ? folder : path, constants.W_OK);
    return undefined;
  } catch (error) {
    if (hasCode(error, 'EROFS')) return 'is read-only';
    throw hasCode(error, 'EACCES', 'EPERM') ? await notWritable(path) : error;
  }
}

async function namesBut(folder: string, expected: readonly string[]): Promise<string[]> {
  const names = (await unlessMissing(readdir(folder))) ?? [];
  return names.filter((name) => !expected.includes(name)).map((name) => join(folder, name));
}

/** Says for each new folder whether it is no disk of its own. In a trial, all folders are plain ones on one file system. */
async function sharedDevices(
  disks: readonly Disk[],
  newFolders: readonly Disk[],
): Promise<{ readonly isTrial: boolean; readonly problems: readonly (string | undefined)[] }> {
  const deviceOf = async (path: string): Promise<number> => (await inTime(path, stat(path))).dev;
  const all = [...disks, ...newFolders];
  const devices = await Promise.all(all.map(({ realPath }) => deviceOf(realPath)));
  const system = await deviceOf('/');
  const problems = devices.slice(disks.length).map((device, at) => {
    const first = devices.indexOf(device);
    if (device !== system && first === disks.length + at) return undefined;
    const where = device === system ? 'the system disk' : `the file system of ${all[first]?.path}`;
    return `is on ${where}; mount its disk, or set S3D_ALLOW_SYSTEM_DISK=on if it belongs there`;
  });
  const isPlain = (await deviceOf(dirname(disks[0]?.realPath ?? '/'))) === devices[0];
  return { isTrial: isPlain && new Set(devices).size === 1, problems };
}
