import type { EngineContext } from '../context.ts';
import { refuse } from '../context.ts';
import { STANDARD } from '../versions/current_version.ts';

/** S3's classes whose objects can be read at once. Without a code of their own, they are stored like STANDARD. */
const knownClasses: ReadonlySet<string> = new Set([
  STANDARD,
  'STANDARD_IA',
  'ONEZONE_IA',
  'INTELLIGENT_TIERING',
  'REDUCED_REDUNDANCY',
  'GLACIER_IR',
]);

/**
 * Returns the storage class for new content.
 * @throws BackendError InvalidStorageClass when the class is neither known nor configured
 */
export function storageClassOf(
  context: Pick<EngineContext, 'storageClasses'>,
  request: { readonly storageClass?: string },
): string {
  const { storageClass = STANDARD } = request;
  if (knownClasses.has(storageClass) || context.storageClasses.has(storageClass)) return storageClass;
  return refuse('InvalidStorageClass', 'The storage class you specified is not valid', {
    StorageClassRequested: storageClass,
  });
}
