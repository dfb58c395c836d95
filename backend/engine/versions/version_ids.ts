import { refuse } from '../context.ts';
import { timeOfVersionId } from '../ids.ts';
import { NULL_VERSION } from './versioning.ts';

/**
 * Refuses text that can't be a version ID. Otherwise a client that deletes a version by a damaged ID would be told that
 * it is gone.
 * @param argument name of the parameter in the error
 * @throws BackendError InvalidArgument
 */
export function checkVersionId(versionId: string, argument = 'versionId'): void {
  if (versionId === NULL_VERSION || timeOfVersionId(versionId) !== undefined) return;
  refuse('InvalidArgument', 'Invalid version id specified', {
    ArgumentName: argument,
    ArgumentValue: versionId,
  });
}
