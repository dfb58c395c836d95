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

test('the only voter is still asked after it was late, because no other replica can answer without it', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const silence = () => new Promise(() => undefined);
  const key = Uint8Array.of(1);
  const get = vi.fn().mockImplementationOnce(silence).mockResolvedValue(key);
  const batch = vi.fn().mockResolvedValue({ index: 7 });
  const ofLearner = vi.fn(silence);
  const near = { get, batch, newRequestId: async () => 'id' } as unknown as NearReplica;
  const database = new NearDatabase({
    near: () => near,
    others: { get: ofLearner, batch: ofLearner } as unknown as Database,
    hasOtherVoters: () => false,
  });
  void database.get('state', key);
  await vi.advanceTimersByTimeAsync(400);
  // The learner may have become its successor.
  expect(ofLearner).toHaveBeenCalledOnce();
  const later = [database.get('state', key), database.batch({ conditions: [], operations: [] })];
  expect(ofLearner).toHaveBeenCalledOnce();
  expect(await Promise.all(later)).toEqual([key, { index: 7 }]);
});

test('a write reaches the only voter although its request ID came late', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const minting = Promise.withResolvers<string>();
  const batch = vi.fn().mockResolvedValue({ index: 7 });
  const ofLearner = vi.fn(() => new Promise(() => undefined));
  const near = { batch, newRequestId: () => minting.promise } as unknown as NearReplica;
  const database = new NearDatabase({
    near: () => near,
    others: { batch: ofLearner } as unknown as Database,
    hasOtherVoters: () => false,
  });
  const write = database.batch({ conditions: [], operations: [] });
  await vi.advanceTimersByTimeAsync(400);
  minting.resolve('id');
  await vi.advanceTimersByTimeAsync(0);
  for (const sent of [batch, ofLearner])
    expect(sent).toHaveBeenCalledExactlyOnceWith(
      expect.anything(),
      expect.objectContaining({ requestId: 'id' }),
    );
  expect(await write).toEqual({ index: 7 });
});
