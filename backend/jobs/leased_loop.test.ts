import { randomBytes } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import { quietLogger } from '../../base/testing/quiet_logger.ts';
import { LeasedLoop, type LeasedLoopOptions } from './leased_loop.ts';
import { MemoryState } from '../testing/memory_state.ts';

/** Returns a loop whose runs end when the test says so, and the number of runs that have begun. */
function setUp(options: Partial<LeasedLoopOptions> = {}) {
  const clock = new ManualClock();
  const running: PromiseWithResolvers<boolean>[] = [];
  let begun = 0;
  const loop = new LeasedLoop({
    state: new MemoryState(),
    key: Buffer.from('repair-lease'),
    leaseMs: 900,
    holder: 'test',
    clock,
    logger: quietLogger,
    randomBytes,
    name: 'the test',
    turn: () => {
      begun += 1;
      const run = Promise.withResolvers<boolean>();
      running.push(run);
      return run.promise;
    },
    pauseMs: 100,
    failure: 'failed',
    ...options,
  });
  const begins = (count: number) => expect.poll(() => begun).toBe(count);
  return { loop, clock, running, begins };
}

describe('LeasedLoop', () => {
  it('does one run after the other, and one for all who asked meanwhile', async () => {
    const { loop, running, begins } = setUp();
    const first = loop.runNow();
    await begins(1);
    const asked = [loop.runNow(), loop.runNow(), loop.runNow()];
    running.shift()!.resolve(false);
    expect(await first).toBe(false);
    await begins(2);
    running.shift()!.resolve(true);
    expect(await Promise.all(asked)).toEqual([true, true, true]);
    await loop.close();
    await begins(2);
  });

  it('goes on after a run that failed, which only its caller hears of', async () => {
    const { loop, running, begins } = setUp();
    const failing = loop.runNow();
    await begins(1);
    const next = loop.runNow();
    running.shift()!.reject(new Error('broken'));
    await expect(failing).rejects.toThrow('broken');
    await begins(2);
    running.shift()!.resolve(true);
    expect(await next).toBe(true);
    await loop.close();
  });

  it('pauses by what the last run took, unless it is woken', async () => {
    const { loop, clock, running, begins } = setUp({ pauseMs: (runMs) => 10 * runMs });
    loop.start();
    await begins(1);
    await clock.advance(50);
    running.shift()!.resolve(true);
    await clock.advance(0);
    await clock.advance(499);
    await begins(1);
    await clock.advance(1);
    await begins(2);
    await clock.advance(50);
    running.shift()!.resolve(true);
    await clock.advance(1);
    loop.wake();
    await begins(3);
    running.shift()!.resolve(true);
    await loop.close();
  });

  it('starts no regular run before it is due, but one on request', async () => {
    const { loop, running, begins } = setUp({ dueInMs: async () => 1000 });
    loop.start();
    const asked = loop.runNow();
    await begins(1);
    running.shift()!.resolve(true);
    expect(await asked).toBe(true);
    await loop.close();
  });

  it('does nothing while another process holds the lease, or when it is closed', async () => {
    const state = new MemoryState();
    const one = setUp({ state });
    const other = setUp({ state, clock: one.clock });
    const run = one.loop.runNow();
    await one.begins(1);
    expect(await other.loop.runNow()).toBe(false);
    one.running.shift()!.resolve(true);
    await run;
    await one.loop.close();
    expect(await one.loop.runNow()).toBe(false);
    const taken = other.loop.runNow();
    await other.begins(1);
    other.running.shift()!.resolve(true);
    expect(await taken).toBe(true);
    await other.loop.close();
  });

  it('asks for a lease that another process holds as rarely as it is told to', async () => {
    const state = new MemoryState();
    const holder = setUp({ state });
    const run = holder.loop.runNow();
    await holder.begins(1);
    let reads = 0;
    const get = state.get.bind(state);
    state.get = (table, key) => {
      reads++;
      return get(table, key);
    };
    const other = setUp({ state, pauseMs: 10, heldElsewhereMs: 300 });
    other.loop.start();
    for (let ms = 0; ms < 800; ms += 10) await other.clock.advance(10);
    expect(reads).toBe(3);
    await other.begins(0);
    // The holder is gone. The lease ends 900 ms after its row was first seen.
    for (let ms = 0; ms < 200; ms += 10) await other.clock.advance(10);
    await other.begins(1);
    other.running.shift()!.resolve(true);
    await other.loop.close();
    holder.running.shift()!.resolve(true);
    await run;
    await holder.loop.close();
  });
});
