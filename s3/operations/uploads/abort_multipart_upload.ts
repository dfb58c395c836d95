import { BackendError } from '../../../backend/errors.ts';
import { authorize, uploaderOf } from '../../authorization.ts';
import { emptyReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { uploadId } from '../../request/parameters.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_AbortMultipartUpload.html */
export const abortMultipartUpload: Operation = {
  name: 'AbortMultipartUpload',
  async handle(call) {
    uploaderOf(call);
    await call.services.backend
      .abortMultipartUpload({
        bucket: call.bucket,
        key: call.key,
        uploadId: uploadId(call.query),
        authorize: authorize(call, 's3:AbortMultipartUpload'),
        signal: call.signal,
      })
      .catch((error: unknown) => {
        const hasEnded = error instanceof BackendError && error.code === 'NoSuchUpload';
        if (!hasEnded || !call.services.dialect().endedUploads) throw error;
      });
    return emptyReply(204);
  },
};
