import type { BucketSetting, Owner, Tags } from '../../../backend/backend.ts';
import { encodeLockConfiguration } from '../../../backend/object_lock_configuration.ts';
import { BackendError } from '../../../backend/errors.ts';
import { cannedAcl, encodeAcl } from '../../access/acl.ts';
import { objectOwnerships } from '../../access/bucket_access.ts';
import { mayHaveRight, requireCreation } from '../../access/bucket_tags.ts';
import { requireGrant, signedOwner } from '../../authorization.ts';
import { invalidArgument, S3Error } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { emptyReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { headerAcl, namesGrantees } from '../../access/acl_request.ts';
import { bucketRequest } from '../../request/bucket_request.ts';
import { maxBucketTags, readTagSet } from '../../request/tags.ts';
import { readXmlBody } from '../../request/xml_body.ts';
import { readDocument } from '../../xml/documents.ts';
import type { XmlElement } from '../../xml/read.ts';
import { grantsOf } from '../../settings/acl.ts';
import { checkAclGoesWith } from '../../settings/ownership.ts';
import { isForced } from '../forced_deletion.ts';

const maxXmlBytes = 64 * 1024;

/** Supported elements of `<CreateBucketConfiguration>`. */
const knownElements: ReadonlySet<string> = new Set(['LocationConstraint', 'Tags']);

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_CreateBucket.html */
export const createBucket: Operation = {
  name: 'CreateBucket',
  async handle(call) {
    if (call.caller.kind === 'anonymous' && call.services.dialect().bucketExists) return refuseStranger(call);
    const owner = signedOwner(call);
    if (!mayHaveRight(call, 's3:CreateBucket')) throw new S3Error('AccessDenied');
    const configuration = await readConfiguration(call);
    const location = configuration?.text('LocationConstraint')?.trim() ?? '';
    const requestTags = tagsOf(configuration);
    requireCreation(call, { requestTags, locationConstraint: location === '' ? undefined : location });
    checkLocation(call, location);
    const settings = await headerSettings(call, owner);
    if (requestTags !== undefined) settings.set('tagging', JSON.stringify([...requestTags]));
    const { backend, region } = call.services;
    const { bucketExists } = call.services.dialect();
    const mayExist = isForced(call, 'x-minio-force-create') || (region === 'us-east-1' && !bucketExists);
    try {
      await backend.createBucket({
        bucket: call.bucket,
        owner,
        region,
        settings,
        ...(bucketExists && { mustBeNew: true }),
      });
    } catch (error) {
      // In us-east-1, S3 accepts the creation of a bucket that the caller already owns.
      const again = error instanceof BackendError && error.code === 'BucketAlreadyOwnedByYou';
      if (!again || !mayExist) throw error;
    }
    if (mayExist && settings.has('object-lock')) await requireLock(call);
    return emptyReply(200, { location: `/${encodeURIComponent(call.bucket)}` });
  },
};

/** Only the policy of an existing bucket can allow this. Clients that make their bucket before an upload go on after a 409. */
async function refuseStranger(call: Call): Promise<never> {
  await call.services.backend.headBucket(bucketRequest(call, 's3:CreateBucket'));
  throw new S3Error(lockSettings(call).size === 0 ? 'BucketAlreadyOwnedByYou' : 'AccessDenied');
}

/** A bucket that existed already stays as it is, so a success must not promise an object lock that it lacks. */
async function requireLock({ services, bucket, signal }: Call): Promise<void> {
  const { settings } = await services.backend.headBucket({ bucket, signal, authorize: () => undefined });
  if (settings.has('object-lock')) return;
  throw new S3Error(
    'BucketAlreadyOwnedByYou',
    'You own this bucket already, and it has no object lock. Enable it with PutObjectLockConfiguration.',
  );
}

/** Returns the settings that the request's headers give to a new bucket. */
export async function headerSettings(call: Call, owner: Owner): Promise<Map<BucketSetting, string>> {
  return new Map([...(await accessSettings(call, owner)), ...lockSettings(call)]);
}

/**
 * Returns the new bucket's access settings from the request's headers. Each setting needs the permission for changing it
 * later. An ACL that gives nobody but the owner access is the default, and needs none.
 * @throws S3Error AccessDenied, InvalidArgument, and the errors of `s3/access/acl_request.ts`.
 */
async function accessSettings(call: Call, owner: Owner): Promise<Map<BucketSetting, string>> {
  const settings = new Map<BucketSetting, string>();
  if (call.services.dialect().idleAcls) return settings;
  const mayHaveAcl = (): Owner => requireGrant(call, 's3:PutBucketAcl', call.bucket);
  // Only callers who may set an ACL learn which accounts exist.
  if (namesGrantees(call.headers)) mayHaveAcl();
  const asked = await headerAcl(call.headers, call.services.accounts);
  const acl = asked === undefined ? cannedAcl('private', { owner }) : grantsOf(asked, owner);
  const header = 'x-amz-object-ownership';
  const text = call.headers.get(header);
  if (text !== undefined) {
    // Like the ACL `private`, the default changes nobody's access, so it needs no permission.
    if (text !== 'ObjectWriter') requireGrant(call, 's3:PutBucketOwnershipControls', call.bucket);
    const ownership = objectOwnerships.find((rule) => rule === text);
    if (ownership === undefined) throw invalidArgument(header, text, 'Invalid Object Ownership setting');
    checkAclGoesWith(ownership, { acl, ownerId: owner.id });
    settings.set('ownership', ownership);
  }
  const encoded = encodeAcl(acl, owner.id);
  if (encoded !== undefined) {
    mayHaveAcl();
    settings.set('acl', encoded);
  }
  return settings;
}

/**
 * Returns the settings that enable object lock. Object lock protects versions, so versioning is enabled too.
 * @throws S3Error InvalidArgument
 */
function lockSettings(call: Call): ReadonlyMap<BucketSetting, string> {
  const header = 'x-amz-bucket-object-lock-enabled';
  const text = call.headers.get(header)?.toLowerCase() ?? 'false';
  if (text === 'false') return new Map();
  if (text !== 'true') throw invalidArgument(header, text, `${header} must be true or false.`);
  requireGrant(call, 's3:PutBucketObjectLockConfiguration', call.bucket);
  requireGrant(call, 's3:PutBucketVersioning', call.bucket);
  return new Map([
    ['versioning', 'Enabled'],
    ['object-lock', encodeLockConfiguration({})],
  ]);
}

/** @throws S3Error InvalidTag */
function tagsOf(configuration: XmlElement | undefined): Tags | undefined {
  const [set] = configuration?.all('Tags') ?? [];
  const tags = set && readTagSet(set, { maxTags: maxBucketTags });
  return tags?.size === 0 ? undefined : tags;
}

/** Returns undefined if the request has no body. */
async function readConfiguration(call: Call): Promise<XmlElement | undefined> {
  const bytes = await readXmlBody(call, { maxBytes: maxXmlBytes });
  if (bytes.length === 0) return undefined;
  const configuration = readDocument(bytes, 'CreateBucketConfiguration');
  for (const name of configuration.names) {
    if (!knownElements.has(name)) throw new S3Error('NotImplemented', '', { Element: name });
  }
  return configuration;
}

/**
 * Checks that the requested region is the region of this store. A missing region is accepted, because clients of
 * S3-compatible stores often leave it out.
 */
function checkLocation(call: Call, asked: string): void {
  const region = asked === 'EU' ? 'eu-west-1' : asked;
  if (region === '' || region === call.services.region || call.services.anyRegion === true) return;
  throw new S3Error(
    'IllegalLocationConstraintException',
    `The ${asked} location constraint is incompatible for the region specific endpoint this request was sent to.`,
  );
}
