import { isGranted } from '../../auth/policy/grants.ts';
import { forBoth, forEachAddress } from '../../auth/policy/readings.ts';
import type { StepBudget } from '../../auth/step_budget.ts';
import type { ConditionValues } from '../../auth/policy/conditions.ts';
import { isPublicPolicy } from '../../auth/policy/public_policy.ts';
import type { Credential } from '../../auth/credentials.ts';
import { allowedBy, deniedBy, refusedBy, type AccessAnswer, type Decider } from '../../auth/policy/answer.ts';
import { evaluatePolicy } from '../../auth/policy/evaluate.ts';
import { isRoot, principalOf } from '../../auth/policy/identity.ts';
import { isEnoughInAccount, noRights, ownRights, s3Arn } from '../../auth/policy/own_rights.ts';
import type { Bucket, ExistingObject } from '../../backend/backend.ts';
import { dialects, type Dialect } from '../../base/dialect/dialect.ts';
import { decodeAcl, grantsPermission, isPublicGrant, type Acl, type Permission } from './acl.ts';
import { belongsToObjectOwner, policyActions } from '../../auth/actions.ts';
import { bucketAcl, hasAcls, isBlocked } from './bucket_access.ts';
import { isAllowedToSite } from './paired_sites.ts';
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
  /** The values that MinIO would see. The request must be allowed with them too. */
  readonly minioView?: ConditionValues | undefined;
  /** Default: `aws`. */
  readonly dialect?: Dialect | undefined;
  /** Steps that are left for evaluating policies. Default: those for one evaluation. */
  readonly steps?: StepBudget | undefined;
}

/**
 * Decides whether a request is allowed. The checks, in this order:
 *
 * 1. A `Deny` in the caller's policies, in its limits or in the bucket policy refuses the request. There is one exception:
 *    the bucket policy can't keep the root of the bucket's account from reading, replacing and deleting that policy.
 * 2. A credential of the owner's account may do what its own policies allow. The owner is the bucket's owner or, for an
 *    object's content and ACL, the object's owner.
 * 3. An `Allow` in the bucket policy allows credentials of the bucket's account if it names them or everybody,
 *    credentials of other accounts if their own policy grants the action too, and anonymous callers if it names
 *    everybody. It doesn't apply to the content and ACL of objects that another account owns.
 * 4. An ACL, if the bucket has ACLs, allows what it grants to everybody. What it grants to the caller's account is
 *    allowed if the credential's own policy grants it too.
 *
 * Everything else is refused, except that everybody may list and read a bucket that the server's configuration makes
 * public. The bucket's public access block can remove any public access. The caller's limits must allow the request too,
 * but a bucket policy that names the very user or session is bound only by the limit of a key.
 *
 * In the dialect `minio`, ACLs allow nothing, and the bucket policy doesn't apply to the bucket's own account.
 */
export function isAllowed(question: AccessQuestion, policies: Policies): boolean {
  return decide(question, policies) !== 'refused';
}

/** Result of an access check. `by ACL`: the request is allowed, but only by an ACL. */
export type Decision = 'refused' | 'allowed' | 'by ACL';

/** Decides like `isAllowed`, and also tells whether only an ACL allows the request. */
export function decide(question: AccessQuestion, policies: Policies): Decision {
  const { decision, by } = answerOf(question, policies);
  if (decision !== 'allowed') return 'refused';
  return by === byAcl ? 'by ACL' : 'allowed';
}

const byAcl: Decider = { kind: 'rule', source: 'an ACL' };
const byConfig: Decider = { kind: 'rule', source: 'the config, which makes the bucket public' };
const byPair: Decider = { kind: 'rule', source: 'the pair of sites' };
const withdrawn: Decider = {
  kind: 'rule',
  source: "a version that was deleted at the other site is open only to the bucket's account and its own",
};
const foreignPolicy: Decider = { kind: 'rule', source: "only the bucket's account may manage its policy" };
const foreignOwner: Decider = { kind: 'rule', source: "the owner is another account, and doesn't allow it" };
const restricted: Decider = {
  kind: 'rule',
  source: 'the bucket restricts public policies to its own account',
};

/** Decides like `isAllowed`, and tells which statement or rule decides. */
export function answerOf(question: AccessQuestion, policies: Policies): AccessAnswer {
  const { credential, action, bucket, values, minioView, dialect = dialects.aws } = question;
  if (credential?.isSite === true) return (isAllowedToSite(action, bucket) ? allowedBy : refusedBy)(byPair);
  const { object } = question;
  if (
    object?.isWithdrawn === true &&
    ![bucket.owner.id, object.owner.id].includes(credential?.accountId ?? '')
  )
    return refusedBy(withdrawn);
  if (!dialect.policyMeaning) return answerOnce(question, policies);
  const answerWith = (seen: ConditionValues): AccessAnswer =>
    forEachAddress(seen, (one) => answerAsMinio({ ...question, values: one }, policies));
  return minioView === undefined ? answerWith(values) : forBoth([values, minioView], answerWith);
}

/** Asks for the actions that MinIO checks in place of some. */
function answerAsMinio(question: AccessQuestion, policies: Policies): AccessAnswer {
  const { action, credential, bucket } = question;
  if (/^s3:Put\w+Acl$/.test(action))
    return answerOnce({ ...question, action: 's3:PutBucketPolicy', key: '' }, policies);
  if (/^s3:Get\w+Acl$/.test(action))
    return answerOnce({ ...question, action: 's3:GetBucketAcl', key: '' }, policies);
  const answer = answerOnce(question, policies);
  if (action !== 's3:ListBucketVersions' || answer.decision !== 'implicitDeny') return answer;
  const ofListing = answerOnce({ ...question, action: 's3:ListBucket' }, policies);
  // Grants and the config's public buckets are no policies of MinIO, and keep their meaning.
  const isEnough =
    ofListing.by?.kind === 'statement' ||
    (ofListing.by?.kind === 'grant' && isGranted(credential?.policy ?? [], action, bucket.name));
  return isEnough ? ofListing : answer;
}

function answerOnce(question: AccessQuestion, policies: Policies): AccessAnswer {
  const { credential, action, bucket, object, values, steps, dialect = dialects.aws } = question;
  const asked = {
    principal: principalOf(credential),
    action: action.toLowerCase(),
    resource: s3Arn(bucket.name, question.key),
    bucket: bucket.name,
    values,
    steps,
    dialect,
  };
  const own = credential === undefined ? noRights : ownRights(credential, asked);
  if (own.denied !== undefined) return deniedBy(own.denied);
  if (own.beyond?.limit === 'key') return refusedBy(own.beyond);
  const inBucketAccount = credential?.accountId === bucket.owner.id;
  const granted = own.beyond === undefined ? own.allowed : undefined;
  const mayBePublic = dialect.anonymousCallers && credential === undefined && action === 's3:GetBucketPolicy';
  if (policyActions.has(action) && !mayBePublic) {
    if (!inBucketAccount) return refusedBy(foreignPolicy);
    if (granted !== undefined && isRoot(credential)) return allowedBy(granted);
  }

  const text = dialect.bucketPolicies && inBucketAccount ? undefined : bucket.settings.get('policy');
  const policy = text === undefined ? undefined : policies.of(text, bucket.name, dialect);
  const answer = policy === undefined ? undefined : evaluatePolicy(policy, asked);
  const byPolicy: Decider = {
    kind: 'statement',
    source: 'the bucket policy',
    statement: answer?.statement?.place,
  };
  if (answer?.denied === true) return deniedBy(byPolicy);

  const withAcls = hasAcls(bucket);
  const ownerId =
    withAcls && object !== undefined && belongsToObjectOwner(action) ? object.owner.id : bucket.owner.id;
  if (granted !== undefined && credential?.accountId === ownerId) return allowedBy(granted);
  let obstacle = granted === undefined ? undefined : foreignOwner;
  if (
    policy !== undefined &&
    answer !== undefined &&
    answer.allowed !== 'none' &&
    ownerId === bucket.owner.id
  ) {
    if (inBucketAccount) {
      if (isEnoughInAccount(answer.allowed, own)) return allowedBy(byPolicy);
    } else if (isBlocked(bucket, 'RestrictPublicBuckets') && isPublicPolicy(policy)) obstacle = restricted;
    else if (credential === undefined || granted !== undefined) return allowedBy(byPolicy);
  }
  if (own.beyond !== undefined) return refusedBy(own.beyond);
  if (isPublicByConfiguration(question, ownerId)) return allowedBy(byConfig);
  if (withAcls && !dialect.idleAcls && aclAllows(question, { ownerId, granted: granted !== undefined }))
    return allowedBy(byAcl);
  return refusedBy(obstacle);
}

/** Returns whether a bucket's policy, its ACL or the configuration lets everybody in, and nothing blocks that. */
export function isPublicBucket(bucket: Bucket, policies: Policies, dialect = dialects.aws): boolean {
  const text = bucket.settings.get('policy');
  const byPolicy = text !== undefined && isPublicPolicy(policies.of(text, bucket.name, dialect));
  const byGrant =
    bucket.public || (!dialect.idleAcls && hasAcls(bucket) && bucketAcl(bucket).some(isPublicGrant));
  return (
    (byPolicy && !isBlocked(bucket, 'RestrictPublicBuckets')) ||
    (byGrant && !isBlocked(bucket, 'IgnorePublicAcls'))
  );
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
