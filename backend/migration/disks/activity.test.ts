import { expect, test, vi } from 'vitest';
import { isHanging, unlessLost, unlessOverdue } from './activity.ts';

test('a disk that hangs counts as lost, and gets no call until it has answered', async () => {
  const stuck = Promise.withResolvers<string>();
  const call = vi.fn(() => stuck.promise);
  expect(await unlessLost('/stuck', call, 1)).toBeUndefined();
  expect(await unlessLost('/stuck', call)).toBeUndefined();
  expect(call).toHaveBeenCalledOnce();
  expect(await unlessLost('/other', async () => 'answer')).toBe('answer');

  stuck.resolve('late');
  await expect.poll(() => isHanging('/stuck')).toBe(false);
  expect(await unlessLost('/stuck', call)).toBe('late');
});

test('a change that is overdue fails, and its disk counts as hanging until it ends', async () => {
  const stuck = Promise.withResolvers<string>();
  await expect(unlessOverdue('/frozen', stuck.promise, 1)).rejects.toThrow('has not answered');
  expect(isHanging('/frozen')).toBe(true);
  stuck.resolve('late');
  await expect.poll(() => isHanging('/frozen')).toBe(false);
});
