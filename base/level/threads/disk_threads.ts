/**
 * Keeps the Level databases of different disks apart, so that a disk that hangs stops only its own. On the main thread,
 * it would stop everything:
 * - Each read and iterator takes the database's mutex on the calling thread, and LevelDB holds that mutex while it writes
 *   its own log or deletes files. Creating an iterator and `seek` read tables on the calling thread.
 * - The library has one compaction thread for all databases, and closes one database at a time.
 *
 * So each disk gets a thread with its own copy of the library.
 */
import { flushCompileCache } from 'node:module';
import { stat } from 'node:fs/promises';
import type { Worker } from 'node:worker_threads';
import { startThread } from '../../program_files.ts';
import { tempFolder } from '../../files/temp_folder.ts';
import { errorOf } from '../../threads/errors.ts';
import type { DatabaseOptions, LevelCursor, LevelDatabase, LevelRange } from '../level_database.ts';
import {
  inPairs,
  pack,
  present,
  unpack,
  type Answer,
  type Call,
  type Packed,
  type Request,
} from './messages.ts';
import { InFlight } from '../../async/in_flight.ts';

const program = import.meta.url.endsWith('.ts') ? './program.ts' : './program.js';

interface Isolation {
  /**
   * Called if a thread can't load a copy of the library, because programs can't be written to the temporary folder or
   * run from it. A disk that hangs can then stall the writes of databases on other disks.
   */
  readonly onSharedLibrary: (reason: string) => void;
}

let isolation: Isolation | undefined;
/** A thread without databases is kept for the next disk, because LevelDB never ends the compaction thread of its copy. */
const threads = new Set<DiskThread>();

/**
 * Gives the Level databases that are opened from now on a thread for each disk. It is for a process that can go on
 * without one of its disks, and costs about 10 MB for each.
 */
export function isolateDisks(options: Isolation): void {
  isolation = options;
}

/**
 * Opens a database on the thread of its disk. Returns undefined if it belongs on the calling thread: without
 * `isolateDisks`, and on the disk of the program, which the process can't do without anyway.
 * @param place.onDisk an existing path on the database's disk
 */
export async function openOnDiskThread(
  place: { readonly directory: string; readonly onDisk: string },
  options: DatabaseOptions,
): Promise<LevelDatabase | undefined> {
  if (isolation === undefined) return undefined;
  const { dev: device } = await stat(place.onDisk);
  if (device === (await stat(process.execPath)).dev) return undefined;
  // The first thread fills the compiler's cache. Each one that finds it empty takes twice the memory for ever.
  const [first] = threads;
  if (first === undefined) flushCompileCache();
  else await first.loaded.promise;
  const all = [...threads];
  const thread =
    all.find((each) => each.device === device) ??
    all.find((each) => each.databases === 0) ??
    new DiskThread(isolation);
  thread.device = device;
  thread.databases += 1;
  const database = thread.takeNumber();
  try {
    await thread.call({ kind: 'open', database, directory: place.directory, options });
  } catch (error) {
    thread.databases -= 1;
    throw error;
  }
  return remoteDatabase(thread, database);
}

class DiskThread {
  device: number | undefined;
  /** Number of databases that are open, opening or closing. */
  databases = 0;
  /** Resolves when the thread has loaded its program, or has ended. */
  readonly loaded = Promise.withResolvers<undefined>();
  readonly #worker: Worker;
  readonly #calls = new InFlight<PromiseWithResolvers<Packed | undefined>>();
  #numbers = 0;
  #failure: Error | undefined;

  constructor({ onSharedLibrary }: Isolation) {
    // Options of the main program, such as `--eval`, are not for this one.
    const execArgv = ['--disable-warning=ExperimentalWarning'];
    if (process.sourceMapsEnabled) execArgv.push('--enable-source-maps');
    const env = { ...process.env, TMPDIR: tempFolder() };
    this.#worker = startThread(new URL(program, import.meta.url), { name: 'leveldb', execArgv, env });
    this.#worker.on('message', (answer: Answer) => {
      if ('isLoaded' in answer) {
        this.loaded.resolve(undefined);
        return;
      }
      if ('sharesLibrary' in answer) {
        onSharedLibrary(answer.sharesLibrary);
        return;
      }
      const call = this.#calls.delete(answer.id);
      if (this.#calls.size === 0) this.#worker.unref();
      if ('error' in answer) call?.reject(errorOf(answer.error));
      else call?.resolve(answer.result);
    });
    // The thread has closed its databases only when it has ended.
    let cause: unknown;
    this.#worker.on('error', (error) => (cause = error));
    this.#worker.on('exit', () => {
      threads.delete(this);
      this.loaded.resolve(undefined);
      this.#failure = new Error('the LevelDB thread of the disk has ended', { cause });
      for (const call of this.#calls.values()) call.reject(this.#failure);
      this.#calls.clear();
    });
    threads.add(this);
  }

  takeNumber(): number {
    return ++this.#numbers;
  }

  call(call: Call): Promise<Packed | undefined> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const request: Request = { id: this.takeNumber(), call };
    this.#worker.postMessage(request);
    const answer = Promise.withResolvers<Packed | undefined>();
    if (this.#calls.size === 0) this.#worker.ref();
    this.#calls.set(request.id, answer);
    return answer.promise;
  }
}

function remoteDatabase(thread: DiskThread, database: number): LevelDatabase {
  const getMany: LevelDatabase['getMany'] = async (keys) =>
    unpack(await thread.call({ kind: 'getMany', database, keys: pack(keys) }));

  function openCursor<T>(
    kind: 'rows' | 'keys',
    range: LevelRange,
    itemsOf: (items: (Uint8Array | undefined)[]) => T[],
  ): LevelCursor<T> {
    const cursor = thread.takeNumber();
    const { gte, lt } = range;
    // A message copies all the memory that a view is a part of.
    const copies = { ...(gte && { gte: new Uint8Array(gte) }), ...(lt && { lt: new Uint8Array(lt) }) };
    let failure: Error | undefined;
    thread
      .call({ kind, database, cursor, range: { ...range, ...copies } })
      .catch((error: unknown) => (failure = new Error('an iterator could not be created', { cause: error })));
    let target: Uint8Array | undefined;
    return {
      seek: (key) => {
        target = new Uint8Array(key);
      },
      nextv: (size) => {
        const reading = thread.call({ kind: 'nextv', database, cursor, size, seek: target });
        target = undefined;
        return reading.then(
          (items) => itemsOf(unpack(items)),
          (error: unknown) => {
            throw failure ?? error;
          },
        );
      },
      close: async () => {
        await thread.call({ kind: 'closeCursor', database, cursor });
      },
    };
  }

  let closing: Promise<unknown> | undefined;
  return {
    get: async (key) => (await getMany([key]))[0],
    getMany,
    rows: (range) =>
      openCursor('rows', range, (items) => inPairs(items, (key, value) => [key, present(value)])),
    keys: (range) => openCursor('keys', range, (items) => items.map(present)),
    batch: async (all, sync) => {
      const operations = pack(
        all.flatMap((each) => [each.key, each.type === 'put' ? each.value : undefined]),
      );
      await thread.call({ kind: 'batch', database, operations, sync });
    },
    compactRange: async (first, last) => {
      await thread.call({ kind: 'compactRange', database, ends: pack([first, last]) });
    },
    close: async () => {
      await (closing ??= thread.call({ kind: 'close', database }).finally(() => (thread.databases -= 1)));
    },
  };
}
