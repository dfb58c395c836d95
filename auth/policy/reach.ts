/** Questions about all requests of a credential at once. Each answer errs only to the side that is safe for its use. */
import type { Dialect } from '../../base/dialect/dialect.ts';
import { knownObjectActions } from '../actions.ts';
import type { Credential, NamedPolicy, Rights } from '../credentials.ts';
import { compiledDocument } from './compiled.ts';
import type { Statement } from './document.ts';
import { statementsAbout } from './evaluate.ts';
import { coversPattern, isGranted } from './grants.ts';
import { s3Arn } from './own_rights.ts';
import { replaceVariables } from './pattern.ts';

/** An action, in lower case, on a bucket or on its objects. */
interface Scope {
  readonly action: string;
  readonly bucket: string;
  /** Default: `aws`. */
  readonly dialect?: Dialect | undefined;
}

/** Returns whether the credential has no limit and no `Deny`, so that all its grants count. */
export function isUnrestricted({ limits = [], policies = [] }: Credential): boolean {
  return (
    limits.length === 0 &&
    policies.every(
      ({ rights }) =>
        typeof rights !== 'string' ||
        compiledDocument(rights, 'identity').statements.every(({ effect }) => effect === 'Allow'),
    )
  );
}

/** Returns whether one of the credential's policies or limits is a document, which unlike grants can tell objects apart. */
export function hasDocuments({ limits = [], policies = [] }: Credential): boolean {
  return [...policies, ...limits.flatMap((limit) => limit.policies)].some(
    ({ rights }) => typeof rights === 'string',
  );
}

/**
 * Returns whether the credential's grants or policies allow an action on some part of a bucket. Conditions and `Deny`
 * aren't evaluated, so the answer for a particular request may still be no.
 */
export function mayBeGranted(credential: Credential, scope: Scope): boolean {
  return identityOf(credential).some((rights) =>
    allows(rights, { scope, by: (statement) => mayConcern(statement, scope) }),
  );
}

/** Like `mayBeGranted`, for an action on a bucket of any name. The credential's limits must allow it somewhere too. */
export function mayBeGrantedAnywhere(credential: Credential, scope: Omit<Scope, 'bucket'>): boolean {
  const namesBucket = ({ effect, notResources, resourcePatterns }: Statement): boolean =>
    effect === 'Allow' &&
    (notResources || resourcePatterns.some((pattern) => !replaceVariables(pattern, () => '').includes('/')));
  const mayAllow = (rights: Rights): boolean =>
    typeof rights === 'string'
      ? statementsOf(rights, scope).some(namesBucket)
      : rights.some((grant) => isGranted([{ ...grant, bucket: '*' }], scope.action, ''));
  const limits = (credential.limits ?? []).map(({ policies }) => rightsOf(policies));
  return [identityOf(credential), ...limits].every((list) => list.some(mayAllow));
}

/** Like `mayBeGranted`, for an action of IAM on any resource. The credential's limits must allow it somewhere too. */
export function mayBeAllowed({ admin, policies = [], limits = [] }: Credential, action: string): boolean {
  const mayAllow = (list: readonly NamedPolicy[]): boolean =>
    rightsOf(list).some((rights) => allows(rights, { scope: { action, bucket: '' }, by: () => true }));
  return (admin || mayAllow(policies)) && limits.every((limit) => mayAllow(limit.policies));
}

/**
 * Returns whether the credential's grants, policies and limits allow an action on all of a bucket under all conditions.
 * This is for work on many objects that checks none of them.
 */
export function isGrantedThroughout(credential: Credential, scope: Scope): boolean {
  const { action, bucket } = scope;
  const all = s3Arn(bucket, knownObjectActions.has(action) ? '*' : '');
  const covers = ({ conditions, notResources, resourcePatterns }: Statement): boolean =>
    conditions.length === 0 &&
    !notResources &&
    resourcePatterns.some((pattern) => coversPattern(pattern, all));
  const mayDeny = (rights: Rights): boolean =>
    typeof rights === 'string' &&
    statementsOf(rights, scope).some(
      (statement) => statement.effect === 'Deny' && mayConcern(statement, scope),
    );
  const limits = (credential.limits ?? []).map(({ policies }) => rightsOf(policies));
  return [identityOf(credential), ...limits].every(
    (list) => list.some((rights) => allows(rights, { scope, by: covers })) && !list.some(mayDeny),
  );
}

function identityOf({ policy, policies = [] }: Credential): Rights[] {
  return [policy, ...rightsOf(policies)];
}

function rightsOf(policies: readonly NamedPolicy[]): Rights[] {
  return policies.map(({ rights }) => rights);
}

function statementsOf(document: string, { action, dialect }: Omit<Scope, 'bucket'>): readonly Statement[] {
  return statementsAbout(compiledDocument(document, 'identity', dialect), action);
}

function allows(
  rights: Rights,
  { scope, by }: { readonly scope: Scope; readonly by: (statement: Statement) => boolean },
): boolean {
  if (typeof rights !== 'string') return isGranted(rights, scope.action, scope.bucket);
  return statementsOf(rights, scope).some((statement) => statement.effect === 'Allow' && by(statement));
}

/** Returns false only if no resource of the statement can be the bucket or, for an action on objects, one of its objects. */
function mayConcern({ notResources, resourcePatterns }: Statement, { action, bucket }: Scope): boolean {
  const isOnObjects = knownObjectActions.has(action);
  const start = `${s3Arn(bucket)}${isOnObjects ? '/' : ''}`;
  return (
    notResources ||
    resourcePatterns.some((pattern) => {
      const [fixed = ''] = pattern.split(/[*?$]/, 1);
      if (isOnObjects && fixed.startsWith(start)) return true;
      return fixed === pattern ? pattern === start : start.startsWith(fixed);
    })
  );
}
