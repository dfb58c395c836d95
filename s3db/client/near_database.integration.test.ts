import { afterEach, expect, it, vi } from 'vitest';
import { ReplicaFailedError } from '../driver/driver_errors.ts';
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
    near: () => (isConnected && near.healthy ? own : undefined),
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

it('repeats a write elsewhere under the same request ID, unless it was refused', async () => {
  cluster = await TestCluster.start({ size: 1 });
  const others = cluster.laneClient([1]);
  const own = cluster.servers.get(1)!.database();
  const realBatch = own.batch.bind(own);
  const batch = vi.spyOn(own, 'batch');
  const open = (): NearDatabase => new NearDatabase({ near: () => own, others });
  for (const error of [
    new UnavailableError('no leader'),
    new ReplicaFailedError('the disk has failed'),
    new Error('IO error'),
  ]) {
    batch.mockRejectedValueOnce(error);
    expect((await open().batch(put('1'))).index).toBeGreaterThan(0);
  }
  for (const error of [new ConditionFailedError(0), new StorageFullError('full')]) {
    batch.mockRejectedValueOnce(error);
    await expect(open().batch(put('2'))).rejects.toBe(error);
  }
  expect(Buffer.from((await others.get('t', key))!).toString()).toBe('1');

  batch.mockImplementationOnce(async (...args) => {
    await realBatch(...args);
    throw new UnknownOutcomeError('no answer');
  });
  // Applied a second time, this batch would fail its condition.
  await open().batch({ ...put('3'), conditions: [{ table: 't', key, equals: Buffer.from('1') }] });
  expect(Buffer.from((await others.get('t', key))!).toString()).toBe('3');
  await others.close();
});

it('does not call a write unapplied that the near replica may have applied', async () => {
  cluster = await TestCluster.start({ size: 1 });
  const others = cluster.laneClient([1]);
  const own = cluster.servers.get(1)!.database();
  vi.spyOn(own, 'batch').mockRejectedValue(new UnknownOutcomeError('no answer'));
  vi.spyOn(others, 'batch').mockRejectedValue(new UnavailableError('no leader'));
  await expect(new NearDatabase({ near: () => own, others }).batch(put('1'))).rejects.toThrow(
    UnknownOutcomeError,
  );
  await others.close();
});

it('goes on without a near replica that hangs, and does not ask it again meanwhile', async () => {
  cluster = await TestCluster.start({ size: 1 });
  const others = cluster.laneClient([1]);
  await others.batch(put('1'));
  const own = cluster.servers.get(1)!.database();
  const get = vi.spyOn(own, 'get').mockReturnValue(new Promise(() => undefined));
  const database = new NearDatabase({ near: () => own, others });
  for (const _ of [1, 2, 3]) {
    expect(Buffer.from((await database.get('t', key, { deadlineMs: 60_000 }))!).toString()).toBe('1');
  }
  expect(get).toHaveBeenCalledOnce();
  await others.close();
});
