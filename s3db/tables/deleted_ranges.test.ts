import { mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi, type MockInstance } from 'vitest';
import type { Operation } from '../database.ts';
import { applyBatches } from './batch_round.ts';
import { DeletedRanges } from './deleted_ranges.ts';
import { encodeKey, openBytesLevel, type BytesLevel } from './level_tables.ts';

let directory: string;
let level: BytesLevel;
let compact: MockInstance<BytesLevel['compact']>;
let ranges: DeletedRanges;
let nowMs: number;

const keyOf = (row: number): Buffer => Buffer.from(String(row).padStart(6, '0'));
const rows = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);
const always = async (): Promise<boolean> => true;
const rowOf = (key: Uint8Array): number => Number(Buffer.from(key.subarray(2)).toString());
const compacted = (): number[][] => compact.mock.calls.map((ends) => ends.map(rowOf));

async function write(operations: Operation[]): Promise<void> {
  const batch = { conditions: [], operations };
  await applyBatches(level, [batch], { sync: false });
  ranges.note(batch);
}
const put = (some: number[]): Promise<void> =>
  write(some.map((row) => ({ type: 'put', table: 't', key: keyOf(row), value: keyOf(row) })));
const remove = (some: number[]): Promise<void> =>
  write(some.map((row) => ({ type: 'delete', table: 't', key: keyOf(row) })));

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 's3db-ranges-'));
  level = await openBytesLevel(directory);
  compact = vi.spyOn(level, 'compact');
  nowMs = 0;
  ranges = new DeletedRanges(() => nowMs);
});
afterEach(async () => {
  await level.close();
  await rm(directory, { recursive: true });
});

test('removes a deleted range from the files, and keeps the other rows', async () => {
  await put(rows(0, 5010));
  await remove(rows(0, 5000));
  await ranges.compact(level, always);
  expect(await level.keys().all()).toEqual(
    rows(5000, 5010).map((row) => Buffer.from(encodeKey('t', keyOf(row)))),
  );
  const files = (await readdir(directory)).filter((name) => /\.(?:ldb|log)$/.test(name));
  const sizes = await Promise.all(files.map(async (name) => (await stat(join(directory, name))).size));
  expect(sizes.reduce((sum, size) => sum + size)).toBeLessThan(2000);
});

test('does not rewrite the rows between two ranges', async () => {
  await put(rows(0, 7100));
  await remove([...rows(0, 3050), ...rows(4050, 7100)]);
  await ranges.compact(level, always);
  expect(compacted()).toEqual([
    [60, 3049],
    [4110, 7099],
  ]);
});

test('leaves scattered deletions alone', async () => {
  await put(rows(0, 9000));
  await remove(rows(0, 3000).map((row) => 3 * row));
  await ranges.compact(level, always);
  expect(compacted()).toEqual([]);
});

test('follows a queue that grows slowly among other deletions', async () => {
  await put(rows(10_000, 22_000));
  for (const round of [0, 1]) {
    expect(compacted()).toEqual([]);
    await remove(rows(round * 1220, (round + 1) * 1220));
    await remove(rows(round * 1220, (round + 1) * 1220).map((row) => 10_000 + 4 * row));
    await ranges.compact(level, always);
  }
  expect(compacted()).toEqual([[60, 2439]]);
});

test('waits for room on the disk, and pauses ten times as long as it has worked', async () => {
  compact.mockImplementation(async () => void (nowMs += 100));
  await remove(rows(0, 2000));
  await ranges.compact(level, async () => false);
  expect(compact).toHaveBeenCalledTimes(0);
  await ranges.compact(level, always);
  await remove(rows(2000, 4000));
  nowMs = 1099;
  await ranges.compact(level, always);
  expect(compact).toHaveBeenCalledTimes(1);
  nowMs = 1100;
  await ranges.compact(level, always);
  expect(compact).toHaveBeenCalledTimes(2);
});
