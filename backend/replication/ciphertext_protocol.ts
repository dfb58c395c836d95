/** How two s3d exchange objects under a client's key (SSE-C), which neither of them has. README.md explains it. */
import { CorruptRecordError, decodeRecord, encodeRecord } from '../../base/bytes/cbor_record.ts';
import { given } from '../../base/given.ts';
import { sealedOf, sealedRecord } from '../content/frames/sealed_row.ts';
import { refuseCiphertext } from '../engine/content/ciphertext.ts';
import type { ContentRow } from '../engine/rows/content_row.ts';
import { checksumOf } from '../engine/rows/shared_fields.ts';
import type { RemoteHeaders } from '../remotes/remote.ts';
import type { Ciphertext } from '../requests/objects.ts';

/** Header beside `PROBE_HEADER`, by which an s3d says that it takes ciphertext. */
export const TAKES_CIPHERTEXT_HEADER = 'x-s3d-replicated-ciphertext';

/**
 * Header of PutObject and of all calls of a multipart upload, with the check value of the client's key in base64. Earlier
 * releases refuse a write with an unknown header of this family.
 */
export const KEY_CHECK_HEADER = 'x-amz-server-side-encryption-s3d-key-check';

/** Header that goes with `KEY_CHECK_HEADER`. Policies know SSE-C by it, and every other store refuses it without a key. */
export const ALGORITHM_HEADER = 'x-amz-server-side-encryption-customer-algorithm';

/** Header of PutObject and UploadPart that describes the body: a record in base64. */
export const SEAL_HEADER = 'x-amz-server-side-encryption-s3d-seal';

/** Header of GET and HEAD, by which who may replicate reads such an object without its key. Other objects ignore it. */
export const KEYLESS_READ_HEADER = 'x-s3d-keyless-read';

export const keylessRead: RemoteHeaders = { [KEYLESS_READ_HEADER]: '1' };

type Seal = Omit<Ciphertext, 'keyCheck'>;

const VERSION = 1;

/** Returns the headers that each write of this content needs. There are none unless it has SSE-C. */
export function keyCheckHeaders(content: ContentRow | undefined): RemoteHeaders {
  if (content?.sse?.type !== 'customer') return {};
  return {
    [KEY_CHECK_HEADER]: Buffer.from(content.sse.check).toString('base64'),
    [ALGORITHM_HEADER]: 'AES256',
  };
}

export function encodeSeal({ sizeBytes, sealed, checksum }: Seal): RemoteHeaders {
  const record = encodeRecord(VERSION, { sizeBytes, sealed: sealedRecord(sealed), checksum });
  return { [SEAL_HEADER]: Buffer.from(record).toString('base64') };
}

/**
 * Parses the value of `SEAL_HEADER`.
 * @throws BackendError InvalidArgument
 */
export function decodeSeal(text: string): Seal {
  try {
    const fields = decodeRecord(Buffer.from(text, 'base64'), { kind: 'seal', newest: VERSION });
    const sealed = sealedOf(fields.map('sealed'));
    return { sizeBytes: fields.integer('sizeBytes'), sealed, ...given({ checksum: checksumOf(fields) }) };
  } catch (error) {
    if (error instanceof CorruptRecordError) refuseCiphertext(`${SEAL_HEADER} is missing or damaged`);
    throw error;
  }
}
