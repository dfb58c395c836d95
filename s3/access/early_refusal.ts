import { mayAllow } from '../../auth/policy/evaluate.ts';
import { principalOf } from '../../auth/policy/identity.ts';
import { mayBeGranted } from '../../auth/policy/reach.ts';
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
  ['CompleteMultipartUpload', ['s3:putobject']],
  ['PutObjectTagging', ['s3:putobjecttagging', 's3:putobjectversiontagging']],
  ['PutObjectRetention', ['s3:putobjectretention']],
  ['PutObjectLegalHold', ['s3:putobjectlegalhold']],
  ['PutBucketVersioning', ['s3:putbucketversioning']],
  ['DeleteObjects', ['s3:deleteobject', 's3:deleteobjectversion']],
]);
/** Operations that the ACL of the bucket can allow. */
const byAcl: ReadonlySet<string> = new Set(['PutObject', 'CompleteMultipartUpload', 'DeleteObjects']);

/**
 * Refuses a request before its body is read, unless the bucket may allow the operation to the caller. So nobody else can
 * make the gateway wait for bodies and parse them. The operation still decides about the request.
 * @throws S3Error AccessDenied; BackendError NoSuchBucket
 */
export async function refuseBeforeBody(call: Call): Promise<void> {
  const { caller, operation } = call;
  const actions = actionsOf.get(operation);
  if (actions === undefined) return;
  // A PutObject parses nothing, and reads at most 4 KiB before it is authorized. A DeleteObjects tells the keys of the
  // bucket's account about each object that they may not delete.
  if (caller.kind === 'signed' && (operation === 'PutObject' || operation === 'DeleteObjects')) return;
  if (
    caller.kind === 'anonymous' &&
    operation === 'PutObjectRetention' &&
    call.services.dialect().anonymousCallers
  )
    throw new S3Error('AccessDenied');
  const allows = (bucket: Bucket): boolean => actions.some((action) => mayBeAllowed(call, bucket, action));
  call.access.allowsTarget = allows;
  await call.services.backend.headBucket({
    bucket: call.bucket,
    signal: call.signal,
    authorize: (bucket) => {
      call.access.bucket = bucket;
      if (!allows(bucket)) throw new S3Error('AccessDenied');
    },
  });
}

function mayBeAllowed({ caller, operation, services }: Call, bucket: Bucket, action: string): boolean {
  const credential = caller.kind === 'signed' ? caller.credential : undefined;
  if (credential?.isSite === true) return true;
  const dialect = services.dialect();
  if (
    credential?.accountId === bucket.owner.id &&
    mayBeGranted(credential, { action, bucket: bucket.name, dialect })
  )
    return true;
  if (
    byAcl.has(operation) &&
    !dialect.idleAcls &&
    hasAcls(bucket) &&
    grantsPermission(bucketAcl(bucket), credential?.accountId, 'WRITE')
  )
    return true;
  const text = bucket.settings.get('policy');
  if (text === undefined) return false;
  return mayAllow(services.policies.of(text, bucket.name, dialect), {
    action,
    principal: principalOf(credential),
  });
}
