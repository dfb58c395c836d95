import { createHash } from 'node:crypto';
import { endStream } from '../../base/async/owned_stream.ts';
import type { ForeignVersion, IncomingBody, PartWritten, UploadRequest } from '../backend.ts';
import { askForChecksum, checksumOfEncrypted } from '../content/checksums/answered_checksum.ts';
import { maxLargeWriteBytes, maxSinglePutBytes } from '../write_limits.ts';
import { refuse, type EngineContext } from '../engine/context.ts';
import { uploadIdText } from '../engine/ids.ts';
import { deleteObject } from '../engine/objects/delete_object.ts';
import { putObject } from '../engine/objects/put_object.ts';
import { keyOfOrdered, orderedPrefix, uploadIdOfKey } from '../engine/rows/row_keys.ts';
import { decodeUpload } from '../engine/rows/upload_rows.ts';
import { abortMultipartUpload } from '../engine/uploads/abort_upload.ts';
import { completeMultipartUpload } from '../engine/uploads/complete_upload.ts';
import { createMultipartUpload } from '../engine/uploads/create_upload.ts';
import { uploadPart } from '../engine/uploads/upload_part.ts';
import { BackendError } from '../errors.ts';
import { RemoteError, type RemoteBucket } from '../remotes/remote.ts';
import { scanPages } from '../state/state_rows.ts';
import type { Migration } from './rows.ts';
import { readOf, type Source, type SourceVersion } from './source.ts';
import { writeOf, type Transfer } from './transfer.ts';

const maxParts = 10_000;
const bytesPerStep = 1024 ** 2;
/** Size of parts whose boundaries the source doesn't tell. */
const rangeBytes = 256 * 1024 ** 2;
/** Marks the uploads of a migration. It is no condition key, so no client's upload has it. */
const uploadMark = 's3d:migration';
const encryptionHeader = 'x-amz-server-side-encryption';

type Download = Awaited<ReturnType<RemoteBucket['get']>>;

interface Part extends Download {
  /** Whether this is a part of the source's upload, and not a range. */
  readonly isOriginal: boolean;
}

/** Writes a delete marker, or a version with its bytes. */
export async function copyVersion(
  transfer: Transfer,
  version: SourceVersion,
  foreign: ForeignVersion,
): Promise<void> {
  const { context, source, request } = transfer;
  const { key, sizeBytes, etag } = version;
  if (version.deleteMarker) {
    await deleteObject(context, { ...request, key, foreign });
    return;
  }
  if (sizeBytes > (partsCountOf(version) > 0 ? 0 : maxSinglePutBytes))
    return copyParts(transfer, version, foreign);
  const head = await source.bucket.get({ ...readOf(source, version), headers: askForChecksum });
  try {
    const isMd5 = /^[0-9a-f]{32}$/i.test(etag) && (head.headers[encryptionHeader] ?? 'AES256') === 'AES256';
    await putObject(context, {
      ...(await writeOf(transfer, version, { head, foreign })),
      body: {
        stream: inTurns(transfer, head.body),
        sizeBytes,
        ...(checksumOf(head) ?? (isMd5 ? { contentMd5: Buffer.from(etag, 'hex') } : {})),
      },
    });
  } finally {
    await endStream(head.body);
  }
}

function checksumOf({ headers }: Download): Pick<IncomingBody, 'checksum'> | undefined {
  const found = checksumOfEncrypted(headers);
  return found && { checksum: { algorithm: found.algorithm, value: () => found.value } };
}

/** Lets a large object rest for clients too. */
async function* inTurns({ turn }: Transfer, body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  for await (const chunk of body) {
    bytes += chunk.length;
    yield chunk;
    if (bytes < bytesPerStep) continue;
    bytes = 0;
    await turn?.();
  }
}

async function copyParts(transfer: Transfer, version: SourceVersion, foreign: ForeignVersion): Promise<void> {
  const { context, source, request, migration } = transfer;
  const { key, sizeBytes } = version;
  let part = await openPart(source, version, {
    partNumber: 1,
    offset: 0,
    isOriginal: partsCountOf(version) > 0,
  });
  let upload: UploadRequest | undefined;
  try {
    const write = await writeOf(transfer, version, { head: part, foreign });
    const { uploadId } = await createMultipartUpload(context, {
      ...write,
      accessFacts: { [uploadMark]: migration.id },
    });
    upload = { ...request, key, uploadId };
    const written: PartWritten[] = [];
    for (let partNumber = 1, offset = 0; offset < sizeBytes; partNumber++, offset += part.sizeBytes) {
      if (partNumber > 1)
        part = await openPart(source, version, { partNumber, offset, isOriginal: part.isOriginal });
      // Another store may send the checksum of the whole object with a part.
      const check = part.isOriginal && part.headers['server'] === 's3d' ? checksumOf(part) : undefined;
      written.push(
        await uploadPart(context, {
          ...upload,
          partNumber,
          isForeign: true,
          isImport: true,
          body: { stream: inTurns(transfer, part.body), sizeBytes: part.sizeBytes, ...check },
        }),
      );
    }
    if (part.isOriginal && part.headers[encryptionHeader] === undefined) checkEtag(version, written);
    const parts = written.map(({ etag }, at) => ({ partNumber: at + 1, etag }));
    await completeMultipartUpload(context, { ...upload, parts, sizeBytes, foreign: write.foreign });
  } catch (error) {
    await endStream(part.body);
    if (upload !== undefined) await abortUpload(context, upload);
    throw error;
  }
}

/** Opens the source's next part. If the source doesn't tell where that lies, the rest is read in ranges. */
async function openPart(
  source: Source,
  version: SourceVersion,
  {
    partNumber,
    offset,
    isOriginal,
  }: { readonly partNumber: number; readonly offset: number; readonly isOriginal: boolean },
): Promise<Part> {
  const read = readOf(source, version);
  if (isOriginal) {
    try {
      const part = await source.bucket.get({ ...read, partNumber, headers: askForChecksum });
      const range = `bytes ${offset}-${offset + part.sizeBytes - 1}/${version.sizeBytes}`;
      if (
        part.sizeBytes <= maxLargeWriteBytes &&
        part.headers['content-range'] === range &&
        part.partsCount === partsCountOf(version)
      )
        return { ...part, isOriginal };
      await endStream(part.body);
    } catch (error) {
      // A refusal that isn't about the part is repeated for the range.
      if (!(error instanceof RemoteError) || (error.isTransient && error.code !== 'NotImplemented'))
        throw error;
    }
  }
  const leftBytes = version.sizeBytes - offset;
  const lengthBytes = Math.min(
    leftBytes,
    Math.max(rangeBytes, Math.ceil(leftBytes / (maxParts - partNumber + 1))),
  );
  return { ...(await source.bucket.get({ ...read, range: { offset, lengthBytes } })), isOriginal: false };
}

function partsCountOf({ etag }: SourceVersion): number {
  return Number(/^[0-9a-f]{32}-(\d{1,5})$/.exec(etag)?.[1] ?? 0);
}

function checkEtag(version: SourceVersion, parts: readonly PartWritten[]): void {
  // An empty last part isn't copied, and with SSE-KMS the ETags of our parts are no MD5s.
  if (parts.length !== partsCountOf(version) || parts[0]?.encryption?.type === 'aws:kms') return;
  const md5 = createHash('md5');
  for (const { etag } of parts) md5.update(etag, 'hex');
  if (!version.etag.startsWith(md5.digest('hex'))) refuse('BadDigest', 'The parts do not match the ETag.');
}

/** Aborts the uploads that a worker has left behind when its process ended. */
export async function abortLeftUploads(context: EngineContext, { id, bucket }: Migration): Promise<void> {
  for await (const { items } of scanPages(context.state, {
    table: 'multipart',
    prefix: orderedPrefix(bucket, ''),
    limit: 1000,
  })) {
    for (const { key, value } of items) {
      if (decodeUpload(value).accessFacts?.[uploadMark] !== id) continue;
      await abortUpload(context, {
        bucket,
        key: keyOfOrdered(bucket, key),
        uploadId: uploadIdText(uploadIdOfKey(key)),
      });
    }
  }
}

async function abortUpload(
  context: EngineContext,
  { bucket, key, uploadId }: Omit<UploadRequest, 'authorize'>,
): Promise<void> {
  try {
    await abortMultipartUpload(context, { bucket, key, uploadId, authorize: () => undefined });
  } catch (error) {
    if (!(error instanceof BackendError && ['NoSuchUpload', 'NoSuchBucket'].includes(error.code)))
      throw error;
  }
}
