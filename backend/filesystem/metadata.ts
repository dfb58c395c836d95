import { join } from 'node:path';
import type { Logger } from '../../base/logger.ts';
import { LocalState } from './local_state.ts';

export interface MetadataPlace {
  readonly basePath: string;
  /** Directory with `state/` and `users/`. Default: `basePath`. */
  readonly metadataPath?: string;
  readonly logger: Logger;
}

/**
 * Opens both databases of a stopped store as a start does, and locks them. The caller closes both.
 * @throws DirectoryLockedError
 */
export async function openStoppedMetadata(
  place: MetadataPlace,
): Promise<{ readonly state: LocalState; readonly users: LocalState }> {
  const { metadataPath = place.basePath, logger } = place;
  const state = await LocalState.open(join(metadataPath, 'state'), { logger });
  try {
    return { state, users: await LocalState.open(join(metadataPath, 'users'), { logger }) };
  } catch (error) {
    await state.close();
    throw error;
  }
}
