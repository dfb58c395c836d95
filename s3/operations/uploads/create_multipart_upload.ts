import { given } from '../../../base/given.ts';
import type { CreateUploadRequest } from '../../../backend/backend.ts';
import { newObjectFacts } from '../../access/condition_keys.ts';
import { uploaderOf } from '../../authorization.ts';
import { S3Error } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { xmlReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { replicaRequest } from '../../replication/replica_request.ts';
import { isChecksumTypeAllowed } from '../../../backend/content/checksums/checksums.ts';
import { parseAlgorithm, parseChecksumType } from '../../request/checksums.ts';
import { fallbackType } from '../../request/content_type.ts';
import {
  encryptionHeaders,
  encryptionRequest,
  refusedToTheAuthorized,
  transportOf,
} from '../../request/encryption.ts';
import { newMetadata } from '../../request/metadata.ts';
import { objectMarks } from '../../request/object_marks.ts';
import { element, root } from '../../xml/write.ts';
import { keyCheckOf } from '../../request/ciphertext.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_CreateMultipartUpload.html */
export const createMultipartUpload: Operation = {
  name: 'CreateMultipartUpload',
  async handle(call) {
    const owner = uploaderOf(call);
    const marks = await objectMarks(call, { preconditions: undefined });
    const keyCheck = keyCheckOf(call);
    const encryption = await refusedToTheAuthorized(call, marks.authorize, () =>
      keyCheck ? undefined : encryptionRequest(call.headers, transportOf(call)),
    );
    const metadata = newMetadata(call);
    const contentType = metadata.system.contentType ?? fallbackType(call);
    const upload = await call.services.backend.createMultipartUpload({
      bucket: call.bucket,
      key: call.key,
      owner,
      metadata: { ...metadata, system: { ...metadata.system, contentType } },
      ...marks,
      // A replica gets its identity at the end, but a refusal should come before the parts.
      ...replicaRequest(call, marks),
      accessFacts: newObjectFacts(call),
      signal: call.signal,
      ...given({
        storageClass: call.headers.get('x-amz-storage-class'),
        checksum: uploadChecksum(call),
        encryption,
        keyCheck,
      }),
    });
    const headers: Record<string, string> = encryptionHeaders(upload.encryption, call);
    if (upload.checksum !== undefined) {
      headers['x-amz-checksum-algorithm'] = upload.checksum.algorithm;
      headers['x-amz-checksum-type'] = upload.checksum.type;
    }
    return xmlReply(
      root(
        'InitiateMultipartUploadResult',
        element('Bucket', call.bucket),
        element('Key', call.key),
        element('UploadId', upload.uploadId),
      ),
      { headers },
    );
  },
};

function uploadChecksum(call: Call): CreateUploadRequest['checksum'] {
  const named = call.headers.get('x-amz-checksum-algorithm');
  const type = parseChecksumType(call.headers.get('x-amz-checksum-type'));
  if (named === undefined) {
    if (type === undefined) return undefined;
    throw new S3Error(
      'InvalidRequest',
      'The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.',
    );
  }
  const algorithm = parseAlgorithm(named);
  if (type !== undefined && !isChecksumTypeAllowed(algorithm, type)) {
    throw new S3Error(
      'InvalidRequest',
      `The ${type} checksum type cannot be used with the ${algorithm.toLowerCase()} checksum algorithm.`,
    );
  }
  return { algorithm, ...given({ type }) };
}
