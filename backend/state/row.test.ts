import { encode } from 'cborg';
import { describe, expect, test, vi } from 'vitest';
import { CorruptRecordError, encodeRecord } from '../../base/bytes/cbor_record.ts';
import { essential } from '../../s3db/database.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { MemoryState } from '../testing/memory_state.ts';
import { arrayOf, integer, oneOf, optional, text } from './fields.ts';
import { defineRow } from './row.ts';

const fields = { count: integer, words: arrayOf(oneOf(['a', 'b'])), note: optional(text) };
const maps = defineRow({ key: 'job/request/', kind: 'test', version: 2, fields });
const lists = defineRow({ key: 'job/request/', kind: 'test', version: 2, format: 'list', fields });
const row = maps.at('x');
const value = { count: 1, words: [], note: undefined };

describe('decoding', () => {
  test('reads older versions, and ignores unknown fields', () => {
    expect(maps.decode(encodeRecord(1, { count: 1, words: [], later: true }))).toEqual(value);
    expect(lists.decode(encode([1, 1, [], 'n', true]))).toEqual({ ...value, note: 'n' });
  });

  test.each([
    ['has version 3', maps, encodeRecord(3, value)],
    ['has version none', maps, new Uint8Array()],
    ['is not CBOR', maps, Uint8Array.of(1, 0xa1)],
    ['is not a map', maps, Uint8Array.of(1, 0x80)],
    ['lacks count', maps, encodeRecord(1, { words: [] })],
    ['has a wrong count', maps, encodeRecord(1, { ...value, count: 0.5 })],
    ['has a wrong words', maps, encodeRecord(1, { ...value, words: ['c'] })],
    ['has a wrong note', maps, encodeRecord(1, { ...value, note: null })],
    ['has the unknown version 3', lists, encode([3, 1, []])],
    ['is damaged', lists, encode([2, 1])],
  ])('refuses a row that %s', (problem, declared, bytes) => {
    expect(() => declared.decode(bytes)).toThrow(`test row ${problem}`);
    expect(() => declared.decode(bytes)).toThrow(CorruptRecordError);
  });
});

test('a scan yields the rows under its prefix, page by page', async () => {
  const state = new MemoryState();
  for (const [count, name] of ['x1', 'x2', 'x3', 'y'].entries())
    await maps.at(name).write(state, { ...value, count });
  const found = await Array.fromAsync(row.scan(state, { pageRows: 2 }));
  expect(found.map((one) => one.row.count)).toEqual([0, 1, 2]);
});

test('a row is replaced only if it is unchanged or still absent', async () => {
  const state = new MemoryState();
  expect(await row.replace(state, { from: undefined, to: value })).toBe(true);
  expect(await row.replace(state, { from: undefined, to: value })).toBe(false);
  const from = await row.find(state);
  expect(await row.replace(state, { from, to: { ...value, count: 2 } })).toBe(true);
  expect(await row.replace(state, { from, to: { ...value, count: 3 } })).toBe(false);
  expect((await row.read(state))?.count).toBe(2);
});

describe('an update', () => {
  const change = (before: { count: number } | undefined) => ({ ...value, count: (before?.count ?? 0) + 1 });

  test('loses no change of another writer, and gives up after its attempts', async () => {
    const state = new MemoryState();
    const race = (attempts: number) =>
      Promise.all([1, 2, 3].map(() => row.update(state, { change, attempts })));
    expect(await race(3)).toEqual([true, true, true]);
    expect(await race(1)).toEqual([true, false, false]);
    expect((await row.read(state))?.count).toBe(4);
  });

  test('writes nothing without a change', async () => {
    const state = new MemoryState();
    const batch = vi.spyOn(state, 'batch');
    expect(await row.update(state, { change: () => undefined, attempts: 1 })).toBe(true);
    expect(batch).not.toHaveBeenCalled();
  });

  test('is essential only if its caller says so', async () => {
    const state = new MemoryState();
    state.isNearlyFull = true;
    await expect(row.update(state, { change, attempts: 2 })).rejects.toThrow(UnavailableError);
    expect(await row.update(state, { change, attempts: 2, conditions: [essential] })).toBe(true);
  });
});
