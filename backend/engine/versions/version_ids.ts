import type { Dialect } from '../../../base/dialect/dialect.ts';
import { refuse } from '../context.ts';
import { timeOfVersionId } from '../ids.ts';
import type { BucketRow } from '../rows/bucket_row.ts';
import { NULL_VERSION } from './versioning.ts';

/** Returns whether the ID has a form that this store gives. */
export function isOwnId(versionId: string): boolean {
  return versionId === NULL_VERSION || timeOfVersionId(versionId) !== undefined;
}

/** Returns whether another store's version can keep this ID. */
export function isPossibleId(versionId: string): boolean {
  return /^[\x21-\x7e]{1,1024}$/.test(versionId);
}

/**
 * Refuses text that can't be a version ID. Otherwise a client that deletes a version by a damaged ID would be told that
 * it is gone.
 * @param options.argument name of the parameter in the error
 * @throws BackendError InvalidArgument
 */
export function checkVersionId(
  versionId: string,
  {
    bucket,
    dialect,
    argument = 'versionId',
  }: { readonly dialect?: Dialect; readonly bucket?: BucketRow; readonly argument?: string } = {},
): void {
  if (bucket?.hasForeignIds === true ? isPossibleId(versionId) : isOwnId(versionId)) return;
  if (dialect?.uuidVersionIds === true && /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i.test(versionId))
    return;
  refuse('InvalidArgument', 'Invalid version id specified', {
    ArgumentName: argument,
    ArgumentValue: versionId,
  });
}
