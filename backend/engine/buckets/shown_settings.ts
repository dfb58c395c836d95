/** A bucket's settings for clients. Unlike the stored ones, they can include lifecycle rules that a migration holds back. */
import type { Bucket, BucketRequest, UpdateBucketSettingsRequest } from '../../backend.ts';
import type { EngineContext } from '../context.ts';
import { headBucket } from './buckets.ts';
import { updateBucketSettings } from './update_bucket_settings.ts';

export async function headShownBucket(context: EngineContext, request: BucketRequest): Promise<Bucket> {
  const bucket = await headBucket(context, request);
  if (!showsHeldRules(context, bucket)) return bucket;
  const held = await context.migration.source?.heldRules?.(bucket);
  // A finish between the two reads has moved the rules into the bucket.
  return held === undefined ? headBucket(context, request) : { ...bucket, settings: held.settings };
}

export function updateShownSettings(
  context: EngineContext,
  request: UpdateBucketSettingsRequest,
): Promise<void> {
  return updateBucketSettings(context, {
    ...request,
    findHeld: async (bucket) =>
      showsHeldRules(context, bucket) ? context.migration.source?.heldRules?.(bucket) : undefined,
  });
}

function showsHeldRules(context: EngineContext, { settings }: Bucket): boolean {
  return settings.has('migration') && context.dialect().rulesOfMovingBucket;
}
