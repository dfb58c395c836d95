import { given } from '../../base/given.ts';
import type { Bucket, DecideOwnership, Owner } from '../../backend/backend.ts';
import { S3Error } from '../errors.ts';
import type { Caller } from '../exchange.ts';
import type { AskedAcl } from './acl_request.ts';
import { cannedAcl, encodeAcl, isPublicAcl, type Acl } from './acl.ts';
import { hasAcls, isBlocked, ownershipSetting } from './bucket_access.ts';

/** Account that stands for an anonymous writer. It can start an upload, but the bucket's owner will own the object. */
const nobody: Owner = { id: 'anonymous', displayName: 'anonymous' };

/** Returns the account that writes an object. */
export function writerOf(caller: Caller): Owner {
  return caller.kind === 'signed' ? caller.owner : nobody;
}

/**
 * Decides who owns a new object and what its ACL grants. This depends on the bucket's object ownership:
 *
 * - `BucketOwnerEnforced`: the bucket owner owns it, and there is no ACL.
 * - `BucketOwnerPreferred`: the bucket owner owns it if it is written with `bucket-owner-full-control`, else the
 *   writer.
 * - `ObjectWriter`, or no setting: the writer owns it.
 *
 * An object from an anonymous caller belongs to the bucket owner, because somebody must be able to manage it.
 * @throws S3Error AccessControlListNotSupported, or AccessDenied if the bucket blocks public ACLs.
 */
export function decideOwnership(caller: Caller, asked: AskedAcl | undefined): DecideOwnership {
  return (bucket) => {
    const rule = ownershipSetting(bucket);
    if (rule === 'BucketOwnerEnforced') {
      if (asked !== undefined && !givesBucketOwnerAll(asked, bucket)) requireAcls(bucket, asked);
      return { owner: bucket.owner };
    }
    const givesAway =
      rule === 'BucketOwnerPreferred' && asked !== undefined && givesBucketOwnerAll(asked, bucket);
    const owner =
      givesAway || caller.kind === 'anonymous' || caller.credential.isSite === true
        ? bucket.owner
        : caller.owner;
    if (asked === undefined) return { owner };
    const acl = encodeAcl(objectAcl(asked, { bucket, owner }), owner.id);
    return { owner, ...given({ acl }) };
  };
}

/**
 * Returns the ACL that a request sets on an object.
 * @throws S3Error AccessDenied if the bucket blocks public ACLs.
 */
export function objectAcl(asked: AskedAcl, of: { readonly bucket: Bucket; readonly owner: Owner }): Acl {
  const acl =
    'grants' in asked
      ? asked.grants
      : cannedAcl(asked.canned, { owner: of.owner, bucketOwner: of.bucket.owner });
  refuseBlockedAcl(of.bucket, acl);
  return acl;
}

/** @throws S3Error AccessDenied if the ACL is public and the bucket blocks public ACLs. */
export function refuseBlockedAcl(bucket: Bucket, acl: Acl): void {
  if (isBlocked(bucket, 'BlockPublicAcls') && isPublicAcl(acl)) throw new S3Error('AccessDenied');
}

/**
 * Checks that the bucket uses ACLs, unless the request asks for `private`. That grants nothing, and clients such as
 * Ansible send it by default.
 * @throws S3Error AccessControlListNotSupported
 */
export function requireAcls(bucket: Bucket, asked?: AskedAcl): void {
  const isPrivate = asked !== undefined && 'canned' in asked && asked.canned === 'private';
  if (!hasAcls(bucket) && !isPrivate) throw new S3Error('AccessControlListNotSupported');
}

function givesBucketOwnerAll(asked: AskedAcl, bucket: Bucket): boolean {
  if ('canned' in asked) return asked.canned === 'bucket-owner-full-control';
  const [only] = asked.grants;
  return (
    asked.grants.length === 1 &&
    only?.permission === 'FULL_CONTROL' &&
    'account' in only.grantee &&
    only.grantee.account === bucket.owner.id
  );
}
