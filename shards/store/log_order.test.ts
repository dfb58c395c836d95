import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { LogPoint } from '../../wal/append_log.ts';
import type { LogPage, NewShard } from '../shard_storage.ts';
import { ShardStore } from './shard_store.ts';

const start: LogPoint = { segment: 0, offset: 0 };
const all = Array.from({ length: 40 }, (_, index) => index);

let directory: string;
let store: ShardStore;
let shards: NewShard[];

function open(seeks: boolean): Promise<ShardStore> {
  const log = { seeks, segmentSizeBytes: 8192 };
  return ShardStore.open({ directory, stamp: { clusterId: 'c', nodeId: 1 }, flushIntervalMs: 0, log });
}

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3d-log-order-'));
  store = await open(true);
  const sizes = { sizeBytes: 1000, blockSizeBytes: 1000, epoch: 1n };
  shards = all.map((index) => ({ contentId: randomBytes(32), index, ...sizes, pieces: [randomBytes(1000)] }));
  for (const shard of shards) await store.background.putMany([shard]);
  // This waits for the summaries.
  await store.close();
  store = await open(true);
});

afterEach(async () => {
  await store.close();
  await rm(directory, { recursive: true });
});

async function pagesFrom(first: LogPoint | undefined): Promise<LogPage[]> {
  const pages: LogPage[] = [];
  for (let from = first; from !== undefined; from = pages.at(-1)?.next)
    pages.push((await store.background.scanLog({ from, limit: 9 }))!);
  return pages;
}

function indexesIn(pages: readonly LogPage[]): number[] {
  return pages.flatMap((page) => page.shards.map(({ index }) => index));
}

it('lists the shards in the order of writing, in pages, and estimates how many are left', async () => {
  const pages = await pagesFrom(start);
  expect(indexesIn(pages)).toEqual(all);
  expect(Buffer.from(pages[1]!.shards[0]!.contentId)).toEqual(shards[9]!.contentId);
  for (const [at, { shardsLeft }] of pages.entries())
    expect(Math.abs(shardsLeft - (40 - 9 * at))).toBeLessThan(3);
});

it('takes sealed segments from their summaries, and reads a segment whose summary is damaged', async () => {
  const pace = vi.spyOn(store.pace, 'repair');
  const bytesRead = async (): Promise<number> => {
    pace.mockClear();
    expect(indexesIn(await pagesFrom(start))).toEqual(all);
    return pace.mock.calls.reduce((sum, [{ bytes }]) => sum + bytes, 0);
  };
  expect(await bytesRead()).toBeLessThan(10_000);
  const names = await readdir(directory, { recursive: true });
  for (const name of names.filter((one) => one.endsWith('.sum'))) await writeFile(join(directory, name), 'x');
  expect(await bytesRead()).toBeGreaterThan(10_000);
});

it('goes on from a segment that compaction has removed, and finds what it has moved', async () => {
  const first = await store.background.scanLog({ from: start, limit: 2 });
  for (const shard of shards.slice(0, 6)) await store.delete(shard);
  expect(await store.compact()).toHaveLength(1);
  expect(indexesIn(await pagesFrom(first?.next)).sort((a, b) => a - b)).toEqual(all.slice(6));
});

it('takes a position between two records or past the end without harm', async () => {
  const segment = store.log.end.segment;
  expect(indexesIn(await pagesFrom({ segment, offset: 333 })).at(-1)).toBe(39);
  for (const from of [segment, segment + 5].map((id) => ({ segment: id, offset: 2 ** 31 })))
    expect(await pagesFrom(from)).toEqual([{ shards: [], next: undefined, shardsLeft: 0 }]);
  expect([store.failure, store.damagedCount]).toEqual([undefined, 0]);
});

it("lists nothing on a disk that doesn't seek", async () => {
  await store.close();
  store = await open(false);
  expect(await store.background.scanLog({ from: start, limit: 9 })).toBeUndefined();
});
