import { expect, it } from 'vitest';
import { factsOf, fieldsOf, resolveIdentity, withRevocations } from './identity_facts.ts';

const key = { accessKeyId: 'K', secret: 'first', disabled: false, createdMs: 1 };
const user = {
  ...{ id: 'U', name: 'ann', admin: true, disabled: false, groups: ['G1', 'G2'], keys: [key] },
  ...{ inlinePolicies: [], attachedPolicies: ['P'], tags: [{ key: 'Team', value: 'a' }] },
};

it('puts an entity together from its facts, unless it was deleted', () => {
  expect(fieldsOf('user', factsOf('user', user), {})).toEqual(user);
  expect(fieldsOf('user', { 'keys/K': key }, {})).toBeUndefined();
});

it.each<[string, unknown, unknown, unknown]>([
  ['keys/K', key, undefined, undefined],
  ['keys/K', key, { ...key, disabled: true }, { ...key, disabled: true }],
  ['keys/K', key, { ...key, terms: { expiresMs: 5 } }, { ...key, terms: { expiresMs: 5 } }],
  ['groups/G', 'G', undefined, undefined],
  ['disabled', true, false, true],
  ['disabled', true, undefined, true],
  ['admin', true, false, false],
  ['boundary', 'P', undefined, 'P'],
  ['maxSessionS', 3600, 7200, 3600],
  [
    'grants',
    [{ bucket: 'b', actions: ['x', 'y'] }],
    [{ bucket: 'b', actions: ['y', 'z'] }],
    [{ bucket: 'b', actions: ['y'] }],
  ],
])('lets the revocation in %s win in either order', (fact, ...[one, other, result]) => {
  expect(resolveIdentity({ fact, earlier: one, later: other })).toEqual(result);
  expect(resolveIdentity({ fact, earlier: other, later: one })).toEqual(result);
});

it('keeps neither of two secrets, so that enabling the key brings no replaced one back', () => {
  const conflict = {
    fact: 'keys/K',
    earlier: { ...key, secret: 'second' },
    later: { ...key, disabled: true },
  };
  const { secret, disabled } = resolveIdentity(conflict) as typeof key;
  expect(['first', 'second']).not.toContain(secret);
  expect(disabled).toBe(true);
});

it('takes from a change only what it revokes', () => {
  const keys = [
    { ...key, secret: 'second' },
    { ...key, accessKeyId: 'L' },
  ];
  const after = factsOf('user', { ...user, name: 'bob', admin: false, groups: ['G2', 'G3', 'deny'], keys });
  expect(withRevocations({ before: factsOf('user', user), after }, ({ id }) => id === 'deny')).toEqual(
    factsOf('user', { ...user, admin: false, groups: ['G2', 'deny'], keys: keys.slice(0, 1) }),
  );
});
