import { describe, expect, it } from 'vitest';
import {
  abortsUpload,
  actionOf,
  dueMs,
  expirationOf,
  prefixesOf,
  transitionOf,
  type MakingTime,
  type RuledVersion,
} from './due.ts';
import type { LifecycleFilter, LifecycleRule } from './rules.ts';

const dayMs = 24 * 60 * 60 * 1000;
const madeMs = Date.UTC(2026, 0, 1, 13, 30);
const version: RuledVersion = { key: 'logs/a', mtimeMs: madeMs, sizeBytes: 100, deleteMarker: false };
const newest = { newest: true, alone: true } as const;

function rule(more: Partial<LifecycleRule>, filter: Partial<LifecycleFilter> = {}): LifecycleRule {
  return { id: 'r', enabled: true, filter: { form: 'filter', ...filter }, ...more };
}
const at = (nowMs: number) => ({ wallMs: nowMs, storeMs: nowMs, debugDayMs: undefined });

describe('dueMs', () => {
  it('is the midnight after so many days, or to the millisecond with a debug day', () => {
    expect(dueMs(madeMs, 1)).toBe(Date.UTC(2026, 0, 3));
    expect(dueMs(Date.UTC(2026, 0, 1), 1)).toBe(Date.UTC(2026, 0, 2));
    expect(dueMs(madeMs, 3, 10_000)).toBe(madeMs + 30_000);
  });
});

describe('actionOf', () => {
  it('hides a current object when it is due, not a millisecond before', () => {
    const rules = [rule({ expiration: { days: 1 } })];
    const dueAt = Date.UTC(2026, 0, 3);
    expect(actionOf(rules, { ...version, position: newest }, at(dueAt - 1))).toBeUndefined();
    expect(actionOf(rules, { ...version, position: newest }, at(dueAt))).toBe('hide');
    const onDate = [rule({ expiration: { dateMs: dueAt } })];
    expect(actionOf(onDate, { ...version, position: newest }, at(dueAt - 1))).toBeUndefined();
    expect(actionOf(onDate, { ...version, position: newest }, at(dueAt))).toBe('hide');
    const off = [rule({ enabled: false, expiration: { days: 1 } })];
    expect(actionOf(off, { ...version, position: newest }, at(dueAt))).toBeUndefined();
  });

  it('takes a version for old only when both clocks say so', () => {
    const rules = [rule({ expiration: { days: 30 }, noncurrentExpiration: { days: 30 }, abortDays: 30 })];
    const onDate = [rule({ expiration: { dateMs: madeMs + 30 * dayMs } })];
    const year = 365 * dayMs;
    const young = madeMs + dayMs;
    const old = madeMs + 40 * dayMs;
    const clocks = (wallMs: number, storeMs: number) => ({ wallMs, storeMs, debugDayMs: undefined });
    const cases: [wallMs: number, storeMs: number, made: MakingTime, due: boolean][] = [
      [old, old, { mtimeMs: madeMs }, true],
      // The clock of the gateway that runs the rules, or the store's time, is years ahead.
      [young + 9 * year, young, { mtimeMs: madeMs }, false],
      [young, young + 9 * year, { mtimeMs: madeMs }, false],
      // The clock of the gateway that created the version was years behind. The store's time shows the real age.
      [young, young, { mtimeMs: 0, storedMs: madeMs }, false],
      [old, old, { mtimeMs: 0, storedMs: madeMs }, true],
      // The store was switched off for a year. Its time is behind now, and was so when the version was created.
      [young, young - year, { mtimeMs: madeMs, storedMs: madeMs - year }, false],
      [old, old - year, { mtimeMs: madeMs, storedMs: madeMs - year }, true],
    ];
    for (const [wallMs, storeMs, made, due] of cases) {
      const now = clocks(wallMs, storeMs);
      const noncurrent = { newest: false, noncurrentSince: made, newerNoncurrent: 0 } as const;
      const outcome = [
        actionOf(rules, { ...version, ...made, position: newest }, now) === 'hide',
        actionOf(rules, { ...version, mtimeMs: 0, position: noncurrent }, now) === 'remove',
        abortsUpload(rules, { key: 'k', ...made }, now),
      ];
      expect([wallMs, storeMs, made, outcome]).toEqual([wallMs, storeMs, made, [due, due, due]]);
    }
    for (const now of [clocks(old, young), clocks(young, old)]) {
      expect(actionOf(onDate, { ...version, position: newest }, now)).toBeUndefined();
    }
  });

  it('looks at all conditions of a filter', () => {
    const tags = new Map([
      ['a', '1'],
      ['b', '2'],
    ]);
    const cases: [Partial<LifecycleFilter>, boolean][] = [
      [{ prefix: 'logs/' }, true],
      [{ prefix: 'log/' }, false],
      [{ tags: [['a', '1']] }, true],
      [{ tags: [['a', '2']] }, false],
      [{ tags: [['a', '1'], ['c', '']] }, false], // prettier-ignore
      [{ largerThan: 99, smallerThan: 101 }, true],
      [{ largerThan: 100 }, false],
      [{ smallerThan: 100 }, false],
    ];
    for (const [filter, applies] of cases) {
      const rules = [rule({ expiration: { days: 1 } }, filter)];
      const action = actionOf(rules, { ...version, tags, position: newest }, at(madeMs + 9 * dayMs));
      expect([filter, action]).toEqual([filter, applies ? 'hide' : undefined]);
    }
  });

  it('counts a noncurrent version’s days from when the next was made, and keeps the newest ones', () => {
    const rules = [rule({ noncurrentExpiration: { days: 1, newer: 2 } })];
    const noncurrent = (noncurrentSinceMs: number, newerNoncurrent: number) => ({
      ...version,
      mtimeMs: madeMs - 100 * dayMs,
      position: { newest: false, noncurrentSince: { mtimeMs: noncurrentSinceMs }, newerNoncurrent } as const,
    });
    const now = at(Date.UTC(2026, 0, 3));
    expect(actionOf(rules, noncurrent(madeMs, 2), now)).toBe('remove');
    expect(actionOf(rules, noncurrent(madeMs, 1), now)).toBeUndefined();
    expect(actionOf(rules, noncurrent(madeMs + dayMs, 2), now)).toBeUndefined();
    expect(actionOf([rule({ expiration: { days: 1 } })], noncurrent(madeMs, 2), now)).toBeUndefined();
  });

  it('removes a delete marker only where nothing else is left', () => {
    const marker = { ...version, deleteMarker: true, sizeBytes: 0 };
    const alone = { ...marker, position: newest };
    const above = { ...marker, position: { newest: true, alone: false } as const };
    const now = at(madeMs + 9 * dayMs);
    const rules = [rule({ expiration: { deleteMarker: true } })];
    expect(actionOf(rules, alone, now)).toBe('remove');
    expect(actionOf(rules, above, now)).toBeUndefined();
    expect(actionOf([rule({ expiration: { deleteMarker: false } })], alone, now)).toBeUndefined();
    expect(actionOf([rule({ expiration: { days: 9 } })], alone, now)).toBeUndefined();
    expect(actionOf([rule({ expiration: { days: 8 } })], alone, now)).toBe('remove');
    expect(actionOf([rule({ expiration: { days: 8 } }, { smallerThan: 9 })], alone, now)).toBeUndefined();
    expect(actionOf([rule({ expiration: { dateMs: 0 } })], alone, now)).toBeUndefined();
  });
});

describe('expirationOf', () => {
  it('tells the earliest rule', () => {
    const rules = [
      rule({ id: 'late', expiration: { days: 9 } }),
      rule({ id: 'early', expiration: { days: 2 } }),
      rule({ id: 'elsewhere', expiration: { days: 1 } }, { prefix: 'x' }),
      rule({ id: 'marker', expiration: { deleteMarker: true } }),
    ];
    expect(expirationOf(rules, version)).toEqual({ atMs: Date.UTC(2026, 0, 4), ruleId: 'early' });
    expect(expirationOf([], version)).toBeUndefined();
  });
});

describe('abortsUpload', () => {
  it('by prefix and days since it began', () => {
    const rules = [rule({ abortDays: 1 }, { prefix: 'logs/' })];
    const now = at(madeMs + 2 * dayMs);
    expect(abortsUpload(rules, { key: 'logs/a', mtimeMs: madeMs }, now)).toBe(true);
    expect(abortsUpload(rules, { key: 'other', mtimeMs: madeMs }, now)).toBe(false);
    expect(abortsUpload(rules, { key: 'logs/a', mtimeMs: madeMs + dayMs }, now)).toBe(false);
  });
});

describe('prefixesOf', () => {
  it('are the fewest that cover the enabled rules', () => {
    const rules = ['b/', 'a/x', 'a/', 'b/'].map((prefix) => rule({}, { prefix }));
    expect(prefixesOf(rules)).toEqual(['a/', 'b/']);
    expect(prefixesOf([...rules, rule({ enabled: false }, { prefix: '' })])).toEqual(['a/', 'b/']);
    expect(prefixesOf([...rules, rule({})])).toEqual(['']);
  });
});

it.each([
  ['stays before the first transition', { day: 0 }, undefined],
  ['takes the transition that is due', { day: 1 }, 'WARM'],
  ['skips to the last one that is due', { day: 5 }, 'COLD'],
  ['stays unless both clocks agree', { day: 5, storeDay: 0 }, undefined],
  ['stays if it is ahead of its rule', { day: 1, storageClass: 'COOL' }, undefined],
  ['stays out of tiers if it is small', { day: 5, sizeBytes: 131_071 }, 'COOL'],
  ['stays out of a recalled tier', { day: 9 }, 'COLD'],
  ['never leaves a tier for a local class', { day: 3, storageClass: 'OTHER' }, undefined],
])('a version %s', (_, facts: { day: number; storeDay?: number }, expected) => {
  const transitions = Object.entries({ COLD: 5, WARM: 1, COOL: 3, ICE: 7 }).map(([storageClass, days]) => ({
    storageClass,
    days,
  }));
  const kinds = new Map(
    Object.entries({ WARM: 'local', COOL: 'local', COLD: 'tier', OTHER: 'tier', ICE: 'recalled' } as const),
  );
  const usual = { key: 'k', mtimeMs: 0, sizeBytes: 131_072, deleteMarker: false, storageClass: 'STANDARD' };
  const moved = transitionOf(
    [{ id: 'r', enabled: true, filter: { form: 'filter' }, transitions }],
    { ...usual, ...facts, position: { newest: true, alone: true } },
    { kinds, now: { wallMs: facts.day, storeMs: facts.storeDay ?? facts.day, debugDayMs: 1 } },
  );
  expect(moved).toBe(expected);
});
