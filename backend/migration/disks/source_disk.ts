/** All that a move does with one of MinIO's disks besides reading objects. The disk's own host does it. */
import { lstat, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessMissing } from '../../../base/system_errors.ts';
import { MinioDisksError } from '../../minio_disks/errors.ts';
import { callHost, diskText, type DiskName, type SendToHost } from '../../minio_disks/host_calls.ts';
import { isBucketName } from '../../minio_disks/paths.ts';
import { placeOf, type DiskPlace } from '../../minio_disks/layout.ts';
import { refuseState } from '../start_plan.ts';
import { isHanging, lastUseMs, runningMinio, systemFolder, unlessLost, unlessOverdue } from './activity.ts';
import * as folders from './folders.ts';
import { readMark, removeKeys, writeMark } from './key_files.ts';
import { spaceOf } from './room.ts';
import type { CheckedKey } from './rows.ts';

const timeoutMs = 10_000;

export interface DiskState {
  /** Whether it has MinIO's system folder. A folder that is not mounted has none, nor has a new or dead disk. */
  readonly hasSystem: boolean;
  /** Undefined unless its shards can be read. */
  readonly place: DiskPlace | undefined;
  /** See `lastUseMs`. */
  readonly usedMs: number;
}

export const lostDisk: DiskState = { hasSystem: false, place: undefined, usedMs: 0 };

/** One disk's record of the freeing of a bucket. */
export interface DiskMarks {
  readonly isSetAside: boolean;
  /** See `readMark`. */
  readonly batches: number;
  /** Whether the disk has no system folder of MinIO, so that its lack of marks proves nothing. Release 0.19.0 omits it. */
  readonly isBlank?: boolean;
}

export const blankDisk: DiskMarks = { isSetAside: false, batches: 0, isBlank: true };

/** Returns the functions for a disk of this host. Their arguments and results are plain data. */
export function diskFunctions(path: string, signal: AbortSignal) {
  const root = (): Promise<string> => unlessOverdue(path, realpath(path));
  const checked = (bucket: string): string =>
    isBucketName(bucket) ? bucket : refuseState(`${JSON.stringify(bucket)} is no bucket of MinIO.`);
  return {
    state: () => stateOf(path),
    space: () => spaceOf(path),
    runningMinio,
    marks: (bucket: string) => marksOf(path, checked(bucket)),
    bucketFolders: () => folders.bucketFolders(path),
    isEmptyFolder: (name: string) => folders.isEmptyFolder(path, name),
    checkBucket: async (bucket: string) => folders.checkBucketFolder(await root(), checked(bucket), signal),
    setAside: async (bucket: string) => folders.setAside(await root(), checked(bucket)),
    emptyBucket: async (bucket: string) => folders.emptyBucketFolder(await root(), checked(bucket), signal),
    mark: async (bucket: string, batches: number) =>
      unlessOverdue(path, writeMark(await root(), { bucket: checked(bucket), batches })),
    removeKeys: async (bucket: string, keys: readonly CheckedKey[]) =>
      removeKeys(
        await root(),
        { bucket: checked(bucket), keys },
        { signal, inTime: (change) => unlessOverdue(path, change) },
      ),
    checkSystem: async () => folders.checkSystemFolder(await root(), signal),
    removeFormat: async () => folders.removeFormat(await root()),
    removeSystem: async () => folders.removeSystemFolder(await root(), signal),
  };
}

type DiskFunctions = ReturnType<typeof diskFunctions>;

/** One of MinIO's disks, of any host. */
export class SourceDisk {
  /** Its name in messages. */
  readonly text: string;
  /** Undefined for this host. */
  readonly host: string | undefined;
  readonly path: string;
  readonly #send: SendToHost;

  constructor(name: DiskName, send: SendToHost) {
    this.text = diskText(name);
    [this.host, this.path] = typeof name === 'string' ? [undefined, name] : [name.host, name.path];
    this.#send = send;
  }

  /** @throws UnreadableError if its host does not answer */
  call<Name extends keyof DiskFunctions>(
    {
      name,
      signal = new AbortController().signal,
    }: { readonly name: Name; readonly signal?: AbortSignal | undefined },
    ...args: Parameters<DiskFunctions[Name]>
  ): Promise<Awaited<ReturnType<DiskFunctions[Name]>>> {
    const { host, path } = this;
    const result =
      host === undefined
        ? (diskFunctions(path, signal)[name] as (...args: unknown[]) => unknown)(...args)
        : callHost({ host, path }, { send: this.#send, name, args, signal });
    return result as Promise<Awaited<ReturnType<DiskFunctions[Name]>>>;
  }
}

/** Returns undefined if the disk fails or hangs. */
function marksOf(path: string, bucket: string): Promise<DiskMarks | undefined> {
  return unlessLost(path, async () => ({
    isSetAside: await folders.isSetAside(path, bucket),
    batches: await readMark(path, bucket),
    isBlank: (await unlessMissing(lstat(join(path, systemFolder)))) === undefined,
  }));
}

/** Returns undefined if the disk hangs. */
async function stateOf(path: string): Promise<DiskState | undefined> {
  const hasSystem = (await unlessLost(path, () => lstat(join(path, systemFolder)))) !== undefined;
  const usedMs = await lastUseMs(path);
  const place = await unlessLost(path, () => placeOf(path, { timeoutMs })).catch((error: unknown) => {
    // The reader reports a format that it does not know.
    if (!(error instanceof MinioDisksError)) throw error;
    return undefined;
  });
  return isHanging(path) ? undefined : { hasSystem, place, usedMs };
}
