import { birthIds, directoryIds } from '../../base/files/directory_ids.ts';
import { given } from '../../base/given.ts';
import type { Logger } from '../../base/logger.ts';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { TablesMemory } from '../../s3db/tables/level_tables.ts';
import { RowChanges } from '../../s3db/tables/row_changes.ts';
import type { EngineContext } from '../engine/context.ts';
import { openEngine, openEngineAndContext, type Engine, type EngineOptions } from '../engine/engine.ts';
import type { ConfiguredBucket } from '../engine/buckets/buckets.ts';
import type { LifecycleOptions } from '../engine/lifecycle/lifecycle_worker.ts';
import type { GlobalState } from '../state/global_state.ts';
import { Lineage } from '../state/lineage.ts';
import type { LocalState, LocalStateOptions } from './local_state.ts';
import { openMetadata, type MetadataPlace } from './metadata.ts';
import { removeUnreadableMark } from './open_lineage_file.ts';
import type { DiskObserver } from '../../base/files/disk_observer.ts';
import type { Disk } from '../../base/files/free_space.ts';
import { damageIn, RecoveryNeededError } from './archive/damage.ts';
import { DiskSpace } from './disk_space.ts';
import type { ContentDirectory } from './content_directory.ts';
import { DiskStatus } from './disk_status.ts';
import { ContentFiles, FileDataStore } from './file_data_store.ts';
import { FileAudit } from './file_audit.ts';
import { metadataReclaim } from './metadata_reclaim.ts';
import { ServedBuckets } from './served_buckets.ts';
import { ServedDirectory } from './served_directory/served_directory.ts';
import { dialects } from '../../base/dialect/dialect.ts';
import { readDialect } from '../state/dialect_row.ts';

const defaultGcDelayMs = 60_000;

export interface FilesystemBackendOptions extends Pick<
  EngineOptions,
  'compression' | 'cache' | 'verifyObjects' | 'readGcDelayMs' | 'remotes'
> {
  /** Directory for all data of the backend: `state/` (LevelDB), `archive.s3d/` (its archive) and `fs/` (content). */
  readonly basePath: string;
  /** Directory for `state/`, if the metadata should be on another disk than the content. Default: `basePath`. */
  readonly metadataPath?: string;
  /** Sizes of the metadata's caches. */
  readonly metadataMemory?: TablesMemory;
  /** Objects up to this size are stored in the metadata instead of files. Default: 0. */
  readonly inlineBytes?: number;
  /** Most bytes in one read or write of a content file, a multiple of 4 KiB. Default: 1 MiB. */
  readonly runBytes?: number | undefined;
  /** Returns the maximum size of a new object. Absent or 0: only the limits of S3 apply. */
  readonly maxObjectBytes?: () => number;
  /** Default: the dialect that the store has. */
  readonly dialect?: EngineOptions['dialect'];
  /** Interval between two garbage collections. Default: a tenth of `gcDelayMs`, from 5 s to a minute. */
  readonly garbageIntervalMs?: number;
  /** Region of the buckets that are created at the start. */
  readonly region: string;
  readonly logger: Logger;
  /** Buckets that are created at the start if they don't exist. */
  readonly buckets?: readonly FilesystemBucket[];
  /**
   * Time for which the content of deleted and replaced objects is kept. Default: a minute. A GET that takes longer can
   * be cut off if its object is replaced in the meantime.
   */
  readonly gcDelayMs?: number;
  /** Encryption settings. Absent: nothing is encrypted, and a store with encrypted content can't be opened. */
  readonly encryption?: EngineOptions['encryption'];
  /** Short form of `compression`: zstd for all content, at this level from 1 to 22. */
  readonly compressionLevel?: number;
  /** Returns milliseconds since 1970. Default: `Date.now`. */
  readonly clock?: () => number;
  readonly lifecycle?: LifecycleOptions;
  /** Storage classes that objects can have besides STANDARD. All files are stored in the same way. */
  readonly storageClasses?: readonly string[];
  /**
   * Functions that create observers of object changes. See `EngineOptions`. Changes in buckets with a `pathname` are
   * not observed.
   */
  readonly observers?: EngineOptions['observers'];
  readonly workers?: EngineOptions['workers'];
}

/** Options of the backend in a server. */
export interface ServerOptions
  extends
    FilesystemBackendOptions,
    Pick<MetadataPlace, 'recoverCommand'>,
    Pick<EngineOptions, 'onJob' | 'hasOtherGateways' | 'keepForBackupBytes'>,
    Pick<LocalStateOptions, 'takesAnyKey' | 'sleep'> {
  readonly disk?: DiskObserver;
  /** Whether the database `users/` is opened too. The caller closes it. Default: false. */
  readonly hasUsers?: boolean;
  /** How far back the archive of the metadata reaches. Default: `gcDelayMs`. */
  readonly archiveWindowMs?: number | undefined;
  /** Called before anything is written to the metadata. */
  readonly onState?: (state: GlobalState) => Promise<void>;
}

/** The state that the engines of one process share, in a form that can be sent to another thread. */
export interface SharedFiles {
  readonly directory: ContentDirectory;
  /** Memory of the `DiskStatus`. */
  readonly status: SharedArrayBuffer;
  /** Memory of the metadata's `RowChanges`. */
  readonly rowChanges: SharedArrayBuffer;
}

/** Bucket from `[[buckets]]` in the configuration. Its `pathname` must be an existing directory. */
export type FilesystemBucket = ConfiguredBucket;

/**
 * Opens the engine on LevelDB and files, for a single process on one host. Buckets with a `pathname` are served from
 * their directories. `basePath` is locked against other processes.
 */
export async function openFilesystemBackend(options: FilesystemBackendOptions): Promise<Engine> {
  // The observers and workers of a program that uses the library keep rows of their own, which it can't declare.
  const takesAnyKey = options.observers !== undefined || options.workers !== undefined;
  return (await openAuditedBackend({ ...options, takesAnyKey })).engine;
}

/** Opens the filesystem backend, together with what operators need: the audit of the content files, and warnings. */
export async function openAuditedBackend(
  options: ServerOptions,
  ports: { readonly measureDisk?: (directory: string) => Promise<Disk> } = {},
): Promise<{
  readonly engine: Engine;
  readonly context: EngineContext;
  readonly audit: Pick<FileAudit, 'approve' | 'resume'>;
  /** Metadata of the backend. The engine owns it and closes it. */
  readonly state: LocalState;
  readonly users: LocalState | undefined;
  readonly files: SharedFiles;
  /** Returns the buckets whose directories are missing, and whether the disk is full or the archive has yielded, one per line. */
  readonly warnings: () => Promise<readonly string[]>;
  /** Free space of the disk with the content. */
  readonly space: Pick<DiskSpace, 'refusals'>;
  /** Returns the errors of the disk because of which writes are refused, one per line. */
  readonly failures: () => readonly string[];
}> {
  const { inlineBytes = 0 } = options;
  const rowChanges = new RowChanges();
  const { state, users } = await openMetadata({
    ...options,
    hasUsers: options.hasUsers ?? false,
    state: { rowChanges, ...given({ memory: options.metadataMemory, takesAnyKey: options.takesAnyKey }) },
    archive: { windowMs: options.archiveWindowMs ?? options.gcDelayMs },
  });
  const databases = users === undefined ? [state] : [state, users];
  const closing = databases.map((database) => () => database.close());
  try {
    await options.onState?.(state);
    const stored = dialects[(await readDialect(state)).name];
    const disks = watchDisks(options, { status: new DiskStatus(), ...given({ measure: ports.measureDisk }) });
    const { space, metadata, status } = disks;
    // The archive lies beside the content, so it tells the right metadata as well as the mark does.
    if (state.archive?.wasConfirmed === true) await removeUnreadableMark(join(options.basePath, 'fs'));
    const data = await FileDataStore.open(join(options.basePath, 'fs'), { ...options, space, status });
    for (const { archive } of databases) await archive?.noteRun(data.directory.run);
    const { logger, clock = Date.now } = options;
    const lineage = new Lineage({ state, clock: { nowMs: clock }, randomBytes, logger });
    const audit = new FileAudit({ state, data, lineage, logger, clock });
    await audit.prepare();
    let isOpen = false;
    const { engine, context } = await openEngineAndContext({
      ...engineOptions(options),
      dialect: options.dialect ?? (() => stored),
      state,
      rowChanges,
      data: audit.guarding(data),
      isSpaceScarce: (kind) => (kind === 'content' ? space : metadata).isScarce(),
      // The start must work on a full disk, also if the config has new buckets.
      requireMetadataRoom: async () => (isOpen ? metadata.requireMetadataRoom() : undefined),
      buckets: options.buckets ?? [],
      workers: [
        ...(options.workers ?? []),
        () =>
          metadataReclaim(state, {
            disk: metadata,
            mayFillDisk: metadata !== space || inlineBytes > 0,
            logger,
          }),
      ],
    });
    closing[0] = () => engine.close();
    const trees = await openTrees(context, options.buckets ?? []);
    options.onJob?.(audit.job);
    audit.start();
    isOpen = true;
    return {
      engine: trees.size === 0 ? engine : new ServedBuckets(engine, context, trees),
      context,
      audit,
      state,
      users,
      files: { directory: data.directory, status: status.memory, rowChanges: rowChanges.memory },
      warnings: async () => [
        ...(await space.warnings()),
        ...databases.flatMap(({ archive }) => archive?.warning ?? []),
        ...[...trees.values()].flatMap(({ warning }) => warning ?? []),
      ],
      space,
      failures: () =>
        [state.failure, users?.failure, status.failure]
          .filter((failure) => failure !== undefined)
          .map(describeFailure),
    };
  } catch (error) {
    for (const close of closing) await close();
    throw error;
  }
}

/**
 * Opens an engine in another thread than the one that has opened the backend, which must have `hasOtherGateways`. It
 * reads and writes content files itself, and runs no background jobs. The audit needs no word of its writes, because it
 * looks only at the files of earlier starts.
 */
export function openThreadEngine(
  options: Omit<ServerOptions, 'buckets'>,
  { state, files }: { readonly state: GlobalState; readonly files: SharedFiles },
): Promise<Engine> {
  const { space, metadata, status } = watchDisks(options, { status: new DiskStatus(files.status) });
  return openEngine({
    ...engineOptions(options),
    state,
    rowChanges: new RowChanges(files.rowChanges),
    data: new ContentFiles(files.directory, { ...options, space, status }),
    requireMetadataRoom: () => metadata.requireMetadataRoom(),
    hasOtherGateways: true,
    runsBackgroundJobs: false,
  });
}

function describeFailure(failure: Error): string {
  if (failure instanceof RecoveryNeededError) return failure.message;
  if (damageIn(failure) !== undefined)
    return `the metadata is damaged; restart s3d, which mends it: ${failure.message}`;
  return `the disk failed, restart s3d once it works again: ${failure.message}`;
}

/** Returns the free space for content and for metadata, which is one object if they have one directory. */
function watchDisks(
  { basePath, metadataPath = basePath, logger }: FilesystemBackendOptions,
  ports: { readonly status: DiskStatus; readonly measure?: (directory: string) => Promise<Disk> },
): { readonly space: DiskSpace; readonly metadata: DiskSpace; readonly status: DiskStatus } {
  const metadata =
    metadataPath === basePath ? undefined : new DiskSpace({ ...ports, logger, directory: metadataPath });
  const space = new DiskSpace({ ...ports, logger, directory: join(basePath, 'fs'), metadata });
  return { space, metadata: metadata ?? space, status: ports.status };
}

/** Returns the options that the engines of all threads have in common. */
function engineOptions(options: ServerOptions): Omit<EngineOptions, 'state' | 'data'> {
  const idsOf = birthIds();
  return {
    type: 'filesystem',
    place: () => idsOf({ files: join(options.basePath, 'fs') }),
    directoryIds: directoryIds([join(options.basePath, 'fs')]),
    region: options.region,
    logger: options.logger,
    gcDelayMs: options.gcDelayMs ?? defaultGcDelayMs,
    dialect: options.dialect,
    ...given({ garbageIntervalMs: options.garbageIntervalMs, maxObjectBytes: options.maxObjectBytes }),
    ...given({ keepForBackupBytes: options.keepForBackupBytes }),
    ...given({ readGcDelayMs: options.readGcDelayMs, remotes: options.remotes }),
    ...given({ storageClasses: options.storageClasses, hasOtherGateways: options.hasOtherGateways }),
    ...given({ encryption: options.encryption, compression: compressionOf(options) }),
    ...given({ cache: options.cache, verifyObjects: options.verifyObjects }),
    ...given({ onJob: options.onJob, observers: options.observers, workers: options.workers }),
    ...given({ clock: options.clock, lifecycle: options.lifecycle }),
  };
}

function compressionOf(options: FilesystemBackendOptions): EngineOptions['compression'] {
  const { compression, compressionLevel: level } = options;
  return level === undefined ? compression : { algorithm: 'zstd', level };
}

async function openTrees(
  context: EngineContext,
  buckets: readonly FilesystemBucket[],
): Promise<ReadonlyMap<string, ServedDirectory>> {
  const trees = new Map<string, ServedDirectory>();
  try {
    for (const { name, pathname } of buckets) {
      if (pathname !== undefined) trees.set(name, await ServedDirectory.open(context, { name, pathname }));
    }
    return trees;
  } catch (error) {
    for (const tree of trees.values()) await tree.close();
    throw error;
  }
}
