import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { ShardKey } from '../shard_storage.ts';
import { LevelIndex } from './level_index.ts';
import { sealValue, unsealValue } from './shard_format.ts';
import { ShardStore } from './shard_store.ts';
import { bodyOf } from './testing/simulated_files.ts';

let directory: string;
let store: ShardStore;
let storage: LevelIndex;

const epochOf = (period: number): bigint => BigInt(period) << 44n;
const numbersFrom = (first: number, count: number): number[] =>
  Array.from({ length: count }, (_, at) => first + at);

function numberedShard(number: number): ShardKey {
  const contentId = Buffer.alloc(32);
  contentId.writeUInt32BE(number);
  return { contentId, index: 0 };
}

async function open(): Promise<void> {
  store = await ShardStore.open({
    directory,
    stamp: { clusterId: 'c', nodeId: 1 },
    flushIntervalMs: 0,
    openIndex: async (place) => (storage = await LevelIndex.open(place)),
  });
}

async function put(numbers: readonly number[], period: number): Promise<void> {
  const options = { epoch: epochOf(period), blockSizeBytes: 10 };
  await Promise.all(numbers.map((number) => store.put(numberedShard(number), options, bodyOf('x'))));
}

/** Checks the recent shards against a list of all, and returns whether the store walked through its index for them. */
async function walksFor(period: number): Promise<boolean> {
  const since = epochOf(period);
  const expected = (await store.scan({ limit: 1e6 })).filter(({ epoch }) => epoch >= since);
  const entries = vi.spyOn(store.index, 'entries');
  const found = [];
  let next: ShardKey | undefined;
  do {
    const page = await store.scanRecent({ since, ...(next && { startAfter: next }) });
    found.push(...page.shards);
    next = page.next;
  } while (next !== undefined);
  expect(JSON.stringify(found, textOf)).toBe(JSON.stringify(expected, textOf));
  const hasWalked = entries.mock.calls.length > 0;
  entries.mockRestore();
  return hasWalked;
}

function textOf(key: string, value: unknown): unknown {
  return key === 'epoch' || key === 'contentId' ? String(value) : value;
}

async function listedKeys(): Promise<number> {
  await store.checkpoint();
  return (await Array.fromAsync(storage.entries({ from: Buffer.from('r'), to: Buffer.from('s') }))).length;
}

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-recent-'));
  await open();
  await put([1, 5, 9], 1);
  await put([2, 6], 5);
});

afterEach(async () => {
  await store.close();
  await rm(directory, { recursive: true });
});

it('walks through the index once, and then follows puts and deletions, also over a restart', async () => {
  expect(await walksFor(5)).toBe(true);
  await put([1, 3], 7);
  await put([2], 6);
  await store.delete(numberedShard(6));
  expect(await walksFor(5)).toBe(false);
  await store.close();
  await open();
  await put([4], 900);
  expect(await walksFor(5)).toBe(false);
  expect(await listedKeys()).toBe(4);
});

it('forgets periods that are no longer asked for, and walks if they are again', async () => {
  await walksFor(1);
  expect(await walksFor(5)).toBe(false);
  expect(await listedKeys()).toBe(2);
  expect([await walksFor(1), await walksFor(1)]).toEqual([true, false]);
});

it('lists what a crash left only in the log', async () => {
  await walksFor(5);
  await store.checkpoint();
  await put([3], 6);
  storage.write = () => Promise.resolve();
  await store.close();
  await open();
  expect(store.recovery.replay).toMatchObject({ rebuilt: false, records: 2 });
  expect(await walksFor(5)).toBe(false);
});

it('does not trust the list after an earlier version has written the index', async () => {
  await walksFor(5);
  await store.checkpoint();
  const write = storage.write.bind(storage);
  storage.write = (operations) =>
    write(
      operations
        .filter(({ key }) => key[0] !== 'r'.charCodeAt(0))
        .map(({ key, value }) =>
          key.length === 1
            ? { key, value: sealValue(key, unsealValue(key, value!)!.subarray(0, 72)) }
            : { key, value },
        ),
    );
  await put([3, 6], 6);
  await store.delete(numberedShard(2));
  await store.close();
  await open();
  expect([await walksFor(5), await walksFor(5)]).toEqual([true, false]);
});

it('does not trust the list after the index was rebuilt', async () => {
  await walksFor(5);
  await store.close();
  await rm(join(directory, 'index'), { recursive: true });
  await open();
  expect([await walksFor(5), await walksFor(5)]).toEqual([true, false]);
});

it('merges periods over several pages, and trusts no walk that has left a gap', async () => {
  await put(numbersFrom(100, 2600), 6);
  await put(numbersFrom(2700, 2600), 5);
  await store.scanRecent({ since: epochOf(5) });
  await store.scanRecent({ since: epochOf(5), startAfter: numberedShard(5290) });
  expect([await walksFor(5), await walksFor(5)]).toEqual([true, false]);
});
