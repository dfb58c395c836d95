import { hash } from 'node:crypto';
import type { VersionIdentity } from '../../backend.ts';

/** Prefix of the row keys of current versions. Listings are in the order of the raw bytes of these keys. */
export const ARN_PREFIX = 'arn:aws:s3:::';
const DELETED_PREFIX = Buffer.from('deleted:');
const CONTENT_ID_BYTES = 32;
/**
 * Lowest of the eight bytes (0xF5 to 0xFC) that encode the time or upload ID after the object key in a row key. They
 * never occur in UTF-8, so they can't match the delimiter of a listing, which can be any UTF-8 text.
 */
const FIRST_DIGIT = 0xf5;
const BITS_PER_DIGIT = 3;
const AFTER_LAST_DIGIT = FIRST_DIGIT + (1 << BITS_PER_DIGIT);
const MAX_TIME_MS = 2 ** 48 - 1;
const UPLOAD_ID_BYTES = 16;

export function bucketKey(bucket: string): Uint8Array {
  return Buffer.from(bucket, 'utf8');
}

/**
 * Returns the row key of a bucket setting whose text is too long for the bucket's row. It starts with the bucket's ID.
 */
export function settingKey(
  bucketId: Uint8Array,
  setting: { readonly name: string; readonly digest: Uint8Array },
): Uint8Array {
  return Buffer.concat([bucketId, Buffer.from(setting.name, 'utf8'), ZERO, setting.digest]);
}

/** Returns the row key of the current version. With an empty key: the prefix of all current versions in the bucket. */
export function currentKey(bucket: string, key: string): Uint8Array {
  return Buffer.from(`${ARN_PREFIX}${bucket}/${key}`, 'utf8');
}

/** Returns the object key from the row key of a current version. */
export function keyOfCurrent(bucket: string, rowKey: Uint8Array): string {
  return textOf(rowKey.subarray(ARN_PREFIX.length + bucket.length + 1));
}

export function deletedKey(contentId: Uint8Array): Uint8Array {
  return Buffer.concat([DELETED_PREFIX, contentId]);
}

/**
 * Returns the prefix of the row keys that mark content as deleted. A content ID, which is also a row key, can start
 * with the same bytes, but it is shorter than these keys.
 */
export function deletedPrefix(): Uint8Array {
  return DELETED_PREFIX;
}

export function contentIdOfDeleted(rowKey: Uint8Array): Uint8Array | undefined {
  if (rowKey.length !== DELETED_PREFIX.length + CONTENT_ID_BYTES) return undefined;
  return new Uint8Array(rowKey.subarray(DELETED_PREFIX.length));
}

/**
 * Prefixes of the other rows in table `objects`: current versions, whose keys can also have 32 bytes, and marks of
 * deleted content. A content ID is a hash of random bytes, so it begins with neither.
 */
const otherPrefixes = [Buffer.from(ARN_PREFIX), DELETED_PREFIX];

/** Returns whether a key of table `objects` is that of a content row. */
export function isContentKey(key: Uint8Array): boolean {
  return key.byteLength === CONTENT_ID_BYTES && otherPrefixOf(key) === undefined;
}

function otherPrefixOf(key: Uint8Array): Buffer | undefined {
  return otherPrefixes.find(
    (prefix) => key[0] === prefix[0] && prefix.equals(key.subarray(0, prefix.length)),
  );
}

/** Returns the key itself, or one after all rows of its kind if it is no content ID. They can be half of the table. */
export function pastOtherRows(key: Uint8Array): Uint8Array {
  const prefix = otherPrefixOf(key);
  return prefix === undefined ? key : Buffer.concat([prefix, Buffer.alloc(CONTENT_ID_BYTES + 1, 0xff)]);
}

/** Returns the prefix of the rows in `versions` and `multipart` for all keys of a bucket that start with `prefix`. */
export function orderedPrefix(bucket: string, prefix: string): Uint8Array {
  return Buffer.concat([Buffer.from(bucket, 'utf8'), ZERO, escapeZeros(prefix)]);
}

/**
 * Returns the row key of a version. The versions of a key sort from newest to oldest. Pass the whole row: a version with
 * a `sequence` has a tie-breaker after its time.
 */
export function versionKey(
  bucket: string,
  version: { readonly key: string; readonly mtimeMs: number } & Partial<VersionIdentity>,
): Uint8Array {
  return positionKey(bucket, { key: version.key, position: positionOf(version) });
}

export function positionKey(
  bucket: string,
  at: { readonly key: string; readonly position: Uint8Array },
): Uint8Array {
  return Buffer.concat([orderedPrefix(bucket, at.key), SEPARATOR, digitsOf(at.position)]);
}

/** Returns the bytes by which a key's versions sort: 6 for the time, and 12 more for a tie-breaker. */
export function positionOf(version: { readonly mtimeMs: number } & Partial<VersionIdentity>): Buffer {
  const { mtimeMs, sequence, versionId = '' } = version;
  const position = Buffer.alloc(sequence === undefined ? 6 : 18);
  position.writeUIntBE(MAX_TIME_MS - mtimeMs, 0, 6);
  if (sequence === undefined) return position;
  position.writeUInt32BE(0xffff_ffff - sequence, 6);
  hash('sha256', versionId, 'buffer').copy(position, 10);
  return position;
}

/** Returns a positive number if `a` is newer than `b`, and a negative one if it is older. All stores agree on this. */
export function compareVersions(a: VersionIdentity, b: VersionIdentity): number {
  return (
    a.mtimeMs - b.mtimeMs || positionOf({ sequence: 0, ...b }).compare(positionOf({ sequence: 0, ...a }))
  );
}

/**
 * Returns the key of the index entry that leads from the ID of a version with a tie-breaker to its row key. The entry is
 * in table `versions`, and begins with a byte that no bucket name has.
 */
export function versionIdKey(
  bucket: string,
  version: { readonly key: string; readonly versionId: string },
): Uint8Array {
  const digest = hash('sha256', version.versionId, 'buffer').subarray(0, 16);
  return Buffer.concat([Buffer.of(1), versionsOfKey(bucket, version.key), digest]);
}

/** Returns the row key prefix of all versions of exactly this object key. */
export function versionsOfKey(bucket: string, key: string): Uint8Array {
  return Buffer.concat([orderedPrefix(bucket, key), SEPARATOR]);
}

/**
 * Returns the row key for the second copy of an object's newest version if that is a delete marker (see `VersionRow`).
 * The copy is in table `versions`, because it would slow down listings of objects in table `objects`. Its row key can't
 * collide with others in `versions`: it begins with a zero byte, which no bucket name does.
 */
export function markerKey(bucket: string, key: string): Uint8Array {
  return Buffer.concat([ZERO, orderedPrefix(bucket, key)]);
}

/**
 * Returns the row key of an upload. The uploads of a key sort from oldest to newest, because upload IDs start with the
 * time.
 */
export function uploadKey(
  bucket: string,
  upload: { readonly key: string; readonly uploadId: Uint8Array },
): Uint8Array {
  return Buffer.concat([orderedPrefix(bucket, upload.key), SEPARATOR, digitsOf(upload.uploadId)]);
}

/** Returns a row key that sorts after all versions (or uploads) of the key and before the next key. */
export function afterAllOf(bucket: string, key: string): Uint8Array {
  return Buffer.concat([orderedPrefix(bucket, key), SEPARATOR, Buffer.of(AFTER_LAST_DIGIT)]);
}

/** Escapes zero bytes as in row keys. Use it for the delimiter of a scan on `versions` and `multipart`. */
export function escapeZeros(text: string): Uint8Array {
  const bytes = Buffer.from(text, 'utf8');
  if (!bytes.includes(0)) return bytes;
  return Buffer.concat([...bytes].map((byte) => (byte === 0 ? ESCAPED_ZERO : Buffer.of(byte))));
}

/** Returns the object key, or common prefix of keys, from a row key (or its prefix) of `versions` or `multipart`. */
export function keyOfOrdered(bucket: string, rowKey: Uint8Array): string {
  const escaped = rowKey.subarray(bucket.length + 1);
  const bytes: number[] = [];
  for (let i = 0; i < escaped.length; i++) {
    const byte = escaped[i] ?? 0;
    if (byte === 0) {
      if (escaped[i + 1] !== 0xff) break;
      i++;
    }
    bytes.push(byte);
  }
  return textOf(Uint8Array.from(bytes));
}

export function partsPrefix(uploadId: Uint8Array): Uint8Array {
  return uploadId;
}

export function partKey(uploadId: Uint8Array, partNumber: number): Uint8Array {
  const number = Buffer.alloc(2);
  number.writeUInt16BE(partNumber);
  return Buffer.concat([uploadId, number]);
}

export function partNumberOf(rowKey: Uint8Array): number {
  return Buffer.from(rowKey.subarray(UPLOAD_ID_BYTES)).readUInt16BE();
}

/** Returns the upload ID at the end of a row key from `uploadCleanups`. */
export function uploadIdOfState(rowKey: Uint8Array): Uint8Array {
  return new Uint8Array(rowKey.subarray(rowKey.length - UPLOAD_ID_BYTES));
}

const ZERO = Buffer.of(0);
const ESCAPED_ZERO = Buffer.of(0, 0xff);
const SEPARATOR = Buffer.of(0, 0);

/** Encodes bytes as digits of three bits each, most significant first. This preserves the order. */
function digitsOf(bytes: Uint8Array): Uint8Array {
  const digits: number[] = [];
  let bits = 0;
  let held = 0;
  for (const byte of bytes) {
    held = (held << 8) | byte;
    bits += 8;
    while (bits >= BITS_PER_DIGIT) {
      bits -= BITS_PER_DIGIT;
      digits.push(FIRST_DIGIT + (held >> bits));
      held &= (1 << bits) - 1;
    }
  }
  if (bits > 0) digits.push(FIRST_DIGIT + (held << (BITS_PER_DIGIT - bits)));
  return Uint8Array.from(digits);
}

/** Decodes the upload ID at the end of a row key, the reverse of `digitsOf`. */
export function uploadIdOfKey(rowKey: Uint8Array): Uint8Array {
  const digits = Math.ceil((UPLOAD_ID_BYTES * 8) / BITS_PER_DIGIT);
  const id = new Uint8Array(UPLOAD_ID_BYTES);
  let bits = 0;
  let held = 0;
  let at = 0;
  for (const digit of rowKey.subarray(rowKey.length - digits)) {
    held = (held << BITS_PER_DIGIT) | (digit - FIRST_DIGIT);
    bits += BITS_PER_DIGIT;
    if (bits < 8) continue;
    bits -= 8;
    id[at++] = held >> bits;
    held &= (1 << bits) - 1;
  }
  return id;
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('utf8');
}
