import { parseDate } from '../../base/parse_date.ts';
import { repeatedName } from '../../base/repeated_name.ts';
import { PolicyError } from '../errors.ts';
import type { Policy } from './document.ts';

/**
 * Checks a new policy for parts that would have no effect, or another one than their author meant. Stored policies
 * aren't checked for them, since earlier versions accepted them.
 * @param text the JSON that the policy was parsed from.
 * @throws PolicyError that names what is wrong.
 */
export function checkNewPolicy(policy: Policy, text: string): void {
  const repeated = repeatedName(text);
  if (repeated !== undefined) {
    throw new PolicyError(`Policy has the field ${repeated.slice(0, 64)} twice in one object`);
  }
  for (const { conditions, idleActions } of policy.statements) {
    const [idle] = idleActions;
    if (idle !== undefined) {
      throw new PolicyError(`Action does not apply to any resource(s) in statement - ${idle.slice(0, 64)}`);
    }
    for (const { operator, values } of conditions) {
      const wrong = operator.startsWith('Date') ? values.find((value) => !isTime(value)) : undefined;
      if (wrong !== undefined) throw new PolicyError(`Policy has a date that does not exist - ${wrong}`);
    }
  }
}

/** Whether the value of a date condition, which has the right form, names a day that exists. */
function isTime(value: string): boolean {
  return /^\d+$/.test(value) || parseDate(value) !== undefined;
}
