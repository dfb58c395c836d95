import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { LocalState } from './local_state.ts';

const hourMs = 3_600_000;
const yearMs = 365 * 24 * hourMs;
const startMs = Date.UTC(2027, 0, 1);
const key = Buffer.from('k');

describe('the time of a LocalState', () => {
  let directory: string;
  let wallMs: number;
  let monotonicMs: number;
  let state: LocalState;
  const open = async (): Promise<void> => {
    state = await LocalState.open(directory, {
      clocks: { wall: () => wallMs, monotonic: () => monotonicMs },
    });
  };
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 's3d-time-'));
    wallMs = startMs;
    monotonicMs = 0;
    await open();
  });
  afterEach(async () => {
    await state.close();
    await rm(directory, { recursive: true });
  });

  async function pass(ms: number): Promise<void> {
    wallMs += ms;
    monotonicMs += ms;
    await state.set('objects', key, key);
  }

  it.each([9 * yearMs, -40 * yearMs])(
    'does not step by %d ms with the clock, neither while it runs nor at a start',
    async (byMs) => {
      expect(state.timeMs()).toBe(startMs);
      await pass(hourMs);
      wallMs += byMs;
      await pass(hourMs);
      const gainMs = byMs > 0 ? hourMs / 32 : 0;
      expect(state.timeMs()).toBe(startMs + 2 * hourMs + gainMs);
      await state.close();
      wallMs += byMs;
      monotonicMs = 5;
      await open();
      expect(state.timeMs()).toBe(startMs + 2 * hourMs + gainMs);
    },
  );

  it('is kept every half minute, and loses no more than that in a crash', async () => {
    await pass(1000);
    await pass(10_000);
    await state.close();
    await open();
    expect(state.timeMs()).toBe(startMs + 1000);
    await pass(1);
    await pass(29_000);
    await pass(1000);
    await state.close();
    await open();
    expect(state.timeMs()).toBeGreaterThanOrEqual(startMs + 1000 + 30_000);
  });
});
