import { createHash } from 'node:crypto';
import { currentCredentials } from '../../auth/credentials.ts';
import { checkFraming } from '../../auth/framing.ts';
import { decodePayload } from '../../auth/payload.ts';
import { renewCaller } from '../authorization.ts';
import { S3Error } from '../errors.ts';
import type { Call } from '../exchange.ts';
import { checksumHeader, contentMd5, declaredChecksum } from './checksums.ts';

/**
 * Reads a whole XML body and verifies its signature, Content-MD5 and checksum.
 * @param options.digestRequired whether the operation needs a Content-MD5 or a checksum.
 * @throws S3Error MissingContentLength, EntityTooLargeXml, InvalidRequest, BadDigest, InvalidDigest, InvalidAccessKeyId
 */
export async function readXmlBody(
  call: Call,
  options: { readonly maxBytes: number; readonly digestRequired?: boolean },
): Promise<Uint8Array> {
  checkFraming(call.headers.map, call.payload);
  if (call.payload.kind === 'chunked' && call.payload.decodedSizeBytes === undefined) {
    throw new S3Error('MissingContentLength');
  }
  const md5 = contentMd5(call.headers);
  const declared = declaredChecksum(call.headers);
  if (options.digestRequired === true && md5 === undefined && declared === undefined) {
    throw new S3Error(
      'InvalidRequest',
      'Missing required header for this request: Content-MD5 OR x-amz-checksum-*',
    );
  }
  const payload = decodePayload(call.body, call.payload);
  const pieces: Uint8Array[] = [];
  let sizeBytes = 0;
  for await (const piece of payload.stream) {
    sizeBytes += piece.length;
    if (sizeBytes > options.maxBytes) {
      throw new S3Error(
        'EntityTooLargeXml',
        `This operation accepts at most ${options.maxBytes} bytes of XML.`,
        {
          MaxMessageLengthBytes: String(options.maxBytes),
        },
      );
    }
    // The piece needs no copy: the pool doesn't reuse its buffer, because this reader never gives it back.
    pieces.push(piece);
  }
  const bytes = Buffer.concat(pieces, sizeBytes);
  if (md5 !== undefined && !createHash('md5').update(bytes).digest().equals(md5))
    throw new S3Error('BadDigest');
  if (declared !== undefined) {
    const summer = (await call.services.checksums()).create(declared.algorithm);
    summer.update(bytes);
    const expected = declared.value ?? payload.trailers().get(checksumHeader(declared.algorithm));
    if (Buffer.from(summer.digest()).toString('base64') !== expected) {
      throw new S3Error(
        'BadDigest',
        `The ${declared.algorithm} you specified did not match the calculated checksum.`,
      );
    }
  }
  // The client decides how long its body takes, and its key may have been removed meanwhile.
  await renewCaller(call, currentCredentials(call.services.credentials));
  return bytes;
}
