import type { ListPartsRequest, PartPage } from '../../backend.ts';
import { checkUploadKey, encryptionField } from '../content/protection.ts';
import { refuse, type EngineContext } from '../context.ts';
import { isConfirmed } from '../read_bucket.ts';
import { checkKey } from '../object_keys.ts';
import { scanParts } from './read_parts.ts';
import { readUpload } from './find_upload.ts';

const maxPartsPerPage = 1000;
const maxPartsPerLongPage = 10_000;

export async function listParts(context: EngineContext, request: ListPartsRequest): Promise<PartPage> {
  checkKey(request.key);
  const { bucket, upload, uploadId } = await readUpload(context, request);
  const { owner, initiator = owner, storageClass, checksum, checksumChosen } = upload.row;
  const { sse } = upload.row;
  const answer = {
    owner,
    initiator,
    storageClass,
    ...encryptionField(sse),
    ...(checksumChosen ? { checksum } : {}),
  };
  if (sse?.type === 'customer' && request.customerKey !== undefined) checkUploadKey(sse, request.customerKey);
  // A checksum tells as much about the content as an MD5 does.
  const hidden = sse?.type === 'customer' && request.customerKey === undefined;
  if (request.maxParts < 1) return { ...answer, parts: [] };
  const limit = Math.min(
    request.maxParts,
    context.dialect().longPartLists ? maxPartsPerLongPage : maxPartsPerPage,
  );
  const { parts, more } = await scanParts(context, uploadId, { after: request.partNumberMarker, limit });
  if (!(await isConfirmed(context, request, bucket))) {
    refuse('SlowDown', 'The bucket has changed. Please try again.');
  }
  const last = parts.at(-1);
  return {
    ...answer,
    parts: parts.map(({ partNumber, row }) => ({
      partNumber,
      etag: Buffer.from(row.md5).toString('hex'),
      sizeBytes: row.sizeBytes,
      lastModifiedMs: row.mtimeMs,
      ...(hidden
        ? {}
        : {
            checksum: {
              algorithm: row.algorithm ?? checksum.algorithm,
              type: checksum.type,
              value: Buffer.from(row.checksum).toString('base64'),
            },
          }),
    })),
    ...(more && last !== undefined ? { next: last.partNumber } : {}),
  };
}
