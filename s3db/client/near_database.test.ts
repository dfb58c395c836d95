import { afterEach, expect, it, vi } from 'vitest';
import type { Database } from '../database.ts';
import { ConditionFailedError, StorageFullError, UnavailableError, UnknownOutcomeError } from '../errors.ts';
import { until } from '../testing/driver_cluster.ts';
import { TestCluster } from '../testing/test_cluster.ts';
import { NearDatabase } from './near_database.ts';

const key = Buffer.from('key');
const put = (value: string) => ({
  conditions: [],
  operations: [{ type: 'put', table: 't', key, value: Buffer.from(value) } as const],
});

let cluster: TestCluster;
afterEach(() => cluster.close());

it('uses the other replicas while the near one has no leader', async () => {
  cluster = await TestCluster.start({ size: 3 });
  const near = cluster.servers.get(1)!;
  const own = near.database();
  const asked = vi.spyOn(own, 'batch');
  let isConnected = true;
  const database = new NearDatabase({
    near: own,
    isHealthy: () => isConnected && near.healthy,
    others: cluster.laneClient([2, 3]),
  });
  await database.batch(put('1'));
  isConnected = false;
  await cluster.stopServer(1);
  await until('the others have a leader', () => cluster.servers.get(2)!.healthy);
  asked.mockClear();
  await database.batch(put('2'));
  expect(Buffer.from((await database.get('t', key))!).toString()).toBe('2');
  // Its answer would come only with the deadline.
  expect(asked).not.toHaveBeenCalled();
  await database.close();
});

it('repeats elsewhere only what was certainly not applied', async () => {
  cluster = await TestCluster.start({ size: 1 });
  const others = cluster.laneClient([1]);
  const failing = (error: Error): Database => ({
    get: () => Promise.reject(error),
    scan: () => Promise.reject(error),
    batch: () => Promise.reject(error),
    timeMs: () => undefined,
    close: () => Promise.resolve(),
  });
  const open = (error: Error): NearDatabase =>
    new NearDatabase({ near: failing(error), isHealthy: () => true, others });
  expect((await open(new UnavailableError('no leader')).batch(put('1'))).index).toBeGreaterThan(0);
  for (const error of [
    new UnknownOutcomeError('no answer'),
    new ConditionFailedError(0),
    new StorageFullError('full'),
  ]) {
    await expect(open(error).batch(put('2'))).rejects.toBe(error);
  }
  expect(Buffer.from((await others.get('t', key))!).toString()).toBe('1');
  await others.close();
});
