import { existsSync } from 'node:fs';
import { appendFile, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { Draft, finishReplacement, lockForMending } from '../../../backend/filesystem/archive/draft.ts';
import type { ArchivedPlace } from '../../../backend/filesystem/archive/mend.ts';
import type { LocalDatabases } from '../../../backend/filesystem/backup.ts';
import {
  archiveName,
  openStoppedMetadata,
  placeOf,
  type MetadataPlace,
} from '../../../backend/filesystem/metadata.ts';
import { auditHaltedKey } from '../../../backend/state/lineage.ts';
import { ownText } from '../../../base/files/text_file.ts';
import { isLevelFull, LevelStore } from '../../../base/level/level_store.ts';
import { DirectoryLockedError } from '../../../base/level/lock_holder.ts';
import type { Logger } from '../../../base/logger.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import { getRow, tablePrefix, toLevelOperation } from '../../../s3db/tables/level_tables.ts';
import { scanLevel } from '../../../s3db/tables/scan.ts';
import { loadClusterSecret } from '../../../server/certificates/cluster_secret.ts';
import type { Config } from '../../../server/config/config.ts';
import { UsageError } from '../../../server/errors.ts';
import { readBackup, recordOf, type CheckedBackup } from '../../database/backup.ts';
import type { Reporter } from '../../reporter.ts';
import type { Rows, Unreadable } from '../check_content.ts';
import { describeCheck, maxShown, openKeyring, warningsOfKeys } from '../draft.ts';
import { followUpOf, isMigrating } from '../follow_up.ts';
import { refuseUnlessLost } from '../host.ts';
import { OptionError, type RecoverOptions } from '../options.ts';
import { checkFiles, type FileCounts } from './check_files.ts';
import { draftBackup, draftMoment, draftNewest, openIfIntact, type Origin } from './drafts.ts';

/** What a recovery of the filesystem backend has found. */
export interface FolderPlan {
  /** Says where the metadata comes from. */
  readonly lines: readonly string[];
  /** The result of the check. The lines have names that clients have chosen. */
  readonly checked: readonly string[];
  readonly warnings: readonly string[];
  /** What to do once s3d runs. */
  readonly steps: readonly string[];
  /** `state`: no database is replaced. */
  readonly source: Origin['source'] | 'state';
  readonly timeMs: number | undefined;
  readonly content: 'whole' | 'unchecked' | 'unreadable';
  readonly counts: FileCounts;
  /** The first of the versions that can't be read. */
  readonly unreadable: readonly Unreadable[];
}

export interface RecoveredFolder extends FolderPlan {
  /** Folders with the files of the replaced databases. */
  readonly setAside: readonly string[];
  /** List of the versions that can't be read. */
  readonly file: string | null;
  /** Why deletion is halted, if it is. */
  readonly halted: string | undefined;
}

interface FolderRecovery extends Pick<RecoverOptions, 'wanted' | 'readsShards' | 'workFolder' | 'reporter'> {
  /** Unless this resolves with true, no database is replaced. */
  readonly confirm: (question: string, plan: FolderPlan) => Promise<boolean>;
}

/** One of the two databases: as it is, or with the draft that is to replace it. */
interface Chosen {
  readonly directory: string;
  readonly level: LevelStore;
  readonly replacement?: { readonly draft: Draft; readonly origin: Origin };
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
  const checked = await check(options, { config, rows, list, backup });
  const origins = [state, users].flatMap(({ replacement }) => replacement?.origin ?? []);
  const isRestore = backup !== undefined || typeof wanted.moment?.to === 'number';
  const followUp = origins.some(({ loss }) => loss !== undefined) ? await followUpOf(rows, []) : undefined;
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

async function choose(
  { wanted, workFolder }: FolderRecovery,
  of: {
    readonly name: keyof LocalDatabases;
    readonly place: ArchivedPlace;
    readonly backup: CheckedBackup | undefined;
    readonly held: AsyncDisposableStack;
  },
): Promise<Chosen> {
  const { name, place, backup, held } = of;
  const { directory } = place;
  await finishReplacement(directory);
  let draft: Draft | undefined;
  held.defer(async () => draft?.[Symbol.asyncDispose]());
  const newDraft = async (): Promise<Draft> => {
    await draft?.[Symbol.asyncDispose]();
    return (draft = await Draft.create(directory));
  };
  const { to = 'latest', chain } = wanted.moment ?? {};
  let origin: Origin;
  if (backup !== undefined && wanted.backup !== undefined) {
    origin = await draftBackup(await newDraft(), { place, name, file: wanted.backup, backup });
  } else if (to !== 'latest') {
    // The two archives count their chains apart.
    origin = await draftMoment(await newDraft(), {
      place,
      toMs: to,
      chain: name === 'state' ? chain : undefined,
    });
  } else {
    const found = await openIfIntact(place);
    if (found instanceof LevelStore) return { directory, level: held.adopt(found, (level) => level.close()) };
    origin = await draftNewest(place, { fault: found, newDraft, workFolder });
  }
  if (draft === undefined) throw new Error('each origin has filled a draft');
  await draft.flush();
  return { directory, level: draft.level, replacement: { draft, origin } };
}

/** Checks the objects of a state, and appends those that can't be read to the file `list`. */
async function check(
  { readsShards, reporter }: FolderRecovery,
  of: {
    readonly config: Config;
    readonly rows: Rows;
    readonly list: string;
    readonly backup: CheckedBackup | undefined;
  },
): Promise<Pick<FolderPlan, 'checked' | 'warnings' | 'content' | 'counts' | 'unreadable'>> {
  const { config, rows, list, backup } = of;
  const { secret, clusterId } = await loadClusterSecret(config.cluster.secret_file);
  const { keyring, warnings } = await openKeyring({ config, secret });
  warnings.push(...(await warningsOfKeys(rows, keyring)));
  const unreadable: Unreadable[] = [];
  reporter.progress('checking the objects');
  const counts = await checkFiles(rows, {
    directory: join(config.base_path, 'fs'),
    keyring,
    readsAll: readsShards,
    onUnreadable: async (versions) => {
      unreadable.push(...versions.slice(0, maxShown - unreadable.length));
      await appendFile(list, versions.map((one) => `${JSON.stringify(one)}\n`).join(''), { mode: 0o600 });
    },
  });
  if (backup !== undefined && backup.cluster !== clusterId && counts.found === 0) {
    throw new UsageError(
      `this is a backup of another store, and none of its files is here; if ${config.cluster.secret_file} was lost, put back your copy of it`,
      { kind: 'refused' },
    );
  }
  const hasUnchecked = counts.remote > 0 || (await isMigrating(rows));
  return {
    counts,
    unreadable,
    warnings,
    content: counts.unreadable > 0 ? 'unreadable' : hasUnchecked ? 'unchecked' : 'whole',
    checked: describeCheck(counts, { shown: unreadable, hasUnchecked, parts: 'files' }),
  };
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
