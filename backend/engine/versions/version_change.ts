import type { Condition, Operation } from '../../../s3db/database.ts';
import type { Growth } from '../../object_changes.ts';
import type { EngineContext } from '../context.ts';
import { deletedKey, versionIdKey, versionKey } from '../rows/row_keys.ts';
import { encodeDeleted } from '../rows/deleted_row.ts';
import { encodeVersion, type VersionRow } from '../rows/version_row.ts';
import { storedAt } from '../store_time.ts';
import { hasWindow, keep } from './keeping.ts';
import type { Target } from './targets.ts';

/** Fields of a new version that don't depend on its place in the key's history. */
export type VersionFields = Omit<VersionRow, 'bucketId' | 'versionId' | 'mtimeMs' | 'storedMs'>;

/** Conditions and operations of a batch that changes the versions of a key. */
export interface VersionChange {
  readonly conditions: readonly Condition[];
  readonly operations: readonly Operation[];
  /** Version that is created or removed. */
  readonly row: VersionRow;
  readonly growth: Growth;
}

/** A change that adds a version to a key. */
export interface NewHead extends VersionChange {
  /** Row that is the key's head afterwards. */
  readonly head: VersionRow;
}

/** Returns whether a deletion removes or hides the version that a listing shows for the key. */
export function removesCurrent({ current }: Target, change: VersionChange | NewHead): boolean {
  if (current === undefined) return false;
  return change.row.versionId === ('head' in change ? change.head : current.row).versionId;
}

/** Returns the operations that store a row of `versions`, and its entry in the index of IDs if it needs one. */
export function putVersion(target: Target, row: VersionRow): Operation[] {
  const bucket = target.bucket.row.name;
  const name = { ...row, key: target.key };
  const key = versionKey(bucket, name);
  const put: Operation = { type: 'put', table: 'versions', key, value: encodeVersion(row) };
  if (row.sequence === undefined) return [put];
  return [put, { type: 'put', table: 'versions', key: versionIdKey(bucket, name), value: key }];
}

/**
 * Returns the operations that delete a row of `versions`. The bucket's undo window keeps the version with its content.
 * Without a window, the content becomes garbage.
 * @param version.successorMs when the version that overwrites it begins
 */
export function dropVersion(
  context: EngineContext,
  target: Target,
  { row, successorMs }: { readonly row: VersionRow; readonly successorMs?: number },
): Operation[] {
  const bucket = target.bucket.row.name;
  const name = { ...row, key: target.key };
  const keys = [
    versionKey(bucket, name),
    ...(row.sequence === undefined ? [] : [versionIdKey(bucket, name)]),
  ];
  const operations = keys.map((key): Operation => ({ type: 'delete', table: 'versions', key }));
  if (hasWindow(target.bucket.row)) {
    const kind = successorMs === undefined ? 'deleted' : 'overwritten';
    operations.push(keep(context, target, { kind, version: row, atMs: successorMs }));
  } else if (row.deleteMarker !== true) operations.push(makeGarbage(context, row.contentId));
  return operations;
}

/** Returns the operation that marks content as garbage. The garbage worker removes it after the configured delay. */
export function makeGarbage(context: EngineContext, contentId: Uint8Array): Operation {
  const deletedMs = Math.floor(context.clock());
  return {
    type: 'put',
    table: 'objects',
    key: deletedKey(contentId),
    value: encodeDeleted({ deletedMs, ...storedAt(context, deletedMs) }),
  };
}
