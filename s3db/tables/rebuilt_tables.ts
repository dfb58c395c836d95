import { LevelDamagedError } from '../../base/level/damage.ts';
import { checkLevel } from '../../base/level/level_check.ts';
import { hasCode } from '../../base/files/system_errors.ts';
import { openRebuilt, RebuildImpossibleError, type RebuildProgress } from '../../base/level/level_rebuild.ts';
import { openBytesLevel, type BytesLevel, type TablesMemory } from './level_tables.ts';
import type { Logger } from '../../base/logger.ts';

/** Returns a listener that logs the progress of rebuilding a Level database that an older version wrote. */
export function logRebuild(logger: Pick<Logger, 'info'>): (progress: RebuildProgress) => void {
  return ({ directory, rows, copiedBytes, totalBytes, ended }) => {
    const percent = Math.min(99, Math.floor((100 * copiedBytes) / Math.max(1, totalBytes)));
    if (ended) logger.info({ directory, rows }, 'all rows are copied; this is not needed again');
    else
      logger.info({ directory, rows, percent }, 'copying all rows of an older version into a new database');
  };
}

export interface RebuiltTablesOptions {
  readonly logger?: Pick<Logger, 'info' | 'error'>;
  readonly memory?: TablesMemory;
}

/** Thrown if the disk can't read a file of a Level database. LevelDB would end the process (SIGBUS) when it needs it. */
class LevelUnreadableError extends Error {
  override readonly name = 'LevelUnreadableError';
}

/**
 * Opens a Level database whose tables are not replicated. Creates it if it is missing. If an older version wrote it, it
 * is rebuilt first.
 * @throws RebuildSpaceError; LevelUnreadableError if the disk can't read one of its files
 */
export async function openRebuiltTables(
  directory: string,
  options: RebuiltTablesOptions = {},
): Promise<BytesLevel> {
  const { logger, memory } = options;
  const onProgress = logger === undefined ? undefined : logRebuild(logger);
  const damage = await damageIn(directory);
  try {
    const level = await openRebuilt(directory, (place) => openBytesLevel(place, memory), { onProgress });
    if (damage !== undefined)
      logger?.error({ directory, damage }, 'the metadata is damaged: some rows may be missing or refused');
    return level;
  } catch (error) {
    if (!(error instanceof LevelDamagedError || error instanceof RebuildImpossibleError)) throw error;
    // Do not copy a damaged database: that would make the damage permanent. Serve what is readable instead.
    const level = await openBytesLevel(directory, memory);
    const reason = error.message;
    logger?.error({ directory, reason }, 'the metadata was not rebuilt, so some rows may read as older ones');
    return level;
  }
}

/**
 * Checks all files. There is no other copy, so what can be read of a damaged database is served.
 * @returns the damage, or undefined
 * @throws LevelUnreadableError
 */
async function damageIn(directory: string): Promise<string | undefined> {
  try {
    await checkLevel(directory);
    return undefined;
  } catch (error) {
    // Another process may be using the database, so that files change or vanish. Then it can't be opened either.
    if (!(error instanceof LevelDamagedError)) return undefined;
    if (!hasCode(error.cause, 'EIO')) return error.message;
    throw new LevelUnreadableError(
      `the disk can't read the metadata: ${error.message}. Copy ${directory} to another disk, or restore a backup`,
      { cause: error },
    );
  }
}
