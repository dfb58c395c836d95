import { knownActions, knownObjectActions } from '../../auth/actions.ts';
import { splitCopySource } from './copy_source_path.ts';
import { Policies } from '../../auth/policy/policies.ts';
import type { ConditionValues } from '../../auth/policy/conditions.ts';
import type { Bucket, ExistingObject, ExistingUpload, ObjectLock, Tags } from '../../backend/backend.ts';
import type { AccessCall } from '../exchange.ts';
import { parseETags } from '../http/headers.ts';
import { keyValues, newObjectHeaders } from '../../auth/policy/condition_keys.ts';
import type { KeyFacts } from '../../auth/policy/key_facts.ts';
import { isBucketKey } from '../../auth/policy/vocabulary.ts';

/** The tags and the location in a request that creates or tags a bucket. */
export type BucketFacts = Pick<KeyFacts, 'requestTags' | 'removedTagKeys' | 'locationConstraint'>;

/** Data that a policy's condition keys get their values from, in addition to the `AccessCall`. */
export interface ConditionSubject {
  readonly action: string;
  readonly bucket: Pick<Bucket, 'owner'>;
  readonly bucketFacts?: BucketFacts;
  readonly object?: (ExistingObject & { readonly tags?: ReadonlyMap<string, string> }) | undefined;
  readonly versionId?: string | undefined;
  /**
   * Value of the condition key `s3:prefix`: the prefix of a listing, or the whole object key if the check is whether
   * the caller may learn that this object is missing.
   */
  readonly prefix?: string | undefined;
  /** Tags that the request sets on the object. */
  readonly requestTags?: Tags | undefined;
  /** Retention and legal hold that the request sets on the object. */
  readonly requestLock?: ObjectLock | undefined;
  /** ETags in the condition of the request. */
  readonly ifMatch?: string | undefined;
  /**
   * Upload that the request adds a part to or completes. What its start determined for the object can't be changed by
   * headers of later requests.
   */
  readonly upload?: ExistingUpload | undefined;
}

/** Returns the headers that an upload keeps for the access checks of its later requests. */
export function newObjectFacts({ headers }: AccessCall): Record<string, string> {
  const facts: Record<string, string> = {};
  for (const name of newObjectHeaders.keys()) {
    const value = headers.get(name);
    if (value !== undefined) facts[name] = value;
  }
  return facts;
}

/** Returns a function that looks up the request's values for a condition key. Most requests never call it. */
export function conditionValues(call: AccessCall, subject: ConditionSubject): ConditionValues {
  let values: ConditionValues | undefined;
  return (key) => (values ??= keyValues(factsOf(call, subject)))(key);
}

function factsOf(call: AccessCall, subject: ConditionSubject): KeyFacts {
  const signed = call.caller.kind === 'signed' ? call.caller : undefined;
  return {
    action: subject.action,
    credential: signed?.credential,
    isAnonymous: signed === undefined,
    signature: signed,
    nowMs: call.services.clock(),
    region: call.services.region,
    address: call.remoteAddress,
    claimedAddresses: call.services.dialect().forwardedAddresses ? call.claimedAddresses?.() : undefined,
    isSecure: call.scheme === 'https',
    tlsVersion: call.tls?.version,
    headers: call.headers,
    query: call.query,
    operation: call.operation,
    resourceAccount: subject.bucket.owner.id,
    prefix: subject.prefix,
    versionId: subject.versionId,
    copySource: () => copySourcePath(call),
    ifMatch: () => parseETags(subject.ifMatch ?? ''),
    ifNoneMatch: () => parseETags(ifNoneMatch(call, subject) ?? ''),
    objectTags: subject.object?.tags,
    newObjectTags: subject.requestTags,
    retention: subject.requestLock?.retention,
    legalHold: subject.requestLock?.legalHold,
    uploadHeaders: subject.upload?.accessFacts,
    ...subject.bucketFacts,
  };
}

/** Returns the source of a copy as `bucket/key`, decoded and without the version. */
function copySourcePath(call: AccessCall): string | undefined {
  if (call.operation !== 'CopyObject' && call.operation !== 'UploadPartCopy') return undefined;
  const text = call.headers.get('x-amz-copy-source');
  return text === undefined ? undefined : splitCopySource(text).path;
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
