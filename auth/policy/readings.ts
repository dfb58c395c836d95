/** Decides requests whose condition keys can be read in several ways. Each reading must allow the request. */
import { isDeepStrictEqual } from 'node:util';
import type { AccessAnswer } from './answer.ts';
import type { ConditionValues } from './key_facts.ts';

type Decide = (values: ConditionValues) => AccessAnswer;

/** Decides once for each value of `aws:SourceIp`, if a policy asks for it. So a forged address gains nothing. */
export function forEachAddress(values: ConditionValues, decide: Decide): AccessAnswer {
  let addresses: readonly string[] | undefined;
  const decideFor = (at: number): AccessAnswer =>
    decide((key) => (key === 'aws:sourceip' ? (addresses ??= values(key))?.slice(at, at + 1) : values(key)));
  let answer = decideFor(0);
  for (let at = 1; at < (addresses?.length ?? 0); at++) answer = stricter(answer, decideFor(at));
  return answer;
}

/** Decides with the other values too, if they differ in a key that a policy asks for. */
export function forBoth(
  [values, others]: readonly [ConditionValues, ConditionValues],
  decide: Decide,
): AccessAnswer {
  const asked: string[] = [];
  const answer = decide((key) => {
    asked.push(key);
    return values(key);
  });
  const areSame = asked.every((key) => isDeepStrictEqual(values(key), others(key)));
  return areSame ? answer : stricter(answer, decide(others));
}

function stricter(one: AccessAnswer, other: AccessAnswer): AccessAnswer {
  if (one.decision === 'explicitDeny' || other.decision === 'allowed') return one;
  return other;
}
