/** Puts a version at a key without changing its time, as a rename and an undo do. */
import { given } from '../../../base/given.ts';
import type { EngineContext } from '../context.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { lessOf } from './current_version.ts';
import { putHead } from './heads.ts';
import { sinceOf } from './keeping.ts';
import { checkRemovable } from './object_lock.ts';
import { headOf, unchanged, type Target } from './targets.ts';
import { dropVersion, putVersion, type NewHead, type VersionFields } from './version_change.ts';
import { NULL_VERSION } from './versioning.ts';

/** Returns what a version keeps in another place. The rest belongs to the history of its former key. */
export function portableFields(row: VersionRow): VersionFields {
  const { contentId, sizeBytes, etag, owner, storageClass } = row;
  const { checksum, acl, tags, deleteMarker, isExpiry, expired } = row;
  return {
    ...{ contentId, sizeBytes, etag, owner, storageClass },
    ...given({ checksum, acl, tags, deleteMarker, isExpiry, expired }),
  };
}

/** Returns the time at which the key's next state can begin. */
export function nextMoment(context: EngineContext, target: Target): number {
  const head = headOf(target)?.row;
  return Math.max(
    Math.floor(context.clock()),
    head === undefined ? 0 : Math.max(sinceOf(head), head.mtimeMs) + 1,
  );
}

/** Returns the operations that make a version the `null` version of a key that has no other. */
export function replaceOnly(
  context: EngineContext,
  target: Target,
  version: VersionFields & Pick<VersionRow, 'mtimeMs' | 'storedMs'> & { readonly placedMs: number },
): NewHead {
  const bucket = target.bucket.row;
  const before = headOf(target)?.row;
  if (before !== undefined) checkRemovable(context, { key: target.key, row: before, bucket }, undefined);
  const row: VersionRow = { ...version, bucketId: bucket.id, versionId: NULL_VERSION };
  const less = before === undefined ? { bytes: 0, versions: 0 } : lessOf(before);
  return {
    row,
    head: row,
    growth: { bytes: row.sizeBytes + less.bytes, versions: (row.deleteMarker ? 0 : 1) + less.versions },
    conditions: unchanged(target),
    operations: [
      ...(before === undefined
        ? []
        : dropVersion(context, target, { row: before, successorMs: version.placedMs })),
      ...putHead(target, row),
      ...putVersion(target, row),
    ],
  };
}
