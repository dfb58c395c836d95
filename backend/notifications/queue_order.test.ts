import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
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
