import { xmlReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { escapeXml } from '../../../base/text/escape_xml.ts';
import { root } from '../../xml/write.ts';
import { bucketRequest } from '../../request/bucket_request.ts';

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetBucketLocation.html */
export const getBucketLocation: Operation = {
  name: 'GetBucketLocation',
  async handle(call) {
    const bucket = await call.services.backend.headBucket(bucketRequest(call, 's3:GetBucketLocation'));
    // S3 returns an empty element for us-east-1.
    return xmlReply(
      root('LocationConstraint', bucket.region === 'us-east-1' ? '' : escapeXml(bucket.region)),
    );
  },
};
