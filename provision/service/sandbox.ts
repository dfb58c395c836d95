/** The unit sees a read-only file system. A drop-in names the folders in which it may write to disks. */
import { existsSync } from 'node:fs';
import { chmod } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { makeDirectory } from '../../base/files/durable_directories.ts';
import { replaceFile } from '../../base/files/durable_files.ts';
import { readIfPresent } from '../../server/certificates/files.ts';
import type { Config } from '../../server/config/config.ts';
import { UsageError } from '../../server/errors.ts';
import { isInside } from '../plan/lists.ts';
import { locate } from '../plan/survey.ts';
import { hasSystemd, runProgram, unit } from './unit.ts';

const dropIn = `/etc/systemd/system/${unit.name}.d/disks.conf`;

/** Folders that `ProtectHome=`, `PrivateTmp=` and `PrivateDevices=` hide, whatever `ReadWritePaths=` says. */
const hiddenFolders = ['/home', '/root', '/run/user', '/tmp', '/var/tmp', '/dev'];

const heading = `# The folders in which s3d may write to its disks. 's3d init -service' and 's3d disk add' add to this file.
# They name the folder above a mount point, so that the service starts even if that disk is dead.
[Service]
`;

/** @throws UsageError if the unit can't see the disk */
export function requireVisible(disk: string): void {
  const paths = [disk, locate(disk).realPath];
  const hidden = hiddenFolders.find((folder) => paths.some((path) => isInside(path, folder)));
  if (hidden === undefined) return;
  throw new UsageError(
    `${disk} is in ${hidden}, which the service can't see; mount the disk elsewhere, such as in /mnt`,
  );
}

/** Returns the folder above the disk's mount point. The root folder would open everything, so it is never the answer. */
function folderFor(disk: string): string {
  const { realPath, device } = locate(disk);
  let mountPoint = realPath;
  while (mountPoint !== '/' && locate(dirname(mountPoint)).device === device)
    mountPoint = dirname(mountPoint);
  const top = mountPoint === '/' ? realPath : mountPoint;
  return dirname(top) === '/' ? top : dirname(top);
}

/** With the minus sign, the unit also starts if the folder doesn't exist. */
function lineFor(disk: string): string {
  return `ReadWritePaths="-${folderFor(disk).replaceAll(/["\\]/g, '\\$&').replaceAll('%', '%%')}"`;
}

/**
 * Lets the unit write to these disks from its next start on. It takes no folder away.
 * @returns whether the drop-in has changed
 * @throws UsageError if a change is needed, and this process isn't root
 */
export async function allowDisks(disks: readonly string[]): Promise<boolean> {
  const lines = ((await readIfPresent(dropIn)) ?? heading).trimEnd().split('\n');
  const missing = [...new Set(disks.map(lineFor))].filter((line) => !lines.includes(line));
  if (missing.length === 0) return false;
  if (process.getuid?.() !== 0)
    throw new UsageError(`run this as root, because ${dropIn} needs the line ${missing.join(' and ')}`);
  await makeDirectory(dirname(dropIn));
  await replaceFile(dropIn, { temporary: `${dropIn}.tmp`, content: [...lines, ...missing, ''].join('\n') });
  await chmod(dirname(dropIn), 0o755);
  await chmod(dropIn, 0o644);
  await runProgram('systemctl', 'daemon-reload');
  return true;
}

/**
 * Prepares the unit for a disk that is added to a store of `s3d init -service`. The running service can write to any disk
 * that was mounted after its start, so without this the disk would turn read-only at the next one.
 * @returns whether the drop-in has changed
 * @throws UsageError
 */
export async function admitDisk(config: Pick<Config, 'file'>, disk: string): Promise<boolean> {
  const isOfService = resolve(config.file) === unit.config && hasSystemd() && existsSync(dropIn);
  if (!isOfService || !existsSync(disk)) return false;
  requireVisible(disk);
  return allowDisks([disk]);
}
