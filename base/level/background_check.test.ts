import { cp, link, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { DiskCalls } from '../files/disk_calls.ts';
import { BackgroundCheck } from './background_check.ts';
import { checkedCursor } from './checked_cursor.ts';
import { LevelDamagedError } from './damage.ts';
import { checkAllButTables, checkLevel, checkTable } from './level_check.ts';
import { emptyLevel, LevelStore } from './level_store.ts';

vi.mock('./level_check.ts', { spy: true });
const real = await vi.importActual<typeof import('./level_check.ts')>('./level_check.ts');

const tableCount = 12;
const rowsPerTable = 20;
const keyOf = (table: number, row: number): Buffer => Buffer.from(`${table + 10}/row-${row + 10}-key`);
/** A row in the last table, which the background reaches last. */
const victim = keyOf(tableCount - 1, 7);
const check = { foregroundBytes: 0 };
let base: string;
let directory: string;

beforeAll(async () => {
  base = await mkdtemp(join(tmpdir(), 's3d-check-'));
  directory = join(base, 'copy');
  const store = await LevelStore.open(join(base, 'whole'), { compression: false });
  for (let table = 0; table < tableCount; table++) {
    const keys = Array.from({ length: rowsPerTable }, (_, row) => keyOf(table, row));
    await store.batch(keys.map((key) => ({ type: 'put', key, value: Buffer.from('value') })));
    await store.compact(keyOf(table, 0), keyOf(table, rowsPerTable - 1));
  }
  await store.close();
});
beforeEach(async () => {
  vi.mocked(checkTable).mockReset().mockImplementation(real.checkTable);
  await rm(directory, { recursive: true, force: true });
  await cp(join(base, 'whole'), directory, { recursive: true });
});
afterAll(() => rm(base, { recursive: true }));

/** Changes one bit in the key of the victim. Returns the number of its table. */
async function damage(): Promise<string> {
  const { tables } = await checkAllButTables(directory);
  const { name } = tables.find(({ first }) => keyOf(tableCount - 1, 0).equals(first))!;
  const bytes = await readFile(join(directory, name));
  bytes[bytes.indexOf('7-key') + 4]! ^= 1;
  await writeFile(join(directory, name), bytes);
  return name.replace('.ldb', '');
}

/** Holds up the check of all tables. Returns the function that lets it go on. */
function holdCheck(): () => void {
  const { promise, resolve } = Promise.withResolvers<undefined>();
  vi.mocked(checkTable).mockImplementation((...table) => promise.then(() => real.checkTable(...table)));
  return () => resolve(undefined);
}

const links = async (): Promise<string[]> =>
  (await readdir(directory)).filter((name) => name.endsWith('.unchecked'));

test('opens before the tables are checked, and checks each of them once', async () => {
  const release = holdCheck();
  const store = await LevelStore.open(directory, { check });
  expect(await links()).toHaveLength(tableCount);
  release();
  expect(await store.keys().all()).toHaveLength(tableCount * rowsPerTable);
  expect(await store.checked).toBe(true);
  expect(checkTable).toHaveBeenCalledTimes(tableCount);
  expect(await links()).toEqual([]);
  await store.close();
});

test('without the check, LevelDB hides a damaged row, and a compaction gives the damage valid checksums', async () => {
  await damage();
  const store = await LevelStore.open(directory);
  expect(await store.get(victim)).toBeUndefined();
  await store.compact(keyOf(0, 0), keyOf(tableCount, 0));
  await store.close();
  await checkLevel(directory);
});

test.each<[string, (store: LevelStore) => Promise<unknown>]>([
  ['get', (store) => store.get(victim)],
  ['getMany', (store) => store.getMany([keyOf(0, 0), victim])],
  ['an empty range', (store) => store.keys({ gte: victim, lt: keyOf(tableCount - 1, 8) }).all()],
  ['a page', (store) => store.iterate({ gte: keyOf(tableCount - 3, 0) }).nextv(1000)],
  ['a page backwards', (store) => store.keys({ reverse: true }).nextv(1)],
  [
    'a page after a seek',
    (store) => {
      const keys = store.keys();
      keys.seek(victim);
      return keys.nextv(1);
    },
  ],
])('%s returns nothing from a damaged table that the background has not reached', async (_name, read) => {
  const number = await damage();
  const store = await LevelStore.open(directory, { check });
  await expect(read(store)).rejects.toThrow(number);
  await expect(store.checked).rejects.toThrow(LevelDamagedError);
  await expect(store.get(keyOf(0, 0))).rejects.toThrow(LevelDamagedError);
  await expect(store.batch([{ type: 'del', key: victim }])).rejects.toThrow(LevelDamagedError);
  await store.close();
  await expect(LevelStore.open(directory, { check })).rejects.toThrow(number);
});

test('a page whose damaged key lies before the target of a seek waits for the table of that target', async () => {
  const number = await damage();
  const calls = new DiskCalls({ busy: () => new Error('busy') });
  const running = new BackgroundCheck(directory, { calls, options: check });
  await running.beforeOpen();
  await running.afterOpen();
  // LevelDB doesn't compare the first key of a block with the target if the seek ends in the block before.
  const cursor = { nextv: async () => [keyOf(0, 0)], seek: () => undefined, close: async () => undefined };
  const keys = checkedCursor(cursor, { check: running, range: {}, keyOf: (key) => key });
  keys.seek(victim);
  await expect(keys.nextv(1)).rejects.toThrow(number);
  await running.close();
});

test('a read of other tables does not wait for the rest', async () => {
  const number = await damage();
  const { promise, resolve } = Promise.withResolvers<undefined>();
  vi.mocked(checkTable).mockImplementation(async (path, sizeBytes) => {
    if (path.includes(number)) await promise;
    await real.checkTable(path, sizeBytes);
  });
  const store = await LevelStore.open(directory, { check });
  expect(await store.get(keyOf(0, 3))).toBeDefined();
  expect(await store.keys({ limit: 2 }).all()).toHaveLength(2);
  resolve(undefined);
  await expect(store.checked).rejects.toThrow(number);
  await store.close();
});

test('finds damage that was compacted away before a crash, until the database is emptied', async () => {
  const number = await damage();
  const release = holdCheck();
  const store = await LevelStore.open(directory, { check });
  const crashed = join(base, 'crashed');
  await cp(directory, crashed, { recursive: true });
  release();
  await store.close();
  const unchecked = await LevelStore.open(crashed);
  await unchecked.compact(keyOf(0, 0), keyOf(tableCount, 0));
  await unchecked.close();
  await expect(LevelStore.open(crashed, { check })).rejects.toThrow(`${number}.unchecked`);
  await emptyLevel(crashed);
  expect(await readdir(crashed)).toEqual([]);
});

test('holds back every read after a compaction has copied a damaged table', async () => {
  const number = await damage();
  const release = holdCheck();
  const store = await LevelStore.open(directory, { check });
  // The background waits in its first table. These ends are outside all tables, so only the compaction reads any.
  const [first, last] = [Buffer.from('0'), Buffer.from('9')];
  await store.batch([first, last].map((key) => ({ type: 'del', key })));
  const compacting = expect(store.compact(first, last)).rejects.toThrow(number);
  await vi.waitFor(async () => expect(await readdir(directory)).not.toContain(`${number}.ldb`), 10_000);
  const reading = expect(store.get(first)).rejects.toThrow(number);
  release();
  await Promise.all([compacting, reading]);
  await store.close();
});

test('a stop during the check leaves no links, so the next start is quick too', async () => {
  const release = holdCheck();
  const store = await LevelStore.open(directory, { check });
  const closed = store.close();
  release();
  await closed;
  expect(await links()).toEqual([]);
});

test.each([
  ['in the background', { foregroundBytes: 0, hasCrashed: false }],
  ['before the database opens', { foregroundBytes: Infinity, hasCrashed: false }],
  ['after a crash', { foregroundBytes: 0, hasCrashed: true }],
])('goes on with tolerated damage that is found %s, and keeps only its link', async (_when, how) => {
  const number = await damage();
  if (how.hasCrashed) {
    for (const { name } of (await checkAllButTables(directory)).tables)
      await link(join(directory, name), join(directory, name.replace('.ldb', '.unchecked')));
  }
  const options = { check: { foregroundBytes: how.foregroundBytes, toleratesDamage: true } };
  for (const start of ['first', 'after the compaction']) {
    const store = await LevelStore.open(directory, options);
    await expect(store.checked, start).rejects.toThrow(number);
    expect(await store.get(keyOf(0, 0))).toBeDefined();
    await store.compact(keyOf(0, 0), keyOf(tableCount, 0));
    await store.close();
    expect(await links()).toEqual([`${number}.unchecked`]);
  }
  await rm(join(directory, `${number}.unchecked`));
  const accepted = await LevelStore.open(directory, options);
  expect(await accepted.checked).toBe(true);
  await accepted.close();
});
