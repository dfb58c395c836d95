import { refuse, type EngineContext } from '../context.ts';
import { knownClasses } from '../known_classes.ts';
import { STANDARD } from '../versions/current_version.ts';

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
