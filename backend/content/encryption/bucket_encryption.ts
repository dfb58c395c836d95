import { given } from '../../../base/given.ts';
import type { Bucket, EncryptionRequest } from '../../backend.ts';
import { CorruptRecordError } from '../../../base/bytes/cbor_record.ts';

/**
 * Default encryption of a bucket, set by PutBucketEncryption. It applies to new objects for which the client requests
 * no encryption.
 */
export type BucketEncryption =
  | { readonly type: 'AES256'; readonly bucketKey?: boolean }
  | { readonly type: 'aws:kms'; readonly keyId?: string; readonly bucketKey?: boolean };

export function encodeBucketEncryption(encryption: BucketEncryption): string {
  return JSON.stringify(encryption);
}

/** @throws CorruptRecordError */
export function bucketEncryption(bucket: Pick<Bucket, 'settings'>): BucketEncryption | undefined {
  const text = bucket.settings.get('encryption');
  return text === undefined ? undefined : parseBucketEncryption(text);
}

/** @throws CorruptRecordError */
export function parseBucketEncryption(text: string): BucketEncryption {
  const value: unknown = JSON.parse(text);
  if (typeof value !== 'object' || value === null)
    throw new CorruptRecordError("a bucket's encryption setting is not an object");
  const { type, keyId, bucketKey } = value as Readonly<Record<string, unknown>>;
  if (type === 'AES256') return bucketKey === true ? { type, bucketKey } : { type };
  if (
    type !== 'aws:kms' ||
    !(keyId === undefined || typeof keyId === 'string') ||
    !(bucketKey === undefined || typeof bucketKey === 'boolean')
  ) {
    throw new CorruptRecordError("a bucket's encryption setting has an unknown type or invalid fields");
  }
  return {
    type,
    ...given({ keyId, bucketKey }),
  } satisfies EncryptionRequest;
}
