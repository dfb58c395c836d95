import { decodeRecord, encodeRecord } from '../../base/bytes/cbor_record.ts';
import { stateKey } from './keys.ts';

const VERSION = 1;
const PREFIX = stateKey('usage:');
const BUCKET_ID_BYTES = 16;
/** Kinds of rows, by the byte after the bucket's ID. Earlier releases take the last two for gates, and so ignore them. */
const KINDS = ['total', 'delta', 'gate', 'parts total', 'parts delta'] as const;
type Kind = (typeof KINDS)[number];

/** The unit of a usage row. In the rows of the parts of unfinished uploads, `versions` is the number of parts. */
export type Counted = 'versions' | 'parts';

/** Usage of a bucket, or the difference that a change makes. All versions count, delete markers don't. */
export interface Usage {
  readonly bucket: string;
  readonly bytes: number;
  readonly versions: number;
}

/** Usage of a bucket, and beside it the parts of its unfinished uploads. */
export interface BucketUsage extends Usage {
  readonly uploadBytes: number;
  readonly uploadParts: number;
}

export const noUsage: Omit<BucketUsage, 'bucket'> = { bytes: 0, versions: 0, uploadBytes: 0, uploadParts: 0 };

/** Returns the key prefix of a bucket's usage rows in table `state`. Without an ID: the prefix for all buckets. */
export function usagePrefix(bucketId: Uint8Array = new Uint8Array()): Uint8Array {
  return Buffer.concat([PREFIX, bucketId]);
}

export function totalKey(bucketId: Uint8Array, counted: Counted = 'versions'): Uint8Array {
  return keyOf(bucketId, counted === 'parts' ? 'parts total' : 'total');
}

export function deltaKey(
  bucketId: Uint8Array,
  unique: Uint8Array,
  counted: Counted = 'versions',
): Uint8Array {
  return Buffer.concat([keyOf(bucketId, counted === 'parts' ? 'parts delta' : 'delta'), unique]);
}

/**
 * Returns the key of the gate row. A change that makes a nearly full bucket bigger also rewrites this row, so that only
 * one such change succeeds at a time.
 */
export function gateKey(bucketId: Uint8Array): Uint8Array {
  return keyOf(bucketId, 'gate');
}

function keyOf(bucketId: Uint8Array, kind: Kind): Uint8Array {
  return Buffer.concat([PREFIX, bucketId, Buffer.of(KINDS.indexOf(kind))]);
}

export function bucketIdOfUsage(key: Uint8Array): Uint8Array {
  return new Uint8Array(key.subarray(PREFIX.length, PREFIX.length + BUCKET_ID_BYTES));
}

export function kindOfUsage(key: Uint8Array): Kind {
  return KINDS[key[PREFIX.length + BUCKET_ID_BYTES] ?? KINDS.length] ?? 'gate';
}

export function encodeUsage(usage: Usage): Uint8Array {
  return encodeRecord(VERSION, { n: usage.bucket, b: usage.bytes, v: usage.versions });
}

export function decodeUsage(bytes: Uint8Array): Usage {
  const fields = decodeRecord(bytes, { kind: 'usage', newest: VERSION });
  return { bucket: fields.text('n'), bytes: fields.integer('b'), versions: fields.integer('v') };
}

export function sumOf(one: Usage, other: Usage): Usage {
  return { bucket: one.bucket, bytes: one.bytes + other.bytes, versions: one.versions + other.versions };
}
