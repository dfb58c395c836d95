import { given } from '../../../base/given.ts';
import type { IncomingBody, PartWritten, UploadPartCopyRequest, UploadPartRequest } from '../../backend.ts';
import { commit, CommitUnknownError } from '../commit.ts';
import { checksumField, discard, ingest, type IngestedContent } from '../content/ingest.ts';
import { refuse, type EngineContext } from '../context.ts';
import { ingestFrom, sourceRequest } from '../objects/copy_object.ts';
import { makeGarbage } from '../versions/version_change.ts';
import { findObject, openObject } from '../objects/get_object.ts';
import { contentIdOf, mintId } from '../ids.ts';
import { checkKey } from '../object_keys.ts';
import { checkSourcePreconditions } from '../objects/preconditions.ts';
import {
  checkUploadKey,
  encryptionField,
  protectionOfPart,
  unshownEncryption,
  sealContent,
} from '../content/protection.ts';
import { rangeBytes } from '../content/ranges.ts';
import { partKey } from '../rows/row_keys.ts';
import { encodeContent } from '../rows/content_row.ts';
import { decodePart, encodePart, type UploadRow } from '../rows/upload_rows.ts';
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
  const { head } = await findObject(context, source, checkSourcePreconditions);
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
  const { uploadId, upload } = part.target;
  const algorithm = upload.row.checksum.algorithm;
  const { sse, metadata, storageClass } = upload.row;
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
        protection: await protectionOfPart(context, {
          place: { uploadId, partNumber: request.partNumber },
          writer: upload.row.initiator ?? upload.row.owner,
          bucket: request.bucket,
          storageClass,
          sse,
          unshown: unshownEncryption(part.target.bucket.row),
          metadata,
          customerKey: request.customerKey,
        }),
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

/** Returns the proposal that writes the part's row and content row. It replaces an earlier part with this number. */
async function proposePart(
  context: EngineContext,
  part: {
    readonly target: UploadTarget;
    readonly partNumber: number;
    readonly isImport: boolean;
    readonly content: IngestedContent;
    readonly round: number;
  },
) {
  const { target, partNumber, isImport, content, round } = part;
  const key = partKey(target.uploadId, partNumber);
  const { locator } = content.written;
  const { sealed, conditions } = await sealContent(context, content, round);
  const bytes = await context.state.get('parts', key);
  const previous = bytes === undefined ? undefined : { key, bytes, row: decodePart(bytes) };
  const nowMs = Math.floor(context.clock());
  const mtimeMs = previous === undefined ? nowMs : Math.max(nowMs, previous.row.mtimeMs + 1);
  const checksum = content.checksums.get(target.upload.row.checksum.algorithm);
  if (checksum === undefined) throw new Error("the part has no checksum in its upload's algorithm");
  const growth = {
    bytes: content.sizeBytes - (previous?.row.sizeBytes ?? 0),
    parts: previous === undefined ? 1 : 0,
  };
  return {
    conditions: [...uploadUnchanged(target), rowUnchanged('parts', key, previous), ...conditions],
    contentConditions: content.written.conditions,
    operations: [
      {
        type: 'put' as const,
        table: 'parts',
        key,
        value: encodePart({
          contentId: content.contentId,
          sizeBytes: content.sizeBytes,
          md5: content.md5,
          checksum,
          mtimeMs,
          ...(!target.upload.row.checksumChosen && { sent: otherChecksums(content, target.upload.row) }),
        }),
      },
      {
        type: 'put' as const,
        table: 'objects',
        key: content.contentId,
        value: encodeContent({
          sizeBytes: content.sizeBytes,
          locator,
          ...given({ sealed }),
        }),
      },
      ...(previous === undefined ? [] : [makeGarbage(context, previous.row.contentId)]),
      ...content.written.operations,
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
