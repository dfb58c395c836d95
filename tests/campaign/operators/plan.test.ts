import { describe, expect, it } from 'vitest';
import { drawPlan, type Plan } from './plan.ts';

function plansFrom(firstSeed: number, wishes: { readonly move?: string } = {}): Plan[] {
  return Array.from({ length: 100 }, (_, at) => drawPlan(firstSeed + at, { count: 2, ...wishes }));
}

describe('plan', () => {
  it.each([
    [1, ['server-hosts', 'one-rolled-back', 'swapped']],
    [2, ['init', 'all-rolled-back', 'full']],
    [100, ['init', 'all-late', 'hot-copy']],
  ])('keeps the story of seed %i', (seed, story) => {
    const { store, events } = drawPlan(seed, { count: 2 });
    expect([store, ...events.map(({ name }) => name)]).toEqual(story);
  });

  it('draws moves only from seed 1000 on, or on request', () => {
    const movesOf = (plans: readonly Plan[]): Set<unknown> => new Set(plans.map(({ shape }) => shape.move));
    expect(movesOf(plansFrom(900))).toEqual(new Set([undefined]));
    expect(movesOf(plansFrom(1000))).toEqual(new Set([undefined, 'kept', 'freed']));
    expect(movesOf(plansFrom(1, { move: 'freed' }))).toEqual(new Set(['freed']));
  });

  it('moves only into stores of s3d server', () => {
    const stores = plansFrom(1, { move: 'kept' }).map(({ store }) => store);
    expect(new Set(stores)).toEqual(new Set(['server', 'server-disks', 'server-hosts']));
    expect(drawPlan(1000, { count: 2, store: 'init' }).shape.move).toBeUndefined();
    expect(() => drawPlan(1, { count: 2, store: 'init', move: 'kept' })).toThrow('fit none');
  });
});
