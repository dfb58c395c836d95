import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { unlessMissing } from '../system_errors.ts';
import { LevelStore } from './level_store.ts';

const first = Uint8Array.of(0);
const last = Uint8Array.of(0xff);
const keys = Array.from({ length: 40 }, (_, i) => Buffer.from(`k${i}`));
let directory: string;
let store: LevelStore;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-level-'));
  store = await LevelStore.open(directory);
});

afterEach(async () => {
  await store.close();
  await rm(directory, { recursive: true });
});

async function bytesOnDisk(): Promise<number> {
  const names = await readdir(directory);
  const files = await Promise.all(names.map((name) => unlessMissing(stat(join(directory, name)))));
  // Level replaces files in the background, and the list may lack the new one.
  return files.includes(undefined) ? bytesOnDisk() : files.reduce((sum, file) => sum + file!.size, 0);
}

it.each([
  ['in memory', 50_000],
  ['in tables', 300_000],
])('compaction frees the space of deleted rows that are %s', async (_, valueBytes) => {
  for (const key of keys) await store.batch([{ type: 'put', key, value: randomBytes(valueBytes) }]);
  await store.batch(keys.slice(1).map((key) => ({ type: 'del', key })));
  expect(await bytesOnDisk()).toBeGreaterThan(keys.length * valueBytes);
  await store.compact(first, last);
  expect(await bytesOnDisk()).toBeLessThan(2 * valueBytes);
  expect(await store.keys().all()).toHaveLength(1);
});

it('compaction undoes no write that runs beside it, also at the ends of its range', async () => {
  const [from, to] = [Buffer.from('a'), Buffer.from('b')];
  for (let round = 0; round < 5; round++) {
    const compaction = { hasEnded: false };
    const compacted = store.compact(from, to).finally(() => (compaction.hasEnded = true));
    for (let i = 0; !compaction.hasEnded; i++) {
      const value = Buffer.from(`${round} ${i}`);
      await store.batch([
        { type: 'put', key: from, value },
        i % 2 === 0 ? { type: 'put', key: to, value } : { type: 'del', key: to },
      ]);
      const found = (await store.getMany([from, to])).map((one) => one && Buffer.from(one));
      expect(found).toEqual([value, i % 2 === 0 ? value : undefined]);
    }
    await compacted;
  }
});
