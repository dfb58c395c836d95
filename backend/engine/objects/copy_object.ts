import { given } from '../../../base/given.ts';
import type {
  ChecksumAlgorithm,
  CopyObjectRequest,
  GetObjectRequest,
  ObjectCopied,
  ObjectMetadata,
  ObjectSource,
  Tags,
} from '../../backend.ts';
import { commit, type Proposal } from '../commit.ts';
import { checkNotBlocked } from '../content/blocked_encryption.ts';
import { canShare } from '../content/sharing.ts';
import { replaceCurrent, shownVersionId } from '../versions/current_version.ts';
import { expirationField } from '../versions/expiration.ts';
import { shareForCopy } from './shared_copy.ts';
import { checkSize, checksumField, ingest } from '../content/ingest.ts';
import { refuse, type EngineContext } from '../context.ts';
import { findObject, openObject, type FoundObject } from './get_object.ts';
import { contentIdOf, mintId } from '../ids.ts';
import { endStream } from '../../../base/async/owned_stream.ts';
import { checkKey } from '../object_keys.ts';
import { checkLockAsked } from '../versions/object_lock.ts';
import { checkSourcePreconditions, checkWritePreconditions } from './preconditions.ts';
import { encryptionField, protectionOf } from '../content/protection.ts';
import { commitContent, ownershipOf } from './commit_content.ts';
import { storageClassOf } from './storage_classes.ts';
import { readTarget } from '../versions/targets.ts';
import { bucketEncryption } from '../../content/encryption/bucket_encryption.ts';
import { maxWriteBytes } from '../../write_limits.ts';

/**
 * Copies an object. If it can, the copy shares the source's bytes, and has its ETag and parts. Otherwise the content is
 * read and written again, and the copy has no parts.
 */
export async function copyObject(context: EngineContext, request: CopyObjectRequest): Promise<ObjectCopied> {
  checkKey(request.key);
  const { source } = request;
  const askedClass = storageClassOf(context, request);
  const target = await readTarget(context, request);
  checkWritePreconditions(request.preconditions, target.current?.row);
  ownershipOf(request, target.bucket.row);
  checkLockAsked(context, request.lock, target.bucket.row);
  const asked = sourceRequest(source, request.signal);
  // A copy onto itself is a way to apply the bucket's encryption.
  const mustChange = bucketEncryption(target.bucket.row) === undefined;
  const { copies } = context.dialect();
  if (mustChange && !copies) refuseOntoItself(request);
  const { sizeBytes, storageClass: oldClass } = (await findObject(context, asked, checkSourcePreconditions))
    .head;
  const storageClass =
    copies && (request.storageClass ?? request.metadata) === undefined && oldClass === 'REDUCED_REDUNDANCY'
      ? oldClass
      : askedClass;
  if (mustChange && copies && request.tags === undefined && storageClass === oldClass) {
    const { storageClass: _class, websiteRedirectLocation: _location, ...rest } = request;
    refuseOntoItself(rest);
  }
  const maxBytes = maxWriteBytes(context.dialect());
  if (sizeBytes > maxBytes) {
    refuse(
      'InvalidRequest',
      `The specified copy source is larger than the maximum allowable size for a copy source: ${maxBytes}`,
    );
  }
  const shared = canShare(context, target.bucket.row)
    ? await commit(context, (round) => proposeShared(context, { ...request, storageClass }, round))
    : undefined;
  if (shared !== undefined) {
    context.wakeGarbage();
    return shared;
  }
  const { found, body } = await openObject(context, asked, checkSourcePreconditions);
  const algorithm = request.checksumAlgorithm ?? algorithmOf(found);
  const metadata = metadataOfCopy(request, found.head.metadata);
  const content = await ingestFrom({ source, body }, async (stream) =>
    ingest(context, {
      contentId: contentIdOf(request.bucket, request.key, mintId(context)),
      body: { stream, sizeBytes: found.head.sizeBytes },
      algorithms: [algorithm],
      storageClass,
      protection: await protectionOf(context, {
        asked: request.encryption,
        writer: request.owner,
        bucket: target.bucket.row,
        storageClass,
        metadata,
      }),
      signal: request.signal,
    }),
  );
  const written = await commitContent(context, {
    ...request,
    event: 'ObjectCreated:Copy',
    storageClass,
    metadata,
    ...given({ tags: tagsOfCopy(request, found) }),
    target,
    content,
    ...checksumField(content, algorithm),
  });
  const sourceVersionId = found.head.versionId;
  return sourceVersionId === undefined ? written : { ...written, sourceVersionId };
}

/** Returns the batch of a copy without bytes. Its result is undefined if the bytes must be copied. */
async function proposeShared(
  context: EngineContext,
  request: CopyObjectRequest & { readonly storageClass: string },
  round: number,
): Promise<Proposal<ObjectCopied | undefined>> {
  const { key, storageClass, checksumAlgorithm } = request;
  const target = await readTarget(context, request);
  const bucket = target.bucket.row;
  checkWritePreconditions(request.preconditions, target.current?.row);
  const asked = sourceRequest(request.source, request.signal);
  const found = await findObject(context, asked, checkSourcePreconditions);
  const { etag, sizeBytes, checksum, versionId: sourceVersionId } = found.head;
  const metadata = metadataOfCopy(request, found.head.metadata);
  const ownership = ownershipOf(request, bucket);
  const protection = await protectionOf(context, {
    ...{ asked: request.encryption, writer: request.owner },
    ...{ bucket, storageClass, metadata },
  });
  // A client that names an algorithm gets a checksum of the whole object.
  const hasChecksum =
    checksum !== undefined &&
    (checksumAlgorithm === undefined ||
      (checksumAlgorithm === checksum.algorithm && checksum.type === 'FULL_OBJECT'));
  const copy = { found, bucket, key, owner: ownership.owner, storageClass, protection, round };
  const share = hasChecksum ? await shareForCopy(context, copy) : undefined;
  if (share === undefined) return { conditions: [], operations: [], result: undefined };
  checkSize(sizeBytes, context.maxObjectBytes());
  checkNotBlocked(bucket, share.row.sse);
  const { metadata: _, ...place } = share.row;
  const { conditions, operations, row, growth } = await replaceCurrent(context, target, {
    ...{ contentId: share.contentId, sizeBytes, etag, ...ownership, metadata, storageClass, place },
    ...given({ checksum, tags: tagsOfCopy(request, found), lock: request.lock }),
  });
  return {
    conditions: [...conditions, ...share.conditions],
    operations: [...operations, ...share.operations(row.versionId)],
    changes: [
      {
        ...{ event: 'ObjectCreated:Copy', bucket, key, atMs: row.mtimeMs, growth },
        made: { sizeBytes, etag, metadata },
        ...shownVersionId(row),
        ...given({ origin: request.origin }),
      },
    ],
    result: {
      ...{ etag, sizeBytes, lastModifiedMs: row.mtimeMs },
      ...shownVersionId(row),
      ...expirationField(context, bucket, { key, row }),
      ...encryptionField(share.row.sse),
      ...given({ checksum, sourceVersionId }),
    },
  };
}

function tagsOfCopy(request: CopyObjectRequest, { head }: FoundObject): Tags | undefined {
  return request.tags ?? ((head.tags?.size ?? 0) > 0 ? head.tags : request.fallbackTags);
}

/** Returns the metadata of a copy. Where the source redirects to on a website is never copied, as in S3. */
export function metadataOfCopy(request: CopyObjectRequest, source: ObjectMetadata): ObjectMetadata {
  if (request.metadata !== undefined) return request.metadata;
  const { websiteRedirectLocation: _, ...system } = source.system;
  const { websiteRedirectLocation } = request;
  return { ...source, system: { ...system, ...given({ websiteRedirectLocation }) } };
}

/**
 * Refuses a copy of an object onto itself that changes nothing.
 * @throws BackendError InvalidRequest
 */
export function refuseOntoItself(request: CopyObjectRequest): void {
  const { source } = request;
  const ontoItself = source.bucket === request.bucket && source.key === request.key;
  if (!ontoItself || source.versionId !== undefined || source.customerKey !== undefined) return;
  if (request.metadata !== undefined || request.storageClass !== undefined) return;
  if (request.encryption !== undefined || request.websiteRedirectLocation !== undefined) return;
  refuse(
    'InvalidRequest',
    "This copy request is illegal because it is trying to copy an object to itself without changing the object's metadata, storage class, website redirect location or encryption attributes.",
  );
}

/** Runs `work` on the source's stream, then closes the stream, even if `work` never started to read it. */
export async function ingestFrom<Result>(
  { source, body }: { readonly source: ObjectSource; readonly body: AsyncIterable<Uint8Array> },
  work: (source: AsyncIterable<Uint8Array>) => Promise<Result>,
): Promise<Result> {
  try {
    return await work(source.pace?.(body) ?? body);
  } finally {
    await endStream(body);
  }
}

export function sourceRequest(source: ObjectSource, signal: AbortSignal | undefined): GetObjectRequest {
  return {
    bucket: source.bucket,
    key: source.key,
    authorize: source.authorize,
    ...given({
      versionId: source.versionId,
      preconditions: source.preconditions,
      customerKey: source.customerKey,
      signal,
    }),
  };
}

function algorithmOf(found: FoundObject): ChecksumAlgorithm {
  return found.content.row.checksum?.algorithm ?? 'CRC64NVME';
}
