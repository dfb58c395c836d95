import { rm } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { replaceFile } from '../../base/files/durable_files.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { hasCode } from '../../base/system_errors.ts';
import { requireIdentity } from '../../s3db/replica/replica_identity.ts';
import { readStamp } from '../../shards/store/stamp.ts';
import type { Config } from '../config/config.ts';
import { diskFolder, type DataDirectory } from '../disks/directories.ts';
import { collectContents, type Setup } from './contents.ts';
import { currentAdmins, keyedDigest, type Recipients } from './recipients.ts';
import { readRecoveryFile, RecoveryFileError, recoveryFileName, seal, type Draft } from './sealed_file.ts';

/** Returns what the recovery files of a process should have now. */
export async function draftOf(setup: Setup, all: Recipients): Promise<Draft> {
  const { identity } = setup;
  const contents = await collectContents(setup, all);
  const recipients = [all.key, ...currentAdmins(all, setup)];
  const digest = keyedDigest(identity, [contents, recipients]);
  return { clusterId: identity.clusterId, keyMadeMs: all.madeMs, contents, recipients, digest };
}

/**
 * Returns whether a directory gets a recovery file. A replica on the disk of a shard node needs none. Its folder is often
 * set aside, where the file would stay open to a secret that was replaced.
 */
export function needsFile({ role, host, path }: DataDirectory, { nodes }: Pick<Config, 'nodes'>): boolean {
  return (
    role === 'node' ||
    !nodes.some((node) => node.host === host && diskFolder(resolve(node.path)) === dirname(path))
  );
}

interface Renewal {
  readonly draft: Draft;
  /** Without it, the file counts as older than all others. */
  readonly nowMs: number | undefined;
  /** Whether a directory without a file gets one. */
  readonly creates: boolean;
  readonly signal?: AbortSignal;
}

/** Replaces the recovery file of a directory atomically, unless it is current. If that fails, the old one stays. */
export async function renewRecoveryFile(
  directory: DataDirectory,
  { draft, nowMs, creates, signal }: Renewal,
): Promise<void> {
  const path = join(directory.path, recoveryFileName);
  const old = await readRecoveryFile(directory.path).catch((error: unknown) => {
    if (error instanceof RecoveryFileError ? error.code === 'damaged' : hasCode(error, 'EIO'))
      return undefined;
    throw error;
  });
  if (old === undefined ? !creates : old.digest === draft.digest) return;
  if (old !== undefined && old.clusterId !== draft.clusterId)
    throw new Error(`${path} belongs to another store; move it away`);
  // The operator may have thrown the older key away, or replaced it because others know it.
  if (old !== undefined && old.keyMadeMs > draft.keyMadeMs)
    throw new Error(
      `${path} is sealed for a newer key than the store knows; run 's3d admin recovery-key new -replace'`,
    );
  await requireMark(directory, draft.clusterId);
  signal?.throwIfAborted();
  const generation = nowMs === undefined ? 0 : Math.max(nowMs, (old?.generation ?? 0) + 1);
  const temporary = `${path}.tmp`;
  try {
    await replaceFile(path, { temporary, content: seal(draft, generation) });
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
}

/** A file in an empty mount point or on a new disk would make `s3d disk replace` refuse it. */
async function requireMark({ role, path }: DataDirectory, clusterId: string): Promise<void> {
  if (role === 'db') return requireIdentity(path);
  if ((await readStamp(new NodeFileSystem(), path))?.clusterId !== clusterId)
    throw new Error(`${path} has no mark of this store`);
}
