import { chmod, type FileHandle } from 'node:fs/promises';
import { succeeds } from '../system_errors.ts';

/** Owner, group and permissions of a file. */
export interface FileRights {
  readonly uid: number;
  readonly gid: number;
  /** Permission bits, `0o000` to `0o777`. */
  readonly mode: number;
}

const permissionBits = 0o777;
const groupBits = 0o070;
const setGroupId = 0o2000;

export async function rightsOf(file: FileHandle): Promise<FileRights> {
  const { uid, gid, mode } = await file.stat();
  return { uid, gid, mode: mode & permissionBits };
}

/**
 * Gives a file the owner, group and permissions of the file that it replaces. Only root can change the owner of a file.
 * If the group cannot be changed either, the file's own group gets no more permissions than other users have.
 * @returns whether anything was changed
 */
export async function takeRights(file: FileHandle, wanted: FileRights): Promise<boolean> {
  const own = await rightsOf(file);
  let { mode } = wanted;
  if (own.uid !== wanted.uid || own.gid !== wanted.gid) {
    const kept =
      (await changeOwner(file, wanted)) || (await changeOwner(file, { uid: own.uid, gid: wanted.gid }));
    if (!kept) mode = (mode & ~groupBits) | (mode & groupBits & ((mode & 0o007) << 3));
  }
  if (mode === own.mode && own.uid === wanted.uid && own.gid === wanted.gid) return false;
  await file.chmod(mode);
  return true;
}

/**
 * Gives a file the group of its directory if the directory has the set-group-ID bit, as the kernel does for new files.
 * @returns whether the group was changed
 */
export async function inheritGroup(
  file: FileHandle,
  directory: { readonly gid: number; readonly mode: number },
): Promise<boolean> {
  if ((directory.mode & setGroupId) === 0) return false;
  const own = await rightsOf(file);
  if (own.gid === directory.gid) return false;
  return changeOwner(file, { uid: own.uid, gid: directory.gid });
}

/**
 * Changes the permissions of a file or directory. Returns false if this process or the file system does not allow it, for
 * example because the file belongs to another user.
 */
export async function changeMode(path: string, mode: number): Promise<boolean> {
  return succeeds(chmod(path, mode), 'EPERM', 'EROFS', 'EINVAL', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS');
}

/**
 * Returns the shell command that closes a secret file to others, and leaves it readable for this process. Mode 600 would
 * lock a service out of a file of root.
 * @param quotedPath the path as a word of the shell
 */
export function closingCommand(quotedPath: string, { uid }: Pick<FileRights, 'uid'>): string {
  const user = process.geteuid?.() ?? 0;
  if (user === 0 || user === uid) return `chmod 600 ${quotedPath}`;
  return `chgrp ${process.getegid?.()} ${quotedPath} && chmod 640 ${quotedPath}`;
}

/** Changes owner and group. Returns false if this process or the file system does not allow it. */
async function changeOwner(
  file: FileHandle,
  owner: { readonly uid: number; readonly gid: number },
): Promise<boolean> {
  return succeeds(file.chown(owner.uid, owner.gid), 'EPERM', 'EINVAL', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS');
}
