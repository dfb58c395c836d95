import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { collectYoungBuffers } from './buffer_collection.ts';

const mib = 1024 * 1024;
let externalBytes = 0;
let looks = 0;
let collections = 0;
let stop: () => void;

beforeEach(() => {
  vi.useFakeTimers();
  externalBytes = 10 * mib;
  looks = 0;
  collections = 0;
  const collect = (): void => {
    collections++;
    externalBytes = 10 * mib;
  };
  stop = collectYoungBuffers(collect, () => {
    looks++;
    return externalBytes;
  });
});
afterEach(() => {
  stop();
  vi.useRealTimers();
});

it('hardly wakes an idle process', () => {
  vi.advanceTimersByTime(60_000);
  expect(looks).toBeLessThan(4 * 60);
  stop();
  expect(vi.getTimerCount()).toBe(0);
});

it('collects buffers soon after an idle process gets load', () => {
  vi.advanceTimersByTime(60_000);
  // 4 MiB in 10 ms.
  for (let ms = 0; ms < 1000; ms += 10) {
    externalBytes += 4 * mib;
    vi.advanceTimersByTime(10);
  }
  expect(collections).toBeGreaterThanOrEqual(8);
});
