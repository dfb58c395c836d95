/** The file that names the process which uses a directory. README.md has its format and the protocol. */
import { createHash, randomUUID } from 'node:crypto';
import { constants } from 'node:fs';
import { open, stat, type FileHandle } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isOnLocalFileSystem } from '../files/local_file_system.ts';
import { hasCode, isNoDescriptor, unlessMissing } from '../system_errors.ts';
import { ownerFileName, processesName } from './owner_process.ts';

/** The size never changes, so a new record needs no space, and a cached size hides nothing of it. */
const recordBytes = 512;
const checksumLength = 8;
/** The wait for a free file descriptor. */
const descriptorWait = { tries: 200, pauseMs: 50 };

export interface OwnerRecord {
  readonly state: 'asks' | 'holds' | 'free';
  /** Differs for each claim. */
  readonly claim: string;
  readonly host: string;
  /** Names the boot and the PID namespace in which `pid` counts. Absent if the system doesn't tell them. */
  readonly processes?: string | undefined;
  readonly pid: number;
  /** The descriptor under which the process has this file open. */
  readonly fd: number;
  /** Whether the process reaches the directory through a local file system. */
  readonly isLocal: boolean;
  /** Whether the directory was taken from a process that may only be paused, and nobody has written to it since. */
  readonly wasSeized?: boolean;
}

export type OwnerReading = OwnerRecord | 'empty' | 'damaged';

/** The file of one directory, as one claim uses it. */
export class OwnerFile {
  readonly directory: string;
  readonly isLocal: boolean;
  readonly #handle: FileHandle;
  readonly #self: Pick<OwnerRecord, 'claim' | 'host' | 'processes' | 'pid'>;

  private constructor(
    directory: string,
    opened: Pick<OwnerRecord, 'isLocal' | 'processes'> & { readonly handle: FileHandle },
  ) {
    this.directory = directory;
    this.#handle = opened.handle;
    this.isLocal = opened.isLocal;
    const host = encodeURIComponent(hostname()).slice(0, 100);
    this.#self = { claim: randomUUID(), host, processes: opened.processes, pid: process.pid };
  }

  /** Opens the file of a directory, and creates it if it is missing. */
  static async open(directory: string): Promise<OwnerFile> {
    const path = join(directory, ownerFileName);
    const isLocal = await isOnLocalFileSystem(directory);
    const handle = await open(path, constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW, 0o600);
    try {
      if (process.geteuid?.() === 0) await giveToOwnerOf(directory, handle);
      return new OwnerFile(directory, { handle, isLocal, processes: await processesName() });
    } catch (error) {
      await handle.close();
      throw error;
    }
  }

  get fd(): number {
    return this.#handle.fd;
  }

  read(): Promise<OwnerReading> {
    return this.#use(constants.O_RDONLY, readRecord);
  }

  /** Writes the record of this process. */
  write(state: OwnerRecord['state'], more: Pick<OwnerRecord, 'wasSeized'> = {}): Promise<void> {
    return this.putBack({ state, ...this.#self, fd: this.fd, isLocal: this.isLocal, ...more });
  }

  isOwn(reading: OwnerReading): boolean {
    return typeof reading === 'object' && reading.claim === this.#self.claim;
  }

  /** Names the process of a record, for messages. */
  nameOf(owner: OwnerReading): string {
    if (typeof owner !== 'object') return 'another process';
    const isHere = owner.processes !== undefined && owner.processes === this.#self.processes;
    return isHere ? `process ${owner.pid}` : `process ${owner.pid} on ${owner.host}`;
  }

  /** Writes a record as it is. */
  async putBack(record: OwnerRecord): Promise<void> {
    const text = JSON.stringify(record).padEnd(recordBytes - checksumLength);
    await this.#use(constants.O_WRONLY, (handle) => handle.write(checksumOf(text) + text, 0, 'latin1'));
  }

  /** Whether `path` leads to this file through the same mount. */
  async isAt(path: string): Promise<boolean> {
    return this.#is(await stat(path, { bigint: true }));
  }

  close(): Promise<void> {
    return this.#handle.close();
  }

  /** NFS and FUSE drop their cache of a file when it is opened, and pass its changes on when it is closed. */
  async #use<T>(flags: number, action: (handle: FileHandle) => Promise<T>): Promise<T> {
    if (this.isLocal) return action(this.#handle);
    await using fresh = await this.#reopen(flags);
    // Another disk may have been mounted at the path.
    const isSame = fresh !== undefined && (await this.#is(await fresh.stat({ bigint: true })));
    return await action(isSame ? fresh : this.#handle);
  }

  /** Waits for a descriptor, because the one that is open may show a cached record. */
  async #reopen(flags: number): Promise<FileHandle | undefined> {
    for (let tries = 1; ; tries++) {
      try {
        const path = join(this.directory, ownerFileName);
        return await unlessMissing(open(path, flags | constants.O_NOFOLLOW), 'ENOTDIR');
      } catch (error) {
        if (!isNoDescriptor(error) || tries === descriptorWait.tries) throw error;
        await sleep(descriptorWait.pauseMs);
      }
    }
  }

  async #is(other: { readonly dev: bigint; readonly ino: bigint }): Promise<boolean> {
    const { dev, ino } = await this.#handle.stat({ bigint: true });
    return other.dev === dev && other.ino === ino;
  }
}

/** Reads the file of a directory without creating it. */
export async function readOwnerOf(directory: string): Promise<OwnerReading> {
  return (await unlessMissing(readOwnerFile(join(directory, ownerFileName)))) ?? 'empty';
}

export async function readOwnerFile(path: string): Promise<OwnerReading> {
  await using handle = await open(path, 'r');
  return await readRecord(handle);
}

async function readRecord(handle: FileHandle): Promise<OwnerReading> {
  const { buffer, bytesRead } = await handle.read(Buffer.allocUnsafe(recordBytes), 0, recordBytes, 0);
  if (bytesRead === 0) return 'empty';
  const text = buffer.toString('latin1', checksumLength, bytesRead);
  const isWhole = buffer.toString('latin1', 0, checksumLength) === checksumOf(text);
  return isWhole ? (JSON.parse(text) as OwnerRecord) : 'damaged';
}

function checksumOf(text: string): string {
  return createHash('sha256').update(text, 'latin1').digest('hex').slice(0, checksumLength);
}

/** A command that root runs must not leave a file behind that the server's user can't open. */
async function giveToOwnerOf(directory: string, handle: FileHandle): Promise<void> {
  const [{ uid, gid }, file] = await Promise.all([stat(directory), handle.stat()]);
  if (file.uid === uid || file.nlink > 1) return;
  await handle.chown(uid, gid).catch((error: unknown) => {
    // Root has no such right on many shared folders, and in containers without the capability.
    if (!hasCode(error, 'EPERM', 'EINVAL', 'ENOTSUP', 'ENOSYS')) throw error;
  });
}
