import { hash } from 'node:crypto';
import { decodeRecord, encodeRecord } from '../../../base/bytes/cbor_record.ts';
import { given } from '../../../base/given.ts';
import type { Operation } from '../../../s3db/database.ts';
import type { Tags } from '../../backend.ts';

const VERSION = 1;
const PREFIX = Buffer.from('engine:tags:');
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

/** Returns the key of a bucket's `BackfillRow` in table `state`. It is also the prefix of the bucket's index entries. */
export function tagIndexKey(bucketId: Uint8Array): Uint8Array {
  return Buffer.concat([PREFIX, bucketId]);
}

/**
 * Returns the row key of an index entry. The entries of one tag are in the order of their object keys. The tag is hashed,
 * because it can be longer than 1 KiB.
 */
export function tagEntryKey(
  bucketId: Uint8Array,
  entry: { readonly tag: readonly [key: string, value: string]; readonly key: string },
): Uint8Array {
  const digest = hash('sha256', JSON.stringify(entry.tag), 'buffer');
  return Buffer.concat([PREFIX, bucketId, digest, Buffer.from(entry.key, 'utf8')]);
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
    operations.push({ type: 'delete', table: 'state', key: tagEntryKey(bucketId, { tag, key }) });
  }
  // Unchanged tags are written too, because a program without the index may have stored them.
  for (const tag of after ?? []) {
    operations.push({
      type: 'put',
      table: 'state',
      key: tagEntryKey(bucketId, { tag, key }),
      value: NO_VALUE,
    });
  }
  return operations;
}

export function encodeBackfill(row: BackfillRow): Uint8Array {
  return encodeRecord(VERSION, { ...row });
}

export function decodeBackfill(bytes: Uint8Array): BackfillRow {
  const fields = decodeRecord(bytes, { kind: 'tag backfill', newest: VERSION });
  return {
    passId: fields.bytes('passId'),
    ...given({ after: fields.optionalBytes('after') }),
    objects: fields.integer('objects'),
    isComplete: fields.boolean('isComplete'),
  };
}
