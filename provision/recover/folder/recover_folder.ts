import { existsSync } from 'node:fs';
import { rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { lockForMending } from '../../../backend/filesystem/archive/draft.ts';
import {
  archiveName,
  openStoppedMetadata,
  placeOf,
  type MetadataPlace,
} from '../../../backend/filesystem/metadata.ts';
import { auditHaltedKey } from '../../../backend/state/lineage.ts';
import { ownText } from '../../../base/files/text_file.ts';
import { isLevelFull, type LevelStore } from '../../../base/level/level_store.ts';
import { DirectoryLockedError } from '../../../base/level/lock_holder.ts';
import type { Logger } from '../../../base/logger.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { getRow, tablePrefix, toLevelOperation } from '../../../s3db/tables/level_tables.ts';
import { scanLevel } from '../../../s3db/tables/scan.ts';
import type { Config } from '../../../server/config/config.ts';
import { UsageError } from '../../../server/errors.ts';
import { readBackup, recordOf } from '../../database/backup.ts';
import type { Reporter } from '../../reporter.ts';
import type { Rows } from '../check_content.ts';
import { followUpOf } from '../follow_up.ts';
import { refuseUnlessLost } from '../host.ts';
import { OptionError, type RecoverOptions } from '../options.ts';
import { checkObjects, type CheckedObjects } from './check_files.ts';
import { choose } from './choose.ts';
import type { Origin } from './drafts.ts';

/** The findings of a recovery of the filesystem backend. */
export interface FolderPlan extends CheckedObjects {
  /** Says where the metadata comes from. */
  readonly lines: readonly string[];
  /** Steps for the operator once s3d runs. */
  readonly steps: readonly string[];
  /** `state`: no database is replaced. */
  readonly source: Origin['source'] | 'state';
  readonly timeMs: number | undefined;
}

export interface RecoveredFolder extends FolderPlan {
  /** Folders with the files of the replaced databases. */
  readonly setAside: readonly string[];
  /** List of the versions that can't be read. */
  readonly file: string | null;
  /** The reason for which deletion is halted, if it is. */
  readonly halted: string | undefined;
}

interface FolderRecovery extends Pick<RecoverOptions, 'wanted' | 'readsShards' | 'workFolder' | 'reporter'> {
  /** Unless this resolves with true, no database is replaced. */
  readonly confirm: (question: string, plan: FolderPlan) => Promise<boolean>;
}

/** Recovers a store of the filesystem backend. Resolves with undefined if the operator declines. */
export async function recoverFolder(
  options: FolderRecovery,
  config: Config,
): Promise<RecoveredFolder | undefined> {
  const { wanted, reporter } = options;
  if (wanted.archives.length > 0 || wanted.database !== undefined)
    throw new OptionError(
      'a store in one folder has only its own archive, so leave out -archive and -database',
    );
  await requireOwnStore(config);
  const store = {
    basePath: config.base_path,
    metadataPath: config.metadata.path,
    logger: loggerOf(reporter),
  };
  try {
    const replaced = await replaceDatabases(options, { config, store });
    if (replaced === undefined) return undefined;
    reporter.progress('archiving the metadata');
    const { state, users } = await openStoppedMetadata(store);
    try {
      const halted = await state.get('state', auditHaltedKey);
      return { ...replaced, halted: halted && ownText(halted) };
    } finally {
      await users.close().finally(() => state.close());
    }
  } catch (error) {
    if (error instanceof DirectoryLockedError) refuseUnlessLost(error);
    if (!isLevelFull(error)) throw error;
    throw new UsageError(
      `a disk is full (${messageOf(error)}); a recovery needs room for up to two copies of the metadata, of which -work-dir DIR puts one elsewhere`,
      { kind: 'unavailable', cause: error },
    );
  }
}

async function replaceDatabases(
  options: FolderRecovery,
  { config, store }: { readonly config: Config; readonly store: MetadataPlace },
): Promise<Omit<RecoveredFolder, 'halted'> | undefined> {
  const { wanted, reporter } = options;
  await using held = new AsyncDisposableStack();
  const places = { state: await placeOf('state', store), users: await placeOf('users', store) };
  for (const { directory } of Object.values(places)) held.use(await lockForMending(directory));
  reporter.progress('loading the metadata');
  const backup = wanted.backup === undefined ? undefined : await readBackup(wanted.backup);
  const state = await choose(options, { name: 'state', place: places.state, backup, held });
  const users = await choose(options, { name: 'users', place: places.users, backup, held });
  const rows = rowsOf(state.level);
  // A backup doesn't contain its own record, which keeps its content in case that it is needed once more.
  if (backup !== undefined) await state.level.batch((await recordOf(rows, backup)).map(toLevelOperation));

  const list = join(config.base_path, 'unreadable.s3d-recovering');
  await rm(list, { force: true });
  held.defer(() => rm(list, { force: true }));
  const checked = await checkObjects(options, { config, rows, list, backup });
  const origins = [state, users].flatMap(({ replacement }) => replacement?.origin ?? []);
  const isRestore = backup !== undefined || typeof wanted.moment?.to === 'number';
  const followUp = origins.some(({ loss }) => loss !== undefined)
    ? await followUpOf(rows, { released: [], wanted })
    : undefined;
  await state.replacement?.draft.apply((followUp?.operations ?? []).map(toLevelOperation));
  const plan: FolderPlan = {
    ...checked,
    lines: [state, users].map(
      ({ directory, replacement }) => replacement?.origin.line ?? `${directory} is intact.`,
    ),
    warnings: [
      ...(isRestore
        ? ['all changes since then are undone, also those of users and keys']
        : origins.flatMap(({ loss }) => loss ?? [])),
      ...checked.warnings,
      ...(followUp?.warnings ?? []),
    ],
    steps: followUp?.steps ?? [],
    source: origins[0]?.source ?? 'state',
    timeMs: origins[0]?.timeMs,
  };
  if (!(await options.confirm('Recover the store?', plan))) return undefined;

  const setAside: string[] = [];
  for (const { replacement } of [state, users])
    if (replacement !== undefined) setAside.push(await replacement.draft.install(replacement.origin.loss));
  const file = plan.counts.unreadable === 0 ? null : join(config.base_path, `unreadable-${Date.now()}.jsonl`);
  if (file !== null) await rename(list, file);
  return { ...plan, setAside, file };
}

async function requireOwnStore({ base_path: basePath, cluster }: Config): Promise<void> {
  const own = ['fs', archiveName].map((name) => join(basePath, name)).find((path) => existsSync(path));
  if (own === undefined)
    throw new UsageError(`${basePath} has no store; mount its disk, or give another -config`, {
      kind: 'not_found',
    });
  if (!existsSync(cluster.secret_file))
    throw new UsageError(`${cluster.secret_file} is missing; put back your copy of it`, {
      kind: 'not_found',
    });
  const { uid } = await stat(own);
  if (process.getuid?.() === 0 && uid !== 0) {
    throw new UsageError(
      `${basePath} belongs to user ${uid}, who couldn't use the files that root writes; run this as the user of s3d`,
      { kind: 'refused' },
    );
  }
}

function rowsOf(level: LevelStore): Rows {
  return {
    get: (table, key) => getRow(level, table, key),
    scan: (request) => scanLevel(level, tablePrefix(request.table), request),
  };
}

/** Passes on the warnings. The plan and the result say the rest. */
function loggerOf({ warn }: Reporter): Logger {
  const ignore = (): void => undefined;
  return {
    debug: ignore,
    info: ignore,
    warn: (fields, message) => warn(`${message} ${JSON.stringify(fields)}`),
    error: ignore,
  };
}
