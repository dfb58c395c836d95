import { statfs } from 'node:fs/promises';

/** Types of file systems, as statfs(2) of Linux reports them. */
const localTypes = {
  ext4: 0xef53,
  xfs: 0x58465342,
  btrfs: 0x9123683e,
  f2fs: 0xf2f52010,
  tmpfs: 0x01021994,
  overlay: 0x794c7630,
};

const zfsType = 0x2fc12fc1;

/** Returns whether a file whose path is cached can be opened and closed without a wait. NFS and FUSE ask their server. */
export async function isOnLocalFileSystem(path: string): Promise<boolean> {
  return process.platform === 'linux' && Object.values(localTypes).includes((await statfs(path)).type);
}

/** Returns whether a folder keeps its inode number while the kernel doesn't cache it. */
export async function hasLastingInodes(path: string): Promise<boolean> {
  if (process.platform !== 'linux') return false;
  const { type } = await statfs(path);
  return type !== localTypes.overlay && [...Object.values(localTypes), zfsType].includes(type);
}
