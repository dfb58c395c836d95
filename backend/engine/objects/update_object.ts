import { given } from '../../../base/given.ts';
import type { Bucket, ObjectLock, ObjectUpdated, UpdateObjectRequest } from '../../backend.ts';
import { BackendError } from '../../errors.ts';
import { commit } from '../commit.ts';
import type { EngineContext } from '../context.ts';
import { isProbe, pairBeganMs, requireTerms } from '../paired_buckets.ts';
import { mergeAccess } from '../versions/acl_writes.ts';
import { mergeAttributes } from '../versions/attributes.ts';
import { checkInFuture, checkRetentionChange, requireLockOf } from '../versions/object_lock.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { outlives, refuseDeleted } from '../versions/deleted_versions.ts';
import { reviveVersion } from '../versions/site_removals.ts';
import { headOf, readVersionTarget } from '../versions/targets.ts';
import { updateVersion } from '../versions/update_version.ts';

/**
 * Sets tags, retention and legal hold of a version.
 * @throws BackendError NoSuchKey, NoSuchVersion, MethodNotAllowed, NoSuchBucket; InvalidRequest when the bucket has no
 *   object lock; AccessDenied when a retention would be weakened; SiteSettingsDiffer; or what `authorize` throws
 */
export async function updateObject(
  context: EngineContext,
  request: UpdateObjectRequest,
): Promise<ObjectUpdated> {
  try {
    return await update(context, request);
  } catch (error) {
    const isWithdrawn = error instanceof BackendError && error.code === 'VersionWasDeleted';
    if (!isWithdrawn || !(await followRevival(context, request))) throw error;
    return update(context, request);
  }
}

function update(context: EngineContext, request: UpdateObjectRequest): Promise<ObjectUpdated> {
  return updateVersion(context, {
    ...request,
    isReplicated: request.foreign !== undefined,
    isFromSite: request.foreign?.original !== undefined,
    standing: request.foreign?.standing,
    receipt: request.foreign?.original && request.foreign.receipt,
    change: (bucket, row) => {
      if (request.foreign !== undefined) return merged(context, request, { bucket, row });
      const lock = lockAfter(context, request, { bucket, row });
      const tags = request.tags ?? row.tags;
      const { lock: _lock, tags: _tags, ...rest } = row;
      return {
        ...rest,
        ...(tags === undefined || tags.size === 0 ? {} : { tags }),
        ...given({ lock }),
      };
    },
  });
}

/**
 * Gives a withdrawn version its place again if the other site has taken back its deletion, or has brought it into a later
 * pair. Returns whether it has.
 */
async function followRevival(context: EngineContext, request: UpdateObjectRequest): Promise<boolean> {
  const [{ versionId }, original] = [request, request.foreign?.original];
  if (versionId === undefined || original === undefined) return false;
  return commit(context, async () => {
    const { version, ...target } = await readVersionTarget(context, { ...request, versionId });
    const refused = { conditions: [], operations: [], result: false };
    if (version?.row.withdrawn === undefined) return refused;
    const isUndeleted = headOf(target)?.row.removedAbove?.some((one) => one.versionId === versionId) === true;
    const isOfEarlierPair = !isUndeleted && version.row.withdrawn.atMs < (await pairBeganMs(context.state));
    if (!isOfEarlierPair && !outlives(original, version.row)) return refused;
    requireTerms(target.bucket.row, original.terms);
    const revivedMs = Math.max(original.revivedMs ?? 0, version.row.revivedMs ?? 0);
    return { ...(await reviveVersion(context, target, { version, revivedMs, isSent: false })), result: true };
  });
}

/** Takes the newer changes of another store. Whatever times it claims, it can weaken no more than a client could. */
function merged(
  context: EngineContext,
  { key, tags, foreign, bypassGovernance }: UpdateObjectRequest,
  version: { readonly bucket: Bucket; readonly row: VersionRow },
): VersionRow {
  const isDeleted = version.row.withdrawn !== undefined && foreign?.original?.withdrawn === undefined;
  const terms = foreign?.original?.terms;
  if (!isDeleted || !isProbe(terms)) requireTerms(version.bucket, terms);
  if (isDeleted && foreign !== undefined) refuseDeleted(key, { ...version.row, ...foreign });
  const attributes = mergeAttributes(version.row, { ...foreign, ...given({ tags }) });
  if (attributes.lock !== undefined) requireLockOf(version.bucket);
  checkRetentionChange(context, { key, ...version }, { to: attributes.lock?.retention, bypassGovernance });
  const { lock: _lock, tags: _tags, ...rest } = version.row;
  const row = { ...rest, ...attributes };
  if (foreign?.original === undefined) return row;
  const times = (['uncoveredMs', 'revivedMs'] as const).flatMap((field) => {
    const theirs = foreign.original?.[field] ?? 0;
    return row.withdrawn === undefined && theirs > (row[field] ?? 0) ? [[field, theirs] as const] : [];
  });
  return { ...mergeAccess(row, foreign.original), ...Object.fromEntries(times) };
}

function lockAfter(
  context: EngineContext,
  request: UpdateObjectRequest,
  version: { readonly bucket: Bucket; readonly row: VersionRow },
): ObjectLock | undefined {
  const { retention, legalHold, bypassGovernance, key } = request;
  const before = version.row.lock;
  if (retention === undefined && legalHold === undefined) return before;
  requireLockOf(version.bucket);
  const lock = legalHold === undefined ? { ...before } : { ...before, legalHold };
  if (retention === undefined) return lock;
  const to = retention === 'none' ? undefined : retention;
  if (to !== undefined) checkInFuture(context, to);
  checkRetentionChange(context, { key, ...version }, { to, bypassGovernance });
  const { retention: _, ...rest } = lock;
  return to === undefined ? rest : { ...rest, retention: to };
}
