import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { releaseIdleMemory } from './idle_memory.ts';

const mib = 1024 * 1024;
const minuteMs = 60_000;
let heapBytes = 0;
/** CPU time that the process uses in each millisecond. */
let load = 0;
let collections = 0;
let stop: () => void;

beforeEach(() => {
  vi.useFakeTimers();
  heapBytes = 60 * mib;
  load = 0.005;
  collections = 0;
  let cpuMs = 0;
  let lastMs = performance.now();
  const collect = (): void => {
    collections++;
    heapBytes = 25 * mib;
  };
  stop = releaseIdleMemory(collect, {
    cpuMs: () => {
      cpuMs += load * (performance.now() - lastMs);
      lastMs = performance.now();
      return cpuMs;
    },
    heapBytes: () => heapBytes,
  });
});
afterEach(() => {
  stop();
  vi.useRealTimers();
});

it('releases memory once when the process is idle, and again after a time of load', () => {
  vi.advanceTimersByTime(10 * minuteMs);
  expect(collections).toBe(1);
  load = 0.5;
  heapBytes = 200 * mib;
  vi.advanceTimersByTime(10 * minuteMs);
  expect(collections).toBe(1);
  load = 0.005;
  vi.advanceTimersByTime(minuteMs);
  expect(collections).toBe(2);
});
