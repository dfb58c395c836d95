import { lchown, readdir, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { unlessMissing } from '../../base/system_errors.ts';
import type { Config } from '../config/config.ts';
import { UsageError } from '../errors.ts';
import { isSame, directoriesOf, mountPointOf, nameOf, type DataDirectory } from './directories.ts';
import { isOnSystemDisk, markNode, markReplica } from './marks.ts';
import { isOnlyReplica } from './own_disks.ts';
import { giveDisk, ownerToGiveTo, type Owner } from './owners.ts';
import { noMark, probe } from './probe.ts';
import { SwappedDisks } from './swapped_disks.ts';

/** The path of a disk is on the system disk, so the disk is probably not mounted. */
export class NotMountedError extends Error {
  override readonly name = 'NotMountedError';
}

interface MarkOptions {
  readonly config: Config;
  readonly clusterId: string;
  /** Directories of this host that are on the disk. */
  readonly directories: readonly DataDirectory[];
  readonly allowsSystemDisk: boolean;
  /** Aborts when the checks are too old, because another disk may have been mounted since. */
  readonly signal?: AbortSignal;
}

interface MarkedDisk {
  readonly marked: readonly DataDirectory[];
  /** Directories that have a mark already. */
  readonly kept: readonly DataDirectory[];
  readonly warnings: readonly string[];
}

/** Returns whether the directory is at or below an absolute path. */
export function isOn(disk: string, { path }: Pick<DataDirectory, 'path'>): boolean {
  return `${resolve(path)}/`.startsWith(`${disk}/`);
}

/**
 * Marks the empty directories of a new disk. Deletes nothing, and checks all directories before it changes one.
 * @throws UsageError, NotMountedError
 */
export async function markDisk(place: string, options: MarkOptions): Promise<MarkedDisk> {
  const disk = mountPointOf(place);
  const { config, clusterId, directories } = options;
  await refuseOtherDisk(options);
  const empty: DataDirectory[] = [];
  for (const directory of directories) if (await needsMark(directory, disk)) empty.push(directory);
  const lost = empty.filter((directory) => isOnlyReplica(directory, config));
  const marked = empty.filter((directory) => !lost.includes(directory));
  if (marked.length > 0 && !options.allowsSystemDisk) await requireMounted(disk, options);
  const owner = await ownerToGiveTo(config);
  for (const { role, id, path } of marked) {
    const node = config.nodes.find((one) => role === 'node' && one.id === id);
    const db = config.db.find((one) => role === 'db' && one.id === id);
    await asOwner(owner, path, async () => {
      options.signal?.throwIfAborted();
      if (node !== undefined) await markNode(node, { config, clusterId });
      if (db !== undefined) await markReplica(db, { mayFound: false });
    });
  }
  if (owner !== undefined && marked.length > 0) await giveDisk(disk, owner);
  const warnings = [
    ...lost.map(
      (db) =>
        `${nameOf(db)} was the only replica, so no other can fill it; start s3d once without its require_mark, and restore a backup with 's3d admin db restore'`,
    ),
    ...(marked.length > 0 && (await isOnSystemDisk(disk))
      ? [
          `${disk} is on the system disk; if a disk of its own belongs there, stop s3d, empty the folder, mount the disk and replace it again`,
        ]
      : []),
  ];
  return { marked, kept: directories.filter((directory) => !empty.includes(directory)), warnings };
}

/** A disk that only looks new to a directory is another one's, and a directory whose disk is elsewhere needs no new one. */
async function refuseOtherDisk({ config, clusterId, directories }: MarkOptions): Promise<void> {
  const isHere = ({ host }: { readonly host: string }): boolean => host === directories[0]?.host;
  const members = { nodes: config.nodes.filter(isHere), dbs: config.db.filter(isHere) };
  const swapped = new SwappedDisks(config, clusterId);
  const moves = await swapped.moves(members);
  for (const directory of directories) {
    const moved = moves.find((one) => isSame(one, directory));
    if (moved !== undefined)
      throw new UsageError(
        `disks are mounted at each other's paths, and nothing was changed; a running s3d uses them where they are, and then has ${nameOf(directory)} in ${moved.path}. After that, 's3d admin health' names any disk that is missing`,
      );
    const stranger = await swapped.stranger(directory, members);
    if (stranger !== undefined)
      throw new UsageError(
        `${stranger.text}, and nothing was changed; mount the right disk or an empty one there`,
      );
  }
}

/**
 * Returns whether the directory is empty or missing, and false if it has a mark.
 * @throws UsageError if it can't be used
 */
async function needsMark(directory: DataDirectory, disk: string): Promise<boolean> {
  const found = await probe(directory, { write: false });
  if ('volume' in found) return false;
  if (found !== noMark) throw new UsageError(`${directory.path} can't be used: ${found.reason}`);
  // The path may be that of the directory itself, which a new disk doesn't have yet.
  const mountPoint = resolve(directory.path) === disk ? dirname(disk) : disk;
  if ((await unlessMissing(readdir(mountPoint))) === undefined)
    throw new UsageError(`${mountPoint} doesn't exist; mount the new disk there, or create the folder`);
  const names = (await unlessMissing(readdir(directory.path)))?.filter((name) => name !== 'lost+found') ?? [];
  if (names.length === 0) return true;
  throw new UsageError(
    `${directory.path} has no mark and isn't empty (${names.slice(0, 5).join(', ')}); nothing was changed`,
  );
}

/**
 * Refuses a path on the system disk if the host's other nodes have disks of their own. A mark below a mount point would let
 * s3d fill the system disk whenever that disk is missing.
 * @throws NotMountedError
 */
async function requireMounted(
  disk: string,
  { config, directories }: { readonly config: Config; readonly directories: readonly DataDirectory[] },
): Promise<void> {
  if (!(await isOnSystemDisk((await unlessMissing(readdir(disk))) === undefined ? dirname(disk) : disk)))
    return;
  const others = directoriesOf({ nodes: config.nodes, dbs: [] }).filter(
    ({ host, path }) => host === directories[0]?.host && !directories.some((one) => one.path === path),
  );
  for (const other of others) {
    if ('state' in (await probe(other, { write: false })) || (await isOnSystemDisk(other.path))) continue;
    throw new NotMountedError(
      `no disk is mounted at ${disk}: it is on the system disk, unlike ${other.path}; mount the new disk first`,
    );
  }
}

/** Runs `mark`, and gives the directory to the owner, if there is one. */
async function asOwner(
  owner: Owner | undefined,
  directory: string,
  mark: () => Promise<void>,
): Promise<void> {
  const parent = dirname(directory);
  const made = (await unlessMissing(stat(parent))) === undefined ? [parent] : [];
  await mark();
  if (owner === undefined) return;
  const names = (await readdir(directory)).filter((name) => name !== 'lost+found');
  for (const path of [...made, directory, ...names.map((name) => join(directory, name))])
    await lchown(path, owner.uid, owner.gid);
}
