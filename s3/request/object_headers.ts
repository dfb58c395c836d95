import type { ObjectExpiration, ObjectHead } from '../../backend/backend.ts';
import { writeChecksum } from './checksums.ts';
import { writeLock } from './object_lock.ts';
import { writeMetadata } from './metadata.ts';

/** Returns the ETag in double quotes. */
export function quoted(etag: string): string {
  return `"${etag}"`;
}

/** Returns the headers of GetObject and HeadObject, without Content-Length. */
export function objectHeaders(
  object: ObjectHead,
  options: { readonly checksum: boolean; readonly part: boolean },
): Record<string, string> {
  const headers: Record<string, string> = {
    'accept-ranges': 'bytes',
    'last-modified': new Date(object.lastModifiedMs).toUTCString(),
    etag: quoted(object.etag),
  };
  writeMetadata(object.metadata, headers);
  if (object.versionId !== undefined) headers['x-amz-version-id'] = object.versionId;
  if (object.storageClass !== 'STANDARD') headers['x-amz-storage-class'] = object.storageClass;
  if (object.isInTier === true) headers['x-s3d-tier'] = 'true';
  if (object.tags !== undefined) headers['x-amz-tagging-count'] = String(object.tags.size);
  if (object.replicationStatus !== undefined) headers['x-amz-replication-status'] = object.replicationStatus;
  writeLock(object.lock, headers);
  Object.assign(headers, expirationHeader(object.expiration));
  if (isPartial(object)) {
    headers['content-range'] = `bytes ${object.range.start}-${object.range.end}/${object.sizeBytes}`;
  }
  if (options.part && object.partsCount !== undefined) {
    headers['x-amz-mp-parts-count'] = String(object.partsCount);
  }
  // With a range of bytes, the checksum of the whole object would make clients refuse good data. For a part that was
  // requested by number, the checksum is the part's own.
  if (options.checksum && (object.range === undefined || options.part))
    writeChecksum(object.checksum, headers);
  return headers;
}

/** Returns the `x-amz-expiration` header if a lifecycle rule will delete the object. */
export function expirationHeader(expiration: ObjectExpiration | undefined): Record<string, string> {
  if (expiration === undefined) return {};
  const { atMs, ruleId } = expiration;
  return {
    'x-amz-expiration': `expiry-date="${new Date(atMs).toUTCString()}", rule-id="${encodeURIComponent(ruleId)}"`,
  };
}

/**
 * Returns whether the answer has status 206. An empty part is answered with 200, because HTTP can't express its range.
 */
export function isPartial(
  object: ObjectHead,
): object is ObjectHead & { readonly range: NonNullable<ObjectHead['range']> } {
  return object.range !== undefined && answeredBytes(object) > 0;
}

/** Returns the size of the response body in bytes. */
export function answeredBytes(object: ObjectHead): number {
  return object.range === undefined ? object.sizeBytes : object.range.end - object.range.start + 1;
}
