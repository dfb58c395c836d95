import { given } from '../../../base/given.ts';
import { renewCaller, uploaderOf } from '../../authorization.ts';
import { quoted } from '../../request/object_headers.ts';
import { emptyReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { writeChecksum } from '../../request/checksums.ts';
import { encryptionHeaders, refusedToTheAuthorized, requestKey } from '../../request/encryption.ts';
import { objectBody } from '../../request/object_body.ts';
import { partNumber, uploadId } from '../../request/parameters.ts';
import { REPLICA_HEADER } from '../../../backend/replication/protocol.ts';
import { authorizePart, ciphertextOf } from '../../request/ciphertext.ts';

/**
 * Uploads one part. The encryption was chosen when the upload began, so only the customer-provided key is read here.
 * Clients also send other `x-amz-server-side-encryption` headers, which are ignored.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/API_UploadPart.html
 */
export const uploadPart: Operation = {
  name: 'UploadPart',
  async handle(call) {
    uploaderOf(call);
    const ciphertext = ciphertextOf(call);
    const customerKey = await refusedToTheAuthorized(call, 's3:PutObject', () =>
      ciphertext ? undefined : requestKey(call),
    );
    const part = await call.services.backend.uploadPart({
      bucket: call.bucket,
      key: call.key,
      uploadId: uploadId(call.query),
      partNumber: partNumber(call.query),
      body: objectBody(call, ciphertext?.sizeBytes),
      isForeign: call.headers.has(REPLICA_HEADER),
      authorize: authorizePart(call),
      renewCaller: () => renewCaller(call),
      signal: call.signal,
      ...given({ customerKey, ciphertext }),
    });
    const headers: Record<string, string> = {
      etag: quoted(part.etag),
      ...encryptionHeaders(part.encryption, call),
    };
    writeChecksum(part.checksum, headers);
    // S3 doesn't return the checksum type for a part, because the type belongs to the upload.
    delete headers['x-amz-checksum-type'];
    return emptyReply(200, headers);
  },
};
