/**
 * s3d as a library: open a backend in one's own program, put and get objects, without HTTP.
 *
 * @module
 */
export type * from './backend/backend.ts';
export { BackendError, type BackendErrorCode } from './backend/errors.ts';
export type { FilesystemBucket } from './backend/filesystem/filesystem_backend.ts';
export {
  openDistributedBackend,
  openFilesystemBackend,
  type EmbeddedBackend,
  type EmbedOptions,
  type FilesystemBackendOptions,
} from './server/embed.ts';
export { UsageError } from './server/errors.ts';
export type { Logger } from './base/logger.ts';

export { holdLock, type HeldLock, type HoldOptions } from './s3db/locks/held_lock.ts';
export * from './s3db/locks/lock_api.ts';
export { RestLocks, type RestLocksOptions } from './s3db/locks/rest_locks.ts';
export { InvalidRequestError, UnavailableError, UnknownOutcomeError } from './s3db/errors.ts';

export { readKeyring, type KeySource } from './backend/content/encryption/key_source.ts';
export { KeyringError } from './backend/content/encryption/errors.ts';
export type { Keyring } from './backend/content/encryption/keyring.ts';

export type {
  EncryptionOptions,
  EncryptionStatus,
  Engine,
  EnginePorts,
  EngineWorker,
} from './backend/engine/engine.ts';
export type { CacheOptions, RedisOptions } from './backend/content/cache/options.ts';
export type { CompressionOptions, CompressionRule } from './backend/content/compression/rules.ts';
export type {
  ContentControl,
  ContentSettings,
  ContentStats,
} from './backend/engine/content/content_control.ts';
export type { LifecycleOptions } from './backend/engine/lifecycle/lifecycle_worker.ts';
export type { ChangeObserver, ChangeRows, ObjectChange } from './backend/object_changes.ts';
