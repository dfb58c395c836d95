import { expect, it } from 'vitest';
import { hasIdleExpiry } from './idle_expiry.ts';
import { encodeLifecycle, type LifecycleFilter, type LifecycleRule } from './rules.ts';

function rule(actions: Partial<LifecycleRule>, filter: Partial<LifecycleFilter> = {}): LifecycleRule {
  return { id: '', enabled: true, filter: { form: 'and', ...filter }, ...actions };
}

const expiry = rule({ expiration: { days: 1 } }, { prefix: 'logs/' });
const old = { noncurrentExpiration: { days: 1 } };

it.each([
  ['an expiration alone', [expiry], true, false],
  ['a date', [rule({ expiration: { dateMs: 0 } })], true, false],
  ['a disabled one', [{ ...expiry, enabled: false }], false, false],
  ['the removal of markers', [rule({ expiration: { deleteMarker: true } })], false, false],
  ['one of all versions', [rule({ expiration: { days: 1, allVersions: true } })], false, false],
  ['a wider rule for old versions', [expiry, rule(old, { prefix: 'l' })], false, false],
  ['a rule for another prefix', [expiry, rule(old, { prefix: 'tmp/' })], true, false],
  ['a rule for a tag', [expiry, rule(old, { tags: [['a', 'b']] })], true, false],
  ['a rule for large versions', [expiry, rule(old, { largerThan: 9 })], true, false],
  [
    'a rule that keeps the newest',
    [expiry, rule({ noncurrentExpiration: { days: 1, newer: 1 } })],
    true,
    true,
  ],
])('judges %s, without and with the rule of a pair', (_, rules, without, withPairRule) => {
  const bucket = { settings: new Map([['lifecycle', encodeLifecycle(rules)] as const]) };
  expect([hasIdleExpiry(bucket, false), hasIdleExpiry(bucket, true)]).toEqual([without, withPairRule]);
});
