import { isDeepStrictEqual } from 'node:util';
import { comparisons, type Comparison } from './comparisons.ts';
import { spellValue } from './condition_keys.ts';
import { PolicyError } from '../errors.ts';
import type { PatternContext } from './pattern.ts';
import type { ConditionValues } from './key_facts.ts';

export type { ConditionValues };

/** One line of a `Condition` block: an operator, a key and the policy's values. */
export interface Condition {
  readonly key: string;
  /** Name without quantifier and `IfExists`, such as `StringEquals`. */
  readonly operator: string;
  readonly quantifier: 'any' | 'all' | undefined;
  readonly ifExists: boolean;
  readonly values: readonly string[];
  readonly holds: (request: ConditionValues, context: PatternContext) => boolean;
}

const operatorForm = /^(?:(ForAnyValue|ForAllValues):)?([A-Za-z]+?)(IfExists)?$/;
const maxConditions = 100;
const maxValues = 1000;
/** Cost of comparing a value of the request with one of the policy, without wildcards. */
const stepsPerTest = 10;
const charactersPerStep = 8;
/** Cheaper conditions are evaluated again, because remembering them costs as much. */
const minRememberedSteps = 100;

/**
 * Compiles a `Condition` block. A statement applies only if all returned conditions hold.
 * @param options.knownKey returns whether a key (in lower case) is supported. Unknown keys are refused, because a
 *   `Deny` that depends on one would never take effect.
 * @throws PolicyError
 */
export function compileConditions(
  block: unknown,
  options: { readonly knownKey: (key: string) => boolean; readonly variables: boolean },
): Condition[] {
  if (block === undefined) return [];
  const conditions: Condition[] = [];
  for (const [name, keys] of entriesOf(block)) {
    for (const [key, value] of entriesOf(keys)) {
      const lower = key.toLowerCase();
      if (!options.knownKey(lower)) throw new PolicyError(`Policy has an invalid condition key - ${key}`);
      try {
        conditions.push(compileCondition(name, { key: lower, values: valuesOf(value) }, options));
      } catch (error) {
        throw error instanceof PolicyError
          ? new PolicyError(`${error.message} - ${key.slice(0, 64)}`)
          : error;
      }
    }
  }
  if (conditions.length > maxConditions) {
    throw new PolicyError(`A statement can have at most ${maxConditions} conditions`);
  }
  return conditions;
}

function entriesOf(value: unknown): [string, unknown][] {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw new PolicyError('Conditions do not apply to combination of actions and resources in statement');
  }
  return Object.entries(value);
}

function valuesOf(value: unknown): string[] {
  const list: unknown[] = Array.isArray(value) ? value : [value];
  if (list.length === 0 || list.length > maxValues) {
    throw new PolicyError(`A condition must have 1 to ${maxValues} values`);
  }
  return list.map((item) => {
    if (typeof item === 'string') return item;
    if (typeof item === 'boolean' || typeof item === 'number') return String(item);
    throw new PolicyError('Policy has invalid condition values');
  });
}

function compileCondition(
  name: string,
  line: { readonly key: string; readonly values: readonly string[] },
  options: { readonly variables: boolean },
): Condition {
  const { key, values } = line;
  const match = operatorForm.exec(name);
  const operator = match?.[2] ?? '';
  const quantifier = match?.[1] === undefined ? undefined : match[1] === 'ForAnyValue' ? 'any' : 'all';
  const ifExists = match?.[3] !== undefined;
  const found = { key, operator, quantifier, ifExists, values } as const;
  if (operator === 'Null') {
    if (quantifier !== undefined || ifExists) throw unknownOperator(name);
    const wanted = values.map((value) => booleanOf(value));
    return {
      ...found,
      holds: (request) => wanted.includes((request(key)?.length ?? 0) === 0),
    };
  }
  const comparison = Object.hasOwn(comparisons, operator) ? comparisons[operator] : undefined;
  if (comparison === undefined) throw unknownOperator(name);
  const spelt = operator.startsWith('String') ? values.map((value) => spellValue(key, value)) : values;
  const holds = comparing({ ...found, values: spelt, comparison, variables: options.variables });
  const hasVariables = options.variables && values.some((value) => value.includes('${'));
  return { ...found, holds: hasVariables ? holds : oncePerRequest(key, holds) };
}

/**
 * Remembers the result of an expensive condition for as long as its key has the same values. A DeleteObjects asks for
 * each of its objects, and most conditions don't depend on the object. Each request has its own budget of steps.
 */
function oncePerRequest(key: string, holds: Condition['holds']): Condition['holds'] {
  const known = new WeakMap<PatternContext['steps'], { readonly given: unknown; readonly result: boolean }>();
  return (request, context) => {
    const { steps } = context;
    const last = known.get(steps);
    if (last !== undefined && isDeepStrictEqual(last.given, request(key))) return last.result;
    const before = steps.left;
    const result = holds(request, context);
    if (before - steps.left >= minRememberedSteps) known.set(steps, { given: request(key), result });
    return result;
  };
}

function comparing(line: {
  readonly key: string;
  readonly quantifier: 'any' | 'all' | undefined;
  readonly ifExists: boolean;
  readonly values: readonly string[];
  readonly comparison: Comparison;
  readonly variables: boolean;
}): Condition['holds'] {
  const { key, quantifier, ifExists, comparison } = line;
  const tests = line.values.map((value) => comparison.compile(value, { variables: line.variables }));
  const { negated } = comparison;
  return (request, context) => {
    const given = request(key);
    const absent = given === undefined || given.length === 0;
    if (absent) {
      if (ifExists || quantifier === 'all') return true;
      return quantifier === undefined && negated;
    }
    const matches = (value: string): boolean =>
      tests.some((test) => {
        context.steps.spend(stepsPerTest + value.length / charactersPerStep);
        return test(value, context);
      });
    if (quantifier === 'all') return given.every((value) => matches(value) !== negated);
    if (quantifier === 'any') return given.some((value) => matches(value) !== negated);
    return given.some(matches) !== negated;
  };
}

function booleanOf(text: string): boolean {
  const lower = text.toLowerCase();
  if (lower === 'true' || lower === 'false') return lower === 'true';
  throw new PolicyError('Policy has invalid condition values');
}

function unknownOperator(name: string): PolicyError {
  return new PolicyError(`Invalid Condition type : ${name.slice(0, 64)}`);
}
