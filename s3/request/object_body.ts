import { given } from '../../base/given.ts';
import { checkFraming } from '../../auth/framing.ts';
import { decodePayload } from '../../auth/payload.ts';
import type { IncomingBody } from '../../backend/backend.ts';
import { refusedArgument, S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { checkedChecksum, checksumHeader, contentMd5, declaredChecksum } from './checksums.ts';
import { REPLICA_HEADER } from '../../backend/replication/protocol.ts';
import { maxWriteBytes } from '../../backend/write_limits.ts';

/**
 * Prepares the body of a PutObject or UploadPart for the backend, without reading it yet.
 * @param plainBytes the size that the limit applies to, if the body is ciphertext
 * @throws S3Error MissingContentLength, EntityTooLarge, InvalidDigest, InvalidRequest; AuthError InvalidArgument
 */
export function objectBody(call: Call, plainBytes?: number): IncomingBody & { readonly sizeBytes: number } {
  checkFraming(call.headers.map, call.payload);
  const sizeBytes = declaredSize(call);
  checkSize(plainBytes ?? sizeBytes, maxPutBytes(call));
  const md5 = contentMd5(call.headers);
  const declared = declaredChecksum(call.headers);
  call.body.expectContent?.(sizeBytes);
  const payload = decodePayload(call.body, call.payload, { sizeBytes });
  const { stream } = payload;
  if (declared === undefined) {
    return { stream, sizeBytes, ...given({ contentMd5: md5 }) };
  }
  const { algorithm, value } = declared;
  return {
    stream,
    sizeBytes,
    ...given({ contentMd5: md5 }),
    checksum: {
      algorithm,
      value: () => value ?? trailingChecksum(),
    },
  };

  function trailingChecksum(): string {
    const trailer = payload.trailers().get(checksumHeader(algorithm));
    if (trailer === undefined) {
      throw new S3Error(
        'MalformedTrailerError',
        `The trailer ${checksumHeader(algorithm)} was announced but didn't come.`,
      );
    }
    return checkedChecksum(algorithm, trailer);
  }
}

/** Returns the size limit for the content of a request. */
export function maxPutBytes({ services, headers }: Call): number {
  return Math.min(
    services.limits.maxPutBytes,
    maxWriteBytes(services.dialect(), headers.has(REPLICA_HEADER)),
  );
}

function checkSize(sizeBytes: number, maxBytes: number): void {
  if (sizeBytes <= maxBytes) return;
  throw new S3Error('EntityTooLarge', '', {
    ProposedSize: String(sizeBytes),
    MaxSizeAllowed: String(maxBytes),
  });
}

/**
 * Prepares the file of a POST form for the backend. Its size is limited only by the form's policy and `maxPutBytes`.
 * @throws S3Error InvalidDigest, InvalidRequest; the stream throws EntityTooLarge and EntityTooSmall.
 */
export function formBody(
  call: Call,
  file: { readonly stream: AsyncIterable<Uint8Array>; readonly minBytes: number; readonly maxBytes: number },
): IncomingBody {
  const md5 = contentMd5(call.headers);
  const declared = declaredChecksum(call.headers);
  return {
    stream: within(file.stream, { ...file, maxBytes: Math.min(file.maxBytes, maxPutBytes(call)) }),
    ...given({ contentMd5: md5 }),
    ...(declared === undefined
      ? {}
      : { checksum: { algorithm: declared.algorithm, value: () => declared.value } }),
  };
}

async function* within(
  stream: AsyncIterable<Uint8Array>,
  range: { readonly minBytes: number; readonly maxBytes: number },
): AsyncGenerator<Uint8Array> {
  let sizeBytes = 0;
  for await (const piece of stream) {
    sizeBytes += piece.length;
    if (sizeBytes > range.maxBytes) {
      throw new S3Error('EntityTooLarge', '', { MaxSizeAllowed: String(range.maxBytes) });
    }
    yield piece;
  }
  if (sizeBytes < range.minBytes) {
    throw new S3Error('EntityTooSmall', '', {
      ProposedSize: String(sizeBytes),
      MinSizeAllowed: String(range.minBytes),
    });
  }
}

/** Returns the payload's size without chunk framing, which every body must declare. */
function declaredSize(call: Call): number {
  const header = call.payload.kind === 'chunked' ? 'x-amz-decoded-content-length' : 'content-length';
  const text = call.headers.get(header);
  if (text === undefined) throw new S3Error('MissingContentLength');
  if (!/^\d{1,15}$/.test(text)) {
    throw refusedArgument(header, `${header} must be a number of bytes.`);
  }
  return Number(text);
}
