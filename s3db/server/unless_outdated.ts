import { auditHalted, reasonOfOutdated } from '../backup/restore.ts';
import type { ReadOptions } from '../database.ts';
import { OldStateError } from '../errors.ts';
import type { LockDatabase } from '../locks/lock_store.ts';

/**
 * Returns a database whose reads fail while it is known to be an older copy, which may lack the holder of a lock.
 * Every change of a lock begins with a read.
 */
export function unlessOutdated(database: LockDatabase): LockDatabase {
  const checked = async <T>(read: Promise<T>, options?: ReadOptions): Promise<T> => {
    const [result, halt] = await Promise.all([read, database.get('state', auditHalted.key, options)]);
    const reason = halt && reasonOfOutdated(halt);
    if (reason === undefined) return result;
    throw new OldStateError(`the metadata is outdated (${reason}); 's3d admin health' names the way out`);
  };
  return {
    get: (table, key, options) => checked(database.get(table, key, options), options),
    scan: (request) => checked(database.scan(request)),
    batch: (batch, options) => database.batch(batch, options),
    timeMs: () => database.timeMs(),
  };
}
