import type { ObjectEncryption } from '../../backend.ts';
import { CorruptRecordError, type RecordFields } from '../../../base/bytes/cbor_record.ts';

/**
 * Encryption that a client or the bucket's setting requested, as stored in the row of the object or upload. Absent if
 * there is only encryption at rest.
 */
export type SseRow =
  | { readonly type: 'AES256' }
  | {
      readonly type: 'aws:kms';
      /** Key ID as the client wrote it. */
      readonly keyId: string;
      /** Canonical bytes of the encryption context. */
      readonly context: Uint8Array;
      readonly bucketKey: boolean;
    }
  | {
      readonly type: 'customer';
      /** Salt and digest with which the client's key is recognized. */
      readonly check: Uint8Array;
    };

/** @throws CorruptRecordError */
export function sseOf(fields: RecordFields): SseRow {
  const type = fields.text('type');
  switch (type) {
    case 'AES256':
      return { type };
    case 'aws:kms':
      return {
        type,
        keyId: fields.text('keyId'),
        context: fields.bytes('context'),
        bucketKey: fields.boolean('bucketKey'),
      };
    case 'customer':
      return { type, check: fields.bytes('check') };
    default:
      throw new CorruptRecordError(`no encryption is called ${type}`);
  }
}

/** Returns the encryption in the form that clients may see. */
export function encryptionOf(sse: SseRow): ObjectEncryption {
  if (sse.type === 'aws:kms') return { type: sse.type, keyId: sse.keyId, bucketKey: sse.bucketKey };
  return { type: sse.type };
}
