import { hash } from 'node:crypto';
import { given } from '../../../base/given.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import type { RenameObjectRequest } from '../../backend.ts';
import { commit, type Proposal } from '../commit.ts';
import { checkNotBlocked } from '../content/blocked_encryption.ts';
import { canShare, requireContent, shareContent } from '../content/sharing.ts';
import { refuse, type EngineContext } from '../context.ts';
import { checkKey } from '../object_keys.ts';
import { readBucket } from '../read_bucket.ts';
import { putContent } from '../rows/content_row.ts';
import { renameTokens } from '../rows/rename_rows.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import { currentOf } from '../versions/find_version.ts';
import { nextMoment, portableFields, replaceOnly } from '../versions/place_version.ts';
import { removeOnly } from '../versions/remove_version.ts';
import { existingObject, readTarget } from '../versions/targets.ts';
import { versioningOf } from '../versions/versioning.ts';
import { checkRenamePreconditions } from './preconditions.ts';

const nothing: Proposal<undefined> = { conditions: [], operations: [], result: undefined };

/**
 * Gives an object another key in one batch. It keeps its times, ETag, checksum, encryption, tags and ACL.
 * @throws BackendError NoSuchKey, PreconditionFailed, IdempotencyParameterMismatch; NotImplemented if the bucket can't rename
 */
export async function renameObject(context: EngineContext, request: RenameObjectRequest): Promise<void> {
  checkKey(request.key);
  checkKey(request.source.key);
  await commit(context, (round) => propose(context, request, round));
  context.wakeGarbage();
}

async function propose(
  context: EngineContext,
  request: RenameObjectRequest,
  round: number,
): Promise<Proposal<undefined>> {
  const { source, token, origin } = request;
  // Reading a key of a migrating bucket would fetch it, so the bucket is checked first.
  checkBucket(
    context,
    request,
    (await readBucket(context, { ...request, authorize: request.authorizeBucket })).row,
  );
  const [target, from] = await Promise.all([
    readTarget(context, { ...request, authorize: request.authorizeBucket }),
    readTarget(context, { ...request, key: source.key, authorize: request.authorizeBucket }),
  ]);
  const bucket = target.bucket.row;
  checkBucket(context, request, bucket);
  // The token is read last. If the same request has just ended elsewhere, the missing source then isn't an error.
  const tokenRow = token === undefined ? undefined : renameTokens.at(bucket.id, token);
  const earlier = await tokenRow?.read(context.state);
  const digest = hash('sha256', describe(request), 'buffer');
  if (earlier !== undefined && bytesEqual(earlier.digest, digest)) return nothing;
  request.authorize(bucket, {
    source: existingObject(source.key, from.current?.row),
    target: existingObject(request.key, target.current?.row),
  });
  if (earlier !== undefined)
    refuse('IdempotencyParameterMismatch', 'The client token was used for a request with other parameters.');
  await refuseIfAmbiguous(context, request);
  const { row: before } = currentOf(from);
  checkRenamePreconditions(request, { source: before, target: target.current?.row });
  if (source.key === request.key) return nothing;
  const content = await requireContent(context, before.contentId);
  checkNotBlocked(bucket, content.row.sse);
  const share = await shareContent(context, {
    ...{ source: content, storageClass: before.storageClass, round },
    from: { bucket: bucket.name, key: source.key },
    to: request,
  });
  const atMs = Math.max(nextMoment(context, target), nextMoment(context, from));
  const removal = removeOnly(context, from, before);
  const placed = replaceOnly(context, target, {
    ...portableFields(before),
    ...given({ storedMs: before.storedMs }),
    ...{ contentId: share.contentId, mtimeMs: before.mtimeMs, placedMs: atMs },
  });
  const { sizeBytes, etag } = before;
  const change = { bucket, atMs, ...given({ origin }) };
  return {
    conditions: [
      ...removal.conditions,
      ...placed.conditions,
      ...share.conditions,
      ...(tokenRow === undefined ? [] : [tokenRow.unchanged(undefined)]),
    ],
    operations: [
      ...removal.operations,
      ...placed.operations,
      putContent(share.contentId, share.row),
      ...share.operations(placed.row.versionId),
      ...(tokenRow === undefined ? [] : [tokenRow.put({ digest, atMs })]),
    ],
    // The bucket only loses what the target had. Counted apart, the two halves would be refused in a full bucket.
    changes: [
      {
        ...{ ...change, event: 'ObjectCreated:Copy', key: request.key },
        made: { sizeBytes, etag, ...given({ metadata: share.row.metadata }) },
        growth: { bytes: placed.growth.bytes - sizeBytes, versions: placed.growth.versions - 1 },
      },
      { ...change, event: 'ObjectRemoved:Delete', key: source.key, growth: { bytes: 0, versions: 0 } },
    ],
    result: undefined,
  };
}

async function refuseIfAmbiguous(context: EngineContext, request: RenameObjectRequest): Promise<void> {
  const { bucket, otherReading: key, authorizeBucket: authorize } = request;
  if (key === undefined || (await readTarget(context, { bucket, key, authorize })).current === undefined)
    return;
  refuse(
    'InvalidArgument',
    'The source can mean two keys. Write it as /bucket/key, with a slash before the bucket.',
  );
}

function checkBucket(context: EngineContext, request: RenameObjectRequest, bucket: LoadedBucket): void {
  const why = obstacleOf(context, bucket);
  if (why === undefined) return;
  request.authorize(bucket, { source: undefined, target: undefined });
  refuse('NotImplemented', `${why} Copy the object and delete it instead.`);
}

function obstacleOf(context: EngineContext, bucket: LoadedBucket): string | undefined {
  // That includes all buckets with locks or replication.
  if (versioningOf(bucket) !== 'Never') return "A bucket that has or had versioning can't rename objects.";
  if (bucket.settings.has('migration')) return "A bucket that is being migrated can't rename objects.";
  if (context.protection.plainBuckets.has(bucket.name))
    return "A bucket that serves a directory can't rename objects.";
  return canShare(context, bucket)
    ? undefined
    : "This store renames objects once an administrator has run 's3d admin undo enable'.";
}

function describe({ key, preconditions, source }: RenameObjectRequest): string {
  return JSON.stringify([key, preconditions, source.key, source.preconditions]);
}
