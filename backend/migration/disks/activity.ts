/** Finds out whether a MinIO uses its disks. MinIO takes no lock, so no answer here is certain. */
import { readdir, readFile, readlink, stat } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { withTimeout } from '../../../base/async/waiting.ts';
import { hasCode, isNoDescriptor, unlessMissing } from '../../../base/system_errors.ts';
import { tmpFolder } from '../../minio_disks/disk.ts';

export const systemFolder = '.minio.sys';

const answerMs = 10_000;
const changeMs = 60_000;
/** Disks with a call that is overdue. It holds a thread of the whole process's pool, so they get no further one. */
const hanging = new Set<string>();

export function isHanging(disk: string): boolean {
  return hanging.has(disk);
}

/** Makes a call on a disk. Resolves with undefined if the path is missing, or if the disk has failed or hangs. */
export async function unlessLost<T>(
  disk: string,
  call: () => Promise<T>,
  ms = answerMs,
): Promise<T | undefined> {
  if (hanging.has(disk)) return undefined;
  const answer = call();
  try {
    return await withTimeout(answer, {
      ms,
      late: (): undefined => {
        noteHang(disk, answer);
      },
    });
  } catch (error) {
    const isOfSystem = error instanceof Error && 'syscall' in error;
    if (!isOfSystem || isNoDescriptor(error) || hasCode(error, 'ENOMEM')) throw error;
    return undefined;
  }
}

/** Waits for a change on a disk. If it is overdue, this throws, and the disk counts as hanging until the change has ended. */
export function unlessOverdue<T>(disk: string, change: Promise<T>, ms = changeMs): Promise<T> {
  const late = (): never => {
    noteHang(disk, change);
    throw new Error(`it has not answered for ${ms / 1000} s`);
  };
  return withTimeout(change, { ms, late });
}

function noteHang(disk: string, call: Promise<unknown>): void {
  hanging.add(disk);
  void Promise.allSettled([call]).then(() => hanging.delete(disk));
}

/** Returns when MinIO last changed its folder for temporary files. It does so at its start, and about once a minute. */
export async function lastUseMs(disk: string): Promise<number> {
  return (await unlessLost(disk, () => stat(join(disk, tmpFolder))))?.mtimeMs ?? 0;
}

/** Returns the ID of a `minio server` that names one of the disks. It can't see into another container or host. */
export async function runningMinio(disks: readonly string[]): Promise<number | undefined> {
  const ofProcess = <T>(call: Promise<T>): Promise<T | undefined> =>
    unlessMissing(call, 'ESRCH', 'EACCES', 'EPERM', 'ENOTDIR');
  const identities = new Set<string | undefined>();
  const identityOf = async (path: string): Promise<string | undefined> => {
    const found = await unlessLost(path, () => stat(path));
    return found && `${found.dev}:${found.ino}`;
  };
  for (const disk of disks) identities.add(await identityOf(disk));
  identities.delete(undefined);
  for (const id of (await ofProcess(readdir('/proc'))) ?? []) {
    // s3d itself may run under the name `minio`.
    if (!/^\d+$/.test(id) || Number(id) === process.pid) continue;
    const [program = '', ...args] =
      (await ofProcess(readFile(`/proc/${id}/cmdline`, 'utf8')))?.split('\0') ?? [];
    if (!basename(program).startsWith('minio') || !args.includes('server')) continue;
    const folder = (await ofProcess(readlink(`/proc/${id}/cwd`))) ?? '/';
    for (const arg of args.filter((one) => one !== '' && !one.startsWith('-'))) {
      const path = resolve(folder, arg.replace(/\{(\w+)\.\.\.\w+\}/g, '$1').replace(/^https?:\/\/[^/]*/, ''));
      // The process may have another root, or hide it from us.
      const identity = (await identityOf(`/proc/${id}/root${path}`)) ?? (await identityOf(path));
      if (identities.has(identity)) return Number(id);
    }
  }
  return undefined;
}
