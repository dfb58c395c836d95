import { given } from '../../../base/given.ts';
import type { Checksum, ForeignVersion, ObjectLock, ObjectMetadata, Owner, Tags } from '../../backend.ts';
import type { EngineContext } from '../context.ts';
import { mintVersionId } from '../ids.ts';
import { checkRemovable, lockAt } from './object_lock.ts';
import type { Growth } from '../../object_changes.ts';
import { versionKey } from '../rows/row_keys.ts';
import { encodeContent, type ContentRow } from '../rows/content_row.ts';
import { encodeVersion, type VersionRow } from '../rows/version_row.ts';
import { newerDeletions } from './deleted_versions.ts';
import { currentOf } from './find_version.ts';
import { headAbove, putHead, withHead } from './heads.ts';
import { insertVersion } from './insert_version.ts';
import { sinceOf } from './keeping.ts';
import { noReplacement, replaceHead } from './replaced_versions.ts';
import { queueNew } from './replication_queue.ts';
import { dropVersion, type NewHead, type VersionChange, type VersionFields } from './version_change.ts';
import { headOf, readNull, unchanged, type Target } from './targets.ts';
import { rowUnchanged } from '../read_bucket.ts';
import { storedAt } from '../store_time.ts';
import { NULL_VERSION, versioningOfKey } from './versioning.ts';
import { expiryOf } from './withdrawn.ts';

export const STANDARD = 'STANDARD';

/** Version that is to become the current one. */
interface NewVersion {
  readonly contentId: Uint8Array;
  readonly sizeBytes: number;
  readonly etag: string;
  readonly owner: Owner;
  readonly metadata: ObjectMetadata;
  readonly storageClass: string;
  readonly checksum?: Checksum;
  readonly acl?: string | undefined;
  /** Fields of the content row that say where and how the bytes are stored. */
  readonly place: Pick<
    ContentRow,
    'locator' | 'parts' | 'remote' | 'sealed' | 'sse' | 'sharedFrom' | 'isWhole' | 'tier'
  >;
  readonly undone?: Required<Pick<VersionRow, 'placedMs' | 'firstMs'>>;
  readonly foreign?: ForeignVersion | undefined;
  readonly keepsHistory?: boolean | undefined;
  readonly tags?: Tags | undefined;
  readonly lock?: ObjectLock | undefined;
}

/** Returns the version ID as a field for the response. Empty if versioning isn't enabled. */
export function shownVersionId(row: VersionRow): { readonly versionId?: string } {
  return row.versionId === NULL_VERSION ? {} : { versionId: row.versionId };
}

/**
 * Returns the operations that make `version` the newest one of its key. A
 * foreign version goes to its place in the history instead, and replaces nothing.
 */
export async function replaceCurrent(
  context: EngineContext,
  target: Target,
  version: NewVersion,
): Promise<NewHead> {
  const { checksum, tags, foreign } = version;
  const fields: VersionFields = {
    contentId: version.contentId,
    sizeBytes: version.sizeBytes,
    etag: version.etag,
    owner: version.owner,
    storageClass: version.storageClass,
    ...(checksum === undefined ? {} : { checksum: { algorithm: checksum.algorithm, type: checksum.type } }),
    ...given({
      acl: version.acl,
      tags,
      ...version.undone,
      isAtSource: version.place.remote?.isSource,
    }),
  };
  const lockedAt = (mtimeMs: number): VersionFields => {
    // Use the later of both clocks, so that a gateway whose clock is behind doesn't create retentions that are already
    // over.
    const { storedMs = mtimeMs } = storedAt(context, mtimeMs);
    return {
      ...fields,
      ...given({ lock: lockAt(target.bucket.row, version.lock, Math.max(mtimeMs, storedMs)) }),
    };
  };
  let change = await (foreign === undefined
    ? putOnTop(context, target, {
        versionAt: lockedAt,
        isNull:
          version.keepsHistory !== true &&
          !target.bucket.row.settings.has('object-lock') &&
          isPlainFolder(context, target),
      })
    : insertVersion(context, target, { foreign, fields }));
  const isHidden = foreign?.standing === 'overtaken' || change.row.withdrawn !== undefined;
  if (isHidden && target.current === undefined) change = await keepDeleted(context, target, change);
  const content = encodeContent({
    sizeBytes: version.sizeBytes,
    metadata: version.metadata,
    ...version.place,
    ...given({ checksum }),
  });
  return {
    ...change,
    operations: [
      ...change.operations,
      { type: 'put', table: 'objects', key: version.contentId, value: content },
    ],
  };
}

/**
 * Extends a change that stores an overtaken replica: if it would be current, it expires in the same batch. The marker
 * stands in for the newer versions that are gone, and yields to any that arrives.
 */
export async function keepDeleted(context: EngineContext, target: Target, change: NewHead): Promise<NewHead> {
  // Unless versioning is enabled, a marker would replace the `null` version.
  if (
    change.head.versionId !== change.row.versionId ||
    versioningOfKey(target.bucket.row, target.key) !== 'Enabled'
  )
    return change;
  // The replica is about to become current at its sender too.
  if (change.row.withdrawn === undefined && (await newerDeletions(context, target, change.row)).length > 0)
    return change;
  // A gateway of an earlier release would leave a newer replica below the marker.
  await context.requireFormat(5);
  const { head, operations } = await markExpired(context, withHead(target, change.head), { isStandIn: true });
  return { ...change, head, operations: [...change.operations, ...operations] };
}

/**
 * Returns the operations that make a delete marker the newest version of the key, or insert a foreign one.
 * @param request absent if a lifecycle rule makes the marker
 */
export async function markDeleted(
  context: EngineContext,
  target: Target,
  request?: { readonly foreign?: ForeignVersion },
): Promise<NewHead> {
  const foreign = request?.foreign;
  const fields = {
    ...markerFields(target),
    ...(request === undefined ? expiryOf(currentOf(target).row) : {}),
  };
  return foreign === undefined
    ? putOnTop(context, target, { versionAt: () => fields, isNull: false })
    : insertVersion(context, target, { foreign, fields });
}

/**
 * Like `markDeleted`, for what has happened at another site.
 * @param options.atMs when a rule ran there. The marker is no older, so that its removal outranks that expiry whatever the clocks say.
 * @param options.isStandIn whether the marker stands in for newer versions that are gone. It then doesn't replace the current one.
 */
export function markExpired(
  context: EngineContext,
  target: Target,
  options: { readonly atMs?: number; readonly isStandIn: boolean },
): Promise<NewHead> {
  const fields = { ...markerFields(target), ...expiryOf(currentOf(target).row) };
  const { atMs: earliestMs = 0, isStandIn } = options;
  return putOnTop(context, target, { versionAt: () => fields, isNull: false, isStandIn, earliestMs });
}

function markerFields({ bucket }: Target): VersionFields {
  return {
    contentId: new Uint8Array(0),
    sizeBytes: 0,
    etag: '',
    owner: bucket.row.owner,
    storageClass: STANDARD,
    deleteMarker: true,
  };
}

/**
 * Adds a version as the newest one of its key. Its time is always later than that of the previous version, so the order
 * doesn't depend on synchronized clocks. With versioning enabled, nothing is replaced. Otherwise the new version is the
 * `null` version and replaces the previous `null` version.
 */
async function putOnTop(
  context: EngineContext,
  target: Target,
  {
    versionAt,
    isNull,
    isStandIn = false,
    earliestMs = 0,
  }: {
    readonly versionAt: (mtimeMs: number) => VersionFields;
    readonly isNull: boolean;
    /** Whether it is a marker in place of newer versions, whose writers may not have seen the one below. */
    readonly isStandIn?: boolean;
    readonly earliestMs?: number;
  },
): Promise<NewHead> {
  const newest = headOf(target)?.row;
  const nowMs = Math.max(Math.floor(context.clock()), earliestMs);
  const mtimeMs = newest === undefined ? nowMs : Math.max(nowMs, newest.mtimeMs + 1, sinceOf(newest) + 1);
  const { id: bucketId, name: bucket } = target.bucket.row;
  const enabled = versioningOfKey(target.bucket.row, target.key) === 'Enabled' && !isNull;
  const replaced = enabled ? noVersion : await nullVersion(context, target, mtimeMs);
  const replacement = enabled && !isStandIn ? replaceHead(target) : noReplacement;
  const { row, operations: entries } = queueNew(context, target, {
    ...versionAt(mtimeMs),
    ...replacement.fields,
    bucketId,
    mtimeMs,
    ...storedAt(context, mtimeMs),
    versionId: enabled ? mintVersionId(context, mtimeMs) : NULL_VERSION,
  });
  const key = versionKey(bucket, { key: target.key, mtimeMs });
  const objects = row.deleteMarker === true ? 0 : 1;
  const head = headAbove(row, newest);
  return {
    row,
    head,
    growth: {
      bytes: row.sizeBytes + replaced.growth.bytes,
      versions: objects + replaced.growth.versions,
    },
    conditions: [...unchanged(target), ...replaced.conditions],
    operations: [
      ...replaced.operations,
      ...replacement.operations,
      ...putHead(target, head),
      { type: 'put', table: 'versions', key, value: encodeVersion(row) },
      ...entries,
    ],
  };
}

/** Returns whether the key is a folder that has only a `null` version, as in MinIO. One that has a history keeps it up. */
export function isPlainFolder(context: EngineContext, target: Target): boolean {
  if (!target.key.endsWith('/') || !context.dialect().unversionedFolders) return false;
  if (target.bucket.row.settings.has('replication')) return false;
  return (headOf(target)?.row.versionId ?? NULL_VERSION) === NULL_VERSION;
}

const noVersion = { conditions: [], operations: [], growth: { bytes: 0, versions: 0 } };

async function nullVersion(
  context: EngineContext,
  target: Target,
  successorMs: number,
): Promise<Omit<VersionChange, 'row'>> {
  const newest = headOf(target)?.row;
  const bucket = target.bucket.row.name;
  const check = (row: VersionRow): void =>
    checkRemovable(context, { key: target.key, row, bucket: target.bucket.row }, undefined);
  if (newest?.versionId === NULL_VERSION) {
    check(newest);
    // The head and its copy in `versions` always change together, so the condition on the head is enough.
    return {
      conditions: [],
      operations: dropVersion(context, target, { row: newest, successorMs }),
      growth: lessOf(newest),
    };
  }
  const found = await readNull(context, { bucket, key: target.key }, target);
  if (found === undefined) return noVersion;
  check(found.row);
  return {
    conditions: [rowUnchanged('versions', found.key, found)],
    operations: dropVersion(context, target, { row: found.row, successorMs }),
    growth: lessOf(found.row),
  };
}

/** Returns the bucket's growth when the version is removed: negative, or zero for a delete marker. */
export function lessOf(row: VersionRow): Growth {
  return row.deleteMarker === true ? noVersion.growth : { bytes: -row.sizeBytes, versions: -1 };
}
