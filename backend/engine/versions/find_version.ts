import { given } from '../../../base/given.ts';
import type { RowReader } from '../../state/row_copies.ts';
import { refuse, type EngineContext } from '../context.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import type { VersionRow } from '../rows/version_row.ts';
import {
  existingObject,
  headOf,
  readHead,
  readOneVersion,
  readTarget,
  readVersion,
  type Target,
  type TargetName,
} from './targets.ts';
import { findBucket, type ReadRow } from '../read_bucket.ts';
import type { VersionCache } from './version_cache.ts';
import { checkVersionId } from './version_ids.ts';

type Request = TargetName & { readonly versionId?: string };

interface FoundVersion {
  readonly bucket: { readonly row: LoadedBucket };
  readonly version: VersionRow;
}

/**
 * Returns the version that a read request refers to.
 * @throws BackendError NoSuchKey, NoSuchVersion, MethodNotAllowed
 */
export function findVersion(context: EngineContext, request: Request): Promise<FoundVersion> {
  const cache = context.versionCache;
  return cache?.buckets.isOn === true ? findCached(context, request, cache) : findStored(context, request);
}

/** Leaves all that is unusual to `findStored`: a bucket that is missing, is being migrated, or changes meanwhile. */
async function findCached(
  context: EngineContext,
  request: Request,
  { buckets, versions }: VersionCache,
): Promise<FoundVersion> {
  const { key, versionId } = request;
  const basis =
    buckets.get(request.bucket) ??
    (await buckets.load(request.bucket, {
      read: async (state) =>
        (await findBucket({ state, settingTexts: context.settingTexts }, request.bucket))?.row,
    }));
  const bucket = basis.value;
  if (bucket === undefined || bucket.settings.has('migration')) return findStored(context, request);
  // The name of a bucket has no slash. The ID is any text that the client has sent, so its length says where it ends.
  const name = `${bucket.name}/${versionId === undefined ? '' : `${versionId.length}:${versionId}`}/${key}`;
  const read = async (state: RowReader): Promise<VersionRow | undefined> => {
    const inBucket = Promise.resolve(bucket);
    if (versionId === undefined) return headOf(await readHead({ state }, request, inBucket))?.row;
    return (await readOneVersion({ state }, { ...request, versionId }, inBucket))?.row;
  };
  const { value: row } = versions.get(name) ?? (await versions.load(name, { read, basis }));
  // The bucket's permissions must be those of the moment at which the version was read.
  if (!buckets.isCurrent(basis) || (row !== undefined && Buffer.compare(row.bucketId, bucket.id) !== 0))
    return findStored(context, request);
  const version = row && withOwnFields(row);
  if (versionId === undefined) {
    const current = version?.deleteMarker === true ? undefined : version;
    request.authorize(bucket, existingObject(key, current));
    return { bucket: { row: bucket }, version: current ?? refuseKey(key, version) };
  }
  request.authorize(bucket, existingObject(key, version));
  checkVersionId(versionId, { bucket, dialect: context.dialect() });
  return { bucket: { row: bucket }, version: objectOf(version && { row: version }, versionId).row };
}

/** Copies the fields of a cached row that go into an answer, where a program that uses the library could change them. */
function withOwnFields(row: VersionRow): VersionRow {
  const { tags, lock } = row;
  if (tags === undefined && lock === undefined) return row;
  return { ...row, ...given({ tags: tags && new Map(tags), lock: lock && structuredClone(lock) }) };
}

async function findStored(context: EngineContext, request: Request): Promise<FoundVersion> {
  const { versionId } = request;
  if (versionId === undefined) {
    const target = await readTarget(context, request, { isAnswer: true });
    return { bucket: target.bucket, version: currentOf(target).row };
  }
  const { bucket, version } = await readVersion(context, { ...request, versionId });
  return { bucket, version: objectOf(version, versionId).row };
}

/**
 * Returns the current version. A key whose newest version is a delete marker counts as missing.
 * @throws BackendError NoSuchKey
 */
export function currentOf(target: Target): ReadRow<VersionRow> {
  return target.current ?? refuseKey(target.key, target.marker?.row);
}

function refuseKey(key: string, marker: VersionRow | undefined): never {
  return refuse('NoSuchKey', 'The specified key does not exist.', {
    Key: key,
    ...(marker === undefined ? {} : { deleteMarker: 'true', versionId: marker.versionId }),
  });
}

/**
 * Returns the version if it is an object. A delete marker that is named by its ID can only be deleted.
 * @throws BackendError NoSuchVersion, MethodNotAllowed
 */
export function objectOf<Read extends { readonly row: VersionRow }>(
  version: Read | undefined,
  versionId: string,
): Read {
  if (version === undefined) {
    refuse('NoSuchVersion', 'The specified version does not exist.', { VersionId: versionId });
  }
  if (version.row.deleteMarker !== true) return version;
  return refuse('MethodNotAllowed', 'The specified method is not allowed against this resource.', {
    ResourceType: 'DeleteMarker',
    deleteMarker: 'true',
    versionId,
    lastModified: String(version.row.mtimeMs),
  });
}
