import type { Hono } from 'hono';
import type { Backend, Bucket } from '../../backend/backend.ts';
import { quotaOf, quotaText, type Quota } from '../../backend/quotas/quota.ts';
import { noUsage } from '../../backend/state/usage_rows.ts';
import { given } from '../../base/given.ts';
import { Router } from '../http/router.ts';
import type { AdminEnv, AdminOptions } from '../options.ts';
import { objects, type BucketDetails } from './api.ts';

/** Routes for the limits of a bucket. They work for all accounts, because the operator sets quotas and not the owner. */
export function quotaRoutes({ backend, usages }: AdminOptions): Hono<AdminEnv> {
  const router = new Router(objects);
  const authorize = (): void => undefined;
  const setQuota = async (bucket: string, quota: Quota): Promise<{ readonly status: 'ok' }> => {
    await changeQuota(backend, { bucket, change: () => quota });
    return { status: 'ok' };
  };

  router.serve('GET /buckets/{bucket}/quota', async ({ path }) => {
    const bucket = await backend.headBucket({ ...path, authorize });
    const usage = (await usages()).find((one) => one.bucket === bucket.name) ?? noUsage;
    return {
      bucket: bucket.name,
      ...describeLimits(bucket),
      used_bytes: usage.bytes,
      used_objects: usage.versions,
      ...describeUploads(usage),
    };
  });
  router.serve('PUT /buckets/{bucket}/quota', ({ path, body }) =>
    setQuota(
      path.bucket,
      given({ maxBytes: body.max_bytes, maxObjects: body.max_objects, countsUploads: body.count_uploads }),
    ),
  );
  router.serve('DELETE /buckets/{bucket}/quota', ({ path }) => setQuota(path.bucket, {}));
  return router;
}

export function changeQuota(
  backend: Backend,
  { bucket, change }: { readonly bucket: string; readonly change: (before: Quota) => Quota },
): Promise<void> {
  return backend.updateBucketSettings({
    bucket,
    authorize: () => undefined,
    change: ({ settings }) => ({ quota: quotaText(change(quotaOf(settings.get('quota') ?? '{}'))) }),
  });
}

export function describeLimits({
  settings,
}: Bucket): Pick<BucketDetails, 'max_bytes' | 'max_objects' | 'count_uploads'> {
  const quota = settings.get('quota');
  const {
    maxBytes = null,
    maxObjects = null,
    countsUploads = false,
  } = quota === undefined ? {} : quotaOf(quota);
  return { max_bytes: maxBytes, max_objects: maxObjects, count_uploads: countsUploads };
}

export function describeUploads({
  uploadBytes,
  uploadParts,
}: typeof noUsage): Pick<BucketDetails, 'upload_bytes' | 'upload_parts'> {
  return { upload_bytes: uploadBytes, upload_parts: uploadParts };
}
