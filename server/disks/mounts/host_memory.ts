/** Remembers facts about the folders of a store. They can't be kept on its disks, because they are needed without them. */
import { createHash } from 'node:crypto';
import { lstat, mkdir, readdir, rm, stat, utimes } from 'node:fs/promises';
import { dirname, isAbsolute, join } from 'node:path';
import { isBelow, mountOf, readMounts } from '../../../base/files/mount_table.ts';
import { withTimeout } from '../../../base/async/waiting.ts';
import { unlessMissing } from '../../../base/system_errors.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { patientForegroundClock } from '../../../base/time/patient_clock.ts';
import type { Environment } from '../../config/environment.ts';
import { readCheckedFile, writeCheckedFile } from '../checked_file.ts';
import { follow, realPathOf } from '../links.ts';

const mostRecords = 1000;
/** The last two come from a disk that has failed, which has no record. */
const unreachable = ['EACCES', 'EPERM', 'ENOTDIR', 'ELOOP', 'EIO', 'ENOTCONN'];
/** Time for a call. A home folder may be on a server that is down. */
const answerMs = 10_000;

/** Keeps one file for each path in the folders of this user. Each call rejects if a folder doesn't answer. */
export class HostMemory {
  readonly #kind: string;
  readonly #folders: readonly string[];

  constructor(env: Environment, kind: 'mounts' | 'stores' | 'grown') {
    const below = (name: string, rest: string): string[] =>
      isAbsolute(env[name] ?? '') ? [join(env[name] ?? '', rest, kind)] : [];
    this.#kind = kind;
    this.#folders = [
      ...below('XDG_STATE_HOME', 's3d'),
      ...below('HOME', '.local/state/s3d'),
      // The packaged unit may write only there.
      ...below('XDG_CACHE_HOME', 's3d'),
      `/var/tmp/s3d-${kind}-${process.getuid?.()}`,
    ];
  }

  /** Returns the intact records of a path, with their files. */
  read(path: string): Promise<{ readonly file: string; readonly fields: object }[]> {
    const read = async (file: string): Promise<{ file: string; fields: object } | []> => {
      const fields = await readCheckedFile(file);
      return typeof fields === 'object' ? { file, fields } : [];
    };
    return inTime(this.#filesOf(path).then(async (files) => (await Promise.all(files.map(read))).flat()));
  }

  async forget(path: string): Promise<void> {
    for (const file of await inTime(this.#filesOf(path))) await inTime(unlessMissing(rm(file), 'EROFS'));
  }

  /**
   * Records the fields by their paths, until a folder on the root file system has them: any other may be late itself.
   * @param disks the store's own folders or mount points, which get no record
   * @returns why no folder has taken them
   */
  write(records: ReadonlyMap<string, object>, disks: readonly string[]): Promise<string | undefined> {
    return inTime(this.#write(records, disks));
  }

  async #write(records: ReadonlyMap<string, object>, disks: readonly string[]): Promise<string | undefined> {
    const mounts = (await readMounts()) ?? [];
    const problems: (string | undefined)[] = ['there is no place for it beside the disks'];
    const writeTo = async (folder: string): Promise<boolean> => {
      const { names } = await follow(folder);
      if (disks.some((disk) => names.some((name) => isBelow(name, disk)))) return false;
      try {
        await writeInto(folder, records);
        problems.push(undefined);
        return mountOf(names.at(-1) ?? folder, mounts)?.point === '/';
      } catch (error) {
        problems.push(messageOf(error));
        return false;
      }
    };
    for (const folder of this.#folders) if (await writeTo(folder)) break;
    // A container that is made again keeps only its volumes. One of them may have the mount points.
    const points = mounts.map(({ point }) => point).filter((point) => disks.includes(point));
    for (const parent of new Set(points.map((point) => dirname(point))))
      if (mountOf(parent, mounts)?.point !== '/') await writeTo(this.#folderIn(parent));
    return problems.includes(undefined) ? undefined : problems.at(-1);
  }

  async #filesOf(path: string): Promise<string[]> {
    const real = await realPathOf(path);
    const { point = '/' } = mountOf(real, (await readMounts()) ?? []) ?? {};
    const folders = [...this.#folders];
    for (let above = dirname(real); point !== '/' && isBelow(above, point); above = dirname(above))
      folders.push(this.#folderIn(above));
    const isOwn = await Promise.all(folders.map(isPrivate));
    return folders.flatMap((folder, at) => (isOwn[at] === true ? fileOf(folder, path) : []));
  }

  #folderIn(parent: string): string {
    return join(parent, `.s3d-${this.#kind}`);
  }
}

function inTime<T>(call: Promise<T>): Promise<T> {
  const late = (): never => {
    throw new Error("its folder doesn't answer");
  };
  return withTimeout(call, { ms: answerMs, clock: patientForegroundClock, late });
}

async function writeInto(folder: string, records: ReadonlyMap<string, object>): Promise<void> {
  await mkdir(dirname(folder), { recursive: true });
  await mkdir(folder, { recursive: true, mode: 0o700 });
  if (!(await isPrivate(folder))) throw new Error(`${folder} is no private folder of this user`);
  for (const [path, fields] of records) {
    const [file, record] = [fileOf(folder, path), { version: 1, path, ...fields }];
    // Cleaners of temporary files go by the time.
    if (JSON.stringify(await readCheckedFile(file)) === JSON.stringify(record))
      await utimes(file, new Date(), new Date());
    else await writeCheckedFile(file, record);
  }
  const files = (await readdir(folder)).map((name) => join(folder, name));
  if (files.length <= mostRecords) return;
  const aged = await Promise.all(
    files.map(async (file) => ({ file, atMs: (await unlessMissing(stat(file)))?.mtimeMs ?? 0 })),
  );
  for (const { file } of aged.sort((a, b) => b.atMs - a.atMs).slice(mostRecords))
    await rm(file, { force: true });
}

/** Anybody can make a folder of that name in `/var/tmp`, and must not be able to hold up the start by it. */
async function isPrivate(folder: string): Promise<boolean> {
  const stats = await unlessMissing(lstat(folder), ...unreachable);
  return stats?.isDirectory() === true && stats.uid === process.getuid?.() && (stats.mode & 0o022) === 0;
}

function fileOf(folder: string, path: string): string {
  return join(folder, createHash('sha256').update(path).digest('hex').slice(0, 32));
}
