import { DiskCalls } from '../base/files/disk_calls.ts';
import type { DirectoryLock, File, FileSystem } from '../base/files/file_system.ts';
import { hasCode } from '../base/system_errors.ts';
import { LogBusyError, LogClosedError, DiskStalledError, LogFailedError } from './errors.ts';
import type { LogOptions } from './log_options.ts';

/** Read errors within this distance count as one place, because a scratch covers neighbouring sectors. */
const PLACE_BYTES = 1024 * 1024;
/**
 * So many quick syncs among the latest prove an SSD. A busy thread makes most syncs look slow, and another file's sync can
 * make one of a hard disk look quick.
 */
const QUICK_SYNCS = { ms: 3, count: 3, among: 32 };
/** A later sync may have nothing left to do. */
const FRESH_WRITE_MS = 50;

/**
 * A log's use of its disk. It limits the threads that the log takes, notices a disk that hangs or can't be read, and
 * knows every open file, so that all of them can be closed whatever went wrong.
 */
export class LogDisk {
  readonly calls: DiskCalls;
  /** The file system with these guards. */
  readonly fileSystem: FileSystem;
  readonly #options: Required<LogOptions>;
  readonly #lock: DirectoryLock;
  readonly #open = new Set<File>();
  /** Places that could not be read since the last read that succeeded. */
  readonly #unreadable = new Set<string>();
  #isReleased = false;
  /** Whether each of the latest syncs was quick, until enough of them were. */
  #syncsWereQuick: readonly boolean[] = [];
  #isQuick = false;
  #wroteMs = -Infinity;

  constructor(options: Required<LogOptions>, lock: DirectoryLock) {
    const { fileSystem: inner, stallTimeoutMs: timeoutMs } = options;
    this.#options = options;
    this.#lock = lock;
    this.calls = new DiskCalls({
      busy: (waiting) => new LogBusyError(waiting, 'reads'),
      stall: { timeoutMs, error: () => new DiskStalledError(timeoutMs) },
    });
    this.fileSystem = {
      open: (path, mode) => this.#openFile(path, mode),
      makeDirectory: (path) => this.#run(() => inner.makeDirectory(path)),
      readDirectory: (path) => this.#run(() => inner.readDirectory(this.#pinned(path))),
      syncDirectory: (path) => this.#run(() => inner.syncDirectory(this.#pinned(path))),
      rename: (from, to) => this.#run(() => inner.rename(this.#pinned(from), this.#pinned(to))),
      unlink: (path) => this.#run(() => inner.unlink(this.#pinned(path))),
      freeBytes: (path) => this.#run(() => inner.freeBytes(path)),
      lock: (directory) => inner.lock(directory),
    };
  }

  /** See `DirectoryLock`. */
  get wasSeized(): boolean {
    return this.#lock.wasSeized === true;
  }

  /** See `Log.seeks`. */
  get seeks(): boolean {
    const { seeks } = this.#options;
    return seeks === 'measure' ? !this.#isQuick : seeks;
  }

  /**
   * Closes all files and then releases the lock. It first waits for the calls that are running, however long they hang:
   * a late write must not reach a file that was opened again, or whose descriptor has the same number.
   */
  async release(): Promise<void> {
    this.#isReleased = true;
    await this.calls.idle();
    // A descriptor is gone even if closing it reports an error, and what was acknowledged has been synced.
    for (const file of this.#open) await file.close().catch(() => undefined);
    this.#open.clear();
    await this.#lock.release();
  }

  #run<T>(action: () => Promise<T>, { isDurable = false } = {}): Promise<T> {
    if (this.#isReleased) return this.#refuse();
    const { guard, pinned } = this.#lock;
    const explained = (error: unknown): never => {
      pinned?.explain(error);
      throw error;
    };
    const call = pinned === undefined ? action : () => action().catch(explained);
    return this.calls.runFirst(guard === undefined ? call : () => guard(call, { isDurable }));
  }

  #sync(action: () => Promise<void>, { writes }: { readonly writes: boolean }): Promise<void> {
    const timed = async (): Promise<void> => {
      const startMs = performance.now();
      const hasWork = writes || startMs - this.#wroteMs < FRESH_WRITE_MS;
      await action();
      const isQuick = hasWork && performance.now() - startMs < QUICK_SYNCS.ms;
      this.#syncsWereQuick = [...this.#syncsWereQuick, isQuick].slice(-QUICK_SYNCS.among);
      this.#isQuick ||= this.#syncsWereQuick.filter(Boolean).length >= QUICK_SYNCS.count;
    };
    return this.#run(this.seeks ? timed : action, { isDurable: true });
  }

  async #write(action: () => Promise<void>): Promise<void> {
    await this.#run(action);
    this.#wroteMs = performance.now();
  }

  /** The log on a disk that is mounted over this one has files with the same names. */
  #pinned(path: string): string {
    return this.#lock.pinned?.pathOf(path) ?? path;
  }

  #refuse(): Promise<never> {
    return Promise.reject(this.calls.failure ?? new LogClosedError());
  }

  #openFile(path: string, mode: 'read' | 'write' | 'create'): Promise<File> {
    return this.#run(async () => {
      const file = await this.#options.fileSystem.open(this.#pinned(path), mode).catch((error: unknown) => {
        throw this.#readFailed(path, error);
      });
      this.#open.add(file);
      return {
        read: (target, position) =>
          this.#isReleased
            ? this.#refuse()
            : this.calls.run(() => this.#read(file, { path, target, position })),
        write: (pieces, position) => this.#write(() => file.write(pieces, position)),
        dataSync: () => this.#sync(() => file.dataSync(), { writes: false }),
        writeDurably: (pieces, position) =>
          this.#sync(() => file.writeDurably(pieces, position), { writes: true }),
        truncate: (sizeBytes) => this.#run(() => file.truncate(sizeBytes)),
        size: () => this.#run(() => file.size()),
        // If the call is rejected before it starts, `release` closes the file.
        close: () =>
          this.#run(async () => {
            if (this.#open.delete(file)) await file.close();
          }),
      };
    });
  }

  async #read(
    file: File,
    read: { readonly path: string; readonly target: Uint8Array; readonly position: number },
  ): Promise<number> {
    try {
      const count = await file.read(read.target, read.position);
      if (this.#unreadable.size > 0) this.#unreadable.clear();
      return count;
    } catch (error) {
      throw this.#readFailed(`${read.path} ${Math.floor(read.position / PLACE_BYTES)}`, error);
    }
  }

  /** Counts a failed read, and returns its error. */
  #readFailed(place: string, error: unknown): unknown {
    const { maxUnreadablePlaces, directory } = this.#options;
    if (!hasCode(error, 'EIO') || maxUnreadablePlaces === Infinity) return error;
    if (this.#unreadable.add(place).size >= maxUnreadablePlaces) {
      const message = `reads in ${directory} failed at ${maxUnreadablePlaces} places in a row`;
      this.calls.fail(new LogFailedError(message, { cause: error }));
    }
    return error;
  }
}
