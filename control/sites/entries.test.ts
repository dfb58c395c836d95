import { expect, it } from 'vitest';
import { Random } from '../../tests/sim/random.ts';
import {
  changedFacts,
  digestOf,
  mergedFacts,
  partOf,
  valuesOf,
  type Conflict,
  type Entry,
  type Values,
} from './entries.ts';

let stamps = 0;

function changed(entry: Entry, values: Values, atMs = 0): Entry {
  return { ...entry, ...changedFacts(entry, { values, atMs, newStamp: () => `s${++stamps}` }) };
}

function least({ earlier, later }: Conflict): unknown {
  return earlier === undefined || later === undefined
    ? undefined
    : Math.min(earlier as number, later as number);
}

function merged(ours: Entry, theirs: Entry): Entry {
  return { ...ours, ...mergedFacts(ours, theirs, least) };
}

it('makes two sites equal and still, after any changes, late merges and restores', () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new Random(seed);
    const histories: [Entry[], Entry[]] = [[{}], [{}]];
    for (let step = 0; step < 60; step++) {
      const [own, other] = random.chance(0.5) ? histories : [histories[1], histories[0]];
      const entry = own.at(-1) ?? {};
      const values = { ...valuesOf(entry), [random.pick(['a', 'b'])]: [1, 2, 3][random.below(4)] };
      if (random.chance(0.6)) own.push(changed(entry, values, random.below(20)));
      else own.push(random.chance(0.9) ? merged(entry, random.pick(other.slice(-3))) : random.pick(own));
    }
    const [east = {}, west = {}] = histories.map((history) => history.at(-1));
    const [one, other] = [merged(east, west), merged(west, east)];
    expect([digestOf('', one), valuesOf(one)], `seed ${seed}`).toEqual([
      digestOf('', other),
      valuesOf(other),
    ]);
    for (const old of [east, west, other]) expect(mergedFacts(one, old, least), `seed ${seed}`).toEqual({});
  }
});

it('takes a change that follows its own, and resolves a concurrent one', () => {
  const base = changed({}, { a: 1 });
  expect(valuesOf(merged(base, changed(base, { a: 3 })))).toEqual({ a: 3 });
  expect(valuesOf(merged(changed(base, { a: 2 }), changed(base, { a: 3 }, 9)))).toEqual({ a: 2 });
  expect(valuesOf(merged(changed(base, {}), changed(base, { a: 3 }, 9)))).toEqual({});
});

it('replaces the part of a change by the whole, and by what follows that', () => {
  const whole = changed(changed({}, { a: 2 }), { a: 3 });
  const part = Object.fromEntries(Object.entries(whole).map(([name, fact]) => [name, partOf(fact, 1)]));
  expect(digestOf('', part)).not.toBe(digestOf('', whole));
  expect([merged(part, whole), merged(whole, part)]).toEqual([whole, whole]);
  expect(valuesOf(merged(part, changed(whole, { a: 4 })))).toEqual({ a: 4 });
});
