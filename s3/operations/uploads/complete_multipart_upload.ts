import { checksumAlgorithms } from '../../../backend/content/checksums/checksums.ts';
import { given } from '../../../base/given.ts';
import type { CompleteUploadRequest } from '../../../backend/backend.ts';
import { decodeAcl } from '../../access/acl.ts';
import { refuseBlockedAcl } from '../../access/ownership.ts';
import { authorize, authorizeConditional, renewCaller, uploaderOf } from '../../authorization.ts';
import { invalidArgument, S3Error } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { expirationHeader, quoted } from '../../request/object_headers.ts';
import { keepAliveXmlReply } from '../../keep_alive_reply.ts';
import { RequestHeaders } from '../../http/headers.ts';
import type { Operation } from '../../operation.ts';
import { replicaRequest } from '../../replication/replica_request.ts';
import {
  checkedChecksum,
  checksumElements,
  checksumHeader,
  parseChecksumType,
} from '../../request/checksums.ts';
import { encryptionHeaders, refusedToTheAuthorized, requestKey } from '../../request/encryption.ts';
import { originOf } from '../../request/origin.ts';
import { objectLocation } from '../../request/object_location.ts';
import { maxPartNumber, numberHeader, uploadId } from '../../request/parameters.ts';
import { parseETags } from '../../http/headers.ts';
import { writePreconditions } from '../../request/preconditions.ts';
import { readXmlBody } from '../../request/xml_body.ts';
import { readDocument } from '../../xml/documents.ts';
import { malformedXml, type XmlElement } from '../../xml/read.ts';
import { element, root } from '../../xml/write.ts';
import { keyCheckOf } from '../../request/ciphertext.ts';

/** Maximum size of the request's XML: enough for 10,000 parts with an ETag and a SHA-256 each, and some white space. */
const maxXmlBytes = 4 * 1024 ** 2;
/** Enough for 10,000 parts with a number, an ETag and some checksums each. */
const maxXmlTags = 150_000;

type Part = CompleteUploadRequest['parts'][number];

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_CompleteMultipartUpload.html */
export const completeMultipartUpload: Operation = {
  name: 'CompleteMultipartUpload',
  async handle(call) {
    uploaderOf(call);
    const upload = uploadId(call.query);
    const preconditions = writePreconditions(call.headers);
    const keyCheck = keyCheckOf(call);
    const customerKey = await refusedToTheAuthorized(call, 's3:PutObject', () =>
      keyCheck ? undefined : requestKey(call),
    );
    const expected = expectedChecksum(call);
    const sizeBytes = numberHeader(call.headers, 'x-amz-mp-object-size');
    const bytes = await readXmlBody(withoutObjectChecksum(call), { maxBytes: maxXmlBytes });
    const parts = readDocument(bytes, 'CompleteMultipartUpload', { maxTags: maxXmlTags })
      .all('Part')
      .map(readPart);
    if (parts.length === 0 || parts.length > maxPartNumber) {
      throw malformedXml(`CompleteMultipartUpload must have 1 to ${maxPartNumber} Parts`);
    }
    const mayWrite = authorizeConditional(call, authorize(call, 's3:PutObject'), { preconditions });
    const replica = replicaRequest(call, { authorize: mayWrite });
    const completing = call.services.backend.completeMultipartUpload({
      bucket: call.bucket,
      key: call.key,
      uploadId: upload,
      ...(call.services.dialect().endedUploads && call.isOwn !== true && { refusesRepeat: true }),
      parts,
      authorize: (...found) => {
        (replica?.authorize ?? mayWrite)(...found);
        const [bucket, , started] = found;
        if (started !== undefined) refuseBlockedAcl(bucket, decodeAcl(started.acl, started.owner.id));
      },
      renewCaller: () => renewCaller(call),
      origin: originOf(call),
      signal: call.signal,
      ...expected,
      ...given({ sizeBytes, preconditions, customerKey, keyCheck, foreign: replica?.foreign }),
    });
    return keepAliveXmlReply(call, completing, (written) => ({
      headers: {
        ...encryptionHeaders(written.encryption, call),
        ...given({ 'x-amz-version-id': written.versionId }),
        ...expirationHeader(written.expiration),
        ...(call.services.dialect().answerFields && { etag: quoted(written.etag) }),
      },
      root: root(
        'CompleteMultipartUploadResult',
        element('Location', objectLocation(call)),
        element('Bucket', call.bucket),
        element('Key', call.key),
        element('ETag', quoted(written.etag)),
        checksumElements(written.checksum),
      ),
    }));
  },
};

/** Removes the checksum headers, because here they describe the whole object and not the request's XML. */
function withoutObjectChecksum(call: Call): Call {
  const map = new Map(call.headers.map);
  for (const algorithm of checksumAlgorithms) map.delete(checksumHeader(algorithm));
  map.delete('x-amz-sdk-checksum-algorithm');
  return { ...call, headers: new RequestHeaders(map) };
}

function expectedChecksum(call: Call): Pick<CompleteUploadRequest, 'checksum' | 'checksumType'> {
  const type = parseChecksumType(call.headers.get('x-amz-checksum-type'));
  const found = checksumAlgorithms.flatMap((algorithm) => {
    const value = call.headers.get(checksumHeader(algorithm));
    return value === undefined ? [] : [{ algorithm, value }];
  });
  if (found.length > 1) {
    throw new S3Error(
      'InvalidRequest',
      'Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.',
    );
  }
  const [expected] = found;
  if (expected === undefined) return given({ checksumType: type });
  // A composite checksum may end with `-` and the number of parts.
  checkedChecksum(expected.algorithm, expected.value.replace(/-\d{1,5}$/, ''));
  return { checksum: { ...expected, ...given({ type }) } };
}

function readPart(part: XmlElement): Part {
  const number = part.requiredText('PartNumber').trim();
  const [etag] = parseETags(part.requiredText('ETag'));
  if (!/^\d{1,9}$/.test(number) || etag === undefined) throw new S3Error('MalformedXML');
  const partNumber = Number(number);
  if (partNumber < 1 || partNumber > maxPartNumber) {
    throw invalidArgument('PartNumber', number, `PartNumber must be >= 1 and <= ${maxPartNumber}`);
  }
  const unsupported = part.names.find(
    (name) => name.startsWith('Checksum') && !checksumAlgorithms.some((known) => name === `Checksum${known}`),
  );
  if (unsupported !== undefined) throw new S3Error('NotImplemented', '', { Element: unsupported });
  const [checksum, ...moreChecksums] = checksumAlgorithms.flatMap((algorithm) => {
    const value = part.text(`Checksum${algorithm}`);
    return value === undefined || value === '' ? [] : [{ algorithm, value }];
  });
  return { partNumber, etag, ...given({ checksum }), ...(moreChecksums.length > 0 && { moreChecksums }) };
}
