import { given } from '../../../base/given.ts';
import type { Operation } from '../../../s3db/database.ts';
import type { Tags } from '../../backend.ts';
import { versionKey } from '../rows/row_keys.ts';
import { encodeVersion, type VersionRow } from '../rows/version_row.ts';
import { changeTagEntries } from '../rows/tag_rows.ts';
import { headOf, nullOf, type Target } from './targets.ts';
import { NULL_VERSION } from './versioning.ts';

/** Returns the head for a version that is added above the head `before`. */
export function headAbove(row: VersionRow, before: VersionRow | undefined): VersionRow {
  if (before === undefined) return row;
  const below = nullOf(before);
  return headInstead(row, {
    ...before,
    ...given({ nullMtimeMs: below?.mtimeMs, nullSequence: below?.sequence }),
  });
}

/** Returns the head for a version that takes the place of the head `before`, with the fields that only heads have. */
export function headInstead(row: VersionRow, before: VersionRow): VersionRow {
  const { nullMtimeMs, nullSequence, insertions } = before;
  const below = row.versionId === NULL_VERSION ? {} : given({ nullMtimeMs, nullSequence });
  return { ...row, ...below, ...given({ insertions }) };
}

/** Returns the target as it is after `putHead`, for further operations of the same batch. */
export function withHead({ current: _current, marker: _marker, ...target }: Target, row: VersionRow): Target {
  const bytes = encodeVersion(row);
  return row.deleteMarker === true
    ? { ...target, marker: { key: target.markerKey, row, bytes } }
    : { ...target, current: { key: target.currentKey, row, bytes } };
}

export function withoutNull(head: VersionRow): VersionRow {
  const { nullMtimeMs: _time, nullSequence: _sequence, ...rest } = head;
  return rest;
}

/**
 * Returns the operations that store the changed row of an existing version, also in the head if it is the newest one,
 * and the head afterwards. The batch must require the target and the version's row to be unchanged.
 */
export function rewriteVersion(
  target: Target,
  changed: VersionRow,
): { readonly operations: Operation[]; readonly head: VersionRow } {
  const { insertions: _, ...row } = withoutNull(changed);
  const key = versionKey(target.bucket.row.name, { ...row, key: target.key });
  const put: Operation = { type: 'put', table: 'versions', key, value: encodeVersion(row) };
  const before = headOf(target)?.row ?? row;
  if (before.versionId !== row.versionId) return { operations: [put], head: before };
  const head = headInstead(row, before);
  return { operations: [...putHead(target, head), put], head };
}

/**
 * Returns the operations that store the head, the second copy of an object's newest version: in `versions` if it is a
 * delete marker, otherwise in `objects`. They also remove the old head if it is in the other table, and
 * update the tag index.
 */
export function putHead(target: Target, head: VersionRow): Operation[] {
  const value = encodeVersion(head);
  const { currentKey, markerKey } = target;
  if (head.deleteMarker === true) {
    return [
      ...(target.current === undefined ? [] : [remove('objects', currentKey)]),
      { type: 'put', table: 'versions', key: markerKey, value },
      ...indexTags(target, undefined),
    ];
  }
  return [
    ...(target.marker === undefined ? [] : [remove('versions', markerKey)]),
    { type: 'put', table: 'objects', key: currentKey, value },
    ...indexTags(target, head.tags),
  ];
}

export function dropHead(target: Target): Operation[] {
  return [
    ...(target.current === undefined ? [] : [remove('objects', target.currentKey)]),
    ...(target.marker === undefined ? [] : [remove('versions', target.markerKey)]),
    ...indexTags(target, undefined),
  ];
}

function indexTags({ bucket, key, current }: Target, after: Tags | undefined): Operation[] {
  return changeTagEntries(bucket.row.id, { key, before: current?.row.tags, after });
}

function remove(table: string, key: Uint8Array): Operation {
  return { type: 'delete', table, key };
}
