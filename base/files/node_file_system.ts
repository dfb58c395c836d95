import * as fs from 'node:fs';
import * as path from 'node:path';
import { DirectoryLockedError } from '../level/lock_holder.ts';
import { holdLevelLock, isLevelFull } from '../level/level_store.ts';
import { native } from '../runtime/native.ts';
import { hasCode, unlessMissing } from '../system_errors.ts';
import { freeSpaceOf } from './free_space.ts';
import type { DirectoryLock, File, FileSystem } from './file_system.ts';
import { createDirectories } from './create_directories.ts';
import { AlignedMemory, directAlignBytes, minDirectBytes } from './direct_io.ts';
import { syncDirectory } from './durable_files.ts';
import { PinnedFolder } from './pinned_folder.ts';

/**
 * The real disk, through `node:fs`. Uses file descriptors and callbacks, because FileHandle does a third fewer small
 * reads per second.
 */
export class NodeFileSystem implements FileSystem {
  readonly #direct: DirectWrites;

  /** @param options.onNoDirectIo called once if direct I/O turns out impossible; writes then use the page cache */
  constructor(options: { readonly onNoDirectIo?: (error: unknown) => void } = {}) {
    this.#direct = { isPossible: canWriteSynced, onImpossible: options.onNoDirectIo };
  }

  async open(name: string, mode: 'read' | 'write' | 'create'): Promise<File> {
    const descriptor = await openDescriptor(name, mode === 'read' ? 'r' : mode === 'write' ? 'r+' : 'wx+');
    return new NodeFile(name, { descriptor, direct: this.#direct });
  }

  async makeDirectory(name: string): Promise<void> {
    const first = await createDirectories(name, 0o700);
    // The new directories must be durable too, so sync the parent of each one.
    for (let made = name; first !== undefined; made = path.dirname(made)) {
      await this.syncDirectory(path.dirname(made));
      if (path.resolve(made) === path.resolve(first)) break;
    }
  }

  async readDirectory(name: string): Promise<readonly string[]> {
    return (await unlessMissing(fs.promises.readdir(name))) ?? [];
  }

  syncDirectory(name: string): Promise<void> {
    return syncDirectory(name);
  }

  async rename(from: string, to: string): Promise<void> {
    await fs.promises.rename(from, to);
  }

  async unlink(name: string): Promise<void> {
    await fs.promises.unlink(name);
  }

  freeBytes(name: string): Promise<number> {
    return freeSpaceOf(name);
  }

  async lock(directory: string): Promise<DirectoryLock> {
    const name = lockFolderOf(directory);
    try {
      await using undo = new AsyncDisposableStack();
      const lock = undo.adopt(await holdLevelLock(name), (held) => held.release());
      const own = undo.use(await PinnedFolder.open(directory));
      const parent = undo.use(await PinnedFolder.open(path.dirname(directory)));
      const held = undo.move();
      const pinned: DirectoryLock['pinned'] = {
        pathOf: (file) => parent.pathOf(own.pathOf(file)),
        explain: (error) => [own, parent].forEach((folder) => folder.explain(error)),
      };
      return { ...lock, pinned, release: () => held.disposeAsync() };
    } catch (error) {
      // The error names the directory, because operators don't know the lock.
      if (error instanceof DirectoryLockedError) throw new DirectoryLockedError(directory, error.holder);
      if (!isLevelFull(error)) throw error;
      throw Object.assign(new Error(`no space left for ${name}`, { cause: error }), { code: 'ENOSPC' });
    }
  }
}

/** Returns the folder with the files of a directory's lock. */
export function lockFolderOf(directory: string): string {
  return path.join(directory, 'lock');
}

/**
 * Whether to write with O_DSYNC: it combines a write and an fdatasync in one call on the thread pool and saves a third
 * of their CPU time. Not used on macOS, where only a separate sync makes data durable.
 */
const canWriteSynced = process.platform === 'linux';
/**
 * Maximum number of buffers in one write on Linux (IOV_MAX). More need several writes, and each of them would be synced
 * separately.
 */
const maxSyncedPieces = 1024;

function openDescriptor(name: string, flags: string | number): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.open(name, flags, 0o600, (error, opened) => (error ? reject(error) : resolve(opened)));
  });
}

/** Whether the files of one `NodeFileSystem` use direct I/O. */
interface DirectWrites {
  isPossible: boolean;
  readonly onImpossible: ((error: unknown) => void) | undefined;
}

/**
 * Up to this size, copying cached bytes costs this thread less than handing the read to the thread pool. It is enough for the
 * record of a big block of a shard, with its header.
 */
const maxCachedReadBytes = 513 * 1024;
/** One read of so many goes to the thread pool anyway, or a scan of a cached file would never let the event loop turn. */
const cachedReadsInARow = 64;
let smallReads = 0;
/** After a longer read, the system would read megabytes ahead, which in a log mostly belong to others. */
const maxReadAheadBytes = maxCachedReadBytes;

class NodeFile implements File {
  readonly #name: string;
  readonly #descriptor: number;
  #keepsAccessTime: boolean | undefined;
  #longReads = 0;
  /** Second descriptor of the same file, with O_DSYNC. Opened on first use. */
  #synced: Promise<number> | undefined;
  /** Descriptors with O_DIRECT, by their other flags. Opened on first use. */
  readonly #directDescriptors = new Map<number, number>();
  readonly #direct: DirectWrites;
  readonly #aligned = new AlignedMemory();

  constructor(name: string, opened: { readonly descriptor: number; readonly direct: DirectWrites }) {
    this.#name = name;
    this.#descriptor = opened.descriptor;
    this.#direct = opened.direct;
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    if (this.#readCached(target, position)) return target.length;
    const isLong = target.length > maxReadAheadBytes;
    if (isLong && this.#longReads++ === 0) native?.allowReadAhead(this.#descriptor, false);
    try {
      let filled = 0;
      while (filled < target.length) {
        const count = await this.#readOnce(
          filled === 0 ? target : target.subarray(filled),
          position + filled,
        );
        if (count === 0) break;
        filled += count;
      }
      return filled;
    } finally {
      if (isLong && --this.#longReads === 0) native?.allowReadAhead(this.#descriptor, true);
    }
  }

  async write(pieces: readonly Uint8Array[], position: number): Promise<void> {
    if (this.#suitsDirectIo(pieces, position) && (await this.#writeDirectly(pieces, position, 0))) return;
    await writeAll(this.#descriptor, pieces, position);
  }

  async writeDurably(pieces: readonly Uint8Array[], position: number): Promise<void> {
    const { O_DSYNC } = fs.constants;
    if (this.#suitsDirectIo(pieces, position) && (await this.#writeDirectly(pieces, position, O_DSYNC)))
      return;
    if (!canWriteSynced || pieces.length > maxSyncedPieces) {
      await writeAll(this.#descriptor, pieces, position);
      try {
        await this.dataSync();
      } catch (error) {
        throw Object.assign(new Error(`fdatasync of ${this.#name} failed`, { cause: error }), {
          code: 'EIO',
        });
      }
      return;
    }
    this.#synced ??= openDescriptor(this.#name, fs.constants.O_WRONLY | O_DSYNC);
    await writeAll(await this.#synced, pieces, position);
  }

  #suitsDirectIo(pieces: readonly Uint8Array[], position: number): boolean {
    let end = position;
    for (const piece of pieces) end += piece.length;
    return this.#direct.isPossible && end - position >= minDirectBytes && end % directAlignBytes === 0;
  }

  /** Writes whole blocks by direct I/O. Returns false if that isn't possible. */
  async #writeDirectly(pieces: readonly Uint8Array[], position: number, flags: number): Promise<boolean> {
    const { O_WRONLY, O_DIRECT } = fs.constants;
    const start = position - (position % directAlignBytes);
    try {
      const descriptor =
        this.#directDescriptors.get(flags) ?? (await openDescriptor(this.#name, O_WRONLY | O_DIRECT | flags));
      this.#directDescriptors.set(flags, descriptor);
      // The beginning of the first block is written again as it is. The page cache does the same.
      const before = Buffer.alloc(position - start);
      if (before.length > 0) await this.read(before, start);
      await this.#aligned.align([before, ...pieces], (blocks) => writeAll(descriptor, blocks, start));
      return true;
    } catch (error) {
      if (hasCode(error, 'EMFILE') || hasCode(error, 'ENFILE')) return false;
      // EINVAL: the file system has no direct I/O, or larger blocks.
      if (!hasCode(error, 'EINVAL') && !(error instanceof RangeError)) throw error;
      this.#direct.isPossible = false;
      this.#direct.onImpossible?.(error);
      return false;
    }
  }

  dataSync(): Promise<void> {
    return new Promise((resolve, reject) => {
      fs.fdatasync(this.#descriptor, (error) => (error ? reject(error) : resolve()));
    });
  }

  truncate(sizeBytes: number): Promise<void> {
    return new Promise((resolve, reject) => {
      fs.ftruncate(this.#descriptor, sizeBytes, (error) => (error ? reject(error) : resolve()));
    });
  }

  size(): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.fstat(this.#descriptor, (error, stats) => (error ? reject(error) : resolve(stats.size)));
    });
  }

  async close(): Promise<void> {
    // Ignore an error on opening: the write that needed the descriptor has already reported it.
    const synced = await this.#synced?.catch(() => undefined);
    const errors: unknown[] = [];
    for (const descriptor of [this.#descriptor, synced, ...this.#directDescriptors.values()]) {
      // An error must not leave the other descriptors open: the disk could not be unmounted.
      if (descriptor !== undefined)
        await closeDescriptor(descriptor).catch((error: unknown) => errors.push(error));
    }
    if (errors.length > 0) throw errors[0];
  }

  #readCached(target: Uint8Array, position: number): boolean {
    if (native === undefined || target.length > maxCachedReadBytes || ++smallReads % cachedReadsInARow === 0)
      return false;
    this.#keepsAccessTime ??= native.keepAccessTime(this.#descriptor);
    return this.#keepsAccessTime && native.readCached(this.#descriptor, [target], position);
  }

  #readOnce(target: Uint8Array, position: number): Promise<number> {
    return new Promise((resolve, reject) => {
      fs.read(this.#descriptor, target, 0, target.length, position, (error, count) =>
        error ? reject(error) : resolve(count),
      );
    });
  }
}

function closeDescriptor(descriptor: number): Promise<void> {
  return new Promise((resolve, reject) => {
    fs.close(descriptor, (error) => (error ? reject(error) : resolve()));
  });
}

async function writeAll(descriptor: number, pieces: readonly Uint8Array[], position: number): Promise<void> {
  let rest = pieces;
  let at = position;
  while (rest.length > 0) {
    const count = await writeOnce(descriptor, rest, at);
    at += count;
    rest = withoutFirst(rest, count);
  }
}

function writeOnce(descriptor: number, pieces: readonly Uint8Array[], position: number): Promise<number> {
  return new Promise((resolve, reject) => {
    const done = (error: Error | null, count: number): void => (error ? reject(error) : resolve(count));
    const only = pieces[0];
    if (pieces.length === 1 && only !== undefined) {
      fs.write(descriptor, only, 0, only.length, position, done);
    } else {
      fs.writev(descriptor, pieces, position, done);
    }
  });
}

/**
 * Returns what is left of `pieces` after the first `count` bytes. Drops empty pieces, so that every write makes
 * progress.
 */
function withoutFirst(pieces: readonly Uint8Array[], count: number): readonly Uint8Array[] {
  let skip = count;
  const rest: Uint8Array[] = [];
  for (const piece of pieces) {
    if (skip >= piece.length) skip -= piece.length;
    else {
      rest.push(skip === 0 ? piece : piece.subarray(skip));
      skip = 0;
    }
  }
  return rest;
}
