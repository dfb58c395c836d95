import { describe, expect, it } from 'vitest';
import { Pace } from './pace.ts';
import { ManualClock } from '../testing/manual_clock.ts';

describe('Pace', () => {
  /** Does 100 pieces of 100 each and returns how much was done after each 50 ms. */
  async function progress(options: { readonly burstMs?: number }): Promise<number[]> {
    const clock = new ManualClock();
    const pace = new Pace({ perSecond: 1000, clock, ...options });
    let done = 0;
    const running = (async () => {
      for (let i = 0; i < 100; i += 1) {
        await pace.take(100);
        done += 100;
      }
    })();
    const seen: number[] = [];
    for (let i = 0; i < 210; i += 1) {
      await clock.advance(50);
      seen.push(done);
    }
    await running;
    return seen;
  }

  it('keeps its rate, after a second of burst', async () => {
    const seen = await progress({});
    expect(seen[59]).toBeGreaterThanOrEqual(3800);
    expect(seen[59]).toBeLessThanOrEqual(4000);
    expect(seen[178]).toBeLessThan(10_000);
    expect(seen[181]).toBe(10_000);
  });

  it('keeps its rate from the start if no burst is wanted', async () => {
    const seen = await progress({ burstMs: 50 });
    expect(seen[59]).toBeGreaterThanOrEqual(2900);
    expect(seen[59]).toBeLessThanOrEqual(3050);
    expect(seen[197]).toBeLessThan(10_000);
    expect(seen[200]).toBe(10_000);
  });

  it('saves up idle time only for one burst', async () => {
    const clock = new ManualClock();
    const pace = new Pace({ perSecond: 1000, clock, burstMs: 50 });
    await clock.advance(60_000);
    let done = false;
    const running = pace.take(5000).then(() => {
      done = true;
    });
    await clock.advance(4900);
    expect(done).toBe(false);
    await clock.advance(50);
    await running;
  });

  it('ends a wait when the signal aborts', async () => {
    const abort = new AbortController();
    const waiting = new Pace({ perSecond: 1, clock: new ManualClock() }).take(1000, abort.signal);
    abort.abort(new Error('enough'));
    await expect(waiting).rejects.toThrow('enough');
  });

  it('refuses a rate of 0', () => {
    expect(() => new Pace({ perSecond: 0 })).toThrow(RangeError);
  });
});

it('a higher rate ends a wait that would take days, and leaves no debt', async () => {
  let rate = 1;
  const pace = new Pace({ perSecond: () => rate });
  const waiting = pace.take(1e6);
  rate = 1e9;
  await expect(waiting.then(() => pace.take(1e6))).resolves.toBeUndefined();
});
