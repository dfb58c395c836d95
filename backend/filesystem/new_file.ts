import fs from 'node:fs';
import { dirname } from 'node:path';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { endOfTurn } from '../../base/async/end_of_turn.ts';
import { directAlignBytes } from '../../base/files/direct_io.ts';
import type { DiskObserver } from '../../base/files/disk_observer.ts';
import { syncDirectory } from '../../base/files/durable_files.ts';
import { hasCode } from '../../base/system_errors.ts';
import type { BlockSink } from './block_file.ts';
import type { DiskSpace } from './disk_space.ts';

const { O_WRONLY, O_CREAT, O_EXCL, O_DIRECT } = fs.constants;

/** The settings and services that the new files of one directory share. */
export interface NewFilePorts {
  readonly disk: DiskObserver;
  readonly space: DiskSpace | undefined;
  /** See `ContentDirectory`. */
  readonly isLocal: boolean;
  /** Becomes false when the file system refuses direct I/O. */
  hasDirectIo: boolean;
  /** Runs a call that makes data durable. */
  readonly sync: (run: () => Promise<void>) => Promise<void>;
}

/**
 * A content file that is being written. It is durable under its name once `finish` has resolved.
 *
 * A file that fits into one buffer is created under its name, when all its bytes have arrived. It stays in the page cache,
 * because the wait for the disk would be most of its first read. A larger file grows under a temporary name, by direct I/O.
 */
export class NewFile implements BlockSink {
  readonly #names: { readonly final: string; readonly temporary: string };
  readonly #ports: NewFilePorts;
  /** Current name of the file. Undefined until it is created. */
  #path: string | undefined;
  #descriptor: number | undefined;
  #isDirect = false;
  #sizeBytes = 0;

  constructor(names: { readonly final: string; readonly temporary: string }, ports: NewFilePorts) {
    this.#names = names;
    this.#ports = ports;
  }

  async append(bytes: Buffer): Promise<void> {
    if (this.#path === undefined) {
      this.#path = this.#names.temporary;
      // Only the pool's shared memory is aligned.
      this.#isDirect = this.#ports.hasDirectIo && bufferPool.offsetOf(bytes) !== undefined;
    }
    await this.#write(this.#path, bytes);
  }

  async finish(buffer: Buffer, lengthBytes: number): Promise<void> {
    const { final } = this.#names;
    const { sync, isLocal } = this.#ports;
    if (this.#path === undefined) {
      this.#descriptor = await open(final, O_EXCL);
      this.#path = final;
    }
    const path = this.#path;
    const end = this.#isDirect ? Math.ceil(lengthBytes / directAlignBytes) * directAlignBytes : lengthBytes;
    const descriptor = await this.#write(path, buffer.fill(0, lengthBytes, end).subarray(0, end));
    if (path !== final) await sync(() => fs.promises.rename(path, final));
    this.#path = final;
    // No row references the file before both have ended, so their order doesn't matter. Side by side, they can share a
    // commit of the file system's journal.
    const results = await Promise.allSettled([
      sync(() => call((done) => fs.fdatasync(descriptor, done))),
      sync(() => (isLocal ? syncCachedDirectory : syncDirectory)(dirname(final))),
    ]);
    for (const result of results) if (result.status === 'rejected') throw result.reason;
    if (!isLocal) return this.#close();
    this.#descriptor = undefined;
    fs.closeSync(descriptor);
  }

  /** Removes what was written. */
  async discard(): Promise<void> {
    try {
      await this.#close();
    } finally {
      if (this.#path !== undefined) await fs.promises.rm(this.#path, { force: true });
    }
  }

  /** Appends bytes, and returns the descriptor through which they went. */
  async #write(path: string, bytes: Buffer): Promise<number> {
    await this.#ports.space?.requireRoom(bytes.length);
    const descriptor = await this.#ports.disk.timed('write', async () => {
      try {
        return await this.#writeFully(path, bytes);
      } catch (error) {
        if (!this.#isDirect || !hasCode(error, 'EINVAL')) throw error;
        // The file system has no direct I/O, or larger blocks.
        this.#isDirect = this.#ports.hasDirectIo = false;
        await this.#close();
        return this.#writeFully(path, bytes);
      }
    });
    this.#sizeBytes += bytes.length;
    return descriptor;
  }

  async #writeFully(path: string, bytes: Buffer): Promise<number> {
    const descriptor = (this.#descriptor ??= await open(path, this.#isDirect ? O_DIRECT : 0));
    for (let at = 0; at < bytes.length;) {
      at += await call<number>((done) =>
        fs.write(descriptor, bytes, at, bytes.length - at, this.#sizeBytes + at, done),
      );
    }
    return descriptor;
  }

  async #close(): Promise<void> {
    const descriptor = this.#descriptor;
    this.#descriptor = undefined;
    if (descriptor !== undefined) await call((done) => fs.close(descriptor, done));
  }
}

/** Syncs a local directory in which a file is open. The kernel then has its whole path in memory, so opening can't wait. */
async function syncCachedDirectory(path: string): Promise<void> {
  const descriptor = fs.openSync(path, 'r');
  try {
    await call((done) => fs.fsync(descriptor, done));
  } finally {
    fs.closeSync(descriptor);
  }
}

function open(path: string, flags: number): Promise<number> {
  return call<number>((done) => fs.open(path, O_WRONLY | O_CREAT | flags, 0o600, done));
}

/** Awaits a call of `node:fs`. A `FileHandle` can be closed only through the thread pool. */
function call<T = void>(start: (done: (error: Error | null, result?: T) => void) => void): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    start((error, result) => (error ? reject(error) : resolve(result as T)));
  }).finally(endOfTurn);
}
