import { hasCode, messageOf, textOf } from '../api/http.ts';
import { confirmedWrite, createUpload, headersOf, tagsOf, type Head } from '../api/object.ts';
import { s3, type ObjectName, type S3Request } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { xmlOf } from '../api/xml.ts';

/** Size of a part, and of the largest object that one request copies. So no request takes long, and progress shows. */
const minPartBytes = 64 * 1024 ** 2;
const maxParts = 10_000;

/** Headers of the source that CopyObject keeps only if the request repeats them. */
const repeatedHeader = /^x-amz-(?:storage-class|website-redirect-location|server-side-encryption.*)$/;
/** Headers of the source that CopyObject keeps by itself, but a multipart upload doesn't. */
const metadataHeader =
  /^(?:x-amz-meta-.*|content-(?:type|disposition|encoding|language)|cache-control|expires)$/;
const conditionHeader = /^if-(?:none-)?match$/;
const sourceCondition = 'x-amz-copy-source-if-match';

interface CopyRequest {
  readonly from: ObjectName;
  readonly to: ObjectName;
  /**
   * Headers of CopyObject with names in lower case, such as `if-none-match`, or `x-amz-metadata-directive` with new metadata.
   * They mean the same for an object that is copied in parts.
   */
  readonly headers?: Head | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Called with the size of each piece that has been copied. */
  readonly onCopied?: (bytes: number) => void;
}

/**
 * Copies an object of any size inside the store, with its headers, metadata, tags, storage class and encryption.
 * Returns the headers of the source that was copied.
 * @throws ApiError with the code PreconditionFailed if the source changes meanwhile, or a condition in `headers` fails
 */
export async function copyObject(session: Session, request: CopyRequest): Promise<Head> {
  const { from, to, signal = session.ended } = request;
  const source = await headersOf(session, { ...from, signal });
  const version = from.versionId === undefined ? '' : `?versionId=${encodeURIComponent(from.versionId)}`;
  const headers = {
    ...only(source, repeatedHeader),
    // Only lifecycle rules put content into a tier.
    ...('x-s3d-tier' in source && { 'x-amz-storage-class': 'STANDARD' }),
    'x-amz-copy-source': `/${from.bucket}/${encodeURIComponent(from.key)}${version}`,
    [sourceCondition]: source['etag'] ?? '',
    ...request.headers,
  };
  const target = { bucket: to.bucket, key: to.key, signal };
  const sizeBytes = Number(source['content-length']);
  if (sizeBytes <= minPartBytes) {
    await confirmedWrite(session, { ...target, method: 'PUT', headers, result: 'CopyObjectResult' });
    request.onCopied?.(sizeBytes);
  } else {
    const all = { ...(await keptByCopy(session, { ...request, source })), ...headers };
    await copyInParts(session, { ...request, target, headers: all, sizeBytes });
  }
  return source;
}

/** Returns the metadata and tags that CopyObject would take from the source, as headers of a new object. */
async function keptByCopy(session: Session, copy: CopyRequest & { readonly source: Head }): Promise<Head> {
  const { from, source, headers = {} } = copy;
  const keepsMetadata = headers['x-amz-metadata-directive'] !== 'REPLACE';
  if (keepsMetadata && 'x-amz-missing-meta' in source) {
    throw new Error("The object has metadata whose names can't be sent in headers, so a copy would lose it.");
  }
  const metadata = keepsMetadata ? only(source, metadataHeader) : {};
  if (headers['x-amz-tagging-directive'] === 'REPLACE' || !('x-amz-tagging-count' in source)) return metadata;
  const tags = (await tagsOf(session, from)).map((tag) => tag.map(encodeURIComponent).join('='));
  return tags.length === 0 ? metadata : { ...metadata, 'x-amz-tagging': tags.join('&') };
}

async function copyInParts(
  session: Session,
  copy: CopyRequest & { readonly target: S3Request; readonly headers: Head; readonly sizeBytes: number },
): Promise<void> {
  const { to, target, headers, sizeBytes } = copy;
  const uploadId = await createUpload(session, {
    ...to,
    headers: only(headers, /^(?!if-|x-amz-copy-source|x-amz-(?:metadata|tagging)-directive)/),
  });
  try {
    const partBytes = Math.max(minPartBytes, Math.ceil(sizeBytes / maxParts));
    const parts = [];
    for (let start = 0; start < sizeBytes; start += partBytes) {
      const end = Math.min(start + partBytes, sizeBytes);
      const partNumber = String(start / partBytes + 1);
      const answer = await confirmedWrite(session, {
        ...target,
        result: 'CopyPartResult',
        method: 'PUT',
        query: { uploadId, partNumber },
        headers: {
          ...only(headers, /^x-amz-copy-source/),
          'x-amz-copy-source-range': `bytes=${start}-${end - 1}`,
        },
      });
      parts.push({ PartNumber: partNumber, ETag: textOf(answer.responseXML, 'ETag') });
      copy.onCopied?.(end - start);
    }
    await confirmedWrite(session, {
      ...target,
      result: 'CompleteMultipartUploadResult',
      method: 'POST',
      query: { uploadId },
      headers: { ...only(headers, conditionHeader), 'x-amz-mp-object-size': String(sizeBytes) },
      body: xmlOf('CompleteMultipartUpload', { Part: parts }),
    });
  } catch (error) {
    // A stop must not prevent this request, so it has no signal.
    await s3(session, { bucket: to.bucket, key: to.key, method: 'DELETE', query: { uploadId } }).catch(
      (failure: unknown) => {
        if (hasCode(failure, 'NoSuchUpload')) return;
        throw new Error(
          `${messageOf(error)} Its parts remain as an unfinished upload: ${messageOf(failure)}`,
        );
      },
    );
    throw error;
  }
}

function only(headers: Head, names: RegExp): Head {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => names.test(name)));
}
