/** Access to the buckets of a pair of sites. */
import type { Bucket } from '../../backend/backend.ts';
import { isFenced, isPaired } from '../../backend/replication_configuration.ts';
import { S3Error } from '../errors.ts';
import type { Caller } from '../exchange.ts';

/** What replication, comparisons and reads from the other site need. */
const siteActions =
  /^s3:(?:Replicate\w+|(?:Get|Put|Delete)Object\w*|List(?:Bucket\w*|MultipartUploadParts)|AbortMultipartUpload|GetBucketVersioning|BypassGovernanceRetention)$/;

export function isOtherSite(caller: Caller): boolean {
  return caller.kind === 'signed' && caller.credential.isSite === true;
}

/**
 * Returns whether the other site may do this. No policy binds it, because the same policy has decided there, about the
 * real caller.
 */
export function isAllowedToSite(action: string, bucket: Bucket): boolean {
  return isPaired(bucket) && siteActions.test(action);
}

/**
 * Refuses a client's change of objects at a fenced site. Settings stay open, so that access can always be revoked.
 * @throws S3Error ServiceUnavailable, which clients repeat while their address moves to the other site
 */
export function refuseIfFenced(action: string, bucket: Bucket): void {
  if (!isFenced(bucket) || !/^s3:(?:Put|Delete|Replicate)(?:Object|Delete|Tags)/.test(action)) return;
  throw new S3Error(
    'ServiceUnavailable',
    'This site takes no writes, because the other site of its pair has taken over. Send them there.',
  );
}
