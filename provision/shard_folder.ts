/** Works on the folder of a stopped shard node. A folder that is in use, or isn't a node's, is refused with a UsageError. */
import { DirectoryLockedError } from '../base/level/lock_holder.ts';
import { UsageError } from '../server/errors.ts';
import { StampMissingError } from '../shards/errors.ts';
import { dumpStore, reindexStore, verifyStore } from '../shards/store/inspect.ts';

export function verifyFolder(directory: string): ReturnType<typeof verifyStore> {
  return verifyStore({ directory }).catch(explain);
}

export function reindexFolder(directory: string): ReturnType<typeof reindexStore> {
  return reindexStore({ directory }).catch(explain);
}

export async function* dumpFolder(directory: string): ReturnType<typeof dumpStore> {
  try {
    yield* dumpStore({ directory });
  } catch (error) {
    explain(error);
  }
}

function explain(error: unknown): never {
  const isRefused = error instanceof StampMissingError || error instanceof DirectoryLockedError;
  throw isRefused ? new UsageError(error.message, { kind: 'refused' }) : error;
}
