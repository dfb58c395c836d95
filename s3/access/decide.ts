import { evaluatePolicy } from '../../auth/policy/evaluate.ts';
import type { StepBudget } from '../../auth/step_budget.ts';
import type { ConditionValues } from '../../auth/policy/conditions.ts';
import { isPublicPolicy } from '../../auth/policy/public_policy.ts';
import type { Credential } from '../../auth/credentials.ts';
import { isBeyondKey, isGranted } from '../../auth/policy/grants.ts';
import type { Bucket, ExistingObject } from '../../backend/backend.ts';
import { decodeAcl, grantsPermission, isPublicGrant, type Acl, type Permission } from './acl.ts';
import { belongsToObjectOwner, policyActions } from '../../auth/actions.ts';
import { bucketAcl, hasAcls, isBlocked } from './bucket_access.ts';
import { isRoot, principalOf } from './identity.ts';
import type { Policies } from '../../auth/policy/policies.ts';

/** One access check: may this caller perform this action on this resource? */
export interface AccessQuestion {
  /** Undefined for anonymous callers. */
  readonly credential: Credential | undefined;
  /** Name of the action, such as `s3:GetObject`. */
  readonly action: string;
  readonly bucket: Bucket;
  /** Object key; empty if the action is about the bucket itself. */
  readonly key: string;
  readonly object: ExistingObject | undefined;
  /** Whether the request creates the object. An ACL that allows this also allows choosing the object's ACL. */
  readonly isNew?: boolean | undefined;
  readonly values: ConditionValues;
  /** Steps that are left for evaluating policies. Default: those for one evaluation. */
  readonly steps?: StepBudget | undefined;
}

/**
 * Decides whether a request is allowed. The checks, in this order:
 *
 * 1. A `Deny` in the bucket policy refuses the request, whoever sends it. There is one exception: the root of the
 *    bucket's own account can always read, replace and delete the policy itself.
 * 2. A credential of the owner's account may do what its own policy grants. The owner is the bucket's owner or, for an
 *    object's content and ACL, the object's owner.
 * 3. An `Allow` in the bucket policy allows credentials of the bucket's account if it names them or everybody,
 *    credentials of other accounts if their own policy grants the action too, and anonymous callers if it names
 *    everybody. It doesn't apply to the content and ACL of objects that another account owns.
 * 4. An ACL, if the bucket has ACLs, allows what it grants to everybody. What it grants to the caller's account is
 *    allowed if the credential's own policy grants it too.
 *
 * Everything else is refused, except that everybody may list and read a bucket that the server's configuration makes
 * public. The bucket's public access block can remove any public access. Before all this, a service-account key is
 * refused what its own policy doesn't grant.
 */
export function isAllowed(question: AccessQuestion, policies: Policies): boolean {
  return decide(question, policies) !== 'refused';
}

/** Result of an access check. `by ACL`: the request is allowed, but only by an ACL. */
export type Decision = 'refused' | 'allowed' | 'by ACL';

/** Decides like `isAllowed`, and also tells whether only an ACL allows the request. */
export function decide(question: AccessQuestion, policies: Policies): Decision {
  const { credential, action, bucket, object } = question;
  if (isBeyondKey(credential, action, bucket.name)) return 'refused';
  const inBucketAccount = credential?.accountId === bucket.owner.id;
  const granted = credential !== undefined && isGranted(credential.policy, action, bucket.name);
  if (policyActions.has(action)) {
    if (!inBucketAccount) return 'refused';
    if (granted && isRoot(credential)) return 'allowed';
  }
  const allowedBy = policyAnswer(question, policies);
  if (allowedBy.denied) return 'refused';
  const withAcls = hasAcls(bucket);
  const ownerId =
    withAcls && object !== undefined && belongsToObjectOwner(action) ? object.owner.id : bucket.owner.id;
  if (granted && credential.accountId === ownerId) return 'allowed';
  if (ownerId === bucket.owner.id && allowedBy.allowed) {
    if (credential === undefined || inBucketAccount || granted) return 'allowed';
  }
  if (isPublicByConfiguration(question, ownerId)) return 'allowed';
  return withAcls && aclAllows(question, { ownerId, granted }) ? 'by ACL' : 'refused';
}

function resourceArn(bucket: string, key: string): string {
  return key === '' ? `arn:aws:s3:::${bucket}` : `arn:aws:s3:::${bucket}/${key}`;
}

function policyAnswer(
  question: AccessQuestion,
  policies: Policies,
): { readonly denied: boolean; readonly allowed: boolean } {
  const { bucket, credential } = question;
  const text = bucket.settings.get('policy');
  if (text === undefined) return { denied: false, allowed: false };
  const policy = policies.of(text, bucket.name);
  const { denied, allowed } = evaluatePolicy(policy, {
    principal: principalOf(credential),
    action: question.action.toLowerCase(),
    resource: resourceArn(bucket.name, question.key),
    values: question.values,
    steps: question.steps,
  });
  if (denied || allowed === 'none') return { denied, allowed: false };
  if (credential?.accountId === bucket.owner.id) {
    // A statement that names the whole account delegates the decision to the account's own policies, which were already
    // checked.
    return { denied: false, allowed: allowed !== 'account' };
  }
  const restricted = isBlocked(bucket, 'RestrictPublicBuckets') && isPublicPolicy(policy);
  return { denied: false, allowed: !restricted };
}

/** Actions that everybody may perform on a bucket that the server's configuration makes public. */
const publicActions: ReadonlySet<string> = new Set([
  's3:GetObject',
  's3:GetObjectAttributes',
  's3:ListBucket',
]);

const bucketPermissions: Readonly<Record<string, Permission>> = {
  's3:ListBucket': 'READ',
  's3:ListBucketVersions': 'READ',
  's3:ListBucketMultipartUploads': 'READ',
  's3:PutObject': 'WRITE',
  's3:DeleteObject': 'WRITE',
  's3:AbortMultipartUpload': 'WRITE',
  's3:ListMultipartUploadParts': 'WRITE',
  's3:GetBucketAcl': 'READ_ACP',
  's3:PutBucketAcl': 'WRITE_ACP',
};

const objectPermissions: Readonly<Record<string, Permission>> = {
  's3:GetObject': 'READ',
  's3:GetObjectVersion': 'READ',
  's3:GetObjectAttributes': 'READ',
  's3:GetObjectVersionAttributes': 'READ',
  's3:GetObjectAcl': 'READ_ACP',
  's3:GetObjectVersionAcl': 'READ_ACP',
  's3:PutObjectAcl': 'WRITE_ACP',
  's3:PutObjectVersionAcl': 'WRITE_ACP',
};

/**
 * Returns whether the request is allowed because the server's configuration makes the bucket public. Everybody may then
 * list the bucket and read those of its objects that the bucket's owner owns.
 */
function isPublicByConfiguration({ bucket, action }: AccessQuestion, ownerId: string): boolean {
  return (
    bucket.public &&
    publicActions.has(action) &&
    ownerId === bucket.owner.id &&
    !isBlocked(bucket, 'IgnorePublicAcls')
  );
}

function aclAllows(
  question: AccessQuestion,
  who: { readonly ownerId: string; readonly granted: boolean },
): boolean {
  const { action, bucket, object, credential } = question;
  const onBucket =
    question.isNew === true && action === 's3:PutObjectAcl' ? 'WRITE' : bucketPermissions[action];
  const permission = onBucket ?? objectPermissions[action];
  if (permission === undefined || (onBucket === undefined && object === undefined)) return false;
  const stored = onBucket === undefined ? decodeAcl(object?.acl, who.ownerId) : bucketAcl(bucket);
  const ignoring = isBlocked(bucket, 'IgnorePublicAcls');
  const acl: Acl = ignoring ? stored.filter((grant) => !isPublicGrant(grant)) : stored;
  if (grantsPermission(acl, undefined, permission)) return true;
  return who.granted && grantsPermission(acl, credential?.accountId, permission);
}
