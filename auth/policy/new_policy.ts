import { isDeepStrictEqual } from 'node:util';
import type { Dialect } from '../../base/dialect/dialect.ts';
import { parseDate } from '../../base/time/parse_date.ts';
import { repeatedName } from '../../base/text/repeated_name.ts';
import { PolicyError } from '../errors.ts';
import { parsePolicy, type DocumentKind, type Policy, type Statement, policyJson } from './document.ts';
import { idleActionsOf } from './idle_actions.ts';
import { minioMistake, withUsualNames } from './minio/acceptance.ts';
import { ownTextId } from './minio/documents.ts';
import { policyInForce } from './minio/meaning.ts';
import { variablesOf } from './pattern.ts';
import { errorAt } from './places.ts';
import { isIdentityKey } from './vocabulary.ts';

/**
 * Checks a new bucket policy for parts that would have no effect, or another one than their author meant. Stored policies
 * aren't checked for them, since earlier versions accepted them.
 * @param text the JSON that the policy was parsed from.
 * @throws PolicyError that names what is wrong.
 */
export function checkNewPolicy(policy: Policy, text: string): void {
  refuseRepeatedName(text);
  for (const statement of policy.statements) {
    const mistake = mistakeIn(statement, policy);
    if (mistake !== undefined) throw new PolicyError(mistake);
  }
}

/**
 * Checks a new identity, session or trust policy. The dialect `minio` also takes those that only MinIO accepts.
 * @throws PolicyError that names the statement and its line.
 */
export function checkDocument(text: string, kind: DocumentKind, dialect?: Dialect): void {
  const json = policyJson(text);
  const isOfMinio =
    json['Id'] === ownTextId || (dialect?.acceptedPolicies === true && minioMistake(json) === undefined);
  if (kind === 'trust' || !isOfMinio) {
    checkAsAws(text, kind);
    return;
  }
  refuseRepeatedName(text);
  policyInForce(text, { rules: 'identity', dialect });
}

/** @throws PolicyError if MinIO refuses the policy. */
export function refuseAsMinio(text: string, bucket?: string): void {
  const mistake = minioMistake(policyJson(text), bucket);
  if (mistake !== undefined) throw new PolicyError(mistake);
  refuseRepeatedName(text);
}

/**
 * Returns the text to store for a policy that was written for MinIO: the same, unless its fields have another case.
 * @throws PolicyError
 */
export function usualText(text: string): string {
  const json = policyJson(text);
  refuseRepeatedName(text);
  const usual = withUsualNames(json);
  return isDeepStrictEqual(usual, json) ? text : JSON.stringify(usual);
}

function checkAsAws(text: string, kind: DocumentKind): void {
  const policy = parsePolicy(text, kind);
  refuseRepeatedName(text);
  const sids = new Set<string>();
  for (const statement of policy.statements) {
    const { place } = statement;
    const mistake = mistakeIn(statement, policy);
    if (mistake !== undefined) throw errorAt(place, mistake);
    if (!policy.variables && patternsOf(statement).some((pattern) => /\$\{[\w./-]+:/.test(pattern))) {
      throw errorAt(place, 'Policy variables need "Version": "2012-10-17"');
    }
    const [idle, ...more] = statement.effect === 'Deny' ? idleActionsOf(statement) : [];
    if (idle !== undefined && more.length + 1 === statement.namedActions.length) {
      throw errorAt(place, `This Deny never applies: ${idle}`);
    }
    if (place.sid === undefined) continue;
    if (sids.has(place.sid)) throw errorAt(place, 'An earlier statement has the same Sid');
    sids.add(place.sid);
  }
}

function refuseRepeatedName(text: string): void {
  const repeated = repeatedName(text);
  if (repeated !== undefined) {
    throw new PolicyError(`Policy has the field ${repeated.slice(0, 64)} twice in one object`);
  }
}

function mistakeIn(statement: Statement, policy: Policy): string | undefined {
  const [idle] = statement.idleActions;
  if (idle !== undefined)
    return `Action does not apply to any resource(s) in statement - ${idle.slice(0, 64)}`;
  for (const { operator, values } of statement.conditions) {
    const wrong = operator.startsWith('Date') ? values.find((value) => !isTime(value)) : undefined;
    if (wrong !== undefined) return `Policy has a date that does not exist - ${wrong}`;
  }
  const variables = policy.variables ? patternsOf(statement).flatMap(variablesOf) : [];
  const unknown = variables.find((name) => !isIdentityKey(name));
  return unknown === undefined ? undefined : `Policy has an unknown variable - ${unknown.slice(0, 64)}`;
}

/** Returns the texts of a statement that can have variables. */
function patternsOf({ resourcePatterns, conditions }: Statement): string[] {
  return [...resourcePatterns, ...conditions.flatMap(({ values }) => values)];
}

/** Whether the value of a date condition, which has the right form, names a day that exists. */
function isTime(value: string): boolean {
  return /^\d+$/.test(value) || parseDate(value) !== undefined;
}
