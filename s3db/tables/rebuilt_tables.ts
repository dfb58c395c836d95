import { LevelDamagedError } from '../../base/level/damage.ts';
import { hasCode } from '../../base/system_errors.ts';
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
  /** Whether a damaged database is refused, because the caller can mend it. Default: false. */
  readonly refusesDamage?: boolean;
}

/** Thrown if the disk can't read a file of a Level database. LevelDB would end the process (SIGBUS) when it needs it. */
class LevelUnreadableError extends Error {
  override readonly name = 'LevelUnreadableError';
}

/**
 * Opens a Level database whose tables are not replicated, and begins the check of its files. Creates it if it is missing.
 * If an older version wrote it, it is rebuilt first. By default, what can be read of a damaged database is served.
 * @throws RebuildSpaceError; LevelUnreadableError if the disk can't read one of its files
 */
export async function openRebuiltTables(
  directory: string,
  options: RebuiltTablesOptions = {},
): Promise<BytesLevel> {
  const { logger, memory, refusesDamage = false } = options;
  const onProgress = logger === undefined ? undefined : logRebuild(logger);
  const open = (place: string): Promise<BytesLevel> =>
    openBytesLevel(place, {
      ...memory,
      hasOwnerFile: true,
      check: { toleratesDamage: !refusesDamage },
    }).catch((error: unknown) => {
      throw failureOf(directory, error) ?? error;
    });
  try {
    const level = await openRebuilt(directory, open, { onProgress });
    if (refusesDamage) return level;
    level.checked.catch((error: unknown) => {
      const damage = error instanceof Error ? error.message : String(error);
      const failure = failureOf(directory, error);
      if (failure !== undefined) logger?.error({ directory, err: failure }, 'the metadata is refused');
      else
        logger?.error({ directory, damage }, 'the metadata is damaged: some rows may be missing or refused');
    });
    return level;
  } catch (error) {
    if (!(error instanceof LevelDamagedError || error instanceof RebuildImpossibleError)) throw error;
    // Do not copy a damaged database: that would make the damage permanent. Serve what is readable instead.
    const level = await open(directory);
    const reason = error.message;
    logger?.error({ directory, reason }, 'the metadata was not rebuilt, so some rows may read as older ones');
    return level;
  }
}

/** Returns why a database can't be used after this error of its check; undefined if the rest of it can be served. */
export function failureOf(directory: string, error: unknown): Error | undefined {
  if (!(error instanceof LevelDamagedError)) return error instanceof Error ? error : new Error(String(error));
  if (!hasCode(error.cause, 'EIO')) return undefined;
  return new LevelUnreadableError(
    `the disk can't read the metadata: ${error.message}. Copy ${directory} to another disk, or restore a backup`,
    { cause: error },
  );
}
