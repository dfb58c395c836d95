/**
 * Permissions for the tags of a bucket, in CreateBucket and S3 Control. AWS has actions of their own for these calls, which
 * grants and bucket policies can't name. So the action of S3's older call allows them too, and a `Deny` of either forbids them.
 */
import { evaluatePolicy } from '../../auth/policy/evaluate.ts';
import { principalOf } from '../../auth/policy/identity.ts';
import { s3Arn } from '../../auth/policy/own_rights.ts';
import { mayBeGranted } from '../../auth/policy/reach.ts';
import type { Authorize, Bucket, Owner } from '../../backend/backend.ts';
import { authorize, isPermitted, ownDecision, signedOwner } from '../authorization.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { conditionValues, type BucketFacts } from './condition_keys.ts';
import { policySteps } from './policy_steps.ts';

const olderActions = {
  's3:TagResource': 's3:PutBucketTagging',
  's3:UntagResource': 's3:PutBucketTagging',
  's3:ListTagsForResource': 's3:GetBucketTagging',
} as const;

type TagAction = keyof typeof olderActions;

/** Returns whether the caller's own policies may allow an action whose conditions depend on a body that isn't read yet. */
export function mayHaveRight({ caller, bucket, services }: Call, action: string): boolean {
  return (
    caller.kind === 'signed' &&
    mayBeGranted(caller.credential, { action: action.toLowerCase(), bucket, dialect: services.dialect() })
  );
}

/** @throws S3Error AccessDenied unless the caller may create the bucket with these tags and this location. */
export function requireCreation(call: Call, facts: BucketFacts): void {
  const owner = signedOwner(call);
  const isAllowed =
    ownDecision(call, { action: 's3:CreateBucket', resource: s3Arn(call.bucket), owner, facts }) ===
      'allowed' &&
    (facts.requestTags === undefined ||
      eitherDecision(call, 's3:TagResource', { owner, facts }) === 'allowed');
  if (!isAllowed) throw new S3Error('AccessDenied');
}

/** Returns the check before the body of TagResource is read. It refuses callers who may set no tags at all. */
export function authorizeSomeTags(call: Call): Authorize {
  return (bucket) => {
    if (mayHaveRight(call, 's3:TagResource') && signedOwner(call).id === bucket.owner.id) return;
    authorize(call, 's3:PutBucketTagging')(bucket);
  };
}

/** Returns the check for a call of S3 Control. */
export function authorizeTags(call: Call, action: TagAction, facts: BucketFacts = {}): Authorize {
  const older = olderActions[action];
  return (bucket) => {
    call.access.bucket = bucket;
    const { owner } = bucket;
    const own = eitherDecision(call, action, { owner, facts });
    const isAllowed =
      own === 'allowed'
        ? !bucketDenies(call, bucket, older)
        : own === 'implicitDeny' && isPermitted(call, older, [bucket]);
    const expectedOwner = call.headers.get('x-amz-expected-bucket-owner') ?? owner.id;
    if (!isAllowed || expectedOwner !== owner.id) throw new S3Error('AccessDenied');
    call.access.rates?.admitBucket(bucket, call.caller);
  };
}

function eitherDecision(
  call: Call,
  newer: TagAction,
  about: { readonly owner: Owner; readonly facts: BucketFacts },
): ReturnType<typeof ownDecision> {
  const resource = s3Arn(call.bucket);
  const decisions = [newer, olderActions[newer]].map((action) =>
    ownDecision(call, { ...about, action, resource }),
  );
  if (decisions.includes('explicitDeny')) return 'explicitDeny';
  return decisions.includes('allowed') ? 'allowed' : 'implicitDeny';
}

function bucketDenies(call: Call, bucket: Bucket, action: string): boolean {
  const text = bucket.settings.get('policy');
  if (text === undefined || call.services.dialect().bucketPolicies) return false;
  return evaluatePolicy(call.services.policies.of(text, bucket.name), {
    principal: principalOf(call.caller.kind === 'signed' ? call.caller.credential : undefined),
    action: action.toLowerCase(),
    resource: s3Arn(bucket.name),
    values: conditionValues(call, { action, bucket }),
    steps: policySteps(call.access),
  }).denied;
}
