import type { ForeignVersion } from '../../backend.ts';
import { refuse, type EngineContext } from '../context.ts';
import { knownClasses } from '../known_classes.ts';
import { STANDARD } from '../versions/current_version.ts';

/**
 * Returns the storage class for new content. A replica from the other site gets STANDARD if this site lacks its class.
 * @throws BackendError InvalidStorageClass when the class is neither known nor configured
 */
export function storageClassOf(
  context: Pick<EngineContext, 'storageClasses'>,
  request: { readonly storageClass?: string; readonly foreign?: ForeignVersion },
): string {
  const { storageClass = STANDARD } = request;
  if (knownClasses.has(storageClass) || context.storageClasses.has(storageClass)) return storageClass;
  if (request.foreign?.original !== undefined) return STANDARD;
  return refuse('InvalidStorageClass', 'The storage class you specified is not valid', {
    StorageClassRequested: storageClass,
  });
}
