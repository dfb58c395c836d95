import { given } from '../../../base/given.ts';
import { createHash } from 'node:crypto';
import type { Checksum, CompleteUploadRequest, ObjectWritten } from '../../backend.ts';
import type { SseRow } from '../../content/encryption/sse_row.ts';
import { commit, type Proposal } from '../commit.ts';
import { checkSize } from '../content/ingest.ts';
import { checksumOfParts, type ChosenPart } from './composite_checksum.ts';
import { checkObjectChecksum, checkPartChecksums, refuseParts } from './expected_checksums.ts';
import { refuse, type EngineContext } from '../context.ts';
import { replaceCurrent, shownVersionId } from '../versions/current_version.ts';
import { expirationField } from '../versions/expiration.ts';
import { contentIdOf, mintId } from '../ids.ts';
import { checkKey } from '../object_keys.ts';
import { canShare } from '../content/sharing.ts';
import { withOneAlgorithm } from './shared_part.ts';
import { readAllParts } from './read_parts.ts';
import { checkWritePreconditions } from '../objects/preconditions.ts';
import { checkUploadKey, encryptionField } from '../content/protection.ts';
import type { BucketRow } from '../rows/bucket_row.ts';
import { completedUploads, type CompletedRow, type UploadRow } from '../rows/upload_rows.ts';
import { headOf, readTarget, type Target } from '../versions/targets.ts';
import { rowUnchanged, type ReadRow } from '../read_bucket.ts';
import { endUpload, existingUpload, findUpload, refuseUpload } from './find_upload.ts';
import { checkNotBlocked } from '../content/blocked_encryption.ts';
import { checkUploadOfCiphertext } from '../content/ciphertext.ts';

const minPartBytes = 5 * 1024 ** 2;

/**
 * Creates an object from the parts, in one batch that requires the upload and every listed part to be unchanged. A
 * repeated request with the same parts gets the same response.
 */
export async function completeMultipartUpload(
  context: EngineContext,
  request: CompleteUploadRequest,
): Promise<ObjectWritten> {
  checkKey(request.key);
  checkOrder(request);
  // Not in `propose`, which can find the result of its own earlier attempt.
  if (request.refusesRepeat === true && (await findUpload(context, request)).upload === undefined)
    refuseUpload(request);
  const contentId = contentIdOf(request.bucket, request.key, mintId(context));
  const made = { contentId, checksums: new Map<string, Uint8Array>() };
  const written = await commit(context, () => propose(context, request, made));
  context.wakeGarbage();
  if (written.encryption?.type !== 'customer' || request.customerKey !== undefined) return written;
  const { checksum: _, ...withoutChecksum } = written;
  return withoutChecksum;
}

async function propose(
  context: EngineContext,
  request: CompleteUploadRequest,
  { contentId, checksums }: { readonly contentId: Uint8Array; readonly checksums: Map<string, Uint8Array> },
): Promise<Proposal<ObjectWritten>> {
  const { bucket, uploadId, upload, completed: before } = await findUpload(context, request);
  if (upload === undefined) {
    return { conditions: [], operations: [], result: repeatedAnswer(context, request, before) };
  }
  // As in S3, the client's key is needed only if the answer has a checksum, which tells something about the content.
  const isKeyless =
    request.customerKey === undefined && !upload.row.checksumChosen && request.checksum === undefined;
  if (request.keyCheck !== undefined) checkUploadOfCiphertext(upload.row, request.keyCheck);
  else if (!isKeyless) checkUploadKey(upload.row.sse, request.customerKey);
  const [target, chosen] = await Promise.all([
    readTarget(context, {
      ...request,
      authorize: (found, object) => request.authorize(found, object, existingUpload(upload.row)),
    }),
    chooseParts(context, { request, uploadId, upload: upload.row }),
  ]);
  checkNotBlocked(target.bucket.row, upload.row.sse, request.foreign);
  checkWritePreconditions(request.preconditions, target.current?.row);
  if (request.preconditions !== undefined && !context.dialect().completionConditions)
    checkSameSince(upload.row, target);
  const summed = await withOneAlgorithm(context, { request, upload: upload.row, parts: chosen }, checksums);
  const { parts } = summed;
  const object = assemble(context, { request, upload: { ...upload, row: summed.upload }, parts });
  const { conditions, operations, row, head, growth } = await replaceCurrent(context, target, {
    contentId,
    owner: upload.row.owner,
    acl: upload.row.acl,
    metadata: upload.row.metadata,
    storageClass: upload.row.storageClass,
    tags: upload.row.tags,
    lock: upload.row.lock,
    foreign: request.foreign,
    ...object,
    place: {
      ...given({ sse: upload.row.sse }),
      parts: parts.map(({ row, partNumber }) => ({
        contentId: row.pieceId ?? row.contentId,
        sizeBytes: row.sizeBytes,
        checksum: row.checksum,
        partNumber,
        ...(canShare(context, bucket.row) && { md5: row.md5 }),
        ...(row.pieceId && { holderId: row.contentId }),
      })),
    },
  });
  const completed = completedRow(request, {
    bucket: bucket.row,
    upload: upload.row,
    object,
    mtimeMs: row.mtimeMs,
    sse: upload.row.sse,
    ...shownVersionId(row),
  });
  return {
    conditions: [
      ...conditions,
      rowUnchanged('multipart', upload.key, upload),
      ...parts.map((part) => rowUnchanged('parts', part.key, part)),
    ],
    operations: [
      ...operations,
      ...endUpload({ upload, uploadId }, contentId),
      completedUploads.at(uploadId).put(completed),
    ],
    changes: [
      {
        event: 'ObjectCreated:CompleteMultipartUpload',
        bucket: bucket.row,
        key: request.key,
        made: { ...object, metadata: upload.row.metadata },
        atMs: row.mtimeMs,
        ...shownVersionId(row),
        growth,
        uploadKey: upload.key,
        ...(head.versionId === row.versionId ? {} : { isUnlisted: true }),
        ...given({ origin: request.origin, foreign: request.foreign?.kind }),
        ...(request.foreign?.original === undefined ? {} : { isFromSite: true }),
      },
    ],
    result: {
      ...writtenOf(completed),
      ...expirationField(context, bucket.row, { key: request.key, row }),
    },
  };
}

/**
 * Refuses a conditional completion if the key was written or deleted since the upload began, even if the condition holds
 * again: the client prepared its parts for another state. In a bucket without versioning, an object that came and went
 * meanwhile leaves no trace.
 * @throws BackendError ConditionalRequestConflict
 */
function checkSameSince(upload: UploadRow, target: Target): void {
  const newestMs = headOf(target)?.row.mtimeMs ?? 0;
  if (upload.newestMs === undefined || upload.newestMs === newestMs) return;
  refuse(
    'ConditionalRequestConflict',
    'The key was written or deleted since the upload began. Please start another upload.',
    { Key: target.key },
  );
}

/** Returns the row that stores the response, for clients that repeat the request. */
export function completedRow(
  request: CompleteUploadRequest,
  made: {
    readonly bucket: BucketRow;
    readonly upload: UploadRow;
    readonly object: AssembledObject;
    readonly mtimeMs: number;
    readonly sse?: SseRow | undefined;
    readonly versionId?: string;
  },
): CompletedRow {
  const { sizeBytes, etag, checksum } = made.object;
  return {
    bucketId: made.bucket.id,
    key: request.key,
    request: digestOf(request),
    upload: existingUpload(made.upload),
    etag,
    lastModifiedMs: made.mtimeMs,
    sizeBytes,
    checksum,
    ...given({ sse: made.sse, versionId: made.versionId }),
  };
}

interface AssembledObject {
  readonly sizeBytes: number;
  readonly etag: string;
  readonly checksum: Checksum;
}

/** Computes size, ETag and checksum of the object and compares them with the client's expectations. */
export function assemble(
  context: Pick<EngineContext, 'checksums' | 'dialect' | 'maxObjectBytes'>,
  upload: {
    readonly request: CompleteUploadRequest;
    readonly upload: ReadRow<UploadRow>;
    readonly parts: readonly ChosenPart[];
  },
): AssembledObject {
  const { request, parts } = upload;
  const sizeBytes = parts.reduce((sum, { row }) => sum + row.sizeBytes, 0);
  checkSize(sizeBytes, context.maxObjectBytes());
  if (request.sizeBytes !== undefined && request.sizeBytes !== sizeBytes) {
    refuse(
      'InvalidRequest',
      `The provided 'x-amz-mp-object-size' header value ${request.sizeBytes} does not match what was computed: ${sizeBytes}`,
    );
  }
  const hash = createHash('md5');
  for (const { row } of parts) hash.update(row.md5);
  const { algorithm, type } = upload.upload.row.checksum;
  const checksum = checksumOfParts(context.checksums, { algorithm, type, parts });
  checkObjectChecksum(context, request, checksum);
  return { sizeBytes, etag: request.foreign?.etag ?? `${hash.digest('hex')}-${parts.length}`, checksum };
}

/** @throws BackendError InvalidPartOrder; InvalidRequest for an empty list */
export function checkOrder(request: CompleteUploadRequest): void {
  if (request.parts.length === 0) refuse('InvalidRequest', 'You must specify at least one part');
  for (const [i, part] of request.parts.entries()) {
    const before = request.parts[i - 1];
    if (before !== undefined && before.partNumber >= part.partNumber) {
      refuse(
        'InvalidPartOrder',
        'The list of parts was not in ascending order. Parts must be ordered by part number.',
      );
    }
  }
}

/**
 * Returns the stored parts that the client has listed.
 * @throws BackendError InvalidPart, EntityTooSmall
 */
export async function chooseParts(
  context: EngineContext,
  upload: {
    readonly request: CompleteUploadRequest;
    readonly uploadId: Uint8Array;
    readonly upload: UploadRow;
  },
): Promise<ChosenPart[]> {
  const stored = await readAllParts(context, upload.uploadId);
  const { request } = upload;
  const last = request.parts.at(-1);
  return request.parts.map((named) => {
    const part = stored.get(named.partNumber);
    if (part === undefined || named.etag !== Buffer.from(part.row.md5).toString('hex')) {
      refuseParts(request, named.partNumber);
    }
    checkPartChecksums(context, { request, named, part: part.row, upload: upload.upload });
    if (named !== last && part.row.sizeBytes < minPartBytes && request.foreign === undefined) {
      refuse('EntityTooSmall', 'Your proposed upload is smaller than the minimum allowed size', {
        ProposedSize: String(part.row.sizeBytes),
        MinSizeAllowed: String(minPartBytes),
        PartNumber: String(named.partNumber),
        ETag: named.etag,
      });
    }
    return part;
  });
}

/**
 * Answers a request for an upload that has ended, if it names the same parts as the one that completed it.
 * @throws BackendError NoSuchUpload, BadDigest, InvalidRequest
 */
export function repeatedAnswer(
  context: Pick<EngineContext, 'dialect'>,
  request: CompleteUploadRequest,
  before: CompletedRow | undefined,
): ObjectWritten {
  if (before === undefined || Buffer.compare(before.request, digestOf(request)) !== 0) refuseUpload(request);
  // Without the client's key, nobody may try out checksums.
  if (request.checksum !== undefined) checkUploadKey(before.sse, request.customerKey);
  if (before.checksum !== undefined) checkObjectChecksum(context, request, before.checksum);
  return writtenOf(before);
}

function digestOf(request: CompleteUploadRequest): Uint8Array {
  const hash = createHash('sha256');
  for (const { partNumber, etag } of request.parts) hash.update(`${partNumber}:${etag};`);
  return new Uint8Array(hash.digest());
}

export function writtenOf(completed: CompletedRow): ObjectWritten {
  return {
    etag: completed.etag,
    lastModifiedMs: completed.lastModifiedMs,
    sizeBytes: completed.sizeBytes,
    ...given({ checksum: completed.checksum }),
    ...encryptionField(completed.sse),
    ...given({ versionId: completed.versionId }),
  };
}
