/** Remembers on which mount each folder of a store was. That can't be kept on the disks, because it is needed without them. */
import { createHash } from 'node:crypto';
import { lstat, mkdir, readdir, rm, stat, utimes } from 'node:fs/promises';
import { dirname, isAbsolute, join } from 'node:path';
import { z } from 'zod';
import { unlessMissing } from '../../../base/system_errors.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import type { Environment } from '../../config/environment.ts';
import { readCheckedFile, writeCheckedFile } from '../checked_file.ts';
import { follow } from '../links.ts';
import { isBelow, type Mount } from './mount_table.ts';

const recordSchema = z.object({
  version: z.literal(1),
  path: z.string(),
  point: z.string(),
  root: z.string(),
});
const mostRecords = 1000;
const unreachable = ['EACCES', 'EPERM', 'ENOTDIR', 'ELOOP'];

/** One file for each path, in the first of several folders that this user can write to. */
export class SeenMounts {
  readonly #folders: readonly string[];

  constructor(env: Environment) {
    const below = (name: string, rest: string): string[] =>
      isAbsolute(env[name] ?? '') ? [join(env[name] ?? '', rest)] : [];
    this.#folders = [
      ...below('XDG_STATE_HOME', 's3d/mounts'),
      ...below('HOME', '.local/state/s3d/mounts'),
      // The packaged unit may write only there.
      ...below('XDG_CACHE_HOME', 's3d/mounts'),
      `/var/tmp/s3d-mounts-${process.getuid?.()}`,
    ];
  }

  /** Returns the mount on which a path was at the last start. */
  async read(path: string): Promise<Mount | undefined> {
    for (const folder of await this.#existing()) {
      const { data } = recordSchema.safeParse(await readCheckedFile(fileOf(folder, path)));
      if (data !== undefined) return { point: data.point, root: data.root };
    }
    return undefined;
  }

  async forget(path: string): Promise<void> {
    for (const folder of await this.#existing()) await unlessMissing(rm(fileOf(folder, path)), 'EROFS');
  }

  /**
   * Records the mounts by their paths, in a folder that lies on none of them.
   * @returns why no folder has taken them
   */
  async write(mounts: ReadonlyMap<string, Mount>): Promise<string | undefined> {
    let problem = 'there is no place for it beside the disks';
    for (const folder of this.#folders) {
      const { names } = await follow(folder);
      if ([...mounts.values()].some(({ point }) => names.some((name) => isBelow(name, point)))) continue;
      try {
        await writeInto(folder, mounts);
        return undefined;
      } catch (error) {
        problem = messageOf(error);
      }
    }
    return problem;
  }

  async #existing(): Promise<string[]> {
    const isOwn = await Promise.all(this.#folders.map(isPrivate));
    return this.#folders.filter((_, at) => isOwn[at]);
  }
}

async function writeInto(folder: string, mounts: ReadonlyMap<string, Mount>): Promise<void> {
  await mkdir(dirname(folder), { recursive: true });
  await mkdir(folder, { recursive: true, mode: 0o700 });
  if (!(await isPrivate(folder))) throw new Error(`${folder} is no private folder of this user`);
  for (const [path, mount] of mounts) {
    const [file, record] = [fileOf(folder, path), { version: 1, path, ...mount }];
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
