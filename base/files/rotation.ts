/** Asks Linux whether a folder lies on a hard disk. */
import { readdir, readFile, realpath, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { unlessMissing } from '../system_errors.ts';
import { deviceName } from './mount_table.ts';

/** Virtual disks don't know what is behind them. */
const virtualDisk = /^(?:vd|xvd|rbd|nbd)/;
const virtualVendor = /^(?:QEMU|VMware|Msft|Google|VBOX|XEN|DO|Linode)\b/i;
const closed = ['EACCES', 'EPERM', 'ENOTDIR'];

/** Returns undefined if the system doesn't tell, as for ZFS, network file systems and virtual disks. */
export async function rotates(path: string, sys = '/sys'): Promise<boolean | undefined> {
  const found = await unlessMissing(stat(path), ...closed);
  return found && deviceRotates(join(sys, 'dev/block', deviceName(found.dev)));
}

/** Returns the option `seeks` for a log. */
export async function seeksAt(path: string): Promise<boolean | 'measure'> {
  return (await rotates(path)) ?? 'measure';
}

async function deviceRotates(link: string): Promise<boolean | undefined> {
  const device = await unlessMissing(realpath(link), ...closed);
  if (device === undefined) return undefined;
  const read = async (name: string): Promise<string | undefined> =>
    (await unlessMissing(readFile(join(device, name), 'utf8'), ...closed))?.trim();
  if ((await read('partition')) !== undefined) return deviceRotates(join(device, '..'));
  // RAID, LVM and encryption only repeat the claims of the disks below them.
  const below = (await unlessMissing(readdir(join(device, 'slaves')), ...closed)) ?? [];
  if (below.length > 0) {
    const all = await Promise.all(below.map((name) => deviceRotates(join(device, 'slaves', name))));
    return all.includes(true) || (all.includes(undefined) ? undefined : false);
  }
  const isVirtual =
    virtualDisk.test(basename(device)) || virtualVendor.test((await read('device/vendor')) ?? '');
  const flag = await read('queue/rotational');
  // A loop device repeats the claim of the disk below it, and denies rotation if there is none, as on FUSE.
  if (isVirtual || (flag === '0' && basename(device).startsWith('loop'))) return undefined;
  return flag === undefined ? undefined : flag === '1';
}
