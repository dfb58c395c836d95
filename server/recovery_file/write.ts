import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { replaceFile } from '../../base/files/durable_files.ts';
import type { DataDirectory } from '../disks/directories.ts';
import { collectContents, type Setup } from './contents.ts';
import { currentAdmins, keyedDigest, type Recipients, type StoreSecret } from './recipients.ts';
import { recoveryFileName, type Draft } from './sealed_file.ts';

/** Returns what the recovery files of a process should have now. */
export async function draftOf(
  setup: Setup & { readonly identity: StoreSecret },
  all: Recipients,
): Promise<Draft> {
  const { identity } = setup;
  const contents = await collectContents(setup, all);
  const recipients = [all.key, ...currentAdmins(all, setup)];
  return { clusterId: identity.clusterId, contents, recipients, digest: keyedDigest(identity, contents) };
}

/**
 * Returns the directories that get a recovery file. A replica beside a shard node needs none. Its folder is often set
 * aside, where the file would stay open to a secret that was replaced.
 */
export function carriers<T extends Pick<DataDirectory, 'role' | 'host' | 'path'>>(
  directories: readonly T[],
): T[] {
  const diskOf = ({ host, path }: T): string => `${host} ${dirname(path)}`;
  const withShards = new Set(directories.filter(({ role }) => role === 'node').map(diskOf));
  return directories.filter(
    (one) => one.role === 'node' || !/\/db\/?$/.test(one.path) || !withShards.has(diskOf(one)),
  );
}

/** Replaces the recovery file of a directory atomically. If that fails, the old one stays. */
export async function writeRecoveryFile(directory: string, content: string): Promise<void> {
  const path = join(directory, recoveryFileName);
  const temporary = `${path}.tmp`;
  try {
    await replaceFile(path, { temporary, content });
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
}
