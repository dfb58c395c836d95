import { whereJsonFails } from '../../base/text/json_mistake.ts';
import { compileConditions, type Condition } from './conditions.ts';
import { PolicyError } from '../errors.ts';
import { StepBudget } from '../step_budget.ts';
import { compilePattern, replaceVariables, type PatternContext, type PatternTest } from './pattern.ts';
import { errorAt, statementSpans, type StatementPlace } from './places.ts';
import { compilePrincipals, everybody, type PrincipalSet } from './principal.ts';
import { actionMistake, isIdentityKey, resourceMistake } from './vocabulary.ts';

/** Maximum size of a policy in bytes of UTF-8, as in S3. */
export const maxPolicyBytes = 20 * 1024;
const maxStatements = 500;
const maxPatterns = 1000;
/** In an IAM document. Each is compared with all of AWS's actions, and any key can send a session policy. */
const maxWildcardActions = 256;
/**
 * Steps for matching one pattern with an action or with the name of a bucket. Both are short, so a policy of the maximum
 * size needs far less.
 */
const maxNameSteps = 10_000_000;
const noVariables = (): PatternContext => ({
  resolve: () => undefined,
  steps: new StepBudget(maxNameSteps),
});

/** Kinds of IAM documents. A trust policy says who may assume a role. The other two have the same syntax. */
export type DocumentKind = 'identity' | 'session' | 'trust';

/** Rules that a bucket policy is checked against when it is stored. */
export interface PolicyRules {
  /** The bucket that the policy belongs to. Every resource in the policy must be able to match it. */
  readonly bucket: string;
  /** All known actions in lower case, such as `s3:getobject`. */
  readonly actions: ReadonlySet<string>;
  /** The subset of `actions` that apply to objects. All others apply to buckets. */
  readonly objectActions: ReadonlySet<string>;
  readonly knownKey: (key: string) => boolean;
}

/** A compiled statement of a policy. */
export interface Statement {
  readonly place: StatementPlace;
  readonly effect: 'Allow' | 'Deny';
  readonly principals: PrincipalSet;
  /** Whether the statement applies to everybody except `principals`, instead of only to them. */
  readonly notPrincipals: boolean;
  /** Returns whether the statement applies to an action, given in lower case. */
  readonly coversAction: (action: string) => boolean;
  /** The members of `Action` as the policy writes them. Empty if the statement has `NotAction`. */
  readonly namedActions: readonly string[];
  readonly resources: readonly PatternTest[];
  /** The resources as the policy writes them. */
  readonly resourcePatterns: readonly string[];
  readonly notResources: boolean;
  readonly conditions: readonly Condition[];
  /** In a bucket policy, actions that apply to none of the resources, such as `s3:GetObject` where only a bucket is named. */
  readonly idleActions: readonly string[];
}

/** A validated and compiled policy, ready for `evaluatePolicy`. */
export interface Policy {
  readonly statements: readonly Statement[];
  /** Whether its version has policy variables. */
  readonly variables: boolean;
  /** Present if it has MinIO's meaning: the same text with AWS's, or null if it has none. */
  readonly asAws?: Policy | null;
  /** Cache of the statements that apply to an action. */
  readonly byAction: Map<string, readonly Statement[]>;
}

/**
 * Parses a bucket policy by its rules, or an IAM document of a kind. Errors in the first have the words of S3, and errors
 * in the second name the statement and its line.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucket-policies.html
 * @throws PolicyError with the reason.
 */
export function parsePolicy(text: string, rules: PolicyRules | DocumentKind): Policy {
  const document = policyJson(text);
  onlyMembers(document, ['Version', 'Id', 'Statement']);
  const version = document['Version'] ?? '2008-10-17';
  if (version !== '2008-10-17' && version !== '2012-10-17') {
    throw new PolicyError('The policy must contain a valid version string');
  }
  const id = document['Id'];
  if (id !== undefined && typeof id !== 'string') throw new PolicyError('Policy has an invalid Id');
  const listed = listOf(document['Statement']);
  if (listed.length === 0 || listed.length > maxStatements) {
    throw new PolicyError(`A policy must have 1 to ${maxStatements} statements`);
  }
  if (typeof rules === 'string' && hasTooManyWildcards(listed)) {
    throw new PolicyError(`A policy can have at most ${maxWildcardActions} actions with wildcards`);
  }
  const variables = version === '2012-10-17';
  const spans = statementSpans(text);
  const statements = listed.map((item, at) => {
    const sid = (item as { readonly Sid?: unknown } | null)?.Sid;
    const place = {
      number: at + 1,
      sid: typeof sid === 'string' && sid !== '' ? sid : undefined,
      span: spans[at],
    };
    try {
      return compileStatement(item, { rules, variables, place });
    } catch (error) {
      throw error instanceof PolicyError && typeof rules === 'string' ? errorAt(place, error.message) : error;
    }
  });
  return { statements, variables, byAction: new Map() };
}

/** @throws PolicyError unless the text is an object of JSON within the limit of size. */
export function policyJson(text: string): Readonly<Record<string, unknown>> {
  if (Buffer.byteLength(text) > maxPolicyBytes) {
    throw new PolicyError(`Policies must not be larger than ${maxPolicyBytes} bytes`);
  }
  // A client that reads the file as Windows-1252 sends the mark as three characters.
  if (/^(?:\uFEFF|ï»¿)/.test(text)) {
    throw new PolicyError('The policy begins with a byte order mark; save its file as UTF-8 without BOM');
  }
  return objectOf(parseJson(text), "Policies must be valid JSON and the first byte must be '{'");
}

/** Returns whether the statements of an IAM document, as parsed JSON, exceed the limit on actions with wildcards. */
export function hasTooManyWildcards(statements: readonly unknown[]): boolean {
  return statements.flatMap(wildcardActionsOf).length > maxWildcardActions;
}

function wildcardActionsOf(item: unknown): unknown[] {
  const { Action, NotAction } = (item ?? {}) as { readonly Action?: unknown; readonly NotAction?: unknown };
  return listOf(Action ?? NotAction).filter((action) => typeof action === 'string' && /[*?]/.test(action));
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new PolicyError(`This policy contains invalid Json${whereJsonFails(text)}`);
  }
}

function compileStatement(
  item: unknown,
  options: {
    readonly rules: PolicyRules | DocumentKind;
    readonly variables: boolean;
    readonly place: StatementPlace;
  },
): Statement {
  const { rules, variables, place } = options;
  const statement = objectOf(item, 'Policy has an invalid statement');
  onlyMembers(statement, [
    'Sid',
    'Effect',
    'Principal',
    'NotPrincipal',
    'Action',
    'NotAction',
    'Resource',
    'NotResource',
    'Condition',
  ]);
  const { Sid: sid, Effect: effect } = statement;
  if (sid !== undefined && typeof sid !== 'string') throw new PolicyError('Policy has an invalid Sid');
  if (effect !== 'Allow' && effect !== 'Deny') {
    const rule = typeof rules === 'string' ? ': Effect must be "Allow" or "Deny", in this spelling' : '';
    throw new PolicyError(`Invalid effect in policy${rule}`);
  }
  const who = principalsOf(statement, rules);
  if (who.negated && effect === 'Allow') {
    // This would allow everybody except the named principals, even anonymous callers.
    throw new PolicyError('Allow with NotPrincipal is not allowed.');
  }
  const what = oneOf(statement, 'Action', 'NotAction');
  const where = resourcesOf(statement, rules);
  const actionPatterns = patternsOf(what.value, 'Action');
  const resourcePatterns = patternsOf(where.value, 'Resource');
  const isGranting = effect === 'Allow' && !what.negated;
  const actions = actionPatterns.map((pattern) => compileAction(pattern, { rules, isGranting }));
  const isIam = typeof rules === 'string';
  return {
    place,
    effect,
    principals:
      who.value === undefined ? everybody : compilePrincipals(who.value, { isTrust: rules === 'trust' }),
    notPrincipals: who.negated,
    coversAction: (action) => actions.some((test) => test(action, noVariables())) !== what.negated,
    namedActions: what.negated ? [] : actionPatterns,
    resources: resourcePatterns.map((pattern) => compileResource(pattern, { rules, variables })),
    resourcePatterns,
    notResources: where.negated,
    conditions: compileConditions(statement['Condition'], {
      knownKey: isIam ? isIdentityKey : rules.knownKey,
      variables,
    }),
    idleActions:
      isIam || what.negated || where.negated
        ? []
        : actionPatterns.filter((_, i) => !applies(actions[i] as PatternTest, resourcePatterns, rules)),
  };
}

/** An element of a statement, and whether it is the one whose name begins with `Not`. */
interface Element {
  readonly value: unknown;
  readonly negated: boolean;
}

function principalsOf(
  statement: Readonly<Record<string, unknown>>,
  rules: PolicyRules | DocumentKind,
): Element {
  if (rules !== 'identity' && rules !== 'session') return oneOf(statement, 'Principal', 'NotPrincipal');
  if ('Principal' in statement || 'NotPrincipal' in statement) {
    throw new PolicyError('Policy must not have a Principal, because it applies to whoever has it');
  }
  return { value: undefined, negated: false };
}

function resourcesOf(
  statement: Readonly<Record<string, unknown>>,
  rules: PolicyRules | DocumentKind,
): Element {
  if (rules !== 'trust') return oneOf(statement, 'Resource', 'NotResource');
  if ('Resource' in statement || 'NotResource' in statement) {
    throw new PolicyError('A trust policy must not have a Resource, because it applies to its role');
  }
  return { value: '*', negated: false };
}

/** Returns whether one of the actions that a pattern stands for applies to one of the resources. */
function applies(
  test: PatternTest,
  resources: readonly string[],
  rules: Pick<PolicyRules, 'actions' | 'objectActions'>,
): boolean {
  const objects = resources.some((resource) => /[*/]/.test(resource));
  const buckets = resources.some((resource) => !resource.includes('/'));
  return [...rules.actions].some(
    (action) => (rules.objectActions.has(action) ? objects : buckets) && test(action, noVariables()),
  );
}

function oneOf(statement: Readonly<Record<string, unknown>>, name: string, opposite: string): Element {
  const value = statement[name];
  const other = statement[opposite];
  if ((value === undefined) === (other === undefined)) {
    throw new PolicyError(`Each statement must have either ${name} or ${opposite}`);
  }
  return value === undefined ? { value: other, negated: true } : { value, negated: false };
}

function patternsOf(value: unknown, field: string): string[] {
  const list = listOf(value);
  if (list.length === 0 || list.length > maxPatterns) {
    throw new PolicyError(`A list of actions or resources must have 1 to ${maxPatterns} members - ${field}`);
  }
  return list.map((item) => {
    if (typeof item !== 'string') throw new PolicyError(`Policy has an invalid member - ${field}`);
    return item;
  });
}

function compileAction(
  source: string,
  options: { readonly rules: PolicyRules | DocumentKind; readonly isGranting: boolean },
): PatternTest {
  const { rules } = options;
  const test = compilePattern(source.toLowerCase(), { wildcards: true, variables: false });
  if (typeof rules === 'string') {
    const mistake = actionMistake(source, options);
    if (mistake !== undefined) throw new PolicyError(mistake);
    if (rules === 'trust' && source !== '*' && !/^sts:/i.test(source)) {
      throw new PolicyError(`A trust policy can have only actions of STS, not '${source.slice(0, 64)}'`);
    }
    return test;
  }
  // A pattern that matches no action is probably a typing error. In a `Deny`, it would never take effect.
  if (![...rules.actions].some((action) => test(action, noVariables()))) {
    throw new PolicyError(`Policy has invalid action - ${source.slice(0, 64)}`);
  }
  return test;
}

const resourcePrefix = 'arn:aws:s3:::';

function compileResource(
  source: string,
  options: { readonly rules: PolicyRules | DocumentKind; readonly variables: boolean },
): PatternTest {
  const { rules, variables } = options;
  const widest = variables ? replaceVariables(source, () => '*') : source;
  const mistake = typeof rules === 'string' ? resourceMistake(widest) : undefined;
  if (mistake !== undefined) throw new PolicyError(mistake);
  try {
    // A remote has two ARNs, and is checked by the one of s3d.
    const pattern = source.replace(/^arn:aws:remote:/, 'arn:s3d:remote:');
    const test = compilePattern(pattern, { wildcards: true, variables });
    if (typeof rules === 'string' || source === '*') return test;
    const [bucketPart = ''] = widest.startsWith(resourcePrefix)
      ? widest.slice(resourcePrefix.length).split('/')
      : [];
    const mayBe = compilePattern(bucketPart, { wildcards: true, variables: false });
    if (mayBe(rules.bucket, noVariables())) return test;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
  }
  throw new PolicyError(`Policy has invalid resource - ${source.slice(0, 128)}`);
}

function listOf(value: unknown): unknown[] {
  if (value === undefined) return [];
  return Array.isArray(value) ? (value as unknown[]) : [value];
}

function objectOf(value: unknown, otherwise: string): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw new PolicyError(otherwise);
  return value as Readonly<Record<string, unknown>>;
}

function onlyMembers(object: Readonly<Record<string, unknown>>, known: readonly string[]): void {
  for (const name of Object.keys(object)) {
    if (!known.includes(name)) throw new PolicyError(`Unknown field ${name.slice(0, 64)}`);
  }
}
