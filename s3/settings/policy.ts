import type { Policy } from '../../auth/policy/document.ts';
import { usualText } from '../../auth/policy/new_policy.ts';
import { strictUtf8 } from '../../base/text/strict_utf8.ts';
import { PolicyError } from '../../auth/errors.ts';
import { checkStrictly } from '../../auth/policy/minio/strict_acceptance.ts';
import { findMisedited, shownPolicy } from '../../auth/policy/anonymous_only.ts';
import { narrowerPolicy } from '../../auth/policy/narrower.ts';
import { isPublicPolicy } from '../../auth/policy/public_policy.ts';
import { documentWarnings } from '../../auth/policy/warnings.ts';
import { isPublicAcl } from '../access/acl.ts';
import { hasAcls, isBlocked, shownBucketAcl } from '../access/bucket_access.ts';
import { isPermitted } from '../authorization.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { xmlReply } from '../http/reply.ts';
import type { Operation } from '../operation.ts';
import { element, root } from '../xml/write.ts';
import { bucketRequest } from '../request/bucket_request.ts';
import { deleteSetting, putSetting } from './operations.ts';
import type { ServedSetting, SettingOperation } from './setting.ts';

const setting = 'policy';
/**
 * Maximum size of the request's body. It is greater than the maximum size of a policy, so that the error for a policy
 * that is too large can name that maximum.
 */
const maxBodyBytes = 64 * 1024;

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketPolicy.html */
const getBucketPolicy: SettingOperation = {
  name: 'GetBucketPolicy',
  action: 's3:GetBucketPolicy',
  async handle(call) {
    const { backend } = call.services;
    const { settings } = await backend.headBucket(bucketRequest(call, getBucketPolicy.action));
    const body = settings.get(setting);
    if (body === undefined) throw new S3Error('NoSuchBucketPolicy', '', { BucketName: call.bucket });
    return { status: 200, headers: { 'content-type': 'application/json' }, body: shownPolicy(body) };
  },
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketPolicy.html */
const putBucketPolicy = putSetting({
  name: setting,
  put: ['PutBucketPolicy', 's3:PutBucketPolicy'],
  digestRequired: false,
  maxBytes: maxBodyBytes,
  status: 204,
  read: (body, call) => {
    const sent = strictUtf8(body);
    if (sent === undefined) throw new S3Error('MalformedPolicy', 'Policies must be UTF-8.');
    const { text, compiled } = compile(call, sent);
    const isPublic = isPublicPolicy(compiled);
    refuseMisedited(text);
    const { logger, signIn } = call.services;
    const warnings = documentWarnings(text, { kind: 'bucket', bucket: call.bucket, signIn: signIn?.() });
    return (bucket) => {
      if (isPublic && isBlocked(bucket, 'BlockPublicPolicy')) throw new S3Error('AccessDenied');
      // S3's answer has no place for warnings. They are logged once, even if the change is tried again.
      for (const warning of warnings.splice(0))
        logger.warn({ bucket: bucket.name }, `the policy of bucket '${bucket.name}': ${warning}`);
      return text;
    };
  },
});

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteBucketPolicy.html */
const deleteBucketPolicy = deleteSetting(setting, ['DeleteBucketPolicy', 's3:DeleteBucketPolicy']);

export const policy: ServedSetting = {
  name: setting,
  subresource: 'policy',
  logName: 'BUCKETPOLICY',
  controlsAccess: true,
  get: getBucketPolicy,
  put: putBucketPolicy,
  delete: deleteBucketPolicy,
  apply: {
    key: 'policy',
    put: ({ policy: body }) =>
      body === undefined ? undefined : { method: 'PUT', operation: putBucketPolicy, body },
    remove: { method: 'DELETE', operation: deleteBucketPolicy },
    show: (text) => JSON.parse(text) as unknown,
  },
  migration: { protects: true, adapt: (text, source) => source.translatePolicy(text) },
  export: { leftOut: 'bucket policy', inUse: /Statement/ },
  pair: { protects: true, rank: 1, stricter: narrowerPolicy },
};

/**
 * Returns whether the bucket's policy or ACL makes it public. A missing policy isn't an error.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketPolicyStatus.html
 */
export const getBucketPolicyStatus: Operation = {
  name: 'GetBucketPolicyStatus',
  async handle(call) {
    const { backend, policies } = call.services;
    const bucket = await backend.headBucket(bucketRequest(call, 's3:GetBucketPolicyStatus'));
    if (call.services.dialect().policyStatus) {
      const stranger = { ...call, caller: { kind: 'anonymous' } } as const;
      const isOpen =
        isPermitted(stranger, 's3:ListBucket', [bucket]) &&
        isPermitted(stranger, 's3:PutObject', [bucket], { key: '*' });
      return xmlReply(root('PolicyStatus', element('IsPublic', isOpen ? 'TRUE' : 'FALSE')));
    }
    const text = bucket.settings.get(setting);
    const byPolicy =
      text !== undefined &&
      isPublicPolicy(policies.of(text, bucket.name)) &&
      !isBlocked(bucket, 'RestrictPublicBuckets');
    const byAcl =
      (bucket.public || (hasAcls(bucket) && isPublicAcl(shownBucketAcl(bucket)))) &&
      !isBlocked(bucket, 'IgnorePublicAcls');
    return xmlReply(root('PolicyStatus', element('IsPublic', byPolicy || byAcl)));
  },
};

function refuseMisedited(text: string): void {
  if (findMisedited(text).misedited.length === 0) return;
  throw new S3Error(
    'MalformedPolicy',
    "mc anonymous set can't edit a statement with a condition on aws:PrincipalType, and may leave the bucket open. " +
      'Edit the policy as JSON, without an empty Sid in these statements',
  );
}

function compile(
  { services, bucket, isOwn }: Call,
  sent: string,
): { readonly text: string; readonly compiled: Policy } {
  const dialect = services.dialect();
  try {
    const text = dialect.acceptedPolicies ? usualText(sent) : sent;
    const compiled = services.policies.read(text, bucket, dialect);
    if (dialect.acceptedPolicies && isOwn !== true) checkStrictly(JSON.parse(text), 'bucket');
    return { text, compiled };
  } catch (error) {
    if (error instanceof PolicyError) throw new S3Error('MalformedPolicy', error.message);
    throw error;
  }
}
