import { given } from '../../base/given.ts';
import type { Logger } from '../../base/logger.ts';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { TablesMemory } from '../../s3db/tables/level_tables.ts';
import type { Owner } from '../backend.ts';
import type { EngineContext } from '../engine/context.ts';
import { openEngineAndContext, type Engine, type EngineOptions } from '../engine/engine.ts';
import type { ConfiguredBucket } from '../engine/buckets/buckets.ts';
import type { LifecycleOptions } from '../engine/background/lifecycle_worker.ts';
import type { GlobalState } from '../global_state.ts';
import { Lineage } from '../lineage.ts';
import { LocalState } from './local_state.ts';
import type { DiskObserver } from '../../base/files/disk_observer.ts';
import type { Disk } from '../../base/files/free_space.ts';
import { DiskSpace } from './disk_space.ts';
import { FileDataStore } from './file_data_store.ts';
import { FileAudit } from './file_audit.ts';
import { metadataReclaim } from './metadata_reclaim.ts';
import { ServedBuckets } from './served_buckets.ts';
import { ServedDirectory } from './served_directory/served_directory.ts';

const defaultGcDelayMs = 60_000;

export interface FilesystemBackendOptions extends Pick<
  EngineOptions,
  'compression' | 'cache' | 'verifyObjects' | 'readGcDelayMs' | 'remotes'
> {
  /** Directory for all data of the backend: `state/` (LevelDB) and `fs/` (content). */
  readonly basePath: string;
  /** Directory for `state/`, if the metadata should be on another disk than the content. Default: `basePath`. */
  readonly metadataPath?: string;
  /** Sizes of the metadata's caches. */
  readonly metadataMemory?: TablesMemory;
  /** Objects up to this size are stored in the metadata instead of files. Default: 0. */
  readonly inlineBytes?: number;
  /** Returns the maximum size of a new object. Absent or 0: only the limits of S3 apply. */
  readonly maxObjectBytes?: () => number;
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

/** Bucket from `[[buckets]]` in the configuration. */
export interface FilesystemBucket extends ConfiguredBucket {
  readonly name: string;
  readonly owner: Owner;
  readonly public: boolean;
  /** Existing directory that is served as the bucket. */
  readonly pathname?: string;
}

/**
 * Opens the engine on LevelDB and files, for a single process on one host. Buckets with a `pathname` are served from
 * their directories. `basePath` is locked against other processes.
 */
export async function openFilesystemBackend(options: FilesystemBackendOptions): Promise<Engine> {
  return (await openAuditedBackend(options)).engine;
}

/** Opens the filesystem backend, together with what operators need: the audit of the content files, and warnings. */
export async function openAuditedBackend(
  options: FilesystemBackendOptions & Pick<EngineOptions, 'onJob'> & { readonly disk?: DiskObserver },
  ports: { readonly measureDisk?: (directory: string) => Promise<Disk> } = {},
): Promise<{
  readonly engine: Engine;
  readonly audit: Pick<FileAudit, 'approve' | 'resume'>;
  /** Metadata of the backend. The engine owns it and closes it. */
  readonly state: GlobalState;
  /** Returns the buckets whose directories are missing, and whether the disk is full, one per line. */
  readonly warnings: () => Promise<readonly string[]>;
  /** Free space of the disk with the content. */
  readonly space: Pick<DiskSpace, 'refusals'>;
  /** Returns the errors of the disk because of which writes are refused, one per line. */
  readonly failures: () => readonly string[];
}> {
  const { metadataPath = options.basePath } = options;
  const state = await LocalState.open(join(metadataPath, 'state'), {
    logger: options.logger,
    ...given({ memory: options.metadataMemory }),
  });
  const closing: (() => Promise<void>)[] = [() => state.close()];
  try {
    const directory = join(options.basePath, 'fs');
    const measuring = { logger: options.logger, ...given({ measure: ports.measureDisk }) };
    const metadata =
      metadataPath === options.basePath
        ? undefined
        : new DiskSpace({ ...measuring, directory: metadataPath });
    const space = new DiskSpace({ ...measuring, directory, metadata });
    const data = await FileDataStore.open(directory, { space, ...given({ disk: options.disk, inlineBytes: options.inlineBytes }) });
    const { logger, clock = Date.now } = options;
    const lineage = new Lineage({ state, clock: { nowMs: clock }, randomBytes, logger });
    const audit = new FileAudit({ state, data, lineage, logger, clock });
    await audit.prepare();
    let isOpen = false;
    const { engine, context } = await openEngineAndContext({
      type: 'filesystem',
      state,
      data: audit.guarding(data),
      region: options.region,
      logger: options.logger,
      gcDelayMs: options.gcDelayMs ?? defaultGcDelayMs,
      ...given({ garbageIntervalMs: options.garbageIntervalMs, maxObjectBytes: options.maxObjectBytes }),
      ...given({ readGcDelayMs: options.readGcDelayMs, remotes: options.remotes }),
      isSpaceScarce: (kind) => (kind === 'content' ? space : (metadata ?? space)).isScarce(),
      // The start must work on a full disk, also if the config has new buckets.
      requireMetadataRoom: async () => (isOpen ? (metadata ?? space).requireMetadataRoom() : undefined),
      buckets: options.buckets ?? [],
      storageClasses: options.storageClasses ?? [],
      ...given({ encryption: options.encryption, compression: compressionOf(options) }),
      ...given({ cache: options.cache, verifyObjects: options.verifyObjects }),
      onJob: options.onJob,
      observers: options.observers ?? [],
      workers: [
        ...(options.workers ?? []),
        () => metadataReclaim(state, { disk: metadata ?? space, isOwnDisk: metadata !== undefined, logger }),
      ],
      ...given({ clock: options.clock, lifecycle: options.lifecycle }),
    });
    closing[0] = () => engine.close();
    const trees = await openTrees(context, options.buckets ?? []);
    options.onJob?.(audit.job);
    audit.start();
    isOpen = true;
    return {
      engine: trees.size === 0 ? engine : new ServedBuckets(engine, context, trees),
      audit,
      state,
      warnings: async () => [
        ...(await space.warnings()),
        ...[...trees.values()].flatMap(({ warning }) => warning ?? []),
      ],
      space,
      failures: () =>
        [state.failure, data.status.failure]
          .filter((failure) => failure !== undefined)
          .map((failure) => `the disk failed, restart s3d once it works again: ${failure.message}`),
    };
  } catch (error) {
    for (const close of closing) await close();
    throw error;
  }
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
