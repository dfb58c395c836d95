import { expect, it } from 'vitest';
import { commonPolicy, narrowerPolicy, withoutAllows } from './narrower.ts';

/** Each letter is a statement: a small one allows, and a capital one denies. */
function policy(letters: string | undefined): string | undefined {
  const Statement = Array.from(letters ?? '', (Action, at) => ({
    Sid: `s${at}`,
    Effect: Action < 'a' ? 'Deny' : 'Allow',
    Action,
  }));
  return letters && JSON.stringify({ Version: '2012-10-17', Statement });
}

it.each([narrowerPolicy, commonPolicy])(
  'keeps each Deny of either policy, and each Allow of both',
  (narrow) => {
    const all = [undefined, 'a', 'b', 'ab', 'aa', 'aab', 'aac', 'X', 'aX', 'bY', 'XX', 'abXY'];
    for (const [earlier, later] of all.flatMap((one) => all.map((other) => [one, other]))) {
      const text = narrow(policy(earlier), policy(later));
      const { Statement } = JSON.parse(text ?? '{"Statement":[]}') as { Statement: Record<string, string>[] };
      const wanted = Array.from(`${earlier ?? ''}${later ?? ''}`).filter(
        (letter) => letter < 'a' || (earlier?.includes(letter) === true && later?.includes(letter) === true),
      );
      const inForce = Statement.filter((one) => !('Condition' in one)).map((one) => one['Action']);
      expect(new Set(inForce), `${earlier} and ${later}`).toEqual(new Set(wanted));
      const sids = Statement.flatMap((one) => one['Sid'] ?? []);
      expect(new Set(sids).size).toBe(sids.length);
      expect(Statement.length > 0 || earlier === undefined || later === undefined).toBe(true);
    }
  },
);

const allowing = (Action: string[], Resource: string[], more = {}) =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action, Resource, ...more }] });

it.each([
  [allowing(['get'], ['a/*']), allowing(['get', 'put'], ['a/*', 'b/*']), allowing(['get'], ['a/*'])],
  [allowing(['*'], ['a/x']), allowing(['get'], ['a/*']), allowing(['get'], ['a/x'])],
  [allowing(['get'], ['a', 'b']), allowing(['get'], ['b', 'c']), allowing(['get'], ['b'])],
  [allowing(['get'], ['a/${x}']), allowing(['get'], ['a/*']), allowing(['get'], ['a/${x}'])],
])('finds what %s and %s share, and then changes nothing', (one, other, shared) => {
  expect([commonPolicy(one, other), commonPolicy(other, one)]).toEqual([shared, shared]);
  expect(commonPolicy(shared, other)).toBe(shared);
});

it('keeps the principals of a statement that gets another one', () => {
  const [old, recent] = [['a'], ['a', 'b']].map((AWS) => allowing(['get'], ['*'], { Principal: { AWS } }));
  expect([commonPolicy(old, recent), commonPolicy(recent, old)]).toEqual([old, old]);
});

it.each([
  [allowing(['get'], ['a'], { Principal: { AWS: 'a' } }), allowing(['get'], ['a'], { Principal: '*' })],
  [allowing(['get'], ['a/?']), allowing(['get'], ['a/*x'])],
  [allowing(['get'], ['a/${x}']), allowing(['get'], ['a/????'])],
  [allowing(['get'], ['a']), allowing(['get', 'put'], ['a'], { Condition: { Bool: { tls: 'true' } } })],
])('allows nothing for %s and %s', (one, other) => {
  expect(commonPolicy(one, other)).toBe(withoutAllows(other));
  expect(withoutAllows(other)).toContain('1970');
});
