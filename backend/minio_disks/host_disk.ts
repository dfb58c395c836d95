/** Both sides of reading a disk of another host. */
import { RemoteError } from '../remotes/remote.ts';
import type { Disk, FileStats, LocalDisk } from './disk.ts';
import { asUnreadable, damaged } from './errors.ts';
import { callHost, diskText, streamFromHost, type HostPath, type SendToHost } from './host_calls.ts';
import { isBucketName, isPath } from './paths.ts';
import type { Peek } from './peek_thread.ts';
import type { Extent } from './xl_meta.ts';

const maxPeeksPerCall = 64;
const maxReadBytes = 65 * 1024 ** 2;

interface Peeking {
  readonly folder: string;
  readonly answer: PromiseWithResolvers<Peek | undefined>;
}

/** Returns the functions that a `HostDisk` calls. They reach MinIO's files, and none of s3d's beside them. */
export function readingFunctions(disk: LocalDisk) {
  const inside = (path: string): string => {
    const [top = ''] = path.split('/');
    if (path === '' || (isPath(path) && (top === '.minio.sys' || isBucketName(top)))) return path;
    throw damaged(`${JSON.stringify(path)} is no path of MinIO`);
  };
  return {
    isGone: () => disk.check().then(() => disk.isGone),
    read: (path: string, { offset, lengthBytes }: Extent) =>
      disk.read(inside(path), { offset, lengthBytes: Math.min(lengthBytes, maxReadBytes) }),
    stat: (path: string) => disk.stat(inside(path)),
    folders: (path: string) => disk.folders(inside(path)),
    peek: (folders: readonly string[]) => Promise.all(folders.map((folder) => disk.peek(inside(folder)))),
  };
}

type Reading = ReturnType<typeof readingFunctions>;

/** A disk that its own host reads. While that host does not answer, it is like a disk that has failed. */
export class HostDisk implements Disk {
  readonly root: string;
  isHealing = false;
  isGone = false;
  readonly #name: HostPath;
  readonly #send: SendToHost;
  readonly #peeking: Peeking[] = [];

  constructor(name: HostPath, send: SendToHost) {
    this.root = diskText(name);
    this.#name = name;
    this.#send = send;
  }

  async check(): Promise<void> {
    try {
      this.isGone = await this.#call('isGone');
    } catch (error) {
      if (error instanceof RemoteError && error.isTransient) throw error;
      this.isGone = true;
    }
  }

  async read(path: string, extent: Extent): Promise<Buffer | undefined> {
    this.#requirePresent();
    const bytes = await this.#call('read', path, extent);
    return bytes && Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  async stat(path: string): Promise<FileStats | undefined> {
    this.#requirePresent();
    return this.#call('stat', path);
  }

  async *folders(path: string): AsyncGenerator<string[]> {
    this.#requirePresent();
    const call = { send: this.#send, name: 'folders', args: [path] };
    yield* streamFromHost(this.#name, call) as AsyncGenerator<string[]>;
  }

  async peek(folder: string): Promise<Peek | undefined> {
    if (this.isGone) return undefined;
    const answer = Promise.withResolvers<Peek | undefined>();
    if (this.#peeking.push({ folder, answer }) === 1) setImmediate(() => this.#sendPeeks());
    return answer.promise;
  }

  #sendPeeks(): void {
    while (this.#peeking.length > 0) {
      const batch = this.#peeking.splice(0, maxPeeksPerCall);
      const peeks = this.#call(
        'peek',
        batch.map(({ folder }) => folder),
      ).catch((error: unknown) => {
        // Without a peek, the listing reads the folder itself, and meets the same error.
        asUnreadable(error);
        return [];
      });
      for (const [at, { answer }] of batch.entries()) answer.resolve(peeks.then((all) => all[at]));
    }
  }

  #requirePresent(): void {
    if (this.isGone) throw damaged(`the disk ${this.root} is gone, or its host does not answer`);
  }

  #call<Name extends keyof Reading>(
    name: Name,
    ...args: Parameters<Reading[Name]>
  ): Promise<Awaited<ReturnType<Reading[Name]>>> {
    return callHost(this.#name, { send: this.#send, name, args }) as Promise<
      Awaited<ReturnType<Reading[Name]>>
    >;
  }
}
