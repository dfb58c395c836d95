import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { GatheredReads } from './gathered_reads.ts';

const row = (number: number, table = 't') => ({ table, key: Uint8Array.of(number) });

function open(answered?: Promise<unknown>) {
  const calls: number[] = [];
  const reads = new GatheredReads(async (rows) => {
    calls.push(rows.length);
    await answered;
    return rows.map(({ key }) => key);
  });
  return { reads, calls };
}

it('reads each row of one turn once, in calls of limited size', async () => {
  const { reads, calls } = open();
  const rows = [row(0), row(0, 'u'), ...Array.from({ length: 200 }, (_, i) => row(i))];
  expect(await Promise.all(rows.map((one) => reads.get(one, {})))).toEqual(rows.map(({ key }) => key));
  expect(calls).toEqual([128, 73]);
});

it('never answers a linearizable read by a stale one, or by one that has begun before', async () => {
  const answered = Promise.withResolvers();
  const { reads, calls } = open(answered.promise);
  const all = [reads.get(row(1), { consistency: 'stale' }), reads.get(row(1), {})];
  await setImmediate();
  all.push(reads.get(row(1), {}));
  answered.resolve(undefined);
  await Promise.all(all);
  expect(calls).toEqual([1, 1, 1]);
});

it('gives the error of a call to all its readers', async () => {
  const reads = new GatheredReads(() => Promise.reject(new Error('no leader')));
  await Promise.all([1, 2].map((i) => expect(reads.get(row(i), {})).rejects.toThrow('no leader')));
});
