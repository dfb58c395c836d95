import { describe, expect, it } from 'vitest';
import { Random } from '../../sim/random.ts';
import { drawPlan } from './plan.ts';

describe('the plan of the campaign with programs', () => {
  it.each([
    [5, 1],
    [120, 4],
  ])('of %i minutes has each kind of event %i times, all in the first half', (minutes, times) => {
    for (let seed = 1; seed <= 20; seed++) {
      const { events } = drawPlan(new Random(seed), { minutes });
      const counts = [...Map.groupBy(events, ({ kind }) => kind).values()].map(({ length }) => length);
      expect(counts).toEqual([times, times, times, times]);
      expect(events).toEqual(events.toSorted((a, b) => a.atMs - b.atMs));
      expect(events.at(-1)!.atMs).toBeGreaterThan(minutes * 60_000 * 0.4);
      expect(events.at(-1)!.atMs).toBeLessThan(minutes * 60_000 * 0.5);
    }
  });

  it('depends on the seed alone', () => {
    const planOf = (seed: number) => drawPlan(new Random(seed), { minutes: 120 });
    expect(planOf(1)).toEqual(planOf(1));
    expect(planOf(1)).not.toEqual(planOf(2));
  });
});
