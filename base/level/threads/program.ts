/** The program of a thread that has the Level databases of one disk; see disk_threads.ts. */
import { flushCompileCache } from 'node:module';
import { readFileSync } from 'node:fs';
import { parentPort } from 'node:worker_threads';
import { copyInMemory, loadCopy } from '../../runtime/addon_copies.ts';
import { fieldsOf } from '../../threads/errors.ts';
import type { LevelCursor, LevelDatabase, LevelOperation } from '../level_database.ts';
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
import { garbageCollector } from '../../runtime/collect_garbage.ts';

function send(answer: Answer): void {
  parentPort?.postMessage(answer);
}

// The system loads each file only once, so only a copy of the library has its own compaction thread and locks.
const dlopen = process.dlopen.bind(process);
process.dlopen = (module, path) => {
  try {
    loadCopy(copyInMemory('level', readFileSync(path)), (copy) => dlopen(module, copy));
  } catch (error) {
    dlopen(module, path);
    send({ sharesLibrary: String(error) });
  }
};
const openOnThisThread = await import('../level_store.ts').then(({ openOnThisThread: open }) => open);
process.dlopen = dlopen;
flushCompileCache();
// An idle thread would keep the garbage of its start, and there is one for each disk.
garbageCollector('last-resort')();
send({ isLoaded: true });

interface OpenDatabase {
  readonly level: LevelDatabase;
  readonly cursors: Map<number, OpenCursor>;
}

interface OpenCursor {
  readonly rows: LevelCursor<Uint8Array | Uint8Array[]>;
  /** Memory that the library has taken for the largest page. */
  pageBytes: number;
}

/**
 * The library keeps the page of a closed cursor until a full collection. V8 doesn't see that memory, and this thread has
 * too little other garbage to reach such a collection, so the pages would pile up without a limit.
 */
const closedPages = { bytes: 0, limitBytes: 4 * 1024 ** 2, collect: garbageCollector('regular') };
/** What the library reserves for each row that a read asks for. */
const bytesPerRow = 64;

const databases = new Map<number, OpenDatabase>();

/** Passes the call to LevelDB before it awaits anything, so that calls begin in the order of their messages. */
async function run(call: Call): Promise<Packed | undefined> {
  if (call.kind === 'open') {
    const level = await openOnThisThread(call.directory, call.options);
    databases.set(call.database, { level, cursors: new Map() });
    return undefined;
  }
  const database = databases.get(call.database);
  if (database === undefined) {
    if (call.kind === 'closeCursor') return undefined;
    throw Object.assign(new Error('Database is not open'), { code: 'LEVEL_DATABASE_NOT_OPEN' });
  }
  const { level, cursors } = database;
  switch (call.kind) {
    case 'getMany':
      return pack(await level.getMany(unpack(call.keys).map(present)));
    case 'batch':
      await level.batch(inPairs(unpack(call.operations), operationOf), call.sync);
      return undefined;
    case 'compactRange': {
      const [first, last] = unpack(call.ends);
      await level.compactRange(present(first), present(last));
      return undefined;
    }
    case 'close':
      databases.delete(call.database);
      await level.close();
      return undefined;
    case 'rows':
    case 'keys':
      cursors.set(call.cursor, { rows: level[call.kind](call.range), pageBytes: 0 });
      return undefined;
    case 'nextv': {
      const cursor = cursors.get(call.cursor);
      if (cursor === undefined)
        throw Object.assign(new Error('Iterator is not open'), { code: 'LEVEL_ITERATOR_NOT_OPEN' });
      if (call.seek !== undefined) cursor.rows.seek(call.seek);
      const page = (await cursor.rows.nextv(call.size)).flat();
      const pageBytes = page.reduce((sum, { length }) => sum + length, call.size * bytesPerRow);
      cursor.pageBytes = Math.max(cursor.pageBytes, pageBytes);
      return pack(page);
    }
    case 'closeCursor': {
      const cursor = cursors.get(call.cursor);
      cursors.delete(call.cursor);
      if (cursor !== undefined) await closeCursor(cursor);
      return undefined;
    }
  }
}

async function closeCursor({ rows, pageBytes }: OpenCursor): Promise<void> {
  await rows.close();
  closedPages.bytes += pageBytes;
  if (closedPages.bytes < closedPages.limitBytes) return;
  closedPages.bytes = 0;
  closedPages.collect();
}

function operationOf(key: Uint8Array, value: Uint8Array | undefined): LevelOperation {
  return value === undefined ? { type: 'del', key } : { type: 'put', key, value };
}

parentPort?.on('message', ({ id, call }: Request) => {
  run(call).then(
    (result) => send({ id, result }),
    (error: unknown) => send({ id, error: fieldsOf(error) }),
  );
});
