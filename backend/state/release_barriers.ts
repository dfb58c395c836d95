/**
 * Rows that keep earlier releases from starting. Every release refuses to run without a master key that the store needs,
 * and prints its ID. So a barrier lists a key that nobody has.
 */
import { encodeRecord } from '../../base/bytes/cbor_record.ts';
import { bytesEqual } from '../../s3db/key_bytes.ts';
import { stateKey } from './keys.ts';
import { putRow } from './state_rows.ts';

/** Releases before 0.17 know no dialect, and would open what `minio` keeps closed. */
export const dialectBarrier = barrier('s3d 0.17 or later, because the store has the dialect minio');

/** Releases before 0.23 would free content that a copy still needs. */
export const undoBarrier = barrier('s3d 0.23 or later, because the store has undo and shared copies');

/** Returns whether this is the key of such a row, which stands for no master key. */
export function isReleaseBarrier(key: Uint8Array): boolean {
  return bytesEqual(key, dialectBarrier.key) || bytesEqual(key, undoBarrier.key);
}

function barrier(id: string): ReturnType<typeof putRow> {
  const row = { id, use: 'rest', fingerprint: new Uint8Array(8), retiring: false };
  return putRow(stateKey('encryption/key/', `${row.use}/`, row.fingerprint, id), encodeRecord(1, row));
}
