import { emptyReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { bucketRequest } from '../../request/bucket_request.ts';
import { forceDeleteBucket, isForced } from '../forced_deletion.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_DeleteBucket.html */
export const deleteBucket: Operation = {
  name: 'DeleteBucket',
  async handle(call) {
    if (isForced(call, 'x-minio-force-delete')) await forceDeleteBucket(call);
    else await call.services.backend.deleteBucket(bucketRequest(call, 's3:DeleteBucket'));
    if (call.services.dialect().bucketFolders) await call.services.removeBucketFolder?.(call.bucket);
    return emptyReply(204);
  },
};
