import { expect, test, vi } from 'vitest';
import { StopNotice } from './stop_notice.ts';

const nothing = (): Promise<readonly string[]> => Promise.resolve([]);

test('a load balancer sees the end before connections are refused', async () => {
  const notice = new StopNotice();
  expect(await notice.obstacles(nothing)).toEqual([]);
  let isOver = false;
  const announced = notice.announce().then(() => (isOver = true));
  await Promise.resolve();
  expect(isOver).toBe(false);
  expect(await notice.obstacles(nothing)).toEqual(['this process is stopping']);
  await announced;
});

test('without health checks, the process stops at once', async () => {
  // No timer fires here, so the end must not wait for one.
  vi.useFakeTimers();
  try {
    await new StopNotice().announce();
  } finally {
    vi.useRealTimers();
  }
});
