import { makeRoom } from '../../base/make_room.ts';
import { StepBudget } from '../step_budget.ts';
import { callerNames, serviceFlags } from './condition_keys.ts';
import type { Condition, ConditionValues } from './conditions.ts';
import type { Policy, Statement } from './document.ts';
import type { Principal, PrincipalMatch } from './principal.ts';

/** The request that a policy is evaluated for. */
export interface PolicyQuestion {
  readonly principal: Principal;
  /** Name of the action in lower case. */
  readonly action: string;
  /** ARN of the resource: `arn:aws:s3:::bucket` or `arn:aws:s3:::bucket/key`. */
  readonly resource: string;
  readonly values: ConditionValues;
  /** Steps that are left for the request. Default: those for one evaluation. */
  readonly steps?: StepBudget | undefined;
}

/** Steps for one evaluation, which take about 4 milliseconds. A policy of a hundred statements needs a few thousand. */
export const maxPolicySteps = 400_000;

export interface PolicyAnswer {
  readonly denied: boolean;
  /**
   * How the statement that allows the request names the caller, or `none` if no statement allows it. Of several
   * statements, the strongest match counts.
   */
  readonly allowed: PrincipalMatch;
  /** The statement that denies or allows the request. */
  readonly statement: Statement | undefined;
}

const strength: readonly PrincipalMatch[] = ['none', 'account', 'everyone', 'role', 'named'];

/**
 * Evaluates a policy for one request. The code that calls this function decides which values of `allowed` are enough to
 * grant access.
 * @throws StepsExceededError
 */
export function evaluatePolicy(policy: Policy, question: PolicyQuestion): PolicyAnswer {
  const {
    principal: { foreignNames },
    action,
    values,
  } = question;
  if (foreignNames === undefined) return evaluateOnce(policy, question);
  // In IAM and STS, AWS's key always means a user.
  const isForeign = (key: string): boolean =>
    foreignNames.includes(key) && (key !== 'aws:username' || action.startsWith('s3:'));
  const asked: string[] = [];
  const nameless = evaluateOnce(policy, {
    ...question,
    values: (key) => {
      asked.push(key);
      return isForeign(key) ? undefined : values(key);
    },
  });
  if (nameless.denied || !asked.some(isForeign)) return nameless;
  // The name allows nothing, but a Deny of it must still hold.
  const named = evaluateOnce(policy, question);
  return named.denied || strength.indexOf(named.allowed) < strength.indexOf(nameless.allowed)
    ? named
    : nameless;
}

function evaluateOnce(policy: Policy, question: PolicyQuestion): PolicyAnswer {
  // Policies tell anonymous callers by the lack of these keys, but others need their values. A Deny gets both.
  const isHidden = (key: string): boolean =>
    question.principal.kind === 'anonymous' && (serviceFlags.has(key) || callerNames.has(key));
  const values = readOnce((key) => (isHidden(key) ? undefined : question.values(key)));
  const resolve = (name: string): string | undefined => {
    const found = values(name);
    const value = found?.length === 1 ? found[0] : undefined;
    return value !== undefined && isUnsafeClaim(name, value) ? undefined : value;
  };
  const context = { resolve, steps: question.steps ?? new StepBudget(maxPolicySteps) };
  let allowed = 0;
  let allowing: Statement | undefined;
  for (const statement of statementsAbout(policy, question.action)) {
    context.steps.spend(1 + statement.resources.length);
    const match = strength.indexOf(matchOf(statement, question.principal));
    if (match === 0 || (statement.effect === 'Allow' && match <= allowed)) continue;
    const inside = statement.resources.some((test) => test(question.resource, context));
    if (inside === statement.notResources) continue;
    const isMet = ({ key, operator, holds }: Condition): boolean => {
      const without = holds(values, context);
      if (!isHidden(key) || (operator === 'Null' && callerNames.has(key))) return without;
      if (statement.effect === 'Deny') return without || holds(question.values, context);
      // An Allow for everybody but `anonymous` must leave that caller out.
      return without && (!callerNames.has(key) || holds(question.values, context));
    };
    if (!statement.conditions.every(isMet)) continue;
    if (statement.effect === 'Deny') return { denied: true, allowed: 'none', statement };
    allowed = match;
    allowing = statement;
  }
  return { denied: false, allowed: strength[allowed] ?? 'none', statement: allowing };
}

/**
 * Returns whether a provider's value is unfit for a variable. People can often choose their names there, and with
 * `home/${jwt:name}/*`, the name `ann/mail` would open a part of ann's folder.
 */
function isUnsafeClaim(name: string, value: string): boolean {
  return (value === '' || value.includes('/')) && !/^(?:aws|s3|iam|sts):/.test(name);
}

/**
 * Returns whether a statement allows an action, given in lower case, to a principal. Its resources and conditions aren't
 * evaluated, so the answer for a particular request may still be no.
 */
export function mayAllow(
  policy: Policy,
  { action, principal }: Pick<PolicyQuestion, 'action' | 'principal'>,
): boolean {
  return statementsAbout(policy, action).some(
    (statement) => statement.effect === 'Allow' && matchOf(statement, principal) !== 'none',
  );
}

/** Keeps the values of condition keys during one evaluation, because some of them take long to compute. */
function readOnce(read: ConditionValues): ConditionValues {
  const known = new Map<string, readonly string[] | undefined>();
  return (key) => {
    if (known.has(key)) return known.get(key);
    const values = read(key);
    known.set(key, values);
    return values;
  };
}

export function matchOf(statement: Statement, principal: Principal): PrincipalMatch {
  const match = statement.principals.match(principal);
  if (!statement.notPrincipals) return match;
  return match === 'none' ? 'everyone' : 'none';
}

/** A simulation can ask about any name, so the cache needs a limit. */
const maxCachedActions = 256;

/** Returns the statements that cover an action, given in lower case. */
export function statementsAbout(policy: Policy, action: string): readonly Statement[] {
  const known = policy.byAction.get(action);
  if (known !== undefined) return known;
  const found = policy.statements.filter((statement) => statement.coversAction(action));
  makeRoom(policy.byAction, maxCachedActions);
  policy.byAction.set(action, found);
  return found;
}
