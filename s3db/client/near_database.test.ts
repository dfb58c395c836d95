import { expect, onTestFinished, test, vi } from 'vitest';
import type { Database, ReadOptions } from '../database.ts';
import { GatheredReads, type RowName } from '../gathered_reads.ts';
import { NearDatabase, type NearReplica } from './near_database.ts';

test('late reads reach the other replicas together, not as a call each', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  let readings = 0;
  // Unequal steps give each read another time that is left.
  const now = vi.spyOn(performance, 'now').mockImplementation(() => (readings += 1) ** 2 / 10_000);
  onTestFinished(() => {
    now.mockRestore();
    vi.useRealTimers();
  });
  const readMany = vi.fn(async (rows: readonly RowName[]) => rows.map(({ key }) => key));
  const reads = new GatheredReads(readMany);
  const get = (table: string, key: Uint8Array, options: ReadOptions) => reads.get({ table, key }, options);
  const near = { get: () => new Promise(() => undefined) } as unknown as NearReplica;
  const database = new NearDatabase({ near: () => near, others: { get } as Database });
  const keys = Array.from({ length: 100 }, (_, key) => Uint8Array.of(key));
  const values = Promise.all(keys.map((key) => database.get('state', key)));
  vi.advanceTimersByTime(400);
  expect(await values).toEqual(keys);
  expect(readMany).toHaveBeenCalledOnce();
});
