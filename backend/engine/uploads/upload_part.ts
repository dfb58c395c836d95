import { given } from '../../../base/given.ts';
import type { IncomingBody, PartWritten, UploadPartCopyRequest, UploadPartRequest } from '../../backend.ts';
import { commit, CommitUnknownError, type Proposal } from '../commit.ts';
import { canShare } from '../content/sharing.ts';
import { shareForCopy } from '../objects/shared_copy.ts';
import { NULL_VERSION } from '../versions/versioning.ts';
import { pieceAt } from './shared_part.ts';
import { checkSize, checksumField, discard, ingest, type IngestedContent } from '../content/ingest.ts';
import { refuse, type EngineContext } from '../context.ts';
import { ingestFrom, sourceRequest } from '../objects/copy_object.ts';
import { makeGarbage } from '../versions/version_change.ts';
import { findObject, openObject, type FoundObject } from '../objects/get_object.ts';
import { contentIdOf, mintId } from '../ids.ts';
import { checkKey } from '../object_keys.ts';
import { checkSourcePreconditions } from '../objects/preconditions.ts';
import {
  checkUploadKey,
  encryptionField,
  protectionOfPart,
  unshownEncryption,
  sealContent,
  type Protection,
} from '../content/protection.ts';
import { rangeBytes } from '../content/ranges.ts';
import { partKey } from '../rows/row_keys.ts';
import { putContent, type ContentRow } from '../rows/content_row.ts';
import { decodePart, encodePart, type PartRow, type UploadRow } from '../rows/upload_rows.ts';
import { rowUnchanged } from '../read_bucket.ts';
import { readUpload, uploadUnchanged, type UploadTarget } from './find_upload.ts';
import { checkNotBlocked } from '../content/blocked_encryption.ts';
import { maxWriteBytes } from '../../write_limits.ts';
import { checkPartOfCiphertext, ingestCiphertext } from '../content/ciphertext.ts';

const maxPartNumber = 10_000;

export async function uploadPart(context: EngineContext, request: UploadPartRequest): Promise<PartWritten> {
  checkKey(request.key);
  checkPartNumber(request.partNumber);
  const target = await readUpload(context, request);
  checkAlgorithm(target.upload.row, request.body);
  return writePart(context, request, { target, body: request.body });
}

export async function uploadPartCopy(
  context: EngineContext,
  request: UploadPartCopyRequest,
): Promise<PartWritten> {
  checkKey(request.key);
  checkPartNumber(request.partNumber);
  const target = await readUpload(context, request);
  checkUploadKey(target.upload.row.sse, request.customerKey);
  const source = sourceRequest(request.source, request.signal);
  const { range } = request;
  const first = { target, found: await findObject(context, source, checkSourcePreconditions) };
  const { head } = first.found;
  if (range !== undefined && (range.start > range.end || range.end >= head.sizeBytes)) {
    refuseSourceRange(range, head.sizeBytes);
  }
  const sizeBytes = range === undefined ? head.sizeBytes : range.end - range.start + 1;
  const maxBytes = maxWriteBytes(context.dialect());
  if (sizeBytes > maxBytes) {
    refuse(
      'InvalidRequest',
      `The specified copy source is larger than the maximum allowable size for a copy source: ${maxBytes}`,
    );
  }
  const shared = canShare(context, target.bucket.row)
    ? await commit(context, (round) => proposeShared(context, request, { round, ...(round === 0 && first) }))
    : undefined;
  if (shared !== undefined) {
    context.wakeGarbage();
    return shared;
  }
  const { found, body } = await openObject(
    context,
    range === undefined ? source : { ...source, range },
    checkSourcePreconditions,
  );
  const answered = found.head.range ?? { start: 0, end: found.head.sizeBytes - 1 };
  return ingestFrom({ source: request.source, body }, (stream) => {
    // The source may have been replaced since its size was checked, by an object that ends within the range.
    if (range !== undefined && answered.end !== range.end) refuseSourceRange(range, found.head.sizeBytes);
    return writePart(context, request, { target, body: { stream, sizeBytes: rangeBytes(answered) } });
  });
}

/** Returns the batch of a part without bytes. Its result is undefined if the bytes must be copied. */
async function proposeShared(
  context: EngineContext,
  request: UploadPartCopyRequest,
  {
    round,
    ...known
  }: { readonly round: number; readonly target?: UploadTarget; readonly found?: FoundObject },
): Promise<Proposal<PartWritten | undefined>> {
  const { key, partNumber, range } = request;
  const target = known.target ?? (await readUpload(context, request));
  const [bucket, upload] = [target.bucket.row, target.upload.row];
  checkNotBlocked(bucket, upload.sse);
  const source = sourceRequest(request.source, request.signal);
  const found = known.found ?? (await findObject(context, source, checkSourcePreconditions));
  const { piece, algorithm } = pieceAt(found, { range, upload }) ?? {};
  const ofCopy = { found, bucket, key, owner: upload.owner, storageClass: upload.storageClass, round };
  const share =
    piece &&
    (await shareForCopy(context, { ...ofCopy, piece, protection: await protect(context, request, target) }));
  if (piece === undefined || algorithm === undefined || share === undefined)
    return { conditions: [], operations: [], result: undefined };
  const { sizeBytes, md5, checksum } = piece;
  checkSize(sizeBytes, context.maxObjectBytes());
  const value = Buffer.from(checksum).toString('base64');
  const isOther = algorithm !== upload.checksum.algorithm;
  const proposal = await replacePart(context, {
    ...{ target, partNumber, isImport: false, content: share.row },
    row: {
      ...{ contentId: share.contentId, pieceId: piece.contentId, sizeBytes, md5, checksum },
      ...(isOther && { algorithm }),
      ...(!upload.checksumChosen && { sent: isOther ? { [algorithm]: value } : {} }),
    },
  });
  return {
    ...proposal,
    conditions: [...proposal.conditions, ...share.conditions],
    operations: [...proposal.operations, ...share.operations(NULL_VERSION)],
    result: {
      etag: Buffer.from(md5).toString('hex'),
      lastModifiedMs: proposal.result,
      checksum: { algorithm, type: 'FULL_OBJECT', value },
      ...encryptionField(upload.sse),
    },
  };
}

function protect(
  context: EngineContext,
  { partNumber, customerKey }: Pick<UploadPartRequest, 'partNumber' | 'customerKey'>,
  { bucket, upload, uploadId }: UploadTarget,
): Promise<Protection> {
  const { sse, metadata, storageClass, owner, initiator: writer = owner } = upload.row;
  return protectionOfPart(context, {
    ...{ place: { uploadId, partNumber }, writer, bucket: bucket.row.name, storageClass },
    ...{ sse, unshown: unshownEncryption(bucket.row), metadata, customerKey },
  });
}

/** Unlike a range of a read, that of a copy is never shortened, and one past the end is a wrong argument. */
export function refuseSourceRange(
  range: { readonly start: number; readonly end: number },
  sizeBytes: number,
): never {
  return refuse('InvalidArgument', `Range specified is not valid for source object of size: ${sizeBytes}`, {
    ArgumentName: 'x-amz-copy-source-range',
    ArgumentValue: `bytes=${range.start}-${range.end}`,
  });
}

async function writePart(
  context: EngineContext,
  request: Omit<UploadPartRequest, 'body'>,
  part: { readonly target: UploadTarget; readonly body: IncomingBody },
): Promise<PartWritten> {
  const { upload } = part.target;
  const algorithm = upload.row.checksum.algorithm;
  const { sse, storageClass } = upload.row;
  const { ciphertext, signal } = request;
  if (ciphertext === undefined) checkNotBlocked(part.target.bucket.row, sse);
  else checkPartOfCiphertext(upload.row, ciphertext);
  const contentId = contentIdOf(request.bucket, request.key, mintId(context));
  const incoming = { contentId, body: part.body, storageClass, signal };
  const content = ciphertext
    ? await ingestCiphertext(context, { ...incoming, ciphertext })
    : await ingest(context, {
        ...incoming,
        isForeign: request.isForeign,
        algorithms: [algorithm],
        protection: await protect(context, request, part.target),
      });
  const { partNumber, isImport = false } = request;
  try {
    request.signal?.throwIfAborted();
    const renewed = (await request.renewCaller?.()) ?? false;
    const mtimeMs = await commit(context, async (round) => {
      const target = round === 0 && !renewed ? part.target : await readUpload(context, request);
      return proposePart(context, { target, partNumber, isImport, content, round });
    });
    context.wakeGarbage();
    return {
      etag: Buffer.from(content.md5).toString('hex'),
      lastModifiedMs: mtimeMs,
      ...encryptionField(sse),
      ...checksumField(content, part.body.checksum?.algorithm ?? algorithm),
    };
  } catch (error) {
    if (!(error instanceof CommitUnknownError)) await discard(context, content);
    throw error;
  }
}

async function proposePart(
  context: EngineContext,
  part: {
    readonly target: UploadTarget;
    readonly partNumber: number;
    readonly isImport: boolean;
    readonly content: IngestedContent;
    readonly round: number;
  },
): Promise<Proposal<number>> {
  const { target, content, round } = part;
  const { contentId, sizeBytes, md5, written } = content;
  const upload = target.upload.row;
  const { sealed, conditions } = await sealContent(context, content, round);
  const checksum = content.checksums.get(upload.checksum.algorithm);
  if (checksum === undefined) throw new Error("the part has no checksum in its upload's algorithm");
  const proposal = await replacePart(context, {
    ...part,
    row: {
      contentId,
      sizeBytes,
      md5,
      checksum,
      ...(!upload.checksumChosen && { sent: otherChecksums(content, upload) }),
    },
    content: { sizeBytes, locator: written.locator, ...given({ sealed }) },
  });
  return {
    ...proposal,
    conditions: [...proposal.conditions, ...conditions],
    contentConditions: written.conditions,
    operations: [...proposal.operations, ...written.operations],
  };
}

/** Returns the proposal that writes the part's row and content row. It replaces an earlier part with this number. */
async function replacePart(
  context: EngineContext,
  part: {
    readonly target: UploadTarget;
    readonly partNumber: number;
    readonly isImport: boolean;
    readonly row: Omit<PartRow, 'mtimeMs'>;
    readonly content: ContentRow;
  },
): Promise<Proposal<number>> {
  const { target, partNumber, isImport, row, content } = part;
  const key = partKey(target.uploadId, partNumber);
  const bytes = await context.state.get('parts', key);
  const previous = bytes === undefined ? undefined : { key, bytes, row: decodePart(bytes) };
  const nowMs = Math.floor(context.clock());
  const mtimeMs = previous === undefined ? nowMs : Math.max(nowMs, previous.row.mtimeMs + 1);
  const growth = {
    bytes: row.sizeBytes - (previous?.row.sizeBytes ?? 0),
    parts: previous === undefined ? 1 : 0,
  };
  return {
    conditions: [...uploadUnchanged(target), rowUnchanged('parts', key, previous)],
    operations: [
      { type: 'put', table: 'parts', key, value: encodePart({ ...row, mtimeMs }) },
      putContent(row.contentId, content),
      ...(previous === undefined ? [] : [makeGarbage(context, previous.row.contentId)]),
    ],
    changes: [
      { uploadKey: target.upload.key, part: { bucket: target.bucket.row, partNumber, growth, isImport } },
    ],
    result: mtimeMs,
  };
}

/** Returns the checksums that were computed only because the client sent them. It may list them again at the end. */
function otherChecksums({ checksums }: IngestedContent, upload: UploadRow): Record<string, string> {
  return Object.fromEntries(
    [...checksums]
      .filter(([algorithm]) => algorithm !== upload.checksum.algorithm)
      .map(([algorithm, raw]) => [algorithm, Buffer.from(raw).toString('base64')]),
  );
}

/**
 * Checks the part's checksum algorithm. A part can use a different algorithm than the upload only if the client chose
 * none for the upload.
 */
function checkAlgorithm(upload: UploadRow, body: IncomingBody): void {
  const algorithm = body.checksum?.algorithm;
  if (algorithm === undefined || !upload.checksumChosen || algorithm === upload.checksum.algorithm) return;
  refuse(
    'InvalidRequest',
    `Checksum Type mismatch occurred, expected checksum Type: ${upload.checksum.algorithm.toLowerCase()}, actual checksum Type: ${algorithm.toLowerCase()}`,
  );
}

function checkPartNumber(partNumber: number): void {
  if (Number.isInteger(partNumber) && partNumber >= 1 && partNumber <= maxPartNumber) return;
  refuse('InvalidArgument', `Part number must be an integer between 1 and ${maxPartNumber}, inclusive`, {
    ArgumentName: 'partNumber',
    ArgumentValue: String(partNumber),
  });
}
