import { randomBytes } from 'node:crypto';
import { expect, onTestFinished, test, vi } from 'vitest';
import { encodeLocator } from '../../backend/distributed/locator.ts';
import { repairOperation } from '../../backend/distributed/transfer/repair_rows.ts';
import { MemoryState } from '../../backend/testing/memory_state.ts';
import { placementReader } from './stored_placements.ts';

test('the count of a backlog is kept, but hides neither worse news nor its own end', async () => {
  let nowMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 100));
  onTestFinished(() => clock.mockRestore());
  const state = new MemoryState();
  const queue = async (count: number, missing: number[]) => {
    const shape = {
      sizeBytes: 300,
      data: 2,
      parity: 2,
      blockSizeBytes: 4096,
      layout: 0,
      placement: [0, 1, 2, 3],
    };
    const operations = Array.from({ length: count }, () => {
      const content = { ...shape, contentId: randomBytes(32) };
      return repairOperation(content, { locator: encodeLocator(content), missing });
    });
    await state.batch({ conditions: [], operations });
    return operations.map(({ key }) => key);
  };
  const read = placementReader({ state, nodes: () => [] });
  const keys = await queue(500, [0]);
  const first = await read();
  expect(first.lessProtected).toBe(500);
  await state.delete('state', keys.pop()!);
  expect(await read()).toBe(first);
  nowMs += 60_000;
  expect((await read()).lessProtected).toBe(499);

  keys.push(...(await queue(1, [0, 1])));
  expect((await read()).short[0]?.missing).toEqual([0, 1]);
  const down = [{ id: 3, host: 'h', port: 1, weight: 1, membership: 'active', state: 'down' } as const];
  expect((await read(down)).short[0]?.missing).toEqual([0, 1, 3]);
  for (const key of keys) await state.delete('state', key);
  expect((await read(down)).lessProtected).toBe(0);
});
