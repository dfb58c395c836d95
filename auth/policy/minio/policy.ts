/** Translates a policy of MinIO into one that allows the same requests in s3d, or fewer, but never more. */
import { matchesWildcard } from '../grants.ts';
import { actionMatcher, ourActions, type Level, isOnlyTheirs } from './actions.ts';
import { adminStatements } from './admin_actions.ts';
import {
  holdsWithoutValue,
  translateCondition,
  translateVariables,
  type ConditionLine,
  type Terms,
  isOfAws,
} from './conditions.ts';
import { isPlain, ourPatterns } from './resources.ts';
import { arnPrefix, linesOf, readStatements, type Source } from './source.ts';
import type { ConditionBlock, Statement } from './statement.ts';

export interface Translation {
  /** Undefined if the policy neither allows nor denies anything in S3. */
  readonly document: string | undefined;
  readonly hasDeny: boolean;
  /** Listing actions that some statement allows alone: `s3:ListBucket` without `s3:ListBucketVersions`, or the reverse. */
  readonly loneListings: ReadonlySet<string>;
  /** Everything that is not carried over, with the reason. */
  readonly notes: readonly string[];
  /** Why nothing of the policy could be translated. */
  readonly failure?: string;
}

export interface TranslateOptions extends Terms {
  /** Returns why the store would refuse a document, or undefined. */
  readonly problemOf: (document: string) => string | undefined;
  /** An action that the translation must not allow. */
  readonly withheld?: string | undefined;
  /** Whether `admin:` actions are translated, for MinIO's admin API. */
  readonly withAdmin?: boolean;
  /** Whether the original is stored too. The actions that only MinIO has are then read from there. */
  readonly keepsOriginal?: boolean;
}

interface Context extends Omit<TranslateOptions, 'problemOf'> {
  readonly note: (text: string) => void;
}

export const denyAll = documentOf([{ Effect: 'Deny', Action: ['s3:*'], Resource: ['*'] }]);

export function translatePolicy(json: unknown, options: TranslateOptions): Translation {
  const parsed = readStatements(json);
  if (typeof parsed === 'string') return failed(`it can't be read as a policy of MinIO (${parsed})`, true);
  const notes = new Set<string>();
  const statements = merged(
    parsed.flatMap((source, i) => {
      const context = { ...options, note: (text: string) => notes.add(`statement ${i + 1} ${text}`) };
      return [...translateStatement(source, context), ...translateAdmin(source, context)];
    }),
  );
  const readLater =
    options.keepsOriginal === true ? parsed.filter(({ Action }) => Action.some(isOnlyTheirs)) : [];
  const hasDeny = [...statements, ...readLater].some(({ Effect }) => Effect === 'Deny');
  const document = statements.length === 0 ? undefined : documentOf(statements);
  const problem = document === undefined ? undefined : options.problemOf(document);
  if (problem !== undefined) return failed(`s3d refuses its translation (${problem})`, hasDeny);
  const claims = new Set(document?.match(/\bjwt:(?!(?:sub|iss|aud)\b)\w+/g));
  if (claims.size > 0)
    notes.add(`needs the claims of ${[...claims].join(', ')} in context_claims of [[oidc]]`);
  const loneListings = parsed
    .filter(({ Effect }) => Effect === 'Allow')
    .map((source) => ['s3:ListBucket', 's3:ListBucketVersions'].filter(coverOf(source)))
    .filter((listings) => listings.length === 1);
  return { document, hasDeny, loneListings: new Set(loneListings.flat()), notes: [...notes] };
}

/** Translates a statement for the evaluator. The result isn't stored, so it can use keys and actions that documents can't. */
export function statementsInForce(
  source: Source,
  options: Omit<Context, 'note' | 'hasOwnUsers'>,
): Statement[] {
  const context = { ...options, hasOwnUsers: true, isInForce: true, note: () => undefined };
  return [
    ...translateStatement(source, context),
    ...translateAdmin(source, context),
    ...signInDeny(source, context),
  ];
}

function signInDeny({ Effect, Action, Condition }: Source, { withAdmin }: Context): Statement[] {
  const action = 'sts:AssumeRoleWithWebIdentity';
  const isDenied = withAdmin === true && Effect === 'Deny' && Action.includes(action);
  return isDenied ? [{ Effect, Action: [action], Resource: ['*'], Condition }] : [];
}

/** Returns whether a policy may keep its holders from making service accounts, under any condition. */
export function deniesNewKeys(json: unknown): boolean {
  const parsed = readStatements(json);
  return typeof parsed === 'string' || parsed.some(isDenyOfNewKeys);
}

function isDenyOfNewKeys(source: Source): boolean {
  return source.Effect === 'Deny' && coverOf(source)('admin:CreateServiceAccount');
}

/** A policy that may deny something can't simply be left out, because its holders would gain rights. */
function failed(reason: string, hasDeny: boolean): Translation {
  const outcome = hasDeny ? 'denies everything until you rewrite it' : 'allows nothing';
  return {
    document: hasDeny ? denyAll : undefined,
    hasDeny,
    loneListings: new Set(),
    notes: [`${outcome}, because ${reason}`],
    failure: reason,
  };
}

/** MinIO replaces variables also in a policy without a version. */
function documentOf(statements: readonly Statement[]): string {
  return JSON.stringify({ Version: '2012-10-17', Statement: statements });
}

function coverOf({ Action, NotAction }: Source): (action: string) => boolean {
  const [named, excepted] = [actionMatcher(Action), actionMatcher(NotAction)];
  return (action) => (Action.length === 0 ? NotAction.length > 0 : named(action)) && !excepted(action);
}

function translateStatement(source: Source, context: Context): Statement[] {
  const { Effect } = source;
  const isDeny = Effect === 'Deny';
  const covers = coverOf(source);
  const { actions, isAll } = ourActions(covers, { ...context, isDeny });
  const isReadLater = context.keepsOriginal === true && source.Action.some(isOnlyTheirs);
  noteActions(source, { ...context, isAll, isEmpty: actions.length === 0 && !isReadLater });
  const scope = actions.length === 0 ? undefined : scopeOf(source, context);
  if (scope === undefined) return [];

  const lines = linesOf(source);
  const isOnTags = lines.some(isOnTag);
  const canShare = scope.patterns.every(isPlain);
  if (!canShare && !isDeny && covers('s3:GetBucketPolicy'))
    context.note("doesn't allow reading the ACLs of objects, because of the wildcards in its bucket names");
  const groups = Map.groupBy(
    actions.filter(
      ({ action, level }) =>
        isDeny || (action !== context.withheld && (canShare || level !== 'objectsOfBucket')),
    ),
    ({ action, level }) => `${level} ${isOnTags && tagSource(action)}`,
  );
  const partOf = (Action: readonly string[], levels: readonly Level[]): Statement[] => {
    const resources = resourcesOf(!canShare && levels.includes('objectsOfBucket') ? everywhere : scope, {
      ...context,
      levels,
      isDeny,
    });
    const condition = conditionOf(lines, { ...context, isDeny, tags: tagSource(Action[0] ?? '') });
    return resources === undefined || condition === undefined
      ? []
      : [{ Effect, Action, ...resources, ...condition }];
  };
  // The wildcard keeps such a Deny in force for rights that the user is given later.
  const isWhole = isDeny && isAll && canShare && !isOnTags;
  const parts = [...groups.values()].flatMap((group) => {
    const [{ level }] = group as [(typeof group)[number]];
    if (isWhole && (level === 'bucket' || level === 'object')) return [];
    return partOf(
      group.map(({ action }) => action),
      [level],
    );
  });
  return isWhole ? [...partOf(['s3:*'], ['bucket', 'object']), ...parts] : parts;
}

function translateAdmin(source: Source, context: Context): Statement[] {
  if (context.withAdmin !== true) return [];
  return adminStatements({ ...source, covers: coverOf(source) }, () => {
    const found = conditionOf(linesOf(source), {
      ...context,
      isDeny: source.Effect === 'Deny',
      tags: 'none',
    });
    return found && (found.Condition ?? {});
  });
}

function noteActions(
  source: Source,
  { note, isAll, isEmpty, withAdmin }: Context & { readonly isAll: boolean; readonly isEmpty: boolean },
): void {
  const covers = coverOf(source);
  const services = new Set(source.Action.map((action) => action.split(':', 1)[0] ?? ''));
  if (withAdmin === true && (services.has('admin') || services.has('kms'))) {
    if (!services.has('s3')) return;
  } else if (source.Effect === 'Allow' && (services.has('admin') || covers('admin:CreateUser')))
    note(
      withAdmin === true
        ? "allows no admin: action, because it doesn't name one"
        : "loses MinIO's admin: actions; nobody becomes an administrator by an import",
    );
  else if (isEmpty && isDenyOfNewKeys(source))
    note(
      'is left out, and the imported users who have it get no right to make keys; for others, deny iam:CreateAccessKey',
    );
  else if (isEmpty)
    note(`is left out, because these actions have no effect here: ${source.Action.join(', ')}`);
  if (source.Effect === 'Deny' && !isAll && covers('s3:ListBucket') !== covers('s3:ListBucketVersions'))
    note(
      'also denies listing versions, which MinIO allows with either s3:ListBucket or s3:ListBucketVersions',
    );
}

/** The resources of a statement, or with `isNegated` those that it leaves out. */
interface Scope {
  readonly patterns: readonly string[];
  readonly isNegated: boolean;
}

const everywhere: Scope = { patterns: ['*'], isNegated: false };

function scopeOf({ Effect, Action, Resource, NotResource }: Source, context: Context): Scope | undefined {
  const isNegated = Resource.length === 0;
  const patterns = (isNegated ? NotResource : Resource).map((written) => {
    if (written === '*') return written;
    const arn = context.keepsAwsKeys === true ? inS3(written) : written;
    return arn.startsWith(arnPrefix) ? translateVariables(arn.slice(arnPrefix.length), context) : undefined;
  });
  const isDeny = Effect === 'Deny';
  // A statement with ARNs of other services wasn't written for MinIO.
  const ignoresResources = context.isOfBucket !== true && Action.includes('*') && !patterns.includes(':');
  if (ignoresResources && !(patterns.includes('*') && !isNegated)) {
    if (patterns.length === 0) return everywhere;
    const effect = isDeny ? 'denies everything' : 'allows only the resources that it names';
    context.note(`${effect}; MinIO ignores the resources of a statement whose action is *`);
    if (isDeny) return everywhere;
  }
  const isReadable = patterns.length > 0 && (isNegated || NotResource.length === 0);
  if (isReadable && patterns.every((pattern) => pattern !== undefined)) return { patterns, isNegated };
  context.note(
    `${isDeny ? 'applies to all resources' : 'is left out'}, because s3d can't express its resources`,
  );
  return isDeny ? everywhere : undefined;
}

/** Returns the part of S3 that one of AWS's patterns covers. For an ARN of another service, that is no bucket. */
function inS3(arn: string): string {
  const parts = arn.split(':');
  if (parts.length < 6) return arnPrefix + (matchesWildcard(arn, arnPrefix) ? '*' : ':');
  return (
    arnPrefix +
    (matchesWildcard(`${parts.slice(0, 5).join(':')}:`, arnPrefix) ? parts.slice(5).join(':') : ':')
  );
}

/** Returns undefined if the scope has no resource of these levels. */
function resourcesOf(
  { patterns, isNegated }: Scope,
  {
    levels,
    isDeny,
    isOfBucket,
    isInForce,
  }: Context & { readonly levels: readonly Level[]; readonly isDeny: boolean },
): Pick<Statement, 'Resource' | 'NotResource'> | undefined {
  const options = { isOfBucket, isClosing: isInForce === true && isDeny !== isNegated };
  const ours = new Set(
    levels.flatMap((level) => patterns.flatMap((pattern) => ourPatterns(pattern, { ...options, level }))),
  );
  if (ours.has('*')) return isNegated ? undefined : { Resource: ['*'] };
  if (ours.size === 0) return isNegated ? { Resource: ['*'] } : undefined;
  // MinIO exports lists in a random order, and a repeated import must find its documents unchanged.
  const arns = [...ours].sort().map((pattern) => arnPrefix + pattern);
  return isNegated ? { NotResource: arns } : { Resource: arns };
}

function isOnTag({ key }: ConditionLine): boolean {
  return /^s3:(?:Existing|Request)ObjectTag/.test(key);
}

type TagSource = 'object' | 'request' | 'none';

/** Returns where MinIO takes tags from for an action. It doesn't tell existing tags from those of the request. */
function tagSource(action: string): TagSource {
  if (/^s3:PutObject(?:Tagging|VersionTagging)?$/.test(action)) return 'request';
  return /^s3:(?:GetObject(?:Version)?|(?:Get|Delete)Object(?:Version)?Tagging)$/.test(action)
    ? 'object'
    : 'none';
}

/** Returns undefined if the statement is left out. A Deny does without the conditions that s3d can't express. */
function conditionOf(
  lines: readonly ConditionLine[],
  context: Context & { readonly isDeny: boolean; readonly tags: TagSource },
): Pick<Statement, 'Condition'> | undefined {
  const { isDeny, note } = context;
  const block: ConditionBlock = {};
  for (const line of lines) {
    const tags = isOnTag(line) && !isOfAws(line, context) ? context.tags : undefined;
    if (tags === 'none') {
      if (holdsWithoutValue(line)) continue;
      return undefined;
    }
    const seenKey =
      tags === undefined
        ? line.key
        : line.key.replace(/^s3:(?:Existing|Request)/, tags === 'request' ? 's3:Request' : 's3:Existing');
    const ours = isOfAws(line, context) ? [line] : translateCondition({ ...line, key: seenKey }, context);
    if (ours === 'never') return undefined;
    if (ours !== 'unknown' && ours.every(({ operator, key }) => block[operator]?.[key] === undefined)) {
      for (const { operator, key, values } of ours)
        block[operator] = { ...block[operator], [key]: values.toSorted() };
      continue;
    }
    note(
      `${isDeny ? 'denies in more cases' : 'is left out'}, because s3d can't express its condition on ${line.key}`,
    );
    if (!isDeny) return undefined;
  }
  return Object.keys(block).length === 0 ? {} : { Condition: block };
}

/** Joins statements that differ only in their resources, because the long lists of actions would exceed the limit of size. */
function merged(statements: readonly Statement[]): Statement[] {
  const alike = Map.groupBy(statements, (statement) => JSON.stringify({ ...statement, Resource: undefined }));
  return [...alike.values()].map((group) =>
    group.reduce((joined, { Resource = [] }) =>
      joined.Resource === undefined
        ? joined
        : { ...joined, Resource: [...new Set([...joined.Resource, ...Resource])] },
    ),
  );
}
