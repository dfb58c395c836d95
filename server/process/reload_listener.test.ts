import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { Identity } from '../certificates/identity.ts';
import { reloadListener } from './reload_listener.ts';

const identity = (cert: string): Identity => ({ cert, key: 'key', ca: 'ca', expiresAtMs: 0, periods: [] });

/** Returns the reload function of a listener, which uses what `files.cert` says. */
function listener(
  position: number,
  files: { cert: string; callMs?: number },
  used: string[],
): () => Promise<void> {
  let reload: (() => Promise<void>) | undefined;
  reloadListener(
    { onReload: (_name, add) => (reload = add), fatal: () => undefined },
    {
      name: 'node',
      current: identity('old'),
      read: async () => identity(files.cert),
      use: async ({ cert }) => void used.push(`${position}: ${cert}`),
      position,
      longestCallMs: () => files.callMs ?? 0,
    },
  );
  return reload!;
}

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test('a listener keeps its connections when only other files have changed', async () => {
  const used: string[] = [];
  await listener(0, { cert: 'old' }, used)();
  expect(used).toEqual([]);
});

test('listeners that get the signal at once take new certificates one after the other', async () => {
  const used: string[] = [];
  const files = { cert: 'new' };
  const all = [0, 1, 2].map((position) => listener(position, files, used)());
  await vi.advanceTimersByTimeAsync(1000);
  expect(used).toEqual(['0: new']);
  await vi.advanceTimersByTimeAsync(5000);
  expect(used).toEqual(['0: new', '1: new']);
  await vi.advanceTimersByTimeAsync(5000);
  await Promise.all(all);
  expect(used).toEqual(['0: new', '1: new', '2: new']);
});

test('a listener lets its turns pass while a long upload runs, but not for ever', async () => {
  const used: string[] = [];
  const ending = { cert: 'new', callMs: 6000 };
  const all = [listener(1, ending, used)(), listener(2, { cert: 'new', callMs: 6000 }, used)()];
  await vi.advanceTimersByTimeAsync(100_000);
  expect(used).toEqual([]);
  ending.callMs = 100;
  await vi.advanceTimersByTimeAsync(25_000);
  expect(used).toEqual(['1: new']);
  await vi.advanceTimersByTimeAsync(3_600_000);
  await Promise.all(all);
  expect(used).toEqual(['1: new', '2: new']);
});
