import { expect, it } from 'vitest';
import { BoundedCache } from './bounded_cache.ts';

it('keeps what is used, and drops the rest at its limit', () => {
  const cache = new BoundedCache<number>(100, (bytes) => bytes);
  cache.set('used', 10);
  for (let i = 0; i < 50; i++) {
    cache.set(`other ${i}`, 10);
    expect(cache.get('used')).toBe(10);
    expect(cache.get(`other ${i - 10}`)).toBeUndefined();
  }
});

it.each([0, 5])(
  'forgets a value that is deleted, or replaced by too large a one, after %i others',
  (others) => {
    const cache = new BoundedCache<number>(100, (bytes) => bytes);
    for (const name of ['a', 'b', ...'vwxyz'.slice(0, others).split('')]) cache.set(name, 10);
    cache.delete('a');
    cache.set('b', 26);
    expect([cache.get('a'), cache.get('b')]).toEqual([undefined, undefined]);
  },
);
