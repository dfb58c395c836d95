import { S3Error } from '../../errors.ts';
import { xmlReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { escapeXml } from '../../../base/text/escape_xml.ts';
import { root } from '../../xml/write.ts';
import { bucketRequest } from '../../request/bucket_request.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketLocation.html */
export const getBucketLocation: Operation = {
  name: 'GetBucketLocation',
  async handle(call) {
    const { backend, region } = call.services;
    const bucket = await backend
      .headBucket(bucketRequest(call, 's3:GetBucketLocation'))
      .catch((error: unknown) => {
        // Without the region, MinIO's clients go on to sign for us-east-1, also for requests that are allowed.
        const isDenied = error instanceof S3Error && error.code === 'AccessDenied';
        throw isDenied ? new S3Error('AccessDenied', error.message, { Region: region }) : error;
      });
    // S3 returns an empty element for us-east-1.
    return xmlReply(
      root('LocationConstraint', bucket.region === 'us-east-1' ? '' : escapeXml(bucket.region)),
    );
  },
};
