import type { Dialect } from '../../base/dialect/dialect.ts';
import type { LRUCache } from 'lru-cache';
import type { Place } from './place.ts';
import type { Logger } from '../../base/logger.ts';
import { BackendError, type BackendErrorCode } from '../errors.ts';
import type { ObjectCache } from '../content/cache/object_cache.ts';
import type { CompressionOptions } from '../content/compression/rules.ts';
import type { Checksums } from '../content/checksums/checksums.ts';
import type { DataStore } from '../data_store.ts';
import type { MasterKeys } from '../content/encryption/master_keys.ts';
import type { StartCheck } from '../content/encryption/start_check.ts';
import type { Vault } from '../content/frames/vault.ts';
import type { GlobalState } from '../state/global_state.ts';
import type { RunningReads } from './content/running_reads.ts';
import type { ContentRowCache } from './rows/content_row_cache.ts';
import type { VersionCache } from './versions/version_cache.ts';
import type { LifecycleRules } from '../lifecycle/rules.ts';
import type { LockClock } from './lock_clock.ts';
import type { MigrationSource } from './migration_source.ts';
import type { Admission, Shipment } from './other_site.ts';
import type { ChangeObserver } from '../object_changes.ts';
import type { Remotes } from '../remotes/remote.ts';

/** Configuration of encryption and compression. */
export interface ProtectionContext {
  /** Master keys. Undefined if there are neither configured keys nor a built-in one. */
  readonly keys: MasterKeys | undefined;
  /**
   * Check that the configured keys, or their absence, match what the store uses. Nothing is written before it has
   * passed.
   */
  readonly start: StartCheck;
  /** Whether objects are also encrypted if nobody asked for it. */
  readonly atRest: boolean;
  /** Buckets whose objects are plain files. */
  readonly plainBuckets: ReadonlySet<string>;
  compression: CompressionOptions;
}

/** Dependencies of the engine's operations. */
export interface EngineContext {
  readonly state: GlobalState;
  readonly data: DataStore;
  readonly remotes: Remotes;
  /** `source` is set by the worker that has one, before the engine serves requests. */
  readonly migration: { source?: MigrationSource | undefined };
  /** These are set in the thread that runs the jobs. */
  readonly pair: {
    /** Says whether the paired site's settings are ready for a version. */
    admits?: ((shipment: Shipment) => Promise<Admission | undefined>) | undefined;
    /** Says whether the paired site answers, and a change of this time wasn't made at a clone of this store. */
    isReal?: ((changedMs: number) => Promise<boolean>) | undefined;
    /** Says whether neither site can lose a finished transfer unnoticed any more. It began at this monotonic time. */
    isKept?: ((beganMs: number, receipts: readonly number[]) => Promise<boolean>) | undefined;
    /** Says whether this site may have gone back to a backup or a snapshot, and may lack what has changed since. */
    isBehind?: (() => Promise<boolean>) | undefined;
  };
  /**
   * Resolves if every process of the store can read this format version. 3 has foreign versions, remote content,
   * replication and transitions; 5 has what guards them against each other; 6 has blocked encryption types;
   * 7 has the archive on the disks, and disks, replicas and codes that change at run time; 8 has watches; 10 has dialects;
   * 12 has MinIO's files freed key by key; 13 has versions that a paired site has withdrawn; 14 has the challenge for a paired site;
   * 15 has rights that wait for a paired site's versions; 16 has shared content and undo.
   * Call it before the first such row or setting is written.
   * @throws BackendError ServiceUnavailable
   */
  readonly requireFormat: (
    version: 3 | 5 | 6 | 7 | 8 | 9 | 10 | 11 | 12 | 13 | 14 | 15 | 16,
  ) => Promise<void>;
  /** Compresses and encrypts content on its way to `data` and reverses this when reading. */
  readonly vault: Vault;
  readonly protection: ProtectionContext;
  readonly checksums: Checksums;
  readonly contents: ContentRowCache;
  /** Present only in the context of GET and HEAD. Jobs, probes and writes ask the database itself. */
  readonly versionCache?: VersionCache | undefined;
  readonly cache: ObjectCache;
  /** Whether full reads verify the object's checksum, and how many reads have found wrong content. */
  readonly integrity: { verifyObjects: boolean; mismatches: number };
  readonly reads: RunningReads;
  readonly settingTexts: LRUCache<string, string>;
  readonly lockClock: LockClock;
  readonly lifecycleRules: LifecycleRules;
  /** Time without work after which an upload is aborted, if the dialect says so. */
  readonly staleUploadMs: number;
  /** Returns the store's dialect, which can change while it runs. */
  readonly dialect: () => Dialect;
  readonly region: string;
  /** Name of this process in the rows of leases. */
  readonly holder: string;
  /** Returns IDs that differ in a copy of the store's directories. Absent unless this process has all of them. */
  readonly directoryIds?: (() => Promise<readonly string[]>) | undefined;
  /** Tells a paired site from its copies. */
  readonly place: Place;
  readonly logger: Logger;
  /** Returns milliseconds since 1970. */
  readonly clock: () => number;
  /** Returns milliseconds of a clock that nobody can set. */
  readonly monotonicMs: () => number;
  readonly randomBytes: (length: number) => Uint8Array;
  /** Resolves after this many milliseconds. Rejects early if the signal aborts. */
  readonly sleep: (ms: number, signal?: AbortSignal) => Promise<void>;
  /** Returns the operator's limit for the size of a new object, or Infinity. */
  readonly maxObjectBytes: () => number;
  /** Rejects with UnavailableError if the metadata must not grow, for a state that doesn't refuse that itself. */
  readonly requireMetadataRoom?: (() => Promise<void>) | undefined;
  /** Tells the garbage worker that there may be new garbage. */
  readonly wakeGarbage: () => void;
  /** Storage classes that new objects can use besides S3's usual ones. */
  readonly storageClasses: ReadonlySet<string>;
  readonly observers: readonly ChangeObserver[];
}

/** Returns whether `requireFormat` passes. */
export async function hasFormat(
  context: EngineContext,
  version: Parameters<EngineContext['requireFormat']>[0],
): Promise<boolean> {
  try {
    await context.requireFormat(version);
    return true;
  } catch (error) {
    if (error instanceof BackendError && error.code === 'ServiceUnavailable') return false;
    throw error;
  }
}

/** Throws a BackendError. As an expression, it can be used after `??`. */
export function refuse(
  code: BackendErrorCode,
  message: string,
  details: Readonly<Record<string, string>> = {},
): never {
  throw new BackendError(code, message, details);
}
