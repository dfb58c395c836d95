import { mayAllowEverybody } from '../../auth/bucket_policy/evaluate.ts';
import type { Bucket } from '../../backend/backend.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { grantsPermission } from './acl.ts';
import { bucketAcl, hasAcls } from './bucket_access.ts';

/**
 * Operations that read the body, or look up accounts, before the backend asks for authorization: what they find there
 * can decide whether the caller is allowed. Each has the actions that it can need, in lower case.
 */
const actionsOf: ReadonlyMap<string, readonly string[]> = new Map([
  ['PutObject', ['s3:putobject']],
  ['PutObjectTagging', ['s3:putobjecttagging', 's3:putobjectversiontagging']],
  ['PutObjectRetention', ['s3:putobjectretention']],
  ['PutObjectLegalHold', ['s3:putobjectlegalhold']],
  ['PutBucketVersioning', ['s3:putbucketversioning']],
  ['DeleteObjects', ['s3:deleteobject', 's3:deleteobjectversion']],
]);
/** Operations that the ACL of the bucket can allow. */
const byAcl: ReadonlySet<string> = new Set(['PutObject', 'DeleteObjects']);

/**
 * Refuses an anonymous request before its body is read, unless the bucket may allow the operation to everybody. So
 * strangers can't make the gateway wait for bodies and parse them. The operation still decides about the request.
 * @throws S3Error AccessDenied; BackendError NoSuchBucket
 */
export async function refuseAnonymousWrite(call: Call, operation: string): Promise<void> {
  const actions = actionsOf.get(operation);
  if (call.caller.kind !== 'anonymous' || actions === undefined) return;
  await call.services.backend.headBucket({
    bucket: call.bucket,
    signal: call.signal,
    authorize: (bucket) => {
      call.access.bucket = bucket;
      const allowed = (byAcl.has(operation) && isWritable(bucket)) || policyMayAllow(call, bucket, actions);
      if (!allowed) throw new S3Error('AccessDenied');
    },
  });
}

function isWritable(bucket: Bucket): boolean {
  return hasAcls(bucket) && grantsPermission(bucketAcl(bucket), undefined, 'WRITE');
}

function policyMayAllow(call: Call, bucket: Bucket, actions: readonly string[]): boolean {
  const text = bucket.settings.get('policy');
  if (text === undefined) return false;
  const policy = call.services.policies.of(text, bucket.name);
  return actions.some((action) => mayAllowEverybody(policy, action));
}
