import type { BucketInfo } from '../../../backend/backend.ts';
import { S3Error, type S3ErrorCode } from '../../errors.ts';
import type { Call } from '../../exchange.ts';
import { xmlReply } from '../../http/reply.ts';
import type { Operation } from '../../operation.ts';
import { element, root } from '../../xml/write.ts';
import { bucketRequest } from '../../request/bucket_request.ts';

/**
 * Returns the operation that reads a bucket configuration that this store doesn't support yet. Its answer is S3's error
 * for a bucket without the configuration.
 */
function unset(name: string, action: string, code: S3ErrorCode): Operation {
  return {
    name,
    async handle(call) {
      await readableBucket(call, action);
      throw new S3Error(code, '', { BucketName: call.bucket });
    },
  };
}

/** Like `unset`, for configurations that S3 answers with an empty document instead of an error. */
function empty(name: string, action: string, document: string): Operation {
  return {
    name,
    async handle(call) {
      await readableBucket(call, action);
      return xmlReply(document);
    },
  };
}

function readableBucket(call: Call, action: string): Promise<BucketInfo> {
  return call.services.backend.headBucket(bucketRequest(call, action));
}

export const getBucketAccelerate = empty(
  'GetBucketAccelerateConfiguration',
  's3:GetAccelerateConfiguration',
  root('AccelerateConfiguration'),
);

/** Configurations of which a bucket can have several, each with an ID. No bucket has any here. */
export const configurationLists = [
  { subresource: 'analytics', kind: 'Analytics', result: 'ListBucketAnalyticsConfigurationResult' },
  {
    subresource: 'intelligent-tiering',
    kind: 'IntelligentTiering',
    result: 'ListBucketIntelligentTieringConfigurationsOutput',
  },
  { subresource: 'inventory', kind: 'Inventory', result: 'ListInventoryConfigurationsResult' },
  { subresource: 'metrics', kind: 'Metrics', result: 'ListMetricsConfigurationsResult' },
].map(({ subresource, kind, result }) => {
  const action = `s3:Get${kind}Configuration`;
  return {
    subresource,
    get: unset(`GetBucket${kind}Configuration`, action, 'NoSuchConfiguration'),
    list: empty(`ListBucket${kind}Configurations`, action, root(result, element('IsTruncated', false))),
  };
});
