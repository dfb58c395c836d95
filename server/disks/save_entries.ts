import { chmod, mkdir, readFile, rename } from 'node:fs/promises';
import { syncDirectory, writeSynced } from '../../base/files/durable_files.ts';
import type { DirectoryLock } from '../../base/files/file_system.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { DirectoryLockedError } from '../../base/level/lock_holder.ts';
import { unlessMissing } from '../../base/system_errors.ts';
import { sleep } from '../../base/time/clock.ts';
import type { Config } from '../config/config.ts';
import { checkConsistency } from '../config/consistency.ts';
import {
  disksFilePath,
  disksFileText,
  parseDiskEntries,
  readDiskEntries,
  releaseBarrier,
  withBarrier,
  withDiskEntries,
  type DiskEntry,
} from '../config/disks_file.ts';
import { UsageError } from '../errors.ts';
import { rewordStateCopy, saveStateCopy } from './state_copies.ts';

const lockTries = 200;
const lockPauseMs = 50;

/**
 * Writes entries to the disks file, each in the place of the one with its role and ID.
 * @throws UsageError if s3d couldn't start with the result. The file is unchanged then.
 */
export async function saveDiskEntries(config: Config, entries: readonly DiskEntry[]): Promise<void> {
  const file = disksFilePath(config);
  const lock = await lockFolder(`${file}.lock`);
  try {
    const all = [...(await readDiskEntries(config)), ...entries];
    const merged = [...new Map(all.map((entry) => [`${entry.role}/${entry.id}`, entry])).values()];
    const next = withDiskEntries(config, merged);
    checkConsistency(next);
    const text = withBarrier(disksFileText(config, merged), (await hasBarrier(file)) === true);
    // A disk that leaves must know it too, because the line of the next start may name only that one.
    const leaving = config.nodes.filter(({ id }) => !next.nodes.some((node) => node.id === id));
    await saveStateCopy(
      { ...next, nodes: [...next.nodes, ...leaving] },
      { name: 'disks.json', text, check: (newest) => requireKnown(parseDiskEntries(file, newest), merged) },
    );
    await replaceDisksFile(config, text);
  } finally {
    await lock.release();
  }
}

/** A disk that was mounted after the start may know of changes that the others have missed. They must not be overwritten. */
function requireKnown(ofDisks: readonly DiskEntry[], own: readonly DiskEntry[]): void {
  const isKnown = ({ role, id, state }: DiskEntry): boolean =>
    own.some(
      (one) =>
        one.role === role && one.id === id && (role === 'db' || state === undefined || one.state === state),
    );
  if (!ofDisks.every(isKnown))
    throw new UsageError(
      'a disk has a newer list of the disks than s3d was started with; restart s3d, and try again',
    );
}

/** Returns a function that sets or lifts the barrier for releases before 0.17, or for undefined only looks. No entry changes. */
export function barrierSetter(config: Config): (isBarred: boolean | undefined) => Promise<void> {
  const file = disksFilePath(config);
  let hasExisted = false;
  return async (isBarred) => {
    const found = await hasBarrier(file);
    hasExisted ||= found !== undefined;
    if (isBarred === undefined || isBarred === (found ?? false)) return;
    // A file without entries would hide the loss, and `s3d recover` would not bring the right one back.
    if (hasExisted && found === undefined) throw new Error(`${file} has been removed`);
    const lock = await lockFolder(`${file}.lock`);
    try {
      const text = disksFileText(config, await readDiskEntries(config));
      await rewordStateCopy(config, 'disks.json', (copied = text) => withBarrier(copied, isBarred));
      await replaceDisksFile(config, withBarrier(text, isBarred));
      hasExisted = true;
    } finally {
      await lock.release();
    }
  };
}

/** Returns undefined if the file is missing. */
async function hasBarrier(file: string): Promise<boolean | undefined> {
  const bytes = await unlessMissing(readFile(file));
  return bytes === undefined ? undefined : bytes.indexOf(releaseBarrier) === 0;
}

async function replaceDisksFile(config: Config, text: string): Promise<void> {
  const file = disksFilePath(config);
  await writeSynced(`${file}.new`, text);
  // It has no secret, and whoever may read the config needs it for every command.
  await chmod(`${file}.new`, 0o644);
  await rename(`${file}.new`, file);
  await syncDirectory(config.base_path);
}

/** Waits for the other processes that share `base_path`. The system frees the lock of one that is killed. */
async function lockFolder(folder: string): Promise<DirectoryLock> {
  await mkdir(folder, { recursive: true, mode: 0o700 });
  for (let tries = 1; ; tries++) {
    try {
      return await new NodeFileSystem().lock(folder);
    } catch (error) {
      if (!(error instanceof DirectoryLockedError) || tries === lockTries) throw error;
    }
    await sleep(lockPauseMs);
  }
}
