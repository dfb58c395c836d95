import { randomBytes } from 'node:crypto';
import { expect, test, vi } from 'vitest';
import { putRow } from '../state/state_rows.ts';
import { MemoryState } from '../testing/memory_state.ts';
import { QueueOrder } from './queue_order.ts';
import { timeOfQueueKey } from './queue_rows.ts';

test('an event comes after those that wait, also in the same millisecond and from a gateway whose clock is behind', async () => {
  const state = new MemoryState();
  const gateways = [5000, 1000, 5000].map(
    (nowMs) => new QueueOrder({ state, clock: () => nowMs, randomBytes }),
  );
  const keys: Uint8Array[] = [];
  // The first gateway writes more than a page.
  for (const at of [...Array<number>(300).fill(0), 1, 2, 1, 0, 2, 2, 1]) {
    keys.push(await gateways[at]!.nextKey('hook'));
    await state.batch({ conditions: [], operations: [putRow(keys.at(-1)!, Buffer.of(0))] });
  }
  expect(keys.toSorted((a, b) => Buffer.compare(a, b))).toEqual(keys);
  expect(new Set(keys.map(timeOfQueueKey))).toEqual(new Set([5000]));
});

test('callers share a read of the queue, but not one that began before their call', async () => {
  const state = new MemoryState();
  const slow = Promise.withResolvers<undefined>();
  const scan = vi.fn(async (request: Parameters<MemoryState['scan']>[0]) => {
    const page = await state.scan(request);
    await slow.promise;
    return page;
  });
  const order = new QueueOrder({ state: { scan }, clock: () => 1000, randomBytes });
  const early = order.nextKey('hook');
  const other = await new QueueOrder({ state, clock: () => 5000, randomBytes }).nextKey('hook');
  await state.batch({ conditions: [], operations: [putRow(other, Buffer.of(0))] });
  const late = Promise.all([order.nextKey('hook'), order.nextKey('hook')]);
  slow.resolve(undefined);
  expect([await early, ...(await late)].map(timeOfQueueKey)).toEqual([1000, 5000, 5000]);
  expect(scan).toHaveBeenCalledTimes(2);
});
