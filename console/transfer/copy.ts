import { ApiError, hasCode, messageOf, textOf } from '../api/http.ts';
import { s3, s3Xml, type ObjectName, type S3Request } from '../api/s3.ts';
import type { Session } from '../api/session.ts';
import { xmlOf } from '../objects/xml.ts';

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

type Headers = Readonly<Record<string, string>>;

interface CopyRequest {
  readonly from: ObjectName;
  readonly to: ObjectName;
  /**
   * Headers of CopyObject with names in lower case, such as `if-none-match`, or `x-amz-metadata-directive` with new metadata.
   * They mean the same for an object that is copied in parts.
   */
  readonly headers?: Headers | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Called with the size of each piece that has been copied. */
  readonly onCopied?: (bytes: number) => void;
}

/**
 * Copies an object of any size inside the store, with its headers, metadata, tags, storage class and encryption.
 * Returns the headers of the source that was copied.
 * @throws ApiError with the code PreconditionFailed if the source changes meanwhile, or a condition in `headers` fails
 */
export async function copyObject(session: Session, request: CopyRequest): Promise<Headers> {
  const { from, to, signal = session.ended } = request;
  const source = await headersOf(session, { ...from, signal });
  const version = from.versionId === undefined ? '' : `?versionId=${encodeURIComponent(from.versionId)}`;
  const headers = {
    ...only(source, repeatedHeader),
    'x-amz-copy-source': `/${from.bucket}/${encodeURIComponent(from.key)}${version}`,
    [sourceCondition]: source['etag'] ?? '',
    ...request.headers,
  };
  const target = { bucket: to.bucket, key: to.key, signal };
  const sizeBytes = Number(source['content-length']);
  if (sizeBytes <= minPartBytes) {
    confirmed(await s3(session, { ...target, method: 'PUT', headers }), 'CopyObjectResult');
    request.onCopied?.(sizeBytes);
  } else {
    const all = { ...(await keptByCopy(session, { ...request, source })), ...headers };
    await copyInParts(session, { ...request, target, headers: all, sizeBytes });
  }
  return source;
}

/** Returns the headers of an object. The answer to HEAD has no message, so this function supplies the common ones. */
export async function headersOf(
  session: Session,
  { bucket, key, versionId, signal }: ObjectName & { readonly signal: AbortSignal },
): Promise<Headers> {
  try {
    const answer = await s3(session, { bucket, key, query: versionQuery(versionId), method: 'HEAD', signal });
    const lines = answer.getAllResponseHeaders().split('\r\n');
    return Object.fromEntries(
      lines.map((line) => [line.slice(0, line.indexOf(':')), line.slice(line.indexOf(':') + 2)]),
    );
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const reasons: Readonly<Record<number, string>> = {
      400: "The object can't be read. It may be encrypted with a key that only its client has (SSE-C).",
      403: 'You may not read this object.',
      404: 'The object no longer exists.',
    };
    throw new ApiError(reasons[error.status] ?? error.message, error);
  }
}

/** Returns the metadata and tags that CopyObject would take from the source, as headers of a new object. */
async function keptByCopy(
  session: Session,
  copy: CopyRequest & { readonly source: Headers },
): Promise<Headers> {
  const { from, source, headers = {} } = copy;
  const keepsMetadata = headers['x-amz-metadata-directive'] !== 'REPLACE';
  if (keepsMetadata && 'x-amz-missing-meta' in source) {
    throw new Error("The object has metadata whose names can't be sent in headers, so a copy would lose it.");
  }
  const metadata = keepsMetadata ? only(source, metadataHeader) : {};
  if (headers['x-amz-tagging-directive'] === 'REPLACE' || !('x-amz-tagging-count' in source)) return metadata;
  const query = { tagging: '', ...versionQuery(from.versionId) };
  const xml = await s3Xml(session, { bucket: from.bucket, key: from.key, query });
  const tags = Array.from(xml.querySelectorAll('Tag'), (tag) =>
    [textOf(tag, 'Key'), textOf(tag, 'Value')].map(encodeURIComponent).join('='),
  );
  return tags.length === 0 ? metadata : { ...metadata, 'x-amz-tagging': tags.join('&') };
}

async function copyInParts(
  session: Session,
  copy: CopyRequest & { readonly target: S3Request; readonly headers: Headers; readonly sizeBytes: number },
): Promise<void> {
  const { to, target, headers, sizeBytes } = copy;
  // These requests have no signal: a stop must neither lose the upload's ID nor prevent its removal.
  const unstoppable = { bucket: to.bucket, key: to.key };
  const created = await s3(session, {
    ...unstoppable,
    method: 'POST',
    query: { uploads: '' },
    headers: only(headers, /^(?!if-|x-amz-copy-source|x-amz-(?:metadata|tagging)-directive)/),
  });
  // This answer repeats the key, and isn't valid XML if that has control characters.
  const uploadId = /<UploadId>([^<]+)</.exec(created.responseText)?.[1];
  if (uploadId === undefined) throw new Error('The gateway did not begin the copy.');
  try {
    const partBytes = Math.max(minPartBytes, Math.ceil(sizeBytes / maxParts));
    const parts = [];
    for (let start = 0; start < sizeBytes; start += partBytes) {
      const end = Math.min(start + partBytes, sizeBytes);
      const partNumber = String(start / partBytes + 1);
      const answer = await s3(session, {
        ...target,
        method: 'PUT',
        query: { uploadId, partNumber },
        headers: {
          ...only(headers, /^x-amz-copy-source/),
          'x-amz-copy-source-range': `bytes=${start}-${end - 1}`,
        },
      });
      confirmed(answer, 'CopyPartResult');
      parts.push({ PartNumber: partNumber, ETag: textOf(answer.responseXML, 'ETag') });
      copy.onCopied?.(end - start);
    }
    const completed = await s3(session, {
      ...target,
      method: 'POST',
      query: { uploadId },
      headers: { ...only(headers, conditionHeader), 'x-amz-mp-object-size': String(sizeBytes) },
      body: xmlOf('CompleteMultipartUpload', { Part: parts }),
    });
    confirmed(completed, 'CompleteMultipartUploadResult');
  } catch (error) {
    await s3(session, { ...unstoppable, method: 'DELETE', query: { uploadId } }).catch((failure: unknown) => {
      if (hasCode(failure, 'NoSuchUpload')) return;
      throw new Error(`${messageOf(error)} Its parts remain as an unfinished upload: ${messageOf(failure)}`);
    });
    throw error;
  }
}

/** Throws unless the answer has its result. A slow copy sends status 200 before it knows the outcome. */
function confirmed(answer: XMLHttpRequest, result: string): void {
  if (!answer.responseText.includes(`</${result}>`)) throw new Error('The gateway did not confirm the copy.');
}

function only(headers: Headers, names: RegExp): Headers {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => names.test(name)));
}

function versionQuery(versionId: string | undefined): Record<string, string> {
  return versionId === undefined ? {} : { versionId };
}
