import { invalidArgument } from '../errors.ts';
import type { Bucket, LifecycleRule } from '../../backend/backend.ts';
import { minimumSizeOf } from '../../backend/lifecycle/rules.ts';
import type { RequestHeaders } from '../http/headers.ts';

/** The header that says which transitions leave out small objects. */
export const minimumSizeHeader = {
  name: 'x-amz-transition-default-minimum-object-size',
  key: 'TransitionDefaultMinimumObjectSize',
  stored: minimumSizeOf,
  fallback: 'all_storage_classes_128K',
};

/**
 * Returns the minimum size for a bucket's new rules. `unchanged` is an extension for the console, which edits only the
 * rules. It can't send back what it has read, because the answer has a value even if none is stored.
 * @throws S3Error InvalidArgument
 */
export function readMinimumSize(headers: RequestHeaders, bucket: Bucket): LifecycleRule['minimumSize'] {
  const { name, key } = minimumSizeHeader;
  const value = headers.get(name);
  if (value === 'unchanged') return minimumSizeOf(bucket.settings.get('lifecycle'));
  if (value === undefined || value === 'all_storage_classes_128K' || value === 'varies_by_storage_class')
    return value;
  throw invalidArgument(name, value, `${key} must be all_storage_classes_128K or varies_by_storage_class.`);
}
