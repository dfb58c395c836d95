import { findMisedited } from '../../auth/policy/anonymous_only.ts';
import type { Backend, Bucket } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';

/**
 * Returns the statements of a bucket's policy that mc has edited wrongly, as JSON. With `mend` it removes them, because
 * the policy doesn't tell which of them mc was asked to take back.
 */
export async function checkMovedPolicy(
  backend: Pick<Backend, 'headBucket' | 'updateBucketSettings'>,
  { bucket, mend }: { readonly bucket: string; readonly mend: boolean },
): Promise<string[]> {
  const request = { bucket, authorize: (): void => undefined };
  const examine = ({ settings }: Bucket): ReturnType<typeof findMisedited> =>
    findMisedited(settings.get('policy') ?? '{"Statement":[]}');
  try {
    const { misedited } = examine(await backend.headBucket(request));
    if (mend && misedited.length > 0)
      await backend.updateBucketSettings({ ...request, change: (now) => ({ policy: examine(now).rest }) });
    return misedited.map((one) => JSON.stringify(one));
  } catch (error) {
    if (error instanceof BackendError && error.code === 'NoSuchBucket') return [];
    throw error;
  }
}
