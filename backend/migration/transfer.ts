import { given } from '../../base/given.ts';
import type { Operation } from '../../s3db/database.ts';
import type { BucketRequest, ForeignVersion, PutObjectRequest, Tags } from '../backend.ts';
import type { LoadedBucket } from '../engine/bucket_settings.ts';
import { localClasses } from '../engine/buckets/check_transitions.ts';
import { refuse, type EngineContext } from '../engine/context.ts';
import type { VersionRow } from '../engine/rows/version_row.ts';
import { STANDARD } from '../engine/versions/current_version.ts';
import { readHead, readNamed, readNull } from '../engine/versions/targets.ts';
import { NULL_VERSION } from '../engine/versions/versioning.ts';
import { BackendError } from '../errors.ts';
import { RemoteError, type RemoteHead } from '../remotes/remote.ts';
import type { Room } from './disks/room.ts';
import { migrationOf, ROWS, type Migration, type VersionName } from './rows.ts';
import { compareKeys, readOf, type Source, type SourceVersion } from './source.ts';
import { unchanged } from '../state/state_rows.ts';
import { bucketEncryption } from '../content/encryption/bucket_encryption.ts';

/** Both ends of a migration. */
export interface Transfer {
  /** Its operations see only what has arrived. */
  readonly context: EngineContext;
  readonly migration: Migration;
  readonly bucket: LoadedBucket;
  readonly source: Source;
  /** Fields of every request to the engine. They refuse it when the migration has ended. */
  readonly request: BucketRequest;
  /** Resolves when clients leave room for more. Absent if a client waits for this transfer. */
  readonly turn?: () => Promise<void>;
  /** Present if the source shares our disks, which the copies must not fill. */
  readonly room?: Room | undefined;
}

export async function openTransfer(
  context: EngineContext,
  bucket: LoadedBucket,
  { signal, isUrgent }: { readonly signal: AbortSignal | undefined; readonly isUrgent: boolean },
): Promise<Transfer> {
  const refuseEnded = (): never =>
    refuse('ServiceUnavailable', 'The migration of the bucket has ended. Please try again.');
  const migration = migrationOf(bucket) ?? refuseEnded();
  return {
    context: withoutSource(context),
    migration,
    bucket,
    source: { bucket: await context.remotes.bucket(migration, { isUrgent, isSource: true }), signal },
    request: {
      bucket: bucket.name,
      authorize: ({ settings }) => {
        if (settings.get('migration') !== bucket.settings.get('migration')) refuseEnded();
      },
      ...given({ signal }),
    },
  };
}

export function withoutSource(context: EngineContext): EngineContext {
  return {
    ...context,
    migration: {
      source: { admit: () => Promise.resolve(), scan: (_, { scan }) => context.state.scan(scan) },
    },
  };
}

/** Returns the version as it is here, or `deleted` if a client has deleted or replaced it. */
export async function readLocal(
  { context, migration, bucket }: Transfer,
  { key, versionId }: VersionName,
): Promise<VersionRow | 'deleted' | undefined> {
  const name = { bucket: bucket.name, key, versionId };
  const found = await (versionId === NULL_VERSION
    ? readNull(context, name, await readHead(context, name, Promise.resolve(bucket)))
    : readNamed(context, name));
  // The tombstone is read second, so that a client's `null` version is never taken for that of the source.
  return (await context.state.exists('state', ROWS.tombstone(migration, name).key)) ? 'deleted' : found?.row;
}

export function hasArrived(
  { context, migration }: Pick<Transfer, 'context' | 'migration'>,
  key: string,
): Promise<boolean> {
  return context.state.exists('state', ROWS.arrived(migration, key).key);
}

export function isSame(row: VersionRow, version: SourceVersion): boolean {
  return (
    row.mtimeMs === version.mtimeMs &&
    row.etag === version.etag &&
    row.sizeBytes === version.sizeBytes &&
    (row.deleteMarker === true) === version.deleteMarker
  );
}

/** Returns the identity with which a version is written. Its batch fails with NoSuchVersion if it has a tombstone. */
export function foreignOf(
  transfer: Transfer,
  version: SourceVersion,
  { kind, operations }: { readonly kind: 'import' | 'content'; readonly operations: readonly Operation[] },
): ForeignVersion {
  const { versionId, mtimeMs, sequence, etag } = version;
  const tombstone = ROWS.tombstone(transfer.migration, version).key;
  const isWanted = async (): Promise<boolean> => {
    if (kind === 'import') return !(await transfer.context.state.exists('state', tombstone));
    // Another worker may have linked a later `null` version, which must not get these bytes.
    const local = await readLocal(transfer, version);
    return typeof local === 'object' && isSame(local, version);
  };
  const rows: ForeignVersion['rows'] = async () => {
    if (!(await isWanted())) refuse('NoSuchVersion', 'The version was deleted or replaced here.');
    return { conditions: [unchanged(tombstone, undefined)], operations };
  };
  return { kind, versionId, mtimeMs, sequence, etag, rows };
}

/** Returns whether a write has failed because a client or another gateway dealt with the version first. */
export function isOvertaken(error: unknown): boolean {
  return (
    error instanceof BackendError && (error.code === 'VersionAlreadyExists' || error.code === 'NoSuchVersion')
  );
}

export function storageClassFor(context: EngineContext, { storageClass }: SourceVersion): string {
  return localClasses(context).has(storageClass) ? storageClass : STANDARD;
}

type VersionWrite = Omit<PutObjectRequest, 'body'> & {
  readonly foreign: ForeignVersion;
  readonly storageClass: string;
};

/** Returns the request that writes a version with the attributes that it has at the source. */
export async function writeOf(
  transfer: Transfer,
  version: SourceVersion,
  {
    head,
    foreign,
  }: {
    readonly head: Pick<RemoteHead, 'metadata' | 'headers' | 'lock' | 'tagCount'>;
    readonly foreign: ForeignVersion;
  },
): Promise<VersionWrite> {
  const { context, bucket, source, request } = transfer;
  const { lock, metadata, tagCount = 0 } = head;
  const keepsLock =
    bucket.settings.has('object-lock') || lock?.retention !== undefined || lock?.legalHold === true;
  const encryption = head.headers['x-amz-server-side-encryption'];
  // The source's KMS keys don't exist here, so such a version gets the bucket's default if there is one.
  const needsSse =
    encryption === 'AES256' || (encryption !== undefined && bucketEncryption(bucket) === undefined);
  return {
    ...request,
    key: version.key,
    owner: bucket.owner,
    metadata,
    storageClass: storageClassFor(context, version),
    foreign: keepsLock ? { ...foreign, ...given({ lock }) } : foreign,
    ...(needsSse ? { encryption: { type: 'AES256' } } : {}),
    ...(tagCount > 0 && foreign.kind === 'import' ? given({ tags: await readTags(source, version) }) : {}),
  };
}

async function readTags(source: Source, version: SourceVersion): Promise<Tags | undefined> {
  try {
    const tags = await source.bucket.getTags(readOf(source, version));
    return tags.size === 0 ? undefined : new Map([...tags].sort(([a], [b]) => compareKeys(a, b)));
  } catch (error) {
    if (error instanceof RemoteError && error.code === 'NotImplemented') return undefined;
    throw error;
  }
}
