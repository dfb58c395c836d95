import { cannedAcl, encodeAcl, isPublicAcl, type Acl } from '../access/acl.ts';
import { hasAcls, isBlocked, shownBucketAcl } from '../access/bucket_access.ts';
import { requireAcls } from '../access/ownership.ts';
import type { Bucket, Owner } from '../../backend/backend.ts';
import { S3Error } from '../errors.ts';
import { emptyReply, xmlReply } from '../http/reply.ts';
import type { AskedAcl } from '../access/acl_request.ts';
import { accessControlPolicy, readAskedAcl, idleAcl } from '../request/access_control_policy.ts';
import { bucketRequest } from '../request/bucket_request.ts';
import { documentNamed } from '../xml/documents.ts';
import { readXml } from '../xml/read.ts';
import { itemsOfBoth } from './decisions.ts';
import type { MigrationSource, ServedSetting, SettingOperation } from './setting.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketAcl.html */
const getBucketAcl: SettingOperation = {
  name: 'GetBucketAcl',
  action: 's3:GetBucketAcl',
  async handle(call) {
    const bucket = await call.services.backend.headBucket(bucketRequest(call, getBucketAcl.action));
    if (call.services.dialect().idleAcls) return xmlReply(idleAcl);
    const { owner } = bucket;
    const acl = hasAcls(bucket) ? shownBucketAcl(bucket) : cannedAcl('private', { owner });
    return xmlReply(await accessControlPolicy(acl, { owner, accounts: call.services.accounts }));
  },
};

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutBucketAcl.html */
const putBucketAcl: SettingOperation = {
  name: 'PutBucketAcl',
  action: 's3:PutBucketAcl',
  async handle(call) {
    const { backend } = call.services;
    const request = bucketRequest(call, putBucketAcl.action);
    // Checks the caller's permission before the body is read.
    await backend.headBucket(request);
    const { asked, ownerId } = await readAskedAcl(call);
    await backend.updateBucketSettings({
      ...request,
      change: (bucket) => {
        requireAcls(bucket, asked);
        if (ownerId !== undefined && ownerId !== bucket.owner.id) throw new S3Error('AccessDenied');
        return { acl: encodeAcl(askedBucketAcl(asked, bucket), bucket.owner.id) };
      },
    });
    return emptyReply(200);
  },
};

export const bucketAcl: ServedSetting = {
  name: 'acl',
  subresource: 'acl',
  controlsAccess: true,
  document: documentNamed('AccessControlPolicy'),
  get: getBucketAcl,
  put: putBucketAcl,
  apply: {
    skipped: 'A declaration grants access by policies. It leaves an ACL as it is, also when it prunes.',
  },
  migration: { protects: false, adapt: reportGrants },
  export: { leftOut: 'bucket ACL', inUse: /<Grant>[^]*<Grant>|<URI>/ },
  pair: { protects: true, rank: 2, stricter: itemsOfBoth },
};

function reportGrants(text: string, { note }: MigrationSource): undefined {
  const document = readXml(Buffer.from(text), 'AccessControlPolicy');
  const owner = document.all('Owner')[0]?.text('ID');
  for (const grant of document.all('AccessControlList').flatMap((list) => list.all('Grant'))) {
    const [grantee] = grant.all('Grantee');
    const name = grantee?.text('URI') ?? grantee?.text('EmailAddress') ?? grantee?.text('ID') ?? '';
    if (name !== '' && name !== owner)
      note(`${grant.requiredText('Permission')} for ${name} is not carried over; grant it by a policy`);
  }
}

function askedBucketAcl(asked: AskedAcl, bucket: Bucket): Acl {
  const acl = grantsOf(asked, bucket.owner);
  if (isBlocked(bucket, 'BlockPublicAcls') && isPublicAcl(acl)) throw new S3Error('AccessDenied');
  return acl;
}

/** Returns the grants that a request sets on a bucket. */
export function grantsOf(asked: AskedAcl, owner: Owner): Acl {
  return 'grants' in asked ? asked.grants : cannedAcl(asked.canned, { owner });
}
