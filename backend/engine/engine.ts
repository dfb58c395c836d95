import { dialects } from '../../base/dialect/dialect.ts';
import { LRUCache } from 'lru-cache';
import type { Job } from '../../base/async/job.ts';
import { given } from '../../base/given.ts';
import type { Logger } from '../../base/logger.ts';
import { randomBytes } from '../../base/bytes/random_bytes.ts';
import { setTimeout as delay } from 'node:timers/promises';
import type { LockApi } from '../../s3db/locks/lock_api.ts';
import { LockService } from '../../s3db/locks/lock_service.ts';
import type * as api from '../backend.ts';
import { systemClock } from '../../base/time/clock.ts';
import { ObjectCache } from '../content/cache/object_cache.ts';
import { cacheDefaults, type CacheOptions } from '../content/cache/options.ts';
import { loadCodecs } from '../content/compression/codecs.ts';
import type { CompressionOptions } from '../content/compression/rules.ts';
import { Checksums } from '../content/checksums/checksums.ts';
import type { DataStore } from '../data_store.ts';
import type { KeyUse } from '../content/encryption/key_register.ts';
import { type KeySources, openKeys } from '../content/encryption/open_keys.ts';
import { placeInVault, type VaultState } from '../content/encryption/vault_keys.ts';
import { StartCheck } from '../content/encryption/start_check.ts';
import { Vault } from '../content/frames/vault.ts';
import type { GlobalState } from '../state/global_state.ts';
import { abortMultipartUpload } from './uploads/abort_upload.ts';
import {
  createBucket,
  deleteBucket,
  endPublicAccess,
  ensureBucket,
  listBuckets,
  type ConfiguredBucket,
} from './buckets/buckets.ts';
import { kmsKeyName } from './content/protection.ts';
import { headShownBucket, updateShownSettings } from './buckets/shown_settings.ts';
import { completeMultipartUpload } from './uploads/complete_upload.ts';
import { contentControl, type ContentControl } from './content/content_control.ts';
import { RunningReads } from './content/running_reads.ts';
import { SharedReads } from './content/shared_reads.ts';
import { ContentRowCache } from './rows/content_row_cache.ts';
import type { RetainedBackups } from '../state/backup_rows.ts';
import type { ReplicationReports } from '../replication_configuration.ts';
import { hasFormat, refuse, type EngineContext } from './context.ts';
import { holdTexts, Place, type DiskIds } from './place.ts';
import type { OtherSite } from './other_site.ts';
import { copyObject } from './objects/copy_object.ts';
import { createMultipartUpload } from './uploads/create_upload.ts';
import { deleteObject, deleteObjects } from './objects/delete_object.ts';
import { GarbageWorker } from './garbage/garbage.ts';
import type { IsSpaceScarce } from './garbage/scarce_space.ts';
import { getObject, headObject } from './objects/get_object.ts';
import { LifecycleRules } from '../lifecycle/rules.ts';
import { LifecycleWorker, type LifecycleOptions } from './lifecycle/lifecycle_worker.ts';
import type { MigrationSource } from './migration_source.ts';
import { LockClock } from './lock_clock.ts';
import { KeyRotation, type RotationProgress } from './key_rotation/key_rotation.ts';
import { listObjects } from './objects/list_objects.ts';
import { listParts } from './uploads/list_parts.ts';
import { listMultipartUploads } from './uploads/list_uploads.ts';
import { listObjectVersions } from './objects/list_versions.ts';
import type { ChangeObserver, EventReporter } from '../object_changes.ts';
import { noRemotes, type Remotes } from '../remotes/remote.ts';
import { putObject } from './objects/put_object.ts';
import { Inspector } from './inspector.ts';
import { translateErrors } from './translate_errors.ts';
import { updateObject } from './objects/update_object.ts';
import { updateObjectAcl } from './objects/update_object_acl.ts';
import { uploadPart, uploadPartCopy } from './uploads/upload_part.ts';
import { TierChecker } from './tiers/tier_checker.ts';
import { TierWorker } from './tiers/tier_worker.ts';
import { Mover } from './tiers/mover.ts';
import { Tiers } from './tiers/tiers.ts';
import { versionCache, type VersionCache } from './versions/version_cache.ts';
import type { RowChanges } from '../../s3db/tables/row_changes.ts';
import { watchObserver } from './watches/rows.ts';
import { Watches } from './watches/watches.ts';
import type { ChangeFeed } from '../change_feed.ts';
import { stageContent } from './objects/stage_content.ts';
import { dayMs } from './lifecycle/lifecycle_round.ts';
import { ReferenceAudit } from './garbage/reference_audit.ts';
import { renameObject } from './objects/rename_object.ts';
import { Undo } from './undo/undo.ts';
import { UndoWorker } from './undo/undo_worker.ts';
import { whileActive } from './uploads/upload_activity.ts';

const settingTextsBytes = 16 * 1024 ** 2;
const defaultGarbageLeaseMs = 30_000;
const defaultRotationDelayMs = 10 * 60_000;

export interface EngineOptions {
  readonly type: api.Backend['type'];
  readonly state: GlobalState;
  /** Counters of the changes to `state`, with which GET and HEAD cache its rows. Absent: they don't. */
  readonly rowChanges?: RowChanges | undefined;
  readonly data: DataStore;
  /** Opens the remotes that the metadata names. Absent: there are none. */
  readonly remotes?: (state: GlobalState) => Remotes;
  /** See `EngineContext`. Absent: this is the store's only process. */
  readonly requireFormat?: EngineContext['requireFormat'];
  /** See `EngineContext`. */
  readonly directoryIds?: EngineContext['directoryIds'];
  /** Returns the IDs of the store's disks. Absent: a paired site isn't told from its copies. */
  readonly place?: (() => Promise<DiskIds>) | undefined;
  readonly region: string;
  readonly logger: Logger;
  /**
   * Minimum time between the deletion of content and the removal of its bytes. With other gateways, at least 10 s apply.
   * Content also stays while it is read.
   */
  readonly gcDelayMs: number;
  /**
   * Reads a delay that can change while the engine runs. It takes the place of `gcDelayMs`, and is read before each
   * garbage collection, so that none uses an outdated value.
   */
  readonly readGcDelayMs?: (state: GlobalState) => Promise<number>;
  /**
   * Returns the maximum number of bytes of deleted content that are kept because the last metadata backup still
   * references them. Absent: nothing is kept for backups.
   */
  readonly keepForBackupBytes?: () => Promise<number>;
  /** The old copies of recoded objects are kept for all of these backups. Absent: only for the last backup. */
  readonly retainedBackups?: RetainedBackups;
  /** Returns the maximum size of a new object. Absent or 0: only the limits of S3 apply. */
  readonly maxObjectBytes?: () => number;
  /** Returns the store's dialect. Default: `aws`. */
  readonly dialect?: EngineContext['dialect'] | undefined;
  /** Buckets from the configuration. Missing ones are created before the engine serves requests. */
  readonly buckets?: readonly ConfiguredBucket[];
  /**
   * Encryption keys and settings. Without keys, SSE-S3 and SSE-KMS are refused and nothing is encrypted at rest. A
   * store whose content needs keys can't be opened without them.
   */
  readonly encryption?: EncryptionOptions;
  /** Compression of new content. Absent: none. */
  readonly compression?: CompressionOptions;
  readonly cache?: CacheOptions;
  /** Whether a read of a whole object or part verifies the checksum of its upload. Default: false. */
  readonly verifyObjects?: boolean;
  /** Returns milliseconds since 1970. */
  readonly clock?: () => number;
  /** Returns milliseconds of a monotonic clock, which nobody can set. Default: the clock of the process. */
  readonly monotonicClock?: () => number;
  readonly randomBytes?: (length: number) => Uint8Array;
  /**
   * While free space is scarce, deleted content is freed before `gcDelayMs` has passed: the oldest first, and none that a
   * running read or the last backup needs. Absent: never.
   */
  readonly isSpaceScarce?: IsSpaceScarce;
  /** Rejects with UnavailableError if the metadata must not grow. Absent: the state refuses such batches itself. */
  readonly requireMetadataRoom?: () => Promise<void>;
  /** Name of this process in the rows of leases. Default: `gateway`. */
  readonly holder?: string;
  /** Time after which other gateways take over from a garbage collector that no longer answers. */
  readonly garbageLeaseMs?: number;
  /**
   * Interval between two garbage collections. Default: a tenth of `gcDelayMs`, but at least 5 s and at most a minute.
   */
  readonly garbageIntervalMs?: number;
  /**
   * Whether this engine collects garbage, executes lifecycle rules, rotates keys and runs `workers`. Default true. False is
   * for an engine beside another one in the same process.
   */
  readonly runsBackgroundJobs?: boolean;
  /** Whether other engines serve the same store. Default: only on the distributed backend. */
  readonly hasOtherGateways?: boolean;
  /** Called with each background job before it starts. */
  readonly onJob?: ((job: Job) => void) | undefined;
  /** Settings for the execution of lifecycle rules. */
  readonly lifecycle?: LifecycleOptions;
  /** Storage classes that new objects can use besides S3's usual ones. */
  readonly storageClasses?: readonly string[];
  /**
   * Functions that create observers. An observer is called for every change of an object, and the rows that it returns
   * are added to the batch of the change.
   */
  readonly observers?: readonly ((ports: EnginePorts) => ChangeObserver)[];
  /** Functions that create background workers. The workers are started with the engine and closed before its state. */
  readonly workers?: readonly ((context: EngineContext) => EngineWorker)[];
}

/** Parts of the engine that observers may use. */
export type EnginePorts = Pick<EngineContext, 'state' | 'logger' | 'clock' | 'randomBytes'>;

export interface EngineWorker {
  /** The work as operators see it. Absent if it is none of their concern. */
  readonly job?: Job;
  /** Without a worker that has this, the objects of migrating buckets are unavailable. */
  readonly migrationSource?: MigrationSource;
  readonly replication?: ReplicationReports;
  readonly otherSite?: OtherSite;
  readonly reportEvent?: EventReporter;
  start(): void;
  close(): Promise<void>;
}

export interface EncryptionOptions extends KeySources {
  /** Whether objects are also encrypted if nobody asked for it. */
  readonly atRest: boolean;
  /**
   * Whether keys are rotated automatically in the background. If false, only `rotateKeys` rotates them. Default: true.
   */
  readonly rotates?: boolean;
  /**
   * Time between the first use of a new key and the rotation of the old one. Every gateway must reload its keyring
   * within this time, because afterwards it can't encrypt with the old key any more. Default: ten minutes, or none
   * without other gateways.
   */
  readonly rotationDelayMs?: number;
  /**
   * Called if the keyring lacks a key that stored content needs and this was found after the engine was opened. The
   * process must then stop. On the filesystem backend, opening fails instead.
   */
  readonly onRefused?: (error: Error) => void;
}

/** Backend with additional methods for maintenance. */
export interface Engine extends api.Backend {
  /** Distributed locks in the store's metadata, for `holdLock`. They have nothing to do with S3's object lock. */
  readonly locks: LockApi;
  /** Figures and settings of the cache for hot objects and of the verification of reads. */
  readonly content: ContentControl;
  /** Tells how objects and uploads are stored. */
  readonly inspector: Inspector;
  /** Storage classes in remotes. */
  readonly tiers: Tiers;
  /** Brings back what was deleted or overwritten. */
  readonly undo: Undo;
  renameObject(request: api.RenameObjectRequest): Promise<void>;
  /** Checks the references of shared content. Resolves with false if another gateway is doing it. */
  auditReferences(): Promise<boolean>;
  /** Undefined if no worker replicates. */
  readonly replication: ReplicationReports | undefined;
  describeVersion(request: api.DescribeVersionRequest): Promise<string>;
  admitOtherSite(): Promise<void>;
  takesNotices(): Promise<boolean>;
  /** Changes that any gateway commits. */
  readonly changes: ChangeFeed;
  /** Undefined if no worker delivers events. */
  readonly reportEvent?: EventReporter | undefined;
  /** Removes all garbage that is due. Resolves with false if another gateway is doing it. */
  collectGarbage(): Promise<boolean>;
  /** Executes the lifecycle rules that are due. Resolves with false if another gateway is doing it. */
  runLifecycle(): Promise<boolean>;
  /**
   * Reads the keyring again. An invalid keyring changes nothing.
   * @throws KeyringError
   */
  reloadKeys(): Promise<void>;
  /** Returns the keys and the progress of key rotation. Undefined if no keys are configured. */
  encryptionStatus(): Promise<EncryptionStatus | undefined>;
  /**
   * Re-encrypts all data keys whose master key was replaced. This also runs automatically after the keyring has
   * changed. Resolves with whether all replaced master keys are retired.
   */
  rotateKeys(): Promise<boolean>;
  /**
   * Returns the known problems of the keyring, one line each, that keep this gateway from encrypting or decrypting some
   * content. Updated every minute.
   */
  keyProblems(): readonly string[];
}

export interface EncryptionStatus {
  /** ID of the master key for new content. */
  readonly active: string;
  /** Master keys that stored content needs. */
  readonly needed: readonly {
    readonly id: string;
    readonly fingerprint: string;
    readonly use: KeyUse;
    /** Name and version of the key in Vault, if it is there. */
    readonly vault?: { readonly key: string; readonly version: number };
  }[];
  readonly rotation?: RotationProgress;
  /** Whether the keys in Vault can be used. Absent if the key file names none. */
  readonly vault?: VaultState;
}

/** Opens the object engine. It owns `state` and `data`: `close()` closes both. */
export async function openEngine(options: EngineOptions): Promise<Engine> {
  return (await openEngineAndContext(options)).engine;
}

/** Opens the engine for a backend that extends it and needs its context too. */
export async function openEngineAndContext(
  options: EngineOptions,
): Promise<{ readonly engine: Engine; readonly context: EngineContext }> {
  if (options.compression !== undefined) await loadCodecs(options.compression);
  const { context, garbage, watches } = await openContext(options);
  const moving = {
    mover: new Mover(context, options.lifecycle, options),
    leaseMs: options.garbageLeaseMs ?? defaultGarbageLeaseMs,
  };
  const lifecycle = new LifecycleWorker(context, { ...options.lifecycle, ...moving });
  const tiers = new TierWorker(context, { ...moving, intervalMs: options.garbageIntervalMs });
  const tierChecker = new TierChecker(context, moving);
  const undoWorker = new UndoWorker(context, moving.leaseMs);
  const referenceAudit = new ReferenceAudit(context, moving.leaseMs);
  await checkKeys(context, options);
  for (const bucket of options.buckets ?? []) await ensureBucket(context, bucket);
  // Only the filesystem backend has buckets in its configuration. A cluster may have too many to read them at each start.
  if (options.type === 'filesystem' && options.runsBackgroundJobs !== false)
    await endPublicAccess(context, options.buckets ?? []);
  // Only configured keys are rotated to, reloaded and reported.
  const keys = options.encryption?.readKeyring === undefined ? undefined : context.protection.keys;
  const delayMs =
    options.encryption?.rotationDelayMs ?? (hasOtherGateways(options) ? defaultRotationDelayMs : 0);
  const rotation = keys === undefined ? undefined : new KeyRotation(context, keys, { delayMs });
  const rotating = rotation === undefined || options.encryption?.rotates === false ? [] : [rotation];
  const more = (options.workers ?? []).map((open) => open(context));
  for (const worker of more) context.migration.source ??= worker.migrationSource;
  const workers: EngineWorker[] = [
    garbage,
    lifecycle,
    tiers,
    tierChecker,
    undoWorker,
    referenceAudit,
    ...rotating,
    ...more,
  ];
  await context.cache.connect();
  for (const worker of options.runsBackgroundJobs === false ? [] : workers) {
    if (worker.job !== undefined) options.onJob?.(worker.job);
    worker.start();
  }
  // Also an engine without background jobs serves downloads, whose content another gateway's garbage worker must keep.
  const reads = hasOtherGateways(options) ? [new SharedReads(context)] : [];
  reads[0]?.start();
  const behind = {
    garbage,
    lifecycle,
    tiers,
    tierChecker,
    undoWorker,
    referenceAudit,
    rotation,
    watches,
    workers: [...workers, ...reads],
    versionCache: versionCache(options.state, options),
  };
  return { engine: new ObjectEngine(options.type, context, behind), context };
}

function hasOtherGateways(options: EngineOptions): boolean {
  return options.hasOtherGateways ?? options.type === 'distributed';
}

async function openContext(
  options: EngineOptions,
): Promise<{ context: EngineContext; garbage: GarbageWorker; watches: Watches }> {
  const random = options.randomBytes ?? randomBytes;
  const sleep: EngineContext['sleep'] = async (ms, signal) =>
    delay(ms, undefined, signal === undefined ? {} : { signal });
  const { encryption, state, logger, readGcDelayMs, monotonicClock = () => performance.now() } = options;
  const requireFormat = options.requireFormat ?? (() => Promise.resolve());
  const { keys, verify } = await openKeys(encryption ?? {}, {
    state,
    logger,
    randomBytes: random,
    requireFormat,
  });
  const ports = { state, logger, clock: options.clock ?? Date.now, randomBytes: random };
  const context: EngineContext = {
    state: options.state,
    data: options.data,
    remotes: options.remotes?.(state) ?? noRemotes,
    migration: {},
    pair: {},
    requireFormat,
    vault: new Vault({ data: options.data, keys, randomBytes: random }),
    protection: {
      keys,
      start: new StartCheck({ verify, logger, sleep }),
      atRest: encryption?.readKeyring !== undefined && encryption.atRest,
      plainBuckets: new Set(
        options.buckets?.filter(({ pathname }) => pathname !== undefined).map(({ name }) => name),
      ),
      compression: options.compression ?? { algorithm: 'none' },
    },
    checksums: await Checksums.load(options.logger),
    contents: new ContentRowCache(
      options.cache?.locationBytes ?? cacheDefaults.locationBytes,
      options.cache?.locationTtlMs,
      () => keys?.ring.vault?.cacheTtlMs,
    ),
    cache: new ObjectCache(options.cache ?? {}, { logger, clock: systemClock }),
    integrity: { verifyObjects: options.verifyObjects ?? false, mismatches: 0 },
    reads: new RunningReads(monotonicClock),
    settingTexts: new LRUCache<string, string>({
      maxSize: settingTextsBytes,
      sizeCalculation: (text, name) => 2 * (name.length + text.length),
    }),
    lockClock: new LockClock({
      wall: options.clock ?? Date.now,
      monotonic: monotonicClock,
      store: () => options.state.timeMs(),
    }),
    region: options.region,
    directoryIds: options.directoryIds,
    place: new Place(state, options.place),
    holder: options.holder ?? 'gateway',
    logger: options.logger,
    clock: options.clock ?? Date.now,
    monotonicMs: monotonicClock,
    randomBytes: random,
    sleep,
    requireMetadataRoom: options.requireMetadataRoom,
    dialect: options.dialect ?? (() => dialects.aws),
    maxObjectBytes: () => options.maxObjectBytes?.() || Infinity,
    wakeGarbage: () => garbage.wake(),
    lifecycleRules: new LifecycleRules(),
    staleUploadMs: options.lifecycle?.staleUploadMs ?? options.lifecycle?.debugDayMs ?? dayMs,
    storageClasses: new Set(options.storageClasses),
    observers: [
      ...(options.observers ?? []).map((open) => open(ports)),
      // Also a gateway that serves no watches must tell those of other gateways.
      watchObserver(ports, () => watches.sweep()),
    ],
  };
  const watches = new Watches(context);
  const garbage = new GarbageWorker({
    context,
    delayMs: options.gcDelayMs,
    readDelayMs: readGcDelayMs && (() => readGcDelayMs(state)),
    keepForBackupBytes: options.keepForBackupBytes,
    retainedBackups: options.retainedBackups,
    hasOtherGateways: hasOtherGateways(options),
    isSpaceScarce: options.isSpaceScarce,
    leaseMs: options.garbageLeaseMs ?? defaultGarbageLeaseMs,
    ...given({ intervalMs: options.garbageIntervalMs }),
  });
  return { context, garbage, watches };
}

/**
 * Checks the encryption keys. In a cluster the check runs in the background, because a gateway may start while the
 * database doesn't answer yet.
 */
async function checkKeys(context: EngineContext, options: EngineOptions): Promise<void> {
  const { start } = context.protection;
  if (options.type === 'filesystem') return start.run();
  start.run().catch((error: unknown) => {
    if (start.closed) return;
    const refused = error instanceof Error ? error : new Error(String(error));
    if (options.encryption?.onRefused !== undefined) options.encryption.onRefused(refused);
    else
      options.logger.error(
        { err: refused },
        'the configured encryption keys do not match the store; nothing is written',
      );
  });
}

class ObjectEngine implements Engine {
  readonly locks: LockService;
  readonly type: api.Backend['type'];
  readonly content: ContentControl;
  readonly inspector: Inspector;
  readonly tiers: Tiers;
  readonly undo: Undo;
  readonly replication: ReplicationReports | undefined;
  readonly changes: Watches;
  readonly reportEvent: EventReporter | undefined;
  readonly #context: EngineContext;
  readonly #cachingContext: EngineContext;
  readonly #garbage: GarbageWorker;
  readonly #referenceAudit: ReferenceAudit;
  readonly #rotation: KeyRotation | undefined;
  readonly #lifecycle: LifecycleWorker;
  readonly #workers: readonly EngineWorker[];
  readonly #otherSite: OtherSite | undefined;

  constructor(
    type: api.Backend['type'],
    context: EngineContext,
    behind: {
      readonly garbage: GarbageWorker;
      readonly rotation: KeyRotation | undefined;
      readonly lifecycle: LifecycleWorker;
      readonly tiers: TierWorker;
      readonly tierChecker: TierChecker;
      readonly undoWorker: UndoWorker;
      readonly referenceAudit: ReferenceAudit;
      readonly watches: Watches;
      readonly workers: readonly EngineWorker[];
      readonly versionCache: VersionCache | undefined;
    },
  ) {
    this.type = type;
    this.locks = new LockService({ database: context.state, logger: context.logger });
    this.inspector = new Inspector(context);
    this.tiers = new Tiers(context, behind.tiers, behind.tierChecker);
    this.undo = new Undo(context, behind.undoWorker, behind.garbage);
    this.#referenceAudit = behind.referenceAudit;
    this.replication = behind.workers.find((worker) => worker.replication)?.replication;
    this.#otherSite = behind.workers.find((worker) => worker.otherSite)?.otherSite;
    this.changes = behind.watches;
    this.reportEvent = behind.workers.find((worker) => worker.reportEvent)?.reportEvent;
    this.#context = context;
    this.#cachingContext = { ...context, versionCache: behind.versionCache };
    this.content = contentControl(this.#cachingContext);
    this.#garbage = behind.garbage;
    this.#rotation = behind.rotation;
    this.#lifecycle = behind.lifecycle;
    this.#workers = behind.workers;
  }

  kmsKeyName(keyId: string): Promise<string> {
    return Promise.resolve(kmsKeyName(this.#context, keyId));
  }
  listBuckets(request: api.ListBucketsRequest): Promise<api.BucketPage> {
    return this.#run(listBuckets, request);
  }
  createBucket(request: api.CreateBucketRequest): Promise<api.BucketInfo> {
    return this.#run(createBucket, request);
  }
  headBucket(request: api.HeadBucketRequest): Promise<api.Bucket> {
    return this.#run(headShownBucket, request);
  }
  updateBucketSettings(request: api.UpdateBucketSettingsRequest): Promise<void> {
    return this.#run(updateShownSettings, request);
  }
  deleteBucket(request: api.BucketRequest): Promise<void> {
    return this.#run(deleteBucket, request);
  }

  putObject(request: api.PutObjectRequest): Promise<api.ObjectWritten> {
    return this.#run(putObject, request);
  }
  stageContent(request: api.StageContentRequest): Promise<api.StagedContent> {
    return this.#run(stageContent, request);
  }
  getObject(request: api.GetObjectRequest): Promise<api.ObjectRead> {
    const site = request.readsThrough === true ? this.#otherSite : undefined;
    if (site !== undefined) return translateErrors(this.#context, () => site.getObject(request));
    return this.#run(getObject, request, this.#cachingContext);
  }
  headObject(request: api.HeadObjectRequest): Promise<api.ObjectHead> {
    const site = request.readsThrough === true ? this.#otherSite : undefined;
    if (site !== undefined) return translateErrors(this.#context, () => site.headObject(request));
    return this.#run(headObject, request, this.#cachingContext);
  }
  describeVersion(request: api.DescribeVersionRequest): Promise<string> {
    return translateErrors(this.#context, async () => {
      const site = this.#otherSite ?? refuse('NotImplemented', "This process doesn't replicate.");
      return site.describeVersion(request);
    });
  }
  deleteObject(request: api.DeleteObjectRequest): Promise<api.ObjectDeleted> {
    return this.#run(deleteObject, request);
  }
  deleteObjects(
    requests: readonly api.DeleteObjectRequest[],
  ): Promise<PromiseSettledResult<api.ObjectDeleted>[]> {
    return deleteObjects(this.#context, requests);
  }
  copyObject(request: api.CopyObjectRequest): Promise<api.ObjectWritten> {
    return this.#run(copyObject, request);
  }
  renameObject(request: api.RenameObjectRequest): Promise<void> {
    return this.#run(renameObject, request);
  }
  updateObjectAcl(request: api.UpdateObjectAclRequest): Promise<api.ObjectAclUpdated> {
    return this.#run(updateObjectAcl, request);
  }

  updateObject(request: api.UpdateObjectRequest): Promise<api.ObjectUpdated> {
    return this.#run(updateObject, request);
  }

  listObjects(request: api.ListObjectsRequest): Promise<api.ObjectPage> {
    return this.#run(listObjects, request);
  }
  listObjectVersions(request: api.ListVersionsRequest): Promise<api.VersionPage> {
    return this.#run(listObjectVersions, request);
  }

  createMultipartUpload(request: api.CreateUploadRequest): Promise<api.UploadCreated> {
    return this.#run(createMultipartUpload, request);
  }
  uploadPart(request: api.UploadPartRequest): Promise<api.PartWritten> {
    return this.#runOnUpload(uploadPart, request);
  }
  uploadPartCopy(request: api.UploadPartCopyRequest): Promise<api.PartWritten> {
    return this.#runOnUpload(uploadPartCopy, request);
  }
  listParts(request: api.ListPartsRequest): Promise<api.PartPage> {
    return this.#run(listParts, request);
  }
  completeMultipartUpload(request: api.CompleteUploadRequest): Promise<api.ObjectWritten> {
    return this.#runOnUpload(completeMultipartUpload, request);
  }
  abortMultipartUpload(request: api.UploadRequest): Promise<void> {
    return this.#run(abortMultipartUpload, request);
  }
  listMultipartUploads(request: api.ListUploadsRequest): Promise<api.UploadPage> {
    return this.#run(listMultipartUploads, request);
  }

  previewLifecycle(request: api.LifecyclePreviewRequest): Promise<api.LifecyclePreview> {
    return translateErrors(this.#context, () => this.#lifecycle.preview(request));
  }
  runLifecycle(): Promise<boolean> {
    return this.#lifecycle.runNow();
  }

  collectGarbage(): Promise<boolean> {
    return this.#garbage.runNow();
  }

  auditReferences(): Promise<boolean> {
    return this.#referenceAudit.runPass();
  }

  async reloadKeys(): Promise<void> {
    if (this.#rotation === undefined) return;
    await this.#context.protection.keys?.reload();
    this.#rotation.wake();
  }

  async encryptionStatus(): Promise<EncryptionStatus | undefined> {
    const { keys } = this.#context.protection;
    if (keys === undefined || this.#rotation === undefined) return undefined;
    const [needed, rotation, vault] = await Promise.all([
      keys.needed(),
      this.#rotation.progress(),
      keys.checkVault(),
    ]);
    return {
      active: keys.ring.active.id,
      needed: needed.map((key) => ({
        id: key.id,
        fingerprint: Buffer.from(key.fingerprint).toString('hex'),
        use: key.use,
        ...given({ vault: placeInVault(key) }),
      })),
      ...given({ rotation, vault }),
    };
  }

  async rotateKeys(): Promise<boolean> {
    return this.#rotation === undefined || this.#rotation.runNow();
  }

  admitOtherSite(): Promise<void> {
    return translateErrors(this.#context, async () => {
      const hold = await this.#context.place.holdOfCopy();
      if (hold !== undefined) refuse('ServiceUnavailable', holdTexts[hold]);
    });
  }

  takesNotices(): Promise<boolean> {
    return translateErrors(this.#context, () => hasFormat(this.#context, 13));
  }

  keyProblems(): readonly string[] {
    return this.#context.protection.keys?.problems ?? [];
  }

  async close(): Promise<void> {
    this.locks.close();
    this.#context.protection.start.close();
    this.#context.cache.close();
    try {
      await this.changes.close();
      // Rotation can have run on request even if it is not among the workers.
      await this.#rotation?.close();
      await closeAll(this.#workers);
      await this.#context.protection.keys?.close();
    } finally {
      try {
        await this.#context.data.close();
      } finally {
        await this.#context.state.close();
      }
    }
  }

  #runOnUpload<Request extends api.UploadRequest, Answer>(
    operation: (context: EngineContext, request: Request) => Promise<Answer>,
    request: Request,
  ): Promise<Answer> {
    return this.#run((context) => whileActive(context, request, () => operation(context, request)), request);
  }

  #run<Request, Answer>(
    operation: (context: EngineContext, request: Request) => Promise<Answer>,
    request: Request,
    context = this.#context,
  ): Promise<Answer> {
    return translateErrors(context, () => operation(context, request));
  }
}

/** Closes all workers, even if some of them fail. */
async function closeAll(workers: readonly EngineWorker[]): Promise<void> {
  const results = await Promise.allSettled(workers.map((worker) => worker.close()));
  for (const result of results) if (result.status === 'rejected') throw result.reason;
}
