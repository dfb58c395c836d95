/** A bucket's settings for clients. Unlike the stored ones, they can include lifecycle rules that a migration holds back. */
import type { Bucket, HeadBucketRequest, UpdateBucketSettingsRequest } from '../../backend.ts';
import type { EngineContext } from '../context.ts';
import { headBucket } from './buckets.ts';
import { updateBucketSettings } from './update_bucket_settings.ts';

export async function headShownBucket(context: EngineContext, request: HeadBucketRequest): Promise<Bucket> {
  const bucket = await headBucket(context, request);
  if (!bucket.settings.has('migration') || !(request.withHeldRules ?? context.dialect().rulesOfMovingBucket))
    return bucket;
  const held = await context.migration.source?.heldRules?.(bucket);
  // A finish between the two reads has moved the rules into the bucket.
  return held === undefined ? headBucket(context, request) : { ...bucket, settings: held.settings };
}

export function updateShownSettings(
  context: EngineContext,
  request: UpdateBucketSettingsRequest,
): Promise<void> {
  return updateBucketSettings(context, { ...request, withHeldRules: context.dialect().rulesOfMovingBucket });
}
