import { quotaOf, quotaText } from '../../backend/quotas/quota.ts';
import { given } from '../../base/given.ts';
import { emptyReply } from '../http/reply.ts';
import type { Operation } from '../operation.ts';
import type { LocalSetting, SettingRequest } from './setting.ts';

export const quota: LocalSetting = {
  name: 'quota',
  apply: {
    key: 'quota',
    put: ({ quota: limits }) =>
      limits &&
      quotaRequest(
        quotaText(
          given({
            maxBytes: limits.max_bytes,
            maxObjects: limits.max_objects,
            countsUploads: limits.count_uploads,
          }),
        ),
      ),
    remove: quotaRequest(undefined),
    show(text) {
      const { maxBytes, maxObjects, countsUploads } = quotaOf(text);
      return { max_bytes: maxBytes, max_objects: maxObjects, ...given({ count_uploads: countsUploads }) };
    },
  },
  migration: {
    protects: false,
    async read(source) {
      const maxBytes = await source.quotaBytes();
      return maxBytes === undefined ? undefined : quotaText({ maxBytes });
    },
  },
  export: { leftOut: 'any quota' },
  pair: { protects: false },
};

/** Quotas are the operator's matter, so S3 has no operation and no action for them. */
function quotaRequest(text: string | undefined): SettingRequest {
  const operation: Operation = {
    name: 'PutBucketQuota',
    async handle({ bucket, services }) {
      await services.backend.updateBucketSettings({
        bucket,
        authorize: () => undefined,
        change: () => ({ quota: text }),
      });
      return emptyReply(200);
    },
  };
  return { method: 'PUT', operation };
}
