/**
 * `x-minio-force-delete`, which removes all versions of a key, a folder or a bucket. It consists of ordinary deletions of
 * versions, so it passes their guards and observers. If it stops halfway it fails, and can be repeated.
 */
import { parseAuthorizationHeader } from '../../auth/signature_claim.ts';
import type { Authorize, Bucket, VersionSummary } from '../../backend/backend.ts';
import { isHeldByMigration } from '../../backend/engine/migration_source.ts';
import { BackendError } from '../../backend/errors.ts';
import { routesOf } from '../../backend/replication_configuration.ts';
import { given } from '../../base/given.ts';
import { authorize, controlsAccess, renewCaller, requireGrant } from '../authorization.ts';
import { sparingTwin } from '../dialect/key_names.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { bucketRequest } from '../request/bucket_request.ts';
import { originOf } from '../request/origin.ts';

const versionsPerStep = 250;
const maxKeyBytes = 1024;

/** @throws S3Error InvalidRequest, AccessDenied */
export function isForced(call: Call, header: 'x-minio-force-delete' | 'x-minio-force-create'): boolean {
  const text = call.headers.get(header) ?? '';
  if (/^(?:false|f|0)?$/i.test(text)) return false;
  if (!/^(?:true|t|1)$/i.test(text)) throw new S3Error('InvalidRequest', `${header} must be true or false.`);
  // Whoever holds a link or a signed request that deletes one object must not be able to widen it.
  if (isUnsigned(call, header))
    throw new S3Error('AccessDenied', `A signature of version 4 must cover the header ${header}.`);
  return true;
}

/** Version 2 can't sign such a header, but a forced creation harms nothing. */
function isUnsigned({ caller, headers, query }: Call, header: string): boolean {
  if (caller.kind === 'anonymous') return false;
  if (caller.version === 2) return caller.presigned || header === 'x-minio-force-delete';
  if (caller.presigned) return query.get('X-Amz-SignedHeaders')?.split(';').includes(header) !== true;
  const authorization = headers.get('authorization');
  return (
    authorization === undefined || !parseAuthorizationHeader(authorization).signedHeaders.includes(header)
  );
}

export function refuseForceUnderLock(bucket: Bucket): void {
  if (bucket.settings.has('object-lock')) throw new S3Error('ForcedDeletionUnderLock');
}

/** Deletes the call's key and all keys in the folder of that name. As in MinIO, `a` leaves the folder's own object `a/`. */
export async function forceDeleteObject(call: Call): Promise<void> {
  const mayDelete = await sparingTwin(call, {
    key: call.key,
    authorize: authorize(call, 's3:DeleteObject'),
    isForced: true,
  });
  // Many applications protect objects by keys that nobody can guess.
  const mayList = authorize(call, 's3:ListBucket', { key: '', prefix: call.key.replace(/\/?$/, '/') });
  await deleteVersions(call, (bucket) => {
    mayDelete(bucket);
    if (!call.services.dialect().blindForcedDeletions) mayList(bucket);
    refuseForceUnderLock(bucket);
  });
}

export async function forceDeleteBucket(call: Call): Promise<void> {
  const { backend, dialect } = call.services;
  const request = bucketRequest(call, 's3:DeleteBucket');
  const mayForce = (bucket: Bucket): void => {
    request.authorize(bucket);
    authorize(call, 's3:ForceDeleteBucket')(bucket);
    if (bucket.settings.has('object-lock') || routesOf(bucket).length > 0)
      throw new S3Error(
        'MethodNotAllowed',
        "A bucket with Object Lock or replication can't be deleted by force.",
      );
  };
  const isStrict = dialect().strictForcedDeletions;
  try {
    // A bucket that can't be deleted for another reason than its objects must keep them.
    await backend.deleteBucket(isStrict ? { ...request, authorize: mayForce } : request);
  } catch (error) {
    if (!(error instanceof BackendError)) throw error;
    if (error.code === 'NoSuchBucket' && isStrict) {
      for (const action of ['s3:DeleteBucket', 's3:ForceDeleteBucket'])
        requireGrant(call, action, call.bucket);
      return;
    }
    if (error.code !== 'BucketNotEmpty') throw error;
    await deleteVersions(call, (bucket) => {
      mayForce(bucket);
      if (isHeldByMigration(bucket, dialect())) throw error;
    });
    await backend.deleteBucket(request);
  }
}

/** @param check runs again with each deletion */
async function deleteVersions(call: Call, check: (bucket: Bucket) => void): Promise<void> {
  const { backend } = call.services;
  let bucketId: string | undefined;
  const checkBucket: Authorize = (bucket) => {
    check(bucket);
    if ((bucketId ??= bucket.id?.join()) !== bucket.id?.join())
      throw new S3Error('OperationAborted', 'The bucket was deleted and created again.');
  };
  const mayDelete =
    ({ key, versionId }: VersionSummary): Authorize =>
    (bucket, object) => {
      authorize(call, 's3:DeleteObject', { key })(bucket, object);
      if (bucket.settings.has('versioning'))
        authorize(call, 's3:DeleteObjectVersion', { key, versionId })(bucket, object);
    };
  const request = { bucket: call.bucket, signal: call.signal };
  const bucket = await backend.headBucket({ ...request, authorize: checkBucket });
  // A refusal should come before the first deletion.
  if (!controlsAccess(call)(bucket) || bucket.settings.has('policy')) {
    for await (const versions of steps(call, checkBucket))
      for (const version of versions) mayDelete(version)(bucket, version);
  }
  for await (const versions of steps(call, checkBucket)) {
    await renewCaller(call);
    for (const isLatest of [false, true]) {
      const outcomes = await backend.deleteObjects(
        versions
          .filter((version) => version.isLatest === isLatest)
          .map((version) => ({
            ...request,
            key: version.key,
            versionId: version.versionId,
            isForced: true,
            authorize: (found, object) => {
              checkBucket(found);
              mayDelete(version)(found, object);
            },
            origin: originOf(call),
          })),
      );
      for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
    }
  }
}

/** Lists the versions to delete. A key's newest comes with its oldest, so that readers never get an older one in its place. */
async function* steps(call: Call, check: Authorize): AsyncGenerator<VersionSummary[]> {
  const { bucket, key, signal } = call;
  const isFolder = key === '' || key.endsWith('/');
  const hasFolder = !isFolder && Buffer.byteLength(key) < maxKeyBytes;
  for (const prefix of hasFolder ? [key, `${key}/`] : [key]) {
    const isOneKey = !isFolder && prefix === key;
    let markers = {};
    let held: VersionSummary[] = [];
    for (let hasMore = true; hasMore;) {
      signal.throwIfAborted();
      const page = await call.services.backend.listObjectVersions({
        bucket,
        prefix,
        signal,
        authorize: check,
        maxKeys: versionsPerStep,
        ...markers,
      });
      const next = page.nextKeyMarker;
      hasMore = isOneKey ? next === key : next !== undefined;
      markers = given({ keyMarker: next, versionIdMarker: page.nextVersionIdMarker });
      const versions = [
        ...held,
        ...page.versions.filter((one) => isFolder || (one.key === prefix) === isOneKey),
      ];
      held = versions.filter((one) => one.isLatest && one.key === next);
      yield versions.filter((one) => !held.includes(one));
    }
  }
}
