/** Reads what is mounted, and what the system is configured to mount. Nothing here touches a mounted file system. */
import { readdir, readFile } from 'node:fs/promises';
import { isAbsolute, join, relative, resolve } from 'node:path';
import { ownText } from './text_file.ts';
import { unlessMissing } from '../system_errors.ts';

export interface Mount {
  readonly point: string;
  /** The folder of the file system that appears there. It is `/` but for bind mounts and subvolumes. */
  readonly root: string;
}

/** A mount point that the system's config names. */
export interface NamedMount {
  readonly point: string;
  readonly file: string;
  /** Whether it is a bind mount or a subvolume, which can look like a folder that is bound to itself. */
  readonly mayBeSelfBound?: boolean;
}

const mountInfo = '/proc/self/mountinfo';
const fstab = '/etc/fstab';
const unitFolders = ['/etc/systemd/system', '/run/systemd/system', '/run/systemd/generator'];
const selfBinding = /\b(?:r?bind|btrfs|subvol)\b/;
const localTypes = new Set(['ext2', 'ext3', 'ext4', 'xfs', 'btrfs', 'zfs', 'f2fs', 'bcachefs', 'virtiofs']);
const closed = ['EACCES', 'EPERM', 'ENOTDIR', 'EISDIR', 'ELOOP'];

export function isBelow(path: string, point: string): boolean {
  return point === '/' || `${path}/`.startsWith(`${point}/`);
}

/** Returns the mounts of this process, or undefined if the system doesn't tell. */
export async function readMounts({ withSelfBound = false } = {}): Promise<Mount[] | undefined> {
  const text = await readText(mountInfo);
  return text === '' ? undefined : parseMounts(text, { withSelfBound });
}

/** Returns the major and minor number of a device, as `stat` names it, in the form `8:16`. */
export function deviceName(device: number): string {
  // This is the encoding of makedev(3).
  const bits = BigInt(device);
  return `${(bits >> 8n) & 0xfffn}:${(bits & 0xffn) | ((bits >> 12n) & 0xffffff00n)}`;
}

/** Returns where a device, as `stat` names it, is mounted. That includes points that a later mount has covered. */
export async function readPointsOf(device: number): Promise<string[]> {
  const name = deviceName(device);
  return fieldsOf(await readText(mountInfo)).flatMap(([, , one, , point = '']) =>
    one === name ? point : [],
  );
}

/** Returns where local disks are mounted. It leaves out network file systems, because a call to one may never return. */
export async function readLocalPoints(): Promise<string[]> {
  return fieldsOf(await readText(mountInfo)).flatMap(([, , , , point = '', ...rest]) =>
    localTypes.has(rest[rest.indexOf('-') + 1] ?? '') ? point : [],
  );
}

/** Parses the lines of proc_pid_mountinfo(5). A folder that is bound to itself, as systemd's sandbox does, is no mount. */
export function parseMounts(text: string, { withSelfBound = false } = {}): Mount[] {
  const all = fieldsOf(text).map(([, , device, root = '', point = '']) => ({ device, root, point }));
  const isSelfBound = ({ device, root, point }: (typeof all)[number]): boolean =>
    all.some(
      (outer) =>
        outer.device === device &&
        outer.point !== point &&
        isBelow(point, outer.point) &&
        join(outer.root, relative(outer.point, point)) === root,
    );
  return all
    .filter((one) => withSelfBound || one.root === '/' || !isSelfBound(one))
    .map(({ root, point }) => ({ point, root }));
}

/** Returns the mount that a path without links lies on. */
export function mountOf(path: string, mounts: readonly Mount[]): Mount | undefined {
  const covering = mounts.filter(({ point }) => isBelow(path, point));
  return covering.sort((a, b) => a.point.length - b.point.length).at(-1);
}

/** Returns the mount points of disks in fstab and in systemd's mount units. */
export async function readNamedMounts(): Promise<NamedMount[]> {
  const named: NamedMount[] = parseFstab(await readText(fstab)).map((one) => ({ ...one, file: fstab }));
  for (const folder of unitFolders) {
    const names = (await unlessMissing(readdir(folder), ...closed)) ?? [];
    for (const file of names.filter((name) => name.endsWith('.mount')).map((name) => join(folder, name))) {
      const lines = (await readText(file)).split('\n').map((line) => line.trim());
      const point = lines.findLast((line) => line.startsWith('Where='))?.slice('Where='.length) ?? '';
      const mayBeSelfBound = lines.some((line) => /^(?:Type|Options)=/.test(line) && selfBinding.test(line));
      if (isAbsolute(point) && !lines.includes('Type=tmpfs'))
        named.push({ point: resolve(point), file, mayBeSelfBound });
    }
  }
  return named.filter(({ point }) => point !== '/');
}

/** Returns the mount points in the text of fstab(5). One with `noauto` counts too: somebody mounts it after the boot. */
export function parseFstab(text: string): Omit<NamedMount, 'file'>[] {
  return fieldsOf(text).flatMap(([source = '', point = '', type, options]) =>
    source.startsWith('#') || !isAbsolute(point) || type === 'tmpfs' || type === 'swap'
      ? []
      : { point: resolve(point), mayBeSelfBound: selfBinding.test(`${type} ${options}`) },
  );
}

function fieldsOf(text: string): string[][] {
  const unescape = (field: string): string =>
    field.replaceAll(/\\([0-7]{3})/g, (_, octal: string) => String.fromCodePoint(Number.parseInt(octal, 8)));
  const lines = text.split('\n').filter((line) => line.trim() !== '');
  return lines.map((line) =>
    line
      .trim()
      .split(/[ \t]+/)
      .map(unescape),
  );
}

async function readText(file: string): Promise<string> {
  return (await unlessMissing(readFile(file).then(ownText), ...closed)) ?? '';
}
