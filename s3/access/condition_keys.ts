import { knownActions, knownObjectActions, listingActions } from '../../auth/actions.ts';
import { splitCopySource } from './copy_source_path.ts';
import { Policies } from '../../auth/policy/policies.ts';
import type { ConditionValues } from '../../auth/policy/conditions.ts';
import type { Bucket, ExistingObject, ExistingUpload, ObjectLock, Tags } from '../../backend/backend.ts';
import type { AccessCall } from '../exchange.ts';
import { credentialValues } from '../../auth/policy/identity.ts';
import { isBucketKey } from '../../auth/policy/vocabulary.ts';

/** Data that a policy's condition keys get their values from, in addition to the `AccessCall`. */
export interface ConditionSubject {
  readonly action: string;
  readonly bucket: Pick<Bucket, 'owner'>;
  readonly object: (ExistingObject & { readonly tags?: ReadonlyMap<string, string> }) | undefined;
  readonly versionId: string | undefined;
  /**
   * Value of the condition key `s3:prefix`: the prefix of a listing, or the whole object key if the check is whether
   * the caller may learn that this object is missing.
   */
  readonly prefix: string | undefined;
  /** Tags that the request sets on the object. */
  readonly requestTags: Tags | undefined;
  /** Retention and legal hold that the request sets on the object. */
  readonly requestLock: ObjectLock | undefined;
  /** ETags in the condition of the request. */
  readonly ifMatch: string | undefined;
  /**
   * Upload that the request adds a part to or completes. What its start determined for the object can't be changed by
   * headers of later requests.
   */
  readonly upload: ExistingUpload | undefined;
}

type Read = (call: AccessCall, subject: ConditionSubject) => string | readonly string[] | undefined;

const header =
  (name: string): Read =>
  (call) =>
    call.headers.get(name);
/** Reads a header if the action is one of those that use it. */
const headerOf =
  (actions: ReadonlySet<string>, name: string): Read =>
  (call, { action }) =>
    actions.has(action) ? call.headers.get(name) : undefined;
/** Reads a parameter of a listing. Other operations ignore it, so it must not meet a condition for them. */
const ofListing =
  (read: Read): Read =>
  (call, subject) =>
    listingActions.has(subject.action) ? read(call, subject) : undefined;

/** Headers with an ACL. The condition key of a header is `s3:` followed by its name. */
const aclHeaders = [
  'x-amz-acl',
  'x-amz-grant-full-control',
  'x-amz-grant-read',
  'x-amz-grant-read-acp',
  'x-amz-grant-write',
  'x-amz-grant-write-acp',
] as const;

/**
 * Actions that use the headers of an ACL. Other operations ignore these headers, so a client could otherwise meet a
 * condition with a header that has no effect.
 */
const aclActions: ReadonlySet<string> = new Set([
  's3:PutObject',
  's3:PutObjectAcl',
  's3:PutObjectVersionAcl',
  's3:PutBucketAcl',
  's3:CreateBucket',
]);
const newObjectActions: ReadonlySet<string> = new Set(['s3:PutObject']);

const sse = 'x-amz-server-side-encryption';

/**
 * Headers that describe a new object, and how to read each one. For the parts and the completion of an upload, their
 * values are those of the request that started it.
 */
const newObjectHeaders: ReadonlyMap<string, Read> = new Map([
  ...aclHeaders.map((name) => [name, headerOf(aclActions, name)] as const),
  ...['x-amz-storage-class', 'x-amz-website-redirect-location', sse, `${sse}-aws-kms-key-id`].map(
    (name) => [name, headerOf(newObjectActions, name)] as const,
  ),
  // Readers of objects send this one too.
  [`${sse}-customer-algorithm`, header(`${sse}-customer-algorithm`)],
]);

/** Returns the headers that an upload keeps for the access checks of its later requests. */
export function newObjectFacts({ headers }: AccessCall): Record<string, string> {
  const facts: Record<string, string> = {};
  for (const name of newObjectHeaders.keys()) {
    const value = headers.get(name);
    if (value !== undefined) facts[name] = value;
  }
  return facts;
}

const single: ReadonlyMap<string, Read> = new Map<string, Read>([
  ['aws:sourceip', (call) => call.remoteAddress],
  ['aws:securetransport', (call) => String(call.scheme === 'https')],
  ['s3:tlsversion', (call) => call.tls?.version],
  ['aws:referer', header('referer')],
  ['aws:useragent', header('user-agent')],
  ['aws:currenttime', (call) => new Date(call.services.clock()).toISOString()],
  ['aws:epochtime', (call) => String(Math.floor(call.services.clock() / 1000))],
  ['aws:requestedregion', (call) => call.services.region],
  ['aws:resourceaccount', (_, { bucket }) => bucket.owner.id],
  ['s3:resourceaccount', (_, { bucket }) => bucket.owner.id],
  ['s3:prefix', ofListing((_, { prefix }) => prefix)],
  ['s3:delimiter', ofListing(({ query }) => query.get('delimiter'))],
  ['s3:max-keys', ofListing(({ query }) => query.get('max-keys'))],
  ['s3:versionid', (_, { versionId }) => versionId],
  ['s3:authtype', (call) => signed(call)?.authType],
  ['s3:signatureversion', (call) => signatureVersion(call)],
  ['s3:signatureage', (call) => signatureAgeMs(call)],
  ['s3:x-amz-copy-source', (call) => copySourcePath(call)],
  ['s3:objectcreationoperation', createsObject],
  ['s3:if-match', (_, { ifMatch }) => ifMatch],
  ['s3:object-lock-mode', (_, { requestLock }) => requestLock?.retention?.mode],
  ['s3:object-lock-retain-until-date', (_, { requestLock }) => retainUntil(requestLock)],
  ['s3:object-lock-legal-hold', (_, { requestLock }) => legalHold(requestLock)],
  ['s3:object-lock-remaining-retention-days', (call, { requestLock }) => remainingDays(call, requestLock)],
  ['s3:x-amz-content-sha256', header('x-amz-content-sha256')],
  [
    's3:x-amz-metadata-directive',
    (call) => (call.operation === 'CopyObject' ? call.headers.get('x-amz-metadata-directive') : undefined),
  ],
  ['s3:x-amz-object-ownership', headerOf(new Set(['s3:CreateBucket']), 'x-amz-object-ownership')],
  ['s3:if-none-match', ifNoneMatch],
  ...[...newObjectHeaders].map(([name, read]): [string, Read] => [
    `s3:${name}`,
    (call, subject) => {
      const facts = subject.upload?.accessFacts;
      return facts === undefined ? read(call, subject) : facts[name];
    },
  ]),
]);

const existingTag = 's3:existingobjecttag/';
const requestTag = 's3:requestobjecttag/';
const requestTagKeys = 's3:requestobjecttagkeys';

/** Returns a function that looks up the request's values for a condition key. */
export function conditionValues(call: AccessCall, subject: ConditionSubject): ConditionValues {
  return (key) => {
    const read = single.get(key);
    if (read !== undefined) return listed(read(call, subject));
    if (key === requestTagKeys) {
      const keys = [...(subject.requestTags?.keys() ?? [])];
      return keys.length === 0 ? undefined : keys;
    }
    if (key.startsWith(existingTag)) return existingTagValues(subject.object, key);
    if (key.startsWith(requestTag)) return tagsCalled(subject.requestTags, key.slice(requestTag.length));
    return credentialValues(signed(call)?.credential)(key);
  };
}

/** Returns the values of a key such as `s3:existingobjecttag/team`, and undefined for any other key. */
export function existingTagValues(
  object: ExistingObject | undefined,
  key: string,
): readonly string[] | undefined {
  return key.startsWith(existingTag) ? tagsCalled(object?.tags, key.slice(existingTag.length)) : undefined;
}

function listed(value: string | readonly string[] | undefined): readonly string[] | undefined {
  return typeof value === 'string' ? [value] : value;
}

/** Returns the values of a tag. Condition keys ignore case, so the tag's name is compared in lower case. */
function tagsCalled(
  tags: ReadonlyMap<string, string> | undefined,
  name: string,
): readonly string[] | undefined {
  if (tags === undefined) return undefined;
  const values = [...tags].filter(([key]) => key.toLowerCase() === name).map(([, value]) => value);
  return values.length === 0 ? undefined : values;
}

function signed(call: AccessCall): Extract<AccessCall['caller'], { kind: 'signed' }> | undefined {
  return call.caller.kind === 'signed' ? call.caller : undefined;
}

function signatureVersion(call: AccessCall): string | undefined {
  const caller = signed(call);
  if (caller === undefined) return undefined;
  return caller.version === 2 ? 'AWS' : 'AWS4-HMAC-SHA256';
}

/** Returns the milliseconds since the request was signed. */
function signatureAgeMs(call: AccessCall): string | undefined {
  const caller = signed(call);
  return caller === undefined
    ? undefined
    : String(Math.max(0, Math.floor(call.services.clock() - caller.signedAtMs)));
}

/** Returns the source of a copy as `bucket/key`, decoded and without the version. */
function copySourcePath(call: AccessCall): string | undefined {
  if (call.operation !== 'CopyObject' && call.operation !== 'UploadPartCopy') return undefined;
  const text = call.headers.get('x-amz-copy-source');
  return text === undefined ? undefined : splitCopySource(text).path;
}

/**
 * Returns whether a write creates an object, or only prepares a multipart upload. Policies that require conditional
 * writes use this, because the requests of an upload before the last one have no conditions.
 */
function createsObject({ query }: AccessCall, { action }: ConditionSubject): string | undefined {
  if (action !== 's3:PutObject') return undefined;
  return String(!query.has('uploads') && !query.has('partNumber'));
}

function retainUntil(lock: ObjectLock | undefined): string | undefined {
  const untilMs = lock?.retention?.untilMs;
  return untilMs === undefined ? undefined : new Date(untilMs).toISOString();
}

function legalHold(lock: ObjectLock | undefined): string | undefined {
  if (lock?.legalHold === undefined) return undefined;
  return lock.legalHold ? 'ON' : 'OFF';
}

function remainingDays(call: AccessCall, lock: ObjectLock | undefined): string | undefined {
  const untilMs = lock?.retention?.untilMs;
  return untilMs === undefined
    ? undefined
    : String(Math.ceil((untilMs - call.services.clock()) / 86_400_000));
}

/** Policies require this key so that no object is overwritten. In a write, only `*` ensures that. */
function ifNoneMatch({ method, headers }: AccessCall, { action }: ConditionSubject): string | undefined {
  const value = headers.get('if-none-match');
  if (method === 'GET' || method === 'HEAD') return value;
  return action === 's3:PutObject' && value === '*' ? value : undefined;
}

/** Creates the compiler for bucket policies. It refuses actions and condition keys that this store doesn't know. */
export function accessPolicies(): Policies {
  return new Policies({
    actions: knownActions,
    objectActions: knownObjectActions,
    knownKey: isBucketKey,
  });
}
