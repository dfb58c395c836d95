import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { join } from 'node:path';
import { DistributedState } from '../../../backend/distributed/distributed_state.ts';
import { openEngine } from '../../../backend/engine/engine.ts';
import { ARN_PREFIX } from '../../../backend/engine/rows/row_keys.ts';
import { FileDataStore } from '../../../backend/filesystem/file_data_store.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import type { Batch, Condition, Operation, WriteOptions } from '../../../s3db/database.ts';
import { formatRequestId, mintRequestId } from '../../../s3db/request_id.ts';
import { confirmTime } from '../../../s3db/time/confirmed_time.ts';
import { PostgresServer } from '../../harness/postgres_server.ts';
import { backendContract } from '../../contract/backend.ts';
import { globalStateContract } from '../../contract/global_state.ts';
import { creation, isolations, openDatabase } from './support.ts';

const server = await PostgresServer.create();
afterAll(() => server.remove());

/** Checks what the guards of conditions on prefixes rely on: no batch fills an empty bucket without a condition on it. */
class GuardedState extends DistributedState {
  override async batch(batch: Batch, options?: WriteOptions): Promise<void> {
    const isInBucket = (row: Operation | Condition) =>
      'key' in row &&
      (['versions', 'multipart'].includes(row.table) ||
        Buffer.from(row.key).toString().startsWith(ARN_PREFIX));
    if (batch.operations.some((row) => row.type === 'put' && isInBucket(row))) {
      expect(
        batch.conditions.some((row) => row.table === 'buckets' || ('equals' in row && isInBucket(row))),
      ).toBe(true);
    }
    return super.batch(batch, options);
  }
}

backendContract('the engine on PostgreSQL', async () => {
  const state = new GuardedState(await openDatabase((await server.createDatabase()).url));
  const data = await FileDataStore.open(join(server.directory, 'content'));
  const backend = await openEngine({
    type: 'distributed',
    state,
    data,
    region: 'ap-southeast-2',
    logger: quietLogger,
    gcDelayMs: 60_000,
  });
  return { backend, close: () => backend.close() };
});

describe.each(isolations)('with $name', ({ dialectOf }) => {
  globalStateContract('PostgreSQL', async () => {
    const state = new DistributedState(
      await openDatabase((await server.createDatabase()).url, { dialectOf }),
    );
    return { state, close: () => state.close() };
  });

  /** Both create the tables at the same time. */
  async function twoGateways() {
    const { url } = await server.createDatabase();
    const both = await Promise.all([openDatabase(url, { dialectOf }), openDatabase(url, { dialectOf })]);
    for (const database of both) onTestFinished(() => database.close());
    return both;
  }

  async function outcomes(writes: readonly Promise<unknown>[]): Promise<string[]> {
    const results = await Promise.allSettled(writes);
    return results.map((one) => (one.status === 'fulfilled' ? 'applied' : (one.reason as Error).name)).sort();
  }

  test('a confirmed time reaches the other gateway, and both go on writing', async () => {
    const [one, other] = await twoGateways();
    const timeMs = one.timeMs() + 864_000_000;
    await one.batch({ conditions: [], operations: [confirmTime(timeMs)] });
    await expect.poll(() => other.timeMs(), { timeout: 60_000 }).toBeGreaterThanOrEqual(timeMs);
    expect(await outcomes([one.batch(creation('a')), other.batch(creation('b'))])).toEqual([
      'applied',
      'applied',
    ]);
  });

  test('of two gateways that race, exactly one wins', async () => {
    const [one, other] = await twoGateways();
    const oneWinner = ['ConditionFailedError', 'applied'];
    for (let race = 0; race < 60; race++) {
      const name = `race ${race}.`;
      // Some batches have so many rows that they lock their table.
      const more = Array.from(
        { length: race % 10 === 0 ? 300 : 0 },
        (_, n) => creation(`more ${n}`).operations,
      ).flat();
      const large = { ...creation(name), operations: [...creation(name).operations, ...more] };
      expect(await outcomes([one.batch(large), other.batch(creation(name))])).toEqual(oneWinner);

      const guard = { table: 'objects', key: Buffer.from(name) };
      const empty = { table: 'versions', prefix: guard.key, empty: true } as const;
      const emptying = one.batch({
        conditions: [race % 2 === 0 ? empty : { ...empty, guard }],
        operations: [{ type: 'delete', ...guard }],
      });
      const filling = other.batch({
        conditions: [{ ...guard, exists: true }],
        operations: [{ type: 'put', table: 'versions', key: guard.key, value: guard.key }],
      });
      expect(await outcomes([emptying, filling])).toEqual(oneWinner);
    }
  });

  test('a batch with a request ID is applied once, through whichever gateway', async () => {
    const [one, other] = await twoGateways();
    const idAt = (ms: number) => ({ requestId: formatRequestId(mintRequestId(ms)) });
    const id = idAt(one.timeMs());
    expect(await outcomes([one, one, other].map((database) => database.batch(creation('a'), id)))).toEqual([
      'applied',
      'applied',
      'applied',
    ]);
    await expect(other.batch(creation('b'), id)).rejects.toThrow('used for another batch');
    await expect(other.batch(creation('b'), idAt(one.timeMs() - 3_600_000))).rejects.toThrow('too far');
    expect(await one.get('objects', Buffer.from('b'))).toBeUndefined();
  });
});

test.each([undefined, '/'])('a page ends after 4 MiB (delimiter %s)', async (delimiter) => {
  const database = await openDatabase((await server.createDatabase()).url);
  onTestFinished(() => database.close());
  for (const name of 'abcdef') await database.batch(creation(name, Buffer.alloc(1 << 20)));
  const page = await database.scan({
    table: 'objects',
    prefix: Buffer.of(),
    delimiter: Buffer.from(delimiter ?? ''),
    limit: 100,
  });
  expect([page.items.length, page.truncated, Buffer.from(page.next ?? []).toString()]).toEqual([
    4,
    true,
    'd',
  ]);
});
