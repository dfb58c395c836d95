import { isDeepStrictEqual } from 'node:util';
import { endStream } from '../base/async/owned_stream.ts';
import type {
  Authorize,
  Bucket,
  ExistingObject,
  ExistingUpload,
  ObjectLock,
  Owner,
  Preconditions,
  Tags,
} from '../backend/backend.ts';
import { BackendError } from '../backend/errors.ts';
import type { CredentialStore } from '../auth/credentials.ts';
import { evaluateAccess } from '../auth/policy/access.ts';
import type { AccessAnswer } from '../auth/policy/answer.ts';
import { keyValues } from '../auth/policy/condition_keys.ts';
import { isRoot } from '../auth/policy/identity.ts';
import { s3Arn } from '../auth/policy/own_rights.ts';
import { hasDocuments, isUnrestricted } from '../auth/policy/reach.ts';
import { grantsPermission } from './access/acl.ts';
import { bucketAcl, hasAcls } from './access/bucket_access.ts';
import { conditionValues, type BucketFacts } from './access/condition_keys.ts';
import { decide, type Decision, answerOf, type AccessQuestion } from './access/decide.ts';
import { withMinioView } from './access/minio_view.ts';
import { writerOf } from './access/ownership.ts';
import { isOtherSite, refuseIfFenced } from './access/paired_sites.ts';
import { policySteps } from './access/policy_steps.ts';
import { S3Error } from './errors.ts';
import type { AccessCall, Call } from './exchange.ts';

const sourceOwnerHeader = 'x-amz-source-expected-bucket-owner';

/**
 * Object and requested values that an access check uses. `key`, `versionId` and `prefix` replace those of the request. The other values are
 * those that the operation uses. They are never read from headers here, because an operation that ignores a header would
 * let clients meet a policy's condition with it.
 */
export interface AccessSubject {
  /** Object key; empty for the bucket itself. */
  readonly key?: string;
  readonly versionId?: string | undefined;
  readonly prefix?: string;
  /** Whether the request creates the object. */
  readonly isNew?: boolean;
  /** Tags that the request sets on the object. */
  readonly requestTags?: Tags | undefined;
  /** Retention and legal hold that the request sets on the object. */
  readonly requestLock?: ObjectLock | undefined;
  /** ETags that the request's condition names, if they aren't in the header `If-Match`. */
  readonly ifMatch?: string | undefined;
}

interface Where {
  readonly bucket: Bucket;
  readonly object: ExistingObject | undefined;
  readonly upload?: ExistingUpload | undefined;
  readonly subject: AccessSubject;
}

function decisionOn(call: AccessCall, action: string, where: Where): Decision {
  return decide(questionOf(call, action, where), call.services.policies);
}

function questionOf(
  call: AccessCall,
  action: string,
  { bucket, object, upload, subject }: Where,
): AccessQuestion {
  const { caller, services } = call;
  const dialect = services.dialect();
  const usual = conditionValues(call, {
    action,
    bucket,
    object,
    versionId: 'versionId' in subject ? subject.versionId : call.query.get('versionId'),
    prefix: subject.prefix ?? call.query.get('prefix'),
    requestTags: subject.requestTags ?? upload?.tags,
    requestLock: subject.requestLock ?? upload?.lock,
    ifMatch: 'ifMatch' in subject ? subject.ifMatch : call.headers.get('if-match'),
    upload,
  });
  const [values, minioView] = dialect.policyMeaning ? withMinioView(call, usual) : [usual];
  return {
    credential: caller.kind === 'signed' ? caller.credential : undefined,
    action,
    bucket,
    key: subject.key ?? call.key,
    object,
    isNew: subject.isNew,
    steps: policySteps(call.access),
    values,
    minioView,
    dialect,
  };
}

/** Returns whether a Deny forbids an action on a bucket. */
export function isDenied(
  call: AccessCall,
  action: string,
  where: Pick<Where, 'bucket' | 'subject'>,
): boolean {
  const question = questionOf(call, action, { ...where, object: undefined });
  return answerOf(question, call.services.policies).decision === 'explicitDeny';
}

/**
 * Returns the permission check for a call. The backend runs it with the bucket and the object that the call will act
 * on.
 */
export function authorize(call: AccessCall, action: string, subject: AccessSubject = {}): Authorize {
  return authorizing(call, { action, subject, ownerHeader: 'x-amz-expected-bucket-owner' });
}

/**
 * Returns the check whether the caller is the root of the bucket's account, without a limit or a `Deny`. Nobody can take
 * the access to the bucket away from it for long, because it can always replace the bucket's policy.
 */
export function controlsAccess(call: Call): (bucket: Bucket) => boolean {
  const { caller } = call;
  return (bucket) =>
    caller.kind === 'signed' &&
    caller.credential.accountId === bucket.owner.id &&
    isRoot(caller.credential) &&
    isUnrestricted(caller.credential);
}

/**
 * Reads the caller's key again, for requests that may take long. All permission checks of the call use the new rights
 * from then on.
 * @returns whether the key has changed.
 * @throws S3Error InvalidAccessKeyId if the key was deleted or disabled.
 */
export async function renewCaller(
  call: Call,
  credentials: CredentialStore = call.services.credentials,
): Promise<boolean> {
  const { caller } = call;
  if (caller.kind === 'anonymous') return false;
  const before = caller.credential;
  const now = await credentials.find(before.accessKeyId, before.temporary?.token);
  if (now === undefined || now.accountId !== before.accountId) throw new S3Error('InvalidAccessKeyId');
  if (isDeepStrictEqual(now, before)) return false;
  caller.credential = now;
  return true;
}

/**
 * Returns a first check for a request with many keys, each of which is authorized separately afterwards. It refuses
 * callers who can't have access to any key, before their long list of keys is read.
 */
export function authorizeAnyPart(call: Call, action: string): Authorize {
  const { caller } = call;
  const check = authorize(call, action);
  return (bucket) => {
    call.access.bucket = bucket;
    const own = caller.kind === 'signed' && caller.credential.accountId === bucket.owner.id;
    // The check has no key, so it would refuse a caller whose documents allow only objects.
    const dependsOnKey =
      caller.kind === 'signed' &&
      hasDocuments(caller.credential) &&
      hasAcls(bucket) &&
      grantsPermission(bucketAcl(bucket), caller.credential.accountId, 'WRITE');
    if (!own && !dependsOnKey && !bucket.settings.has('policy')) check(bucket);
    const expectedOwner = call.headers.get('x-amz-expected-bucket-owner');
    if (expectedOwner !== undefined && expectedOwner !== bucket.owner.id) throw accessDenied();
    // Clients repeat a request that fails as a whole, but not the keys that an answer lists as failed.
    if (!isOtherSite(caller)) refuseIfFenced(action, bucket);
  };
}

/**
 * Returns whether the caller may perform one more action on what a request has found, for parts of an answer that need a
 * permission of their own.
 */
export function isPermitted(
  call: AccessCall,
  action: string,
  found: Parameters<Authorize>,
  subject: AccessSubject = {},
): boolean {
  const [bucket, object] = found;
  return decisionOn(call, action, { bucket, object, subject }) !== 'refused';
}

/**
 * Adds the permission to read the object to the check of a write whose conditions name ETags. The answer tells whether
 * the object has one of them, and an ETag is often the MD5 of the content. So a caller who may only write could test
 * guesses of it.
 */
export function authorizeConditional(
  call: Call,
  check: Authorize,
  write: { readonly preconditions: Preconditions | undefined; readonly subject?: AccessSubject },
): Authorize {
  const { ifMatch = [], ifNoneMatch = [] } = write.preconditions ?? {};
  if ([...ifMatch, ...ifNoneMatch].every((etag) => etag === '*')) return check;
  if (call.services.dialect().plainWriteRights) return check;
  const { subject = {} } = write;
  const version = 'versionId' in subject ? subject.versionId : call.query.get('versionId');
  const mayRead = authorize(call, version === undefined ? 's3:GetObject' : 's3:GetObjectVersion', subject);
  return (bucket, object, upload) => {
    check(bucket, object, upload);
    mayRead(bucket, object);
  };
}

/** Like `authorize`, for the source of a copy. */
export function authorizeSource(call: Call, action: string, subject: AccessSubject): Authorize {
  return authorizing(call, { action, subject, ownerHeader: sourceOwnerHeader });
}

function authorizing(
  call: AccessCall,
  asked: { readonly action: string; readonly subject: AccessSubject; readonly ownerHeader: string },
): Authorize {
  const { action, subject } = asked;
  const expectedOwner = call.headers.get(asked.ownerHeader);
  const isSite = isOtherSite(call.caller);
  call.access[asked.ownerHeader === sourceOwnerHeader ? 'allowsSource' : 'allowsTarget'] ??= (bucket) =>
    isPermitted(call, action, [bucket], subject);
  return (bucket, object, upload) => {
    if (asked.ownerHeader === sourceOwnerHeader) {
      call.access.source = { bucket, key: subject.key ?? '', versionId: subject.versionId };
    } else {
      call.access.bucket = bucket;
    }
    const decision = decisionOn(call, action, { bucket, object, upload, subject });
    if (decision === 'refused') throw accessDenied();
    if (decision === 'by ACL') call.access.aclRequired = true;
    // The other site must name the owner, because here the bucket's name may belong to another account.
    if ((isSite || expectedOwner !== undefined) && expectedOwner !== bucket.owner.id) throw accessDenied();
    if (!isSite) refuseIfFenced(action, bucket);
    call.access.rates?.admitBucket(bucket, call.caller);
  };
}

/**
 * Runs a read of one object. Only callers who may list the bucket learn whether a key exists. As in S3, other callers
 * get AccessDenied for a missing key, and callers who may list the bucket get NoSuchKey even if they may not read
 * objects.
 * @param actions the caller needs the permission for all of them.
 */
export async function readingObject<T extends object>(
  call: Call,
  actions: readonly string[],
  read: (authorize: Authorize) => Promise<T>,
): Promise<T> {
  const checks = actions.map((action) => authorize(call, action));
  const { missingThings } = call.services.dialect();
  const mayList = (bucket: Bucket): boolean =>
    isPermitted(call, 's3:ListBucket', [bucket], { key: '', prefix: call.key });
  let seen: Bucket | undefined;
  let denied: S3Error | undefined;
  try {
    const answer = await read((bucket, object) => {
      seen = bucket;
      denied = undefined;
      try {
        for (const check of checks) check(bucket, object);
      } catch (error) {
        if (missingThings || object !== undefined || !isAccessDenied(error) || !mayList(bucket)) throw error;
        // The object seems to be missing, and this caller may know that. The backend will report it.
        denied = error;
      }
    });
    if (denied === undefined) return answer;
    if ('body' in answer) await endStream(answer.body as AsyncIterable<Uint8Array>);
  } catch (error) {
    const missing = isMissing(error);
    // A website tells visitors that a page is missing if they could have read it, and so does MinIO.
    const tellsReaders =
      call.operation === 'WebsiteGetObject' || (missingThings && call.operation !== 'GetObjectAttributes');
    if (missing && !tellsReaders && seen !== undefined && !mayList(seen)) throw accessDenied();
    if (missing || denied === undefined) throw error;
  }
  throw denied;
}

/**
 * Waits for a copy. As for a read, only callers who may list the source's bucket learn that the source doesn't exist.
 * @throws S3Error AccessDenied, and the errors of the copy.
 */
export async function copyingObject<T>(call: Call, copying: Promise<T>): Promise<T> {
  try {
    return await copying;
  } catch (error) {
    const { source } = call.access;
    if (source === undefined || !isMissing(error) || call.services.dialect().missingThings) throw error;
    const subject = { key: '', versionId: undefined, prefix: source.key };
    const mayList = decisionOn(call, 's3:ListBucket', { bucket: source.bucket, object: undefined, subject });
    throw mayList === 'refused' ? accessDenied() : error;
  }
}

function isMissing(error: unknown): boolean {
  return error instanceof BackendError && (error.code === 'NoSuchKey' || error.code === 'NoSuchVersion');
}

/**
 * Checks the permission for a request that isn't about one existing bucket: ListBuckets or CreateBucket.
 * @returns the caller's account.
 * @throws S3Error AccessDenied
 */
export function requireGrant(call: AccessCall, action: string, bucket: string): Owner {
  if (!hasOwnRight(call, action, s3Arn(bucket))) throw accessDenied();
  return signedOwner(call);
}

/**
 * Returns whether the caller's own policies allow an action on a resource that has no policy.
 * @throws S3Error AccessDenied for an anonymous caller
 */
export function hasOwnRight(call: AccessCall, action: string, resource: string): boolean {
  return ownDecision(call, { action, resource, owner: signedOwner(call) }) === 'allowed';
}

/** Decides by the caller's own policies and limits alone. */
export function ownDecision(
  call: AccessCall,
  asked: {
    readonly action: string;
    readonly resource: string;
    readonly owner: Owner;
    readonly facts?: BucketFacts;
    /** Value of `minio:action`. */
    readonly minioAction?: string;
  },
): AccessAnswer['decision'] {
  const { action, resource, owner, facts = {}, minioAction } = asked;
  const values = conditionValues(call, { action, bucket: { owner }, bucketFacts: facts });
  return evaluateAccess({
    credential: call.caller.kind === 'signed' ? call.caller.credential : undefined,
    action,
    resource,
    resourceAccount: owner.id,
    dialect: call.services.dialect(),
    steps: policySteps(call.access),
    values: minioAction === undefined ? values : (key) => keyValues({ minioAction })(key) ?? values(key),
  }).decision;
}

/**
 * Returns the caller's account, for operations that anonymous callers can't use.
 * @throws S3Error AccessDenied
 */
export function signedOwner(call: AccessCall): Owner {
  if (call.caller.kind === 'anonymous') throw accessDenied();
  return call.caller.owner;
}

/**
 * Returns the account that writes by a copy or a multipart upload. Only MinIO lets anonymous callers use them.
 * @throws S3Error AccessDenied
 */
export function uploaderOf(call: AccessCall): Owner {
  return call.services.dialect().anonymousCallers ? writerOf(call.caller) : signedOwner(call);
}

function isAccessDenied(error: unknown): error is S3Error {
  return error instanceof S3Error && error.code === 'AccessDenied';
}

function accessDenied(): S3Error {
  return new S3Error('AccessDenied');
}
