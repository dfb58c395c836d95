import { mkdir, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { PowerLoss } from '../files/testing/power_loss.ts';
import { LevelDamagedError } from './damage.ts';
import { holdLevelLock, isWrittenSafely, LevelStore } from './level_store.ts';

const row = Uint8Array.of(1);
/** The first MANIFEST in LevelDB's format. */
const manifest = Buffer.from(
  '\x95\x7c\xb9\xc5\x22\0\x01\x01\x1aleveldb.BytewiseComparator\x02\0\x03\x02\x04\0',
  'latin1',
);
const unsynced = { CURRENT: 'MANIFEST-000001\n', 'MANIFEST-000001': '' };
const opening = { '000003.log': '', 'MANIFEST-000002': '' };
let parent: string;
let directory: string;

beforeEach(async () => {
  parent = await mkdtemp(join(tmpdir(), 's3d-creation-'));
  directory = join(parent, 'state');
  await mkdir(directory);
});
afterEach(() => rm(parent, { recursive: true }));

async function write(files: Record<string, string | Buffer>): Promise<void> {
  for (const [name, content] of Object.entries(files)) await writeFile(join(directory, name), content);
}

async function use(place = directory): Promise<void> {
  const store = await LevelStore.open(place, { check: {} });
  await store.batch([{ type: 'put', key: row, value: row }]);
  await store.close();
}

async function lose(pattern: RegExp): Promise<void> {
  for (const name of await readdir(directory)) if (pattern.test(name)) await rm(join(directory, name));
}

test('the first MANIFEST is durable before CURRENT names it, and the directory stays in place', async () => {
  const { ino } = await stat(directory);
  const loss = await PowerLoss.watch(directory);
  let cuts = 0;
  loss.afterSync = () => loss.copy(join(parent, `${++cuts}`));
  await use().finally(() => loss.stop());
  expect((await stat(join(parent, `${cuts}`, 'MANIFEST-000001'))).size).toBe(manifest.length);
  for (let cut = 1; cut <= cuts; cut++) await use(join(parent, `${cut}`));
  expect((await stat(directory)).ino).toBe(ino);
});

test.each([
  ['no CURRENT', { 'MANIFEST-000001': '', '000001.dbtmp': '' }],
  ['an empty MANIFEST', unsynced],
  ['an empty MANIFEST and a log', { ...unsynced, ...opening }],
  ['a log that no MANIFEST names yet', { ...unsynced, ...opening, 'MANIFEST-000001': manifest }],
])('a creation that left %s is completed', async (_name, files) => {
  await write({ LEVELSTORE: '', ...files });
  await use();
  await use();
  expect(await isWrittenSafely(directory)).toBe(true);
});

test.each([
  [1, /CURRENT/],
  [1, /CURRENT|MANIFEST/],
  [1, /CURRENT|\.log/],
  [2, /CURRENT/],
  [2, /CURRENT|MANIFEST|\.log/],
])('a database that was opened %i times and lost %s is refused and left as it is', async (times, lost) => {
  for (let time = 0; time < times; time++) await use();
  await lose(lost);
  const names = await readdir(directory);
  await expect(LevelStore.open(directory, { check: { toleratesDamage: true } })).rejects.toThrow(
    LevelDamagedError,
  );
  expect(await readdir(directory)).toEqual(names);
});

test('a database that lost its only log is damaged, not empty', async () => {
  await use();
  await lose(/\.log/);
  await expect(use()).rejects.toThrow('log 3 is missing');
});

test("a damaged first MANIFEST beside rows is not replaced, and LevelDB's error names the directory", async () => {
  await use();
  await write(unsynced);
  await expect(LevelStore.open(directory)).rejects.toMatchObject({
    cause: {
      code: 'LEVEL_CORRUPTION',
      message: `${directory}: Corruption: no meta-nextfile entry in descriptor`,
    },
  });
});

test('of several that create a database at once, one gets it and keeps its rows', async () => {
  const results = await Promise.allSettled([1, 2, 3, 4].map(() => LevelStore.open(directory)));
  const stores = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  expect(stores).toHaveLength(1);
  await stores[0]!.batch([{ type: 'put', key: row, value: row }]);
  await stores[0]!.compact(row, row);
  await stores[0]!.close();
  const store = await LevelStore.open(directory, { check: {} });
  expect(await store.keys().all()).toHaveLength(1);
  await store.close();
});

test('a lock whose creation was interrupted can be taken', async () => {
  await write(unsynced);
  const lock = await holdLevelLock(directory);
  await expect(holdLevelLock(directory)).rejects.toThrow('is in use');
  await lock.release();
});
