import { given } from '../../../base/given.ts';
import type { BucketRequest, ExistingObject, HeadObjectRequest, VersionIdentity } from '../../backend.ts';
import type { Condition } from '../../../s3db/database.ts';
import type { RowReader } from '../../state/row_copies.ts';
import { refuse, type EngineContext } from '../context.ts';
import { timeOfVersionId } from '../ids.ts';
import { currentKey, markerKey, versionIdKey, versionKey } from '../rows/row_keys.ts';
import { decodeVersion, type VersionRow } from '../rows/version_row.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import { bucketUnchanged, readWithBucket, rowUnchanged, type ReadRow } from '../read_bucket.ts';
import { checkVersionId } from './version_ids.ts';
import { NULL_VERSION, versioningOf } from './versioning.ts';

/** Number of attempts to read the `null` version of a key that is being overwritten. */
const maxNullReads = 16;

interface Reading {
  readonly state: RowReader;
}

/**
 * Rows that every change of an object reads. The batch of the change requires them to be unchanged. At most one of
 * `current` and `marker` exists. It is the object's head: a copy of the newest version's row, which is rewritten
 * whenever the newest version changes.
 */
export interface Target extends Head {
  readonly bucket: ReadRow<LoadedBucket>;
  readonly key: string;
  readonly currentKey: Uint8Array;
  readonly markerKey: Uint8Array;
}

interface Head {
  /** Newest version, if it is an object. */
  readonly current?: ReadRow<VersionRow>;
  /** Newest version, if it is a delete marker. */
  readonly marker?: ReadRow<VersionRow>;
}

/** Target together with the row in `versions` of the version that the request names. */
export interface VersionTarget extends Target {
  readonly version: ReadRow<VersionRow> | undefined;
}

/** Returns the key's newest version, which can be an object or a delete marker. */
export function headOf(target: Head): ReadRow<VersionRow> | undefined {
  return target.current ?? target.marker;
}

export interface TargetName extends Pick<BucketRequest, 'bucket' | 'authorize' | 'controlsAccess'> {
  readonly key: string;
}

export interface VersionName extends TargetName {
  readonly versionId: string;
}

/**
 * @param options.isAnswer as for `readWithBucket`
 * @throws BackendError NoSuchBucket, or what `authorize` throws
 */
export async function readTarget(
  context: EngineContext,
  request: TargetName,
  options: { readonly isAnswer?: boolean } = {},
): Promise<Target> {
  const { bucket, read } = await readWithBucket(context, request, {
    read: (inBucket) => readHead(context, request, inBucket),
    bucketIds: (head) => bucketIdsOf([headOf(head)]),
    object: ({ current }) => existingObject(request.key, current?.row),
    ...options,
  });
  return { bucket, ...namesOf(request), ...read };
}

/**
 * Reads the target of a request that names a version. `version` is undefined if it doesn't exist.
 * @param options.isForeign whether another store names the version, so that its ID may have any form
 * @throws BackendError NoSuchBucket, InvalidArgument for text that is no version ID, or what `authorize` throws
 */
export async function readVersionTarget(
  context: EngineContext,
  request: VersionName,
  { isForeign = false } = {},
): Promise<VersionTarget> {
  const { bucket, read } = await readWithBucket(context, request, {
    read: async (inBucket) => {
      if (request.versionId === NULL_VERSION) return readHeadAndNull(context, request, inBucket);
      const [head, version] = await Promise.all([
        readHead(context, request, inBucket),
        readNamed(context, request),
      ]);
      return { head, version };
    },
    bucketIds: ({ head, version }) => bucketIdsOf([headOf(head), version]),
    object: ({ version }) => existingObject(request.key, version?.row),
  });
  if (!isForeign) checkVersionId(request.versionId, { bucket: bucket.row, dialect: context.dialect() });
  return { bucket, ...namesOf(request), ...read.head, version: read.version };
}

/**
 * Returns the version that the request names, for reading only.
 * @throws as `readVersionTarget`
 */
export async function readVersion(
  context: EngineContext,
  request: VersionName,
): Promise<{ readonly bucket: ReadRow<LoadedBucket>; readonly version: ReadRow<VersionRow> | undefined }> {
  const { bucket, read } = await readWithBucket(context, request, {
    read: (inBucket) => readOneVersion(context, request, inBucket),
    bucketIds: (version) => bucketIdsOf([version]),
    object: (version) => existingObject(request.key, version?.row),
    isAnswer: true,
  });
  checkVersionId(request.versionId, { bucket: bucket.row, dialect: context.dialect() });
  return { bucket, version: read };
}

/** Returns the version that the request names. If that is `null` and the newest one, no other version has to be read. */
export async function readOneVersion(
  context: Reading,
  request: VersionName,
  inBucket: Promise<LoadedBucket | undefined>,
): Promise<ReadRow<VersionRow> | undefined> {
  if (request.versionId !== NULL_VERSION) return readNamed(context, request);
  const head = await readHead(context, request, inBucket);
  const newest = headOf(head);
  if (newest === undefined || newest.row.versionId === NULL_VERSION) return newest;
  return (await readHeadAndNull(context, request, inBucket, head)).version;
}

/**
 * Returns the head (the object's newest version) and the row of the `null` version that it refers to. If that row is
 * missing and the head has changed, the object was written between the two reads. Then both are read again, so that a
 * version that is being replaced never seems to be missing.
 * @param known the head, if it was just read
 * @throws BackendError SlowDown
 */
async function readHeadAndNull(
  context: Reading,
  request: VersionName,
  inBucket: Promise<LoadedBucket | undefined>,
  known?: Head,
): Promise<{ readonly head: Head; readonly version: ReadRow<VersionRow> | undefined }> {
  let head = known ?? (await readHead(context, request, inBucket));
  for (let reads = 0; reads < maxNullReads; reads++) {
    const version = await readNull(context, request, head);
    if (version !== undefined || nullOf(headOf(head)?.row) === undefined) return { head, version };
    const next = await readHead(context, request, inBucket);
    if (sameRow(headOf(head), headOf(next))) return { head, version };
    head = next;
  }
  return refuse('SlowDown', 'The object keeps changing. Please try again.');
}

function sameRow(a: ReadRow<unknown> | undefined, b: ReadRow<unknown> | undefined): boolean {
  return a !== undefined && b !== undefined && Buffer.compare(a.bytes, b.bytes) === 0;
}

/** Returns the place of the key's `null` version, according to the head. Undefined if there is none. */
export function nullOf(newest: VersionRow | undefined): VersionIdentity | undefined {
  if (newest?.versionId === NULL_VERSION) return newest;
  if (newest?.nullMtimeMs === undefined) return undefined;
  return {
    versionId: NULL_VERSION,
    mtimeMs: newest.nullMtimeMs,
    ...given({ sequence: newest.nullSequence }),
  };
}

/**
 * Returns the row in `versions` of the key's `null` version, which the head refers to. Undefined if there is none, or
 * if the row was removed after the head was read. In the second case, a batch that requires the head to be unchanged
 * fails.
 */
export async function readNull(
  context: Reading,
  request: { readonly bucket: string; readonly key: string },
  head: Head,
): Promise<ReadRow<VersionRow> | undefined> {
  const place = nullOf(headOf(head)?.row);
  if (place === undefined) return undefined;
  const version = await readRow(context, {
    table: 'versions',
    key: versionKey(request.bucket, { ...place, key: request.key }),
  });
  return version?.row.versionId === NULL_VERSION ? version : undefined;
}

/** Returns the row of the version with this ID, which isn't `null`. */
export async function readNamed(
  context: Reading,
  request: Pick<VersionName, 'bucket' | 'key' | 'versionId'>,
): Promise<ReadRow<VersionRow> | undefined> {
  const mtimeMs = timeOfVersionId(request.versionId);
  if (mtimeMs !== undefined) {
    const key = versionKey(request.bucket, { key: request.key, mtimeMs });
    const version = await readRow(context, { table: 'versions', key });
    if (version?.row.versionId === request.versionId) return version;
  }
  // The index is read second, because a version can get a tie-breaker at any time, but never loses it.
  const key = await context.state.get('versions', versionIdKey(request.bucket, request));
  return key === undefined ? undefined : readRow(context, { table: 'versions', key });
}

/**
 * Returns the current version or the delete marker in its place. A bucket that was never versioned has no delete
 * markers, so a missing key needs no second read.
 */
export async function readHead(
  context: Reading,
  request: { readonly bucket: string; readonly key: string },
  inBucket: Promise<LoadedBucket | undefined>,
): Promise<Head> {
  const names = namesOf(request);
  const current = await readRow(context, { table: 'objects', key: names.currentKey });
  if (current !== undefined) return { current };
  const bucket = await inBucket;
  if (bucket === undefined || versioningOf(bucket) === 'Never') return {};
  const marker = await readRow(context, { table: 'versions', key: names.markerKey });
  return marker === undefined ? {} : { marker };
}

function namesOf(request: {
  readonly bucket: string;
  readonly key: string;
}): Pick<Target, 'key' | 'currentKey' | 'markerKey'> {
  const { bucket, key } = request;
  return { key, currentKey: currentKey(bucket, key), markerKey: markerKey(bucket, key) };
}

function bucketIdsOf(rows: readonly (ReadRow<VersionRow> | undefined)[]): Uint8Array[] {
  return rows.flatMap((read) => (read === undefined ? [] : [read.row.bucketId]));
}

/** Returns the version fields used for access decisions. */
export function existingObject(key: string, row: VersionRow): ExistingObject;
export function existingObject(key: string, row: VersionRow | undefined): ExistingObject | undefined;
export function existingObject(key: string, row: VersionRow | undefined): ExistingObject | undefined {
  if (row === undefined) return undefined;
  const { owner, versionId, acl, tags } = row;
  return {
    key,
    owner,
    versionId,
    ...given({ acl, tags }),
    ...(row.withdrawn === undefined ? {} : { isWithdrawn: true }),
  };
}

export async function readRow(
  context: Reading,
  place: { readonly table: 'objects' | 'versions'; readonly key: Uint8Array },
): Promise<ReadRow<VersionRow> | undefined> {
  const { key } = place;
  const bytes = await context.state.get(place.table, key);
  return bytes === undefined ? undefined : { key, bytes, row: decodeVersion(bytes) };
}

/**
 * Returns conditions that hold as long as neither the bucket nor the key's newest version has changed since they were
 * read.
 */
export function unchanged(target: Target): Condition[] {
  const { bucket } = target;
  return [
    bucketUnchanged(bucket),
    rowUnchanged('objects', target.currentKey, target.current),
    ...(versioningOf(bucket.row) === 'Never'
      ? []
      : [rowUnchanged('versions', target.markerKey, target.marker)]),
  ];
}

/** Guesses at access to a version that another store holds. The real decision needs its tags and ACL, so this isn't final. */
export function seemsAllowed(
  bucket: LoadedBucket,
  request: Pick<HeadObjectRequest, 'key' | 'versionId' | 'authorize'>,
): boolean {
  const { key, versionId = NULL_VERSION } = request;
  try {
    request.authorize(bucket, { key, versionId, owner: bucket.owner });
    return true;
  } catch {
    // The request is authorized again before any answer, which throws this error if it still applies.
    return false;
  }
}
