/** Finds the parts of an accepted policy that can never take effect. All warnings about documents come from here. */
import { BoundedCache } from '../../base/bounded_cache.ts';
import { isGarbled } from '../../base/files/text_file.ts';
import { keyActions, knownActions, knownObjectActions } from '../actions.ts';
import { PolicyError } from '../errors.ts';
import { StepBudget } from '../step_budget.ts';
import { awsActions } from './aws_actions.ts';
import { callerNames, serviceFlags } from './condition_keys.ts';
import type { Condition } from './conditions.ts';
import { parsePolicy, type DocumentKind, type Policy, type Statement, policyJson } from './document.ts';
import { wildcardMatcher } from './grants.ts';
import { idleActionsOf } from './idle_actions.ts';
import { idleAdminActions } from './idle_admin_actions.ts';
import { unusualClaim } from './idle_claims.ts';
import {
  whyAbsent,
  whyNoMatch,
  whyNoVariable,
  whyUnfit,
  type SignInFacts,
  type StatementUse,
} from './idle_conditions.ts';
import { isAwsService, whyNoCaller } from './idle_principals.ts';
import { actionFilter, resourceFit, whyNoResource } from './idle_resources.ts';
import { minioMistake } from './minio/acceptance.ts';
import { originalOf } from './minio/documents.ts';
import { policyInForce } from './minio/meaning.ts';
import { describePlace } from './places.ts';
import { actionMistake, isBucketKey } from './vocabulary.ts';

export type { SignInFacts };

export interface PolicyUse {
  readonly kind: DocumentKind | 'bucket';
  /** The bucket of a bucket policy. */
  readonly bucket?: string | undefined;
  readonly signIn?: SignInFacts | undefined;
}

export interface IdlePart {
  /** Names the statement, the reason and the fix. */
  readonly message: string;
  /** Whether the policy denies less, or allows more, than it says. */
  readonly opensAccess: boolean;
}

const maxParts = 20;
/** The advice for each misspelt action takes time. */
const maxAdminActions = 50;
/**
 * A wider pattern, such as `iam:*e*`, is judged by itself only if it is a whole service.
 * Any key can have a policy checked, so the work must be small.
 */
const maxSparedActions = 50;
/** AWS's other actions of S3 are for features that s3d lacks. */
const ownActions = [
  ...keyActions,
  ...awsActions.filter((name) => !name.startsWith('s3:') || /tag.*resource/i.test(name)),
].map((name) => name.toLowerCase());
const expansions = new BoundedCache<readonly string[]>(
  2 * 1024 ** 2,
  (actions, pattern) => 128 + 2 * pattern.length + 8 * actions.length,
);
/** Keys by which a statement addresses requests from or for AWS's other services. */
const serviceKey =
  /^(?:aws:calledvia|iam:passedtoservice|(?:iam|sts):awsservicename|iam:associatedresourcearn|iam:servicespecific)/;

/** Returns the first parts without effect. Those that open access come first. */
export function idleParts(text: string, { kind, bucket = '', signIn }: PolicyUse): IdlePart[] {
  const rules = { bucket, actions: knownActions, objectActions: knownObjectActions, knownKey: isBucketKey };
  let policy: Policy;
  let ofAdmin: IdlePart[] = [];
  try {
    const dialect = signIn?.dialect;
    if (kind === 'trust') policy = parsePolicy(text, kind);
    else {
      policy = policyInForce(text, { rules: kind === 'bucket' ? rules : 'identity', dialect });
      if (kind === 'bucket' && dialect?.bucketPolicies === true)
        return [...garbledParts(text, policy), ...partsForUsers(policy)];
      if (kind !== 'bucket')
        ofAdmin = idleAdminActions(text, { mindsCase: policy.asAws === null })
          .take(maxAdminActions)
          .toArray();
      // The analysis knows only AWS's meaning.
      if (policy.asAws === null || (dialect?.policyMeaning === true && isForMinio(policyJson(text))))
        return firstParts([...garbledParts(text, policy), ...ofAdmin]);
      policy = policy.asAws ?? policy;
    }
  } catch (error) {
    if (!(error instanceof PolicyError)) throw error;
    const message = `this release can't read it, so it denies everything; replace it (${error.message})`;
    return [{ message, opensAccess: false }];
  }
  const parts = policy.statements.flatMap((statement) => {
    const { namedActions, notPrincipals, notResources, resourcePatterns, place } = statement;
    const covered =
      namedActions.length === 0
        ? ownActions.filter(statement.coversAction)
        : [...new Set(namedActions.flatMap(expand))];
    const fitting = notResources ? covered : covered.filter(actionFilter(resourcePatterns));
    // If none fits, other warnings say so.
    const actions = fitting.length === 0 ? covered : fitting;
    const principals = notPrincipals ? [] : statement.principals.written;
    return [
      ...partsOf(statement, { kind, signIn, actions, covered, principals, variables: policy.variables }),
    ].map((part) => ({ ...part, message: `${describePlace(place)} ${part.message}` }));
  });
  return firstParts([...parts, ...ofAdmin]);
}

function firstParts(parts: IdlePart[]): IdlePart[] {
  return parts.sort((a, b) => Number(b.opensAccess) - Number(a.opensAccess)).slice(0, maxParts);
}

function isForMinio(json: Readonly<Record<string, unknown>>): boolean {
  return minioMistake(json) === undefined || originalOf(json) !== undefined;
}

function garbledParts(text: string, { statements }: Policy): IdlePart[] {
  const message = whyGarbled(JSON.stringify(policyJson(text)));
  const opensAccess = statements.some(({ effect, notResources }) => effect === 'Deny' || notResources);
  return message === undefined ? [] : [{ message, opensAccess }];
}

/** MinIO ignores these statements too, so they open nothing that it kept closed. */
function partsForUsers({ statements }: Policy): IdlePart[] {
  const places = statements
    .filter(
      ({ principals }) => !principals.everyone && !principals.written.some(({ type }) => type === 'Service'),
    )
    .map(({ place }) => place);
  return [...new Set(places)].slice(0, maxParts).map((place) => ({
    message: `${describePlace(place)} has no effect on users of the bucket's account in the dialect minio; put it into their own policies`,
    opensAccess: false,
  }));
}

/** Returns the warnings for somebody who stores a policy. */
export function documentWarnings(text: string, use: PolicyUse): string[] {
  return idleParts(text, use).map(({ message }) => message);
}

function expand(pattern: string): readonly string[] {
  const known = expansions.get(pattern);
  if (known !== undefined) return known;
  const lower = pattern.toLowerCase();
  const actions = ownActions.filter(/[*?]/.test(lower) ? wildcardMatcher(lower) : (name) => name === lower);
  expansions.set(pattern, actions);
  return actions;
}

function* partsOf(statement: Statement, use: StatementUse): Generator<IdlePart> {
  if (isForOtherServices(statement, use)) return;
  const { effect, namedActions, resourcePatterns, notResources, notPrincipals, conditions } = statement;
  const isDeny = effect === 'Deny';
  const whyOtherResource = resourceFit(notResources ? ['*'] : resourcePatterns);
  const idleActions = [...new Set(namedActions)].map((action) => {
    if (expand(action).length === 0) return actionMistake(action, { isGranting: false });
    return whyOtherResource(action);
  });
  const idleResources = resourcePatterns.map(
    (pattern) =>
      whyGarbled(pattern) ?? whyNoVariable(pattern, use) ?? whyNoResource(pattern, resourcePatterns),
  );
  // Advice to add a resource would repeat the mistake of those that are there.
  for (const reason of [
    ...(idleResources.includes(undefined) ? idleActionsOf(statement) : []),
    ...idleActions,
  ])
    if (reason !== undefined)
      yield { message: `has an action without effect: ${reason}`, opensAccess: isDeny };
  if (use.actions.length === 0) return;

  const impossible = conditions
    .map((condition) => (holdsWithoutValue(condition) ? undefined : whyAbsent(condition.key, use)))
    .find((reason) => reason !== undefined);
  if (impossible !== undefined) {
    yield { message: `never applies: ${impossible}`, opensAccess: isDeny };
    return;
  }
  // An entry that matches nothing narrows the statement, and widens it if the list is one of exceptions.
  function* entry(what: string, reason: string | undefined, isException: boolean): Generator<IdlePart> {
    if (reason === undefined) return;
    const message = `has ${what}, which ${isException ? 'excludes' : 'matches'} nothing: ${reason}`;
    yield { message, opensAccess: isDeny !== isException };
  }
  for (const [at, pattern] of resourcePatterns.entries())
    yield* entry(`the resource ${quoted(pattern)}`, idleResources[at], notResources);
  for (const principal of statement.principals.written)
    yield* entry(
      `the principal ${quoted(principal.name)}`,
      whyGarbled(principal.name) ?? whyNoCaller(principal, use),
      notPrincipals,
    );
  const isUnconditional = conditions.every(({ key }) => whyAbsent(key, use) !== undefined);
  for (const condition of conditions.filter(({ key }) => !isServiceKey(key, statement))) {
    const { key, operator, values } = condition;
    const absent = whyAbsent(key, use);
    if (absent !== undefined) {
      // A fence often names both addresses and VPCs, and works as it should by its other conditions.
      if (!isDeny || isUnconditional)
        yield { message: `has a condition that always holds: ${absent}`, opensAccess: !isDeny };
      continue;
    }
    const isNegated = operator.includes('Not');
    yield* entry('a condition', whyGarbled(key) ?? whyUnfit(condition), isNegated);
    for (const value of values)
      yield* entry(
        `the value ${quoted(value)}`,
        whyGarbled(value) ?? whyNoMatch(value, condition, use),
        isNegated,
      );
    if (callerNames.has(key) && values.includes('anonymous') && isDeny === isNegated)
      yield* entry(
        "the value 'anonymous'",
        "it only keeps anonymous callers out; test aws:PrincipalType for 'Anonymous'",
        isNegated,
      );
    if (isDeny && !holdsWithoutValue(condition)) yield* sparedActions(statement, key, use);
    if (use.kind === 'trust') yield* doubtfulClaim(condition, statement, use);
  }
}

/** Yields a claim that looks misspelt, or an unusual one whose misspelling would let everybody in unnoticed. */
function* doubtfulClaim(
  condition: Condition,
  { effect, conditions }: Statement,
  use: StatementUse,
): Generator<IdlePart> {
  const claim = unusualClaim(condition, use);
  if (claim === undefined) return;
  const holds = holdsWithoutValue(condition);
  if (holds && conditions.some((other) => other.key === condition.key && !holdsWithoutValue(other))) return;
  const opensAccess = (effect === 'Deny') !== holds;
  const start = `has a condition that ${holds ? 'holds' : 'fails'} for every token without ${claim.words}`;
  if (claim.meant !== undefined) yield { message: `${start}; did you mean '${claim.meant}'?`, opensAccess };
  else if (holds && opensAccess && condition.operator !== 'Null')
    yield { message: `${start}; check its spelling, and require it by "Null" with "false"`, opensAccess };
}

/** Yields the named actions that a Deny spares, because they lack a key that its other actions have. */
function* sparedActions({ namedActions }: Statement, key: string, use: StatementUse): Generator<IdlePart> {
  const fitting = new Set(use.actions);
  // In AWS, buckets can have this key too, so the author of a `*` expects it to cover them.
  const all = key.startsWith('aws:resourcetag/') ? 's3:*' : '*';
  for (const action of new Set(namedActions.map((name) => (name === '*' ? all : name)))) {
    const covered = expand(action);
    if (covered.length > maxSparedActions && !/^\w+:\*$/.test(action)) continue;
    const actions = covered.filter((name) => fitting.has(name));
    if (actions.length === 0) continue;
    const reason = whyAbsent(key, { ...use, actions, covered });
    if (reason !== undefined)
      yield { message: `never applies to ${action.slice(0, 64)}: there, ${reason}`, opensAccess: true };
  }
}

/** Policies that are shared with AWS have such statements, and nobody expects them to apply here. */
function isForOtherServices(statement: Statement, { principals }: StatementUse): boolean {
  return (
    (principals.length > 0 &&
      principals.every((one) => isAwsService(one) && !one.name.startsWith('logging.s3.'))) ||
    statement.conditions.some((one) => isServiceKey(one.key, statement) && !holdsWithoutValue(one)) ||
    (statement.effect === 'Allow' && statement.conditions.some(asksForService))
  );
}

function asksForService({ key, operator, ifExists, values }: Condition): boolean {
  return serviceFlags.has(key) && operator === 'Bool' && !ifExists && values.join() === 'true';
}

function isServiceKey(key: string, { namedActions, coversAction }: Statement): boolean {
  const [service] = /^(?!(?:aws|s3|iam|sts|jwt|ldap|saml):)[\w-]+:(?=[a-z])/.exec(key) ?? [];
  if (service === undefined) return serviceKey.test(key);
  return coversAction(service) || namedActions.some((action) => action.toLowerCase().startsWith(service));
}

/** Asks the evaluator, so that negations, `IfExists`, `Null` and `ForAllValues` mean here what they mean there. */
function holdsWithoutValue(condition: Condition): boolean {
  return condition.holds(() => undefined, { resolve: () => undefined, steps: new StepBudget(1) });
}

function whyGarbled(text: string): string | undefined {
  return isGarbled(text)
    ? "it has U+FFFD where its file wasn't UTF-8; save the file as UTF-8, and store the policy again"
    : undefined;
}

function quoted(text: string): string {
  return `'${text.slice(0, 160)}'`;
}
