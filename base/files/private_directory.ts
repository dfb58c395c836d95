import { mkdir, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { makeDirectory } from './durable_directories.ts';
import { syncDirectory } from './durable_files.ts';
import { changeMode } from './file_rights.ts';
import { hasCode } from '../system_errors.ts';

const othersBits = 0o007;

/**
 * Creates a directory durably that only its owner can open, if it is missing. Earlier versions created directories that
 * every user of the machine can open; from these, the permissions of other users are removed. The group keeps its own,
 * because an operator may have given it access. Missing parents get the usual permissions: other users may need to pass
 * through them to a served directory.
 */
export async function makePrivateDirectory(path: string): Promise<void> {
  await makeDirectory(dirname(path));
  try {
    await mkdir(path, { mode: 0o700 });
    await syncDirectory(dirname(path));
  } catch (error) {
    if (!hasCode(error, 'EEXIST')) throw error;
    await closeToOthers(path);
  }
}

async function closeToOthers(path: string): Promise<void> {
  const { mode } = await stat(path);
  // Where the permissions can't be changed, the directory is used as it is.
  if ((mode & othersBits) !== 0) await changeMode(path, mode & 0o7777 & ~othersBits);
}
