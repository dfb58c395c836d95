import { expect, it } from 'vitest';
import { narrowerPolicy } from './narrower.ts';

/** Each letter is a statement: a small one allows, and a capital one denies. */
function policy(letters: string | undefined): string | undefined {
  const Statement = Array.from(letters ?? '', (Action, at) => ({
    Sid: `s${at}`,
    Effect: Action < 'a' ? 'Deny' : 'Allow',
    Action,
  }));
  return letters && JSON.stringify({ Version: '2012-10-17', Statement });
}

it('keeps each Deny of either policy, and each Allow of both', () => {
  const all = [undefined, 'a', 'b', 'ab', 'aa', 'aab', 'aac', 'X', 'aX', 'bY', 'XX', 'abXY'];
  for (const [earlier, later] of all.flatMap((one) => all.map((other) => [one, other]))) {
    const text = narrowerPolicy(policy(earlier), policy(later));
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
});
