import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Level } from 'level';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import {
  LevelStore,
  type LevelIterator,
  type LevelOperation,
  type LevelStoreOptions,
} from './level_store.ts';

let directory: string;
let closing: (() => Promise<void>)[];

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-level-'));
  closing = [];
});

afterEach(async () => {
  vi.restoreAllMocks();
  for (const close of closing) await close();
  await rm(directory, { recursive: true });
});

type Inner = Level<Uint8Array, Uint8Array>;
interface Both {
  readonly store: LevelStore;
  readonly inner: Inner;
}

/** Opens a store and gives access to its `level`, to flush LevelDB's memory into a table and to inspect the tables. */
async function openBoth(options: LevelStoreOptions = {}): Promise<Both> {
  const opened = vi.spyOn(Level.prototype, 'open');
  const store = await LevelStore.open(directory, options);
  const inner = opened.mock.contexts[0] as Inner | undefined;
  opened.mockRestore();
  if (inner === undefined) throw new Error('no Level was opened');
  closing.push(() => store.close());
  return { store, inner };
}

const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text));
const text = (value: Uint8Array | undefined): string | undefined =>
  value === undefined ? undefined : Buffer.from(value).toString();
const put = (key: string, value: string | Uint8Array): LevelOperation => ({
  type: 'put',
  key: bytes(key),
  value: typeof value === 'string' ? bytes(value) : value,
});

/** On Node.js, `level` is classic-level, whose types have more methods. */
interface Compacting {
  compactRange(start: Uint8Array, end: Uint8Array): Promise<void>;
  getProperty(name: string): string;
}

const tablesOf = (inner: Inner): string => (inner as unknown as Compacting).getProperty('leveldb.sstables');

function compact(inner: Inner, from: string, to: string): Promise<void> {
  return (inner as unknown as Compacting).compactRange(bytes(from), bytes(to));
}

/** This range contains no rows, so LevelDB only moves its memory to a table. */
const flush = (inner: Inner): Promise<void> => compact(inner, '~~a', '~~b');

/** Waits until LevelDB has nothing left to compact. */
async function compacted(inner: Inner): Promise<void> {
  let before = '';
  for (let same = 0, looks = 0; same < 10; looks++) {
    if (looks > 300) throw new Error('LevelDB still compacts after 30 s');
    const tables = tablesOf(inner);
    same = tables === before ? same + 1 : 0;
    before = tables;
    await sleep(100);
  }
}

/** Returns how many versions of a row the only table contains, at most 2. */
async function versionsKept(inner: Inner): Promise<number> {
  await flush(inner);
  await compact(inner, 'a', 'z');
  // As in "12:130['row' @ 2 : 1 .. 'row' @ 1 : 1]": the newest and the oldest version.
  const [, newest, oldest] = /@ (\d+) : 1 \.\. .*@ (\d+) : 1\]/.exec(tablesOf(inner)) ?? [];
  if (newest === undefined) throw new Error(`no table with rows: ${tablesOf(inner)}`);
  return newest === oldest ? 1 : 2;
}

describe('versions that LevelDB keeps of a row that is rewritten while an iterator is open', () => {
  async function keptBeside<T>(
    { store, inner }: Both,
    open: () => LevelIterator<T>,
  ): Promise<{ kept: number; seen: T[] }> {
    await store.batch([put('row', 'old')]);
    await flush(inner);
    const rows = open();
    await store.batch([put('row', 'new')]);
    const kept = await versionsKept(inner);
    const seen = await rows.all();
    expect(text(await store.get(bytes('row')))).toBe('new');
    return { kept, seen };
  }

  it('are two beside one of `level`: the fault that LevelStore is there for', async () => {
    const both = await openBoth();
    expect((await keptBeside(both, () => both.inner.iterator())).kept).toBe(2);
  });

  it('is one beside `iterate`, which sees its moment', async () => {
    const both = await openBoth();
    const { kept, seen } = await keptBeside(both, () => both.store.iterate());
    expect(kept).toBe(1);
    expect(seen.map(([key, value]) => [text(key), text(value)])).toEqual([['row', 'old']]);
  });

  it('is one beside `keys`', async () => {
    const both = await openBoth();
    const { kept, seen } = await keptBeside(both, () => both.store.keys());
    expect(kept).toBe(1);
    expect(seen.map(text)).toEqual(['row']);
  });
});

describe('a row that was rewritten or deleted during a long read', () => {
  /** Follows the shortest known steps to google/leveldb#320. Returns the value that is then read for the row. */
  async function rewriteBeside(
    { store, inner }: Both,
    backup: { readonly close: () => Promise<void> },
    options: { readonly deletes: boolean },
  ): Promise<{ written: number; get: number; getMany: number; scan: number }> {
    const neighbours = [put('versions/y', '1'), put('versions/z', '1')];
    let written = 0;
    for (let file = 0; file < 3; file++) {
      for (let i = 0; i < 190; i++) {
        const puts = Array.from({ length: 10 }, () => {
          const value = new Uint8Array(randomBytes(2000));
          new DataView(value.buffer).setUint32(0, ++written);
          return put('objects/key', value);
        });
        await store.batch(puts, { sync: false });
      }
      if (file === 2 && options.deletes) await store.batch([{ type: 'del', key: bytes('objects/key') }]);
      await store.batch(neighbours);
      await flush(inner);
    }
    await compacted(inner);
    await backup.close();
    const numberIn = (value: Uint8Array | undefined): number =>
      value === undefined ? 0 : Buffer.from(value).readUInt32BE(0);
    const [listed] = await store.iterate({ gte: bytes('objects/'), lt: bytes('objects0') }).all();
    return {
      written: options.deletes ? 0 : written,
      get: numberIn(await store.get(bytes('objects/key'))),
      getMany: numberIn((await store.getMany([bytes('objects/key')]))[0]),
      scan: numberIn(listed?.[1]),
    };
  }

  async function withNeighbours(): Promise<Both> {
    const both = await openBoth({ writeBufferBytes: 16 * 1024 * 1024 });
    for (let i = 0; i < 3; i++) {
      await both.store.batch([put('versions/y', '1'), put('versions/z', '1')]);
      await flush(both.inner);
    }
    return both;
  }

  it.each([false, true])('reads as it is (deleted at last: %s)', async (deletes) => {
    const both = await withNeighbours();
    const rows = both.store.iterate();
    const found = await rewriteBeside(both, rows, { deletes });
    expect(found).toEqual({ ...found, get: found.written, getMany: found.written, scan: found.written });
  });

  it('reads as an older version with a snapshot of `level`, so that this test can fail', async () => {
    const both = await withNeighbours();
    const found = await rewriteBeside(both, both.inner.snapshot(), { deletes: false });
    expect(found.scan).toBe(found.written);
    expect(found.get).toBeLessThan(found.written);
  });
});

describe('a write that may move rows to a table', () => {
  const options = { writeBufferBytes: 64 * 1024 };

  /** Simulates a read for which the disk takes long: LevelDB holds a snapshot until `end` is called. */
  function slowReads(inner: Inner): { readonly end: () => void } {
    let end: () => void = () => undefined;
    const ended = new Promise<void>((resolve) => (end = resolve));
    const getMany = inner.getMany.bind(inner);
    vi.spyOn(inner, 'getMany').mockImplementation(async (keys) => {
      const snapshot = inner.snapshot();
      await ended;
      try {
        return await getMany(keys, { snapshot });
      } finally {
        await snapshot.close();
      }
    });
    return { end };
  }

  const rewrite = (i: number): LevelOperation[] => [put('row', `${i} ${'x'.repeat(1000)}`)];

  it('waits for reads that are older than these rows, and then one version of each is kept', async () => {
    const { store, inner } = await openBoth(options);
    await store.batch(rewrite(0));
    const { end } = slowReads(inner);
    const read = store.getMany([bytes('row')]);
    let written = 0;
    const writes = Promise.all(
      Array.from({ length: 200 }, async (_, i) => {
        await store.batch(rewrite(i + 1), { sync: false });
        written = i + 1;
      }),
    );
    await until(async () => {
      const before = written;
      await sleep(50);
      return before === written && written > 0;
    });
    expect(written).toBeLessThan(65);
    expect(text(store.getSync(bytes('row')))?.startsWith(`${written} `)).toBe(true);
    expect(tablesOf(inner)).not.toContain('row');
    end();
    expect(text((await read)[0])?.startsWith('0 ')).toBe(true);
    await writes;
    expect(await versionsKept(inner)).toBe(1);
  });

  it('would let LevelDB keep two versions if it did not wait', async () => {
    const { inner } = await openBoth(options);
    await inner.batch(rewrite(0));
    const { end } = slowReads(inner);
    const read = inner.getMany([bytes('row')]);
    for (let i = 1; i <= 200; i++) await inner.batch(rewrite(i));
    expect(await versionsKept(inner)).toBe(2);
    end();
    await read;
  });

  it('is refused when too many wait already', async () => {
    const { store, inner } = await openBoth(options);
    const { end } = slowReads(inner);
    const read = store.getMany([bytes('row')]);
    const outcomes = Array.from({ length: 1001 }, (_, i) => store.batch(rewrite(i), { sync: false }));
    await expect(outcomes.at(-1)).rejects.toThrow('1000 batches');
    end();
    await read;
    await Promise.all(outcomes.slice(0, -1));
  });
});

async function until(holds: () => Promise<boolean>): Promise<void> {
  for (let looks = 0; !(await holds()); looks++) if (looks > 200) throw new Error('it does not happen');
}
