import { byteString } from '../../base/bytes/byte_string.ts';
import { rememberLast } from '../../base/remember_last.ts';
import type { Condition, ScanPage } from '../../s3db/database.ts';
import type { BucketRequest, ExistingObject, ExistingUpload } from '../backend.ts';
import { loadSettings, type LoadedBucket, type SettingsContext } from './bucket_settings.ts';
import { refuse, type EngineContext } from './context.ts';
import type { Listing, MigrationSource } from './migration_source.ts';
import { bucketKey } from './rows/row_keys.ts';
import { decodeBucket } from './rows/bucket_row.ts';
import type { ReadRow } from '../state/row.ts';

const maxReads = 4;

/** Every request reads its bucket's row, which seldom changes. */
const decodeBucketText = rememberLast((text: string) => decodeBucket(Buffer.from(text, 'latin1')));

export type { ReadRow };

type Request = Pick<BucketRequest, 'bucket' | 'authorize' | 'controlsAccess'>;

/** @throws BackendError NoSuchBucket, or what `authorize` throws */
export async function readBucket(context: EngineContext, request: Request): Promise<ReadRow<LoadedBucket>> {
  const found = await findBucket(context, request.bucket);
  if (found === undefined) await context.migration.source?.checkAbsent?.(request.bucket);
  return authorized(found, request);
}

export async function findBucket(
  context: SettingsContext,
  bucket: string,
): Promise<ReadRow<LoadedBucket> | undefined> {
  const key = bucketKey(bucket);
  for (let reads = 0; reads < maxReads; reads++) {
    const bytes = await context.state.get('buckets', key);
    if (bytes === undefined) return undefined;
    const row = decodeBucketText(byteString(bytes));
    const settings = await loadSettings(context, row);
    if (settings !== undefined) return { key, bytes, row: { ...row, settings } };
  }
  return refuse('SlowDown', 'The bucket keeps changing. Please try again.');
}

function authorized(
  bucket: ReadRow<LoadedBucket> | undefined,
  request: Request,
  object?: ExistingObject,
  upload?: ExistingUpload,
): ReadRow<LoadedBucket> {
  if (bucket === undefined) {
    refuse('NoSuchBucket', 'The specified bucket does not exist', { BucketName: request.bucket });
  }
  request.authorize(bucket.row, object, upload);
  return bucket;
}

/**
 * Reads rows of a bucket and, in parallel, the bucket's own row. If another user deletes the bucket and creates it
 * again between the two reads, the new bucket's permissions must not apply to the old one's data. So `bucketIds`
 * returns the bucket IDs that the rows contain, and if one isn't the bucket's ID, everything is read again. `read` gets
 * a promise of the bucket, in case it needs the bucket.
 *
 * The rows may be newer than the bucket's row. If a policy is removed and a secret stored between the two, the old
 * policy must not reveal it. A write notices this when it commits. A read sets `isAnswer`; then the bucket's row is
 * confirmed afterwards, except for callers who control the access to the bucket.
 *
 * In a migrating bucket, the rows of the request's `key` are completed from the source, and then read again.
 */
export async function readWithBucket<Read>(
  context: EngineContext,
  request: Request & { readonly key?: string },
  inside: {
    readonly read: (bucket: Promise<LoadedBucket | undefined>) => Promise<Read>;
    readonly bucketIds: (read: Read) => Iterable<Uint8Array>;
    /** Returns the object that the request refers to, for `authorize`. */
    readonly object?: (read: Read) => ExistingObject | undefined;
    /** Returns the upload that the request refers to, for `authorize`. */
    readonly upload?: (read: Read) => ExistingUpload | undefined;
    /** Whether the rows are read to answer with them, and not for a batch that requires the bucket to be unchanged. */
    readonly isAnswer?: boolean;
  },
): Promise<{ bucket: ReadRow<LoadedBucket>; read: Read }> {
  const { key } = request;
  let admittedBy: string | undefined;
  for (let reads = 0; reads < maxReads; reads++) {
    const finding = findBucket(context, request.bucket);
    const row = finding.then((bucket) => bucket?.row);
    // Avoid an unhandled rejection if `read` doesn't wait for this promise. `finding` below reports the same error.
    row.catch(ignore);
    const [found, read] = await Promise.all([finding, inside.read(row)]);
    const ownRows = [...inside.bucketIds(read)].every(
      (id) => found === undefined || Buffer.compare(id, found.row.id) === 0,
    );
    if (!ownRows) continue;
    if (found === undefined) await context.migration.source?.checkAbsent?.(request.bucket);
    if (found !== undefined && key !== undefined && found.row.settings.get('migration') !== admittedBy) {
      await sourceOf(context, found.row)?.admit(found.row, { key, authorize: request.authorize });
      admittedBy = found.row.settings.get('migration');
      continue;
    }
    const bucket = authorized(found, request, inside.object?.(read), inside.upload?.(read));
    if (inside.isAnswer !== true || (await isConfirmed(context, request, bucket))) return { bucket, read };
  }
  return refuse('SlowDown', 'The bucket keeps changing. Please try again.');
}

/** Returns the source of a migrating bucket, and undefined for any other bucket. */
export function sourceOf(context: EngineContext, bucket: LoadedBucket): MigrationSource | undefined {
  if (!bucket.settings.has('migration')) return undefined;
  return (
    context.migration.source ??
    refuse('ServiceUnavailable', 'This process cannot serve a bucket that is being migrated.')
  );
}

/** Does the scan of a listing. In a migrating bucket, the page includes what is still at the source. */
export async function scanListing(
  context: EngineContext,
  listing: Request & Listing,
  inBucket: Promise<LoadedBucket | undefined>,
): Promise<ScanPage> {
  const [page, bucket] = await Promise.all([context.state.scan(listing.scan), inBucket]);
  const source = bucket && sourceOf(context, bucket);
  if (bucket === undefined || source === undefined) return page;
  listing.authorize(bucket);
  return source.scan(bucket, listing);
}

/** Returns whether what was read after the bucket's row may be shown to the caller: the row hasn't changed since. */
export async function isConfirmed(
  context: EngineContext,
  request: Request,
  bucket: ReadRow<LoadedBucket>,
): Promise<boolean> {
  if (request.controlsAccess?.(bucket.row) === true) return true;
  const bytes = await context.state.get('buckets', bucket.key);
  return bytes !== undefined && Buffer.compare(bytes, bucket.bytes) === 0;
}

export function bucketUnchanged(bucket: ReadRow<unknown>): Condition {
  return { table: 'buckets', key: bucket.key, equals: bucket.bytes };
}

/** Returns a condition that holds if the row is unchanged, or still absent. */
export function rowUnchanged(table: string, key: Uint8Array, row: ReadRow<unknown> | undefined): Condition {
  return row === undefined ? { table, key, exists: false } : { table, key, equals: row.bytes };
}

function ignore(): void {
  // Others who wait for the same promise handle the error.
}
