/**
 * Statements that a condition limits to anonymous callers, as a migration from MinIO writes them.
 *
 * `mc anonymous set` can't edit them. To close a folder, it skips each statement about objects that has a condition, and
 * takes the prefix out of the statement about listing. If another condition remains there, the whole bucket can be listed.
 */
import { isDeepStrictEqual } from 'node:util';

type Names = string | readonly string[];

/** A statement of a valid bucket policy, as JSON. */
export interface StatementJson {
  readonly Sid?: unknown;
  readonly Effect: 'Allow' | 'Deny';
  readonly Principal?: unknown;
  readonly Action?: Names | undefined;
  readonly Resource?: Names | undefined;
  readonly Condition?: Readonly<Record<string, Readonly<Record<string, unknown>>>> | undefined;
}

const typeKey = 'aws:PrincipalType';

/** MinIO's actions that also cover versions, with the action that s3d needs for those. */
const forVersions = {
  's3:GetObject': 's3:GetObjectVersion',
  's3:DeleteObject': 's3:DeleteObjectVersion',
  's3:ListBucket': 's3:ListBucketVersions',
};

/** The actions that mc grants and takes back. */
const mcActions: ReadonlySet<string> = new Set([
  ...Object.keys(forVersions),
  ...['s3:GetBucketLocation', 's3:ListBucketMultipartUploads'],
  ...['s3:PutObject', 's3:AbortMultipartUpload', 's3:ListMultipartUploadParts'],
]);

/** Condition keys whose values don't depend on whether a request is signed. */
const impersonalKey =
  /^(?:s3:(?:prefix|delimiter|max-keys)|aws:(?:SourceIp|Referer|UserAgent|SecureTransport|CurrentTime|EpochTime))$/;

export function listOf(names: Names | undefined): string[] {
  return [names ?? []].flat();
}

export function onlyForAnonymous(one: StatementJson): StatementJson {
  const StringEquals = { ...one.Condition?.['StringEquals'], [typeKey]: 'Anonymous' };
  return { ...one, Principal: '*', Condition: { ...one.Condition, StringEquals } };
}

/**
 * Returns a translated statement as mc and the console write it: for everybody, and without the actions for versions,
 * which mc would leave behind. Returns undefined if a user could then do more with a key than without one.
 * @param all the statements of its policy
 */
export function plainForm(one: StatementJson, all: readonly StatementJson[]): StatementJson | undefined {
  const { Condition: { StringEquals = {}, ...operators } = {}, ...rest } = one;
  const { [typeKey]: _type, ...equals } = StringEquals;
  const Condition = Object.keys(equals).length === 0 ? operators : { ...operators, StringEquals: equals };
  const keys = Object.values(Condition).flatMap((block) => Object.keys(block));
  const actions = listOf(one.Action);
  const Action = actions.filter((action) => !Object.values(forVersions).includes(action));
  const isPlain =
    one.Effect === 'Allow' &&
    Action.length > 0 &&
    Action.every((action) => mcActions.has(action)) &&
    Object.entries(forVersions).every(([base, more]) => actions.includes(base) === actions.includes(more)) &&
    keys.every((key) => impersonalKey.test(key)) &&
    !/\$\{\w/.test(JSON.stringify(one)) &&
    !all.some((other) => other.Effect === 'Deny' && mayRestrict(other, one));
  return isPlain ? { ...rest, Action, ...(keys.length === 0 ? {} : { Condition }) } : undefined;
}

function mayRestrict(deny: StatementJson, allow: StatementJson): boolean {
  return mayShare(deny.Action, allow.Action) && mayShare(deny.Resource, allow.Resource);
}

/** Compares patterns up to their first wildcard. A missing list is a negated one, which may match anything. */
function mayShare(ours: Names = '*', theirs: Names = '*'): boolean {
  const stems = (names: Names): string[] => listOf(names).map((name) => name.split(/[*?$]/, 1)[0] ?? '');
  const others = stems(theirs);
  return stems(ours).some((a) => others.some((b) => a.startsWith(b) || b.startsWith(a)));
}

/** Returns whether mc takes a statement for one of its own. */
export function concernsMc({ Effect, Action }: StatementJson): boolean {
  return Effect === 'Allow' && listOf(Action).some((action) => mcActions.has(action));
}

/**
 * Returns a stored policy as clients get it. Releases up to 0.9.1 limited every moved statement to anonymous callers.
 * Such a policy is shown as MinIO showed it, so that its next edit stores the plain form. Any other text stays as it is.
 */
export function shownPolicy(text: string): string {
  if (!text.startsWith('{"Version":"2012-10-17","Statement":[{"Effect":')) return text;
  const all = statementsOf(text);
  if (withStatements(text, all.map(onlyForAnonymous)) !== text) return text;
  return withStatements(
    text,
    all.map((one) => plainForm(one, all) ?? one),
  );
}

/** Finds the statements for anonymous callers that mc has rewritten. `rest` is the policy without them, if any remains. */
export function findMisedited(text: string): {
  readonly misedited: StatementJson[];
  readonly rest: string | undefined;
} {
  const all = statementsOf(text);
  const others = all.filter((one) => !isMisedited(one));
  return {
    misedited: all.filter(isMisedited),
    rest: others.length === 0 ? undefined : withStatements(text, others),
  };
}

/** mc is known by its spelling: it adds an empty `Sid`, and makes a list of every value. */
function isMisedited(one: StatementJson): boolean {
  const spelling = [one.Sid, one.Principal, one.Condition?.['StringEquals']?.[typeKey]];
  return concernsMc(one) && isDeepStrictEqual(spelling, ['', { AWS: ['*'] }, ['Anonymous']]);
}

/**
 * Returns a warning if the policy of a migrated bucket may give rights that MinIO didn't. Releases before 0.17 let
 * `bucket/*` cover the bucket too. They kept no original, so their translations are known only by their spelling.
 */
export function widenedWarning(text: string): string | undefined {
  if (!text.startsWith('{"Version":"2012-10-17","Statement":[{')) return undefined;
  const all = statementsOf(text);
  const isTheirs =
    withStatements(text, all) === text &&
    all.every((one) => /Effect,Action,\w*Resource,(?:Condition,)?Principal/.test(Object.keys(one).join()));
  return isTheirs && all.some(mayBeWidened)
    ? "it may be an earlier release's translation of MinIO's policy, which gave strangers rights to the bucket, such as listing, " +
        'even if the original named only BUCKET/*; remove what you did not mean, and set the policy again as indented JSON'
    : undefined;
}

function mayBeWidened({ Effect, Action, Resource }: StatementJson): boolean {
  if (Effect === 'Deny' || listOf(Resource).every((arn) => arn.includes('/'))) return false;
  // On `bucket/*`, MinIO takes actions for buckets only by a wildcard. None gives the lists of `mc anonymous set`.
  const actions = new Set(listOf(Action));
  actions.delete('s3:ListBucketVersions');
  return !actions.isSubsetOf(mcActions) || (actions.size > 1 && !actions.has('s3:GetBucketLocation'));
}

export function statementsOf(text: string): StatementJson[] {
  return [(JSON.parse(text) as { Statement: StatementJson | StatementJson[] }).Statement].flat();
}

function withStatements(text: string, Statement: readonly StatementJson[]): string {
  return JSON.stringify({ ...(JSON.parse(text) as object), Statement });
}
