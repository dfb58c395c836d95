import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { mapConcurrently } from './concurrently.ts';

it('keeps the order of the items, and the limit', async () => {
  let running = 0;
  let most = 0;
  const results = await mapConcurrently([3, 1, 2, 1], 2, async (turns) => {
    most = Math.max(most, ++running);
    for (let turn = 0; turn < turns; turn += 1) await nextTurn();
    running -= 1;
    return -turns;
  });
  expect([results, most]).toEqual([[-3, -1, -2, -1], 2]);
});

it('begins nothing after a failure, and waits for what runs', async () => {
  const ended: number[] = [];
  const mapping = mapConcurrently([1, 2, 3], 2, async (item) => {
    if (item === 1) throw new Error('first');
    await nextTurn();
    ended.push(item);
  });
  await expect(mapping).rejects.toThrow('first');
  expect(ended).toEqual([2]);
});
