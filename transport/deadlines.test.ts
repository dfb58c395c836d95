import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Deadlines, type Due } from './deadlines.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

it('ends each operation at its own deadline, also one that came later or has made progress', () => {
  const deadlines = new Deadlines();
  const startMs = performance.now();
  const ended: number[] = [];
  const add = (ms: number): Due => {
    const due = { dueMs: startMs + ms, onDue: () => void ended.push(performance.now() - startMs) };
    deadlines.add(due);
    return due;
  };
  add(200_000);
  add(1000).dueMs += 4000;
  add(300);
  deadlines.delete(add(100));
  vi.runAllTimers();
  expect(ended).toEqual([300, 5000, 200_000]);
});

it('does not wake up before the first deadline', () => {
  const dueMs = performance.now() + 10_000;
  new Deadlines().add({ dueMs, onDue: () => undefined });
  vi.advanceTimersToNextTimer();
  expect(performance.now()).toBe(dueMs);
});
