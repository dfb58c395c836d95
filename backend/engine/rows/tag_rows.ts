import { hash } from 'node:crypto';
import type { Operation } from '../../../s3db/database.ts';
import type { Tags } from '../../backend.ts';
import { boolean, bytes, integer, optional } from '../../state/fields.ts';
import { defineRow } from '../../state/row.ts';
import { deleteRow, putRow } from '../../state/state_rows.ts';

const NO_VALUE = new Uint8Array(0);

/** Progress of the pass that adds a bucket's existing objects to the tag index. */
export interface BackfillRow {
  /** Random ID of the pass. With it, a step of an earlier pass can't count for one that was started later. */
  readonly passId: Uint8Array;
  /** Row key of the last object that was indexed. Absent at the start and at the end. */
  readonly after?: Uint8Array;
  /** Number of objects that were read. */
  readonly objects: number;
  readonly isComplete: boolean;
}

/** By the bucket's ID. The key of a bucket's row is also the prefix of its index entries. */
export const tagBackfills = defineRow<BackfillRow>({
  key: 'engine:tags:',
  kind: 'tag backfill',
  version: 1,
  fields: { passId: bytes, after: optional(bytes), objects: integer, isComplete: boolean },
});

/**
 * Returns the row key of an index entry. The entries of one tag are in the order of their object keys. The tag is hashed,
 * because it can be longer than 1 KiB.
 */
export function tagEntryKey(
  bucketId: Uint8Array,
  entry: { readonly tag: readonly [key: string, value: string]; readonly key: string },
): Uint8Array {
  const digest = hash('sha256', JSON.stringify(entry.tag), 'buffer');
  return tagBackfills.at(bucketId, digest, entry.key).key;
}

/** Returns the operations that update the index when the current version of a key changes. None without tags. */
export function changeTagEntries(
  bucketId: Uint8Array,
  change: { readonly key: string; readonly before?: Tags | undefined; readonly after?: Tags | undefined },
): Operation[] {
  const { key, before, after } = change;
  const operations: Operation[] = [];
  for (const tag of before ?? []) {
    if (after?.get(tag[0]) === tag[1]) continue;
    operations.push(deleteRow(tagEntryKey(bucketId, { tag, key })));
  }
  // Unchanged tags are written too, because a program without the index may have stored them.
  for (const tag of after ?? []) operations.push(putRow(tagEntryKey(bucketId, { tag, key }), NO_VALUE));
  return operations;
}
