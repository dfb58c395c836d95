import { invalidArgument } from '../../errors.ts';
import { given } from '../../../base/given.ts';
import type { UploadPartCopyRequest } from '../../../backend/backend.ts';
import { authorize, renewCaller, uploaderOf } from '../../authorization.ts';
import type { Call } from '../../exchange.ts';
import { quoted } from '../../request/object_headers.ts';
import { keepAliveXmlReply } from '../../keep_alive_reply.ts';
import type { Operation } from '../../operation.ts';
import { checksumElements } from '../../request/checksums.ts';
import { copySource } from '../../request/copy_source.ts';
import { encryptionHeaders, refusedToTheAuthorized, requestKey } from '../../request/encryption.ts';
import { partNumber, uploadId } from '../../request/parameters.ts';
import { parseRange } from '../../request/range.ts';
import { element, isoTime, root } from '../../xml/write.ts';
import { asCopyRefusal } from '../objects/copy_object.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_UploadPartCopy.html */
export const uploadPartCopy: Operation = {
  name: 'UploadPartCopy',
  async handle(call) {
    uploaderOf(call);
    const { source, customerKey } = await refusedToTheAuthorized(call, 's3:PutObject', () => ({
      source: copySource(call),
      customerKey: requestKey(call),
    }));
    const copying = call.services.backend.uploadPartCopy({
      bucket: call.bucket,
      key: call.key,
      uploadId: uploadId(call.query),
      partNumber: partNumber(call.query),
      source,
      authorize: authorize(call, 's3:PutObject'),
      renewCaller: () => renewCaller(call),
      signal: call.signal,
      ...given({ customerKey, range: sourceRange(call) }),
    });
    return keepAliveXmlReply(call, asCopyRefusal(call, copying), (part) => ({
      headers: {
        ...encryptionHeaders(part.encryption, call),
        ...given({ 'x-amz-copy-source-version-id': source.versionId }),
      },
      root: root(
        'CopyPartResult',
        element('LastModified', isoTime(part.lastModifiedMs)),
        element('ETag', quoted(part.etag)),
        checksumElements(part.checksum, { type: false }),
      ),
    }));
  },
};

/**
 * Parses the range of the source: `bytes=first-last`. Unlike in a Range header, both ends are required.
 * @throws S3Error InvalidArgument
 */
function sourceRange(call: Call): UploadPartCopyRequest['range'] {
  const header = 'x-amz-copy-source-range';
  const text = call.headers.get(header);
  if (text === undefined) return undefined;
  const range = parseRange(text);
  if (range !== undefined && 'start' in range && range.end !== undefined) {
    return { start: range.start, end: range.end };
  }
  throw invalidArgument(
    header,
    text,
    'The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the zero-based ' +
      'offsets of the first and last bytes to copy',
  );
}
