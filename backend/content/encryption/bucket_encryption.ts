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

/** The bucket setting `encryption`, which is stored as JSON. It can block SSE-C without having a default. */
export type EncryptionSetting = (
  BucketEncryption | { readonly type?: undefined; readonly bucketKey?: boolean }
) & {
  /** Encryption that new objects can't have. */
  readonly blocked?: 'SSE-C' | 'NONE';
};

export function encodeBucketEncryption(setting: EncryptionSetting): string {
  return JSON.stringify(setting);
}

/** @throws CorruptRecordError */
export function bucketEncryption(bucket: Pick<Bucket, 'settings'>): BucketEncryption | undefined {
  const text = bucket.settings.get('encryption');
  const setting = text === undefined ? undefined : parseBucketEncryption(text);
  return setting?.type === undefined ? undefined : setting;
}

/** @throws CorruptRecordError */
export function blocksCustomerKeys(bucket: Pick<Bucket, 'settings'>): boolean {
  const text = bucket.settings.get('encryption');
  return text !== undefined && parseBucketEncryption(text).blocked === 'SSE-C';
}

/** @throws CorruptRecordError */
export function parseBucketEncryption(text: string): EncryptionSetting {
  const value: unknown = JSON.parse(text);
  if (typeof value !== 'object' || value === null)
    throw new CorruptRecordError("a bucket's encryption setting is not an object");
  const { blocked, ...fields } = value as Readonly<Record<string, unknown>>;
  if (blocked === undefined) return parseDefault(fields);
  if (blocked !== 'SSE-C' && blocked !== 'NONE')
    throw new CorruptRecordError("a bucket's encryption setting blocks an unknown type");
  return {
    ...('type' in fields ? parseDefault(fields) : { bucketKey: fields['bucketKey'] === true }),
    blocked,
  };
}

function parseDefault({ type, keyId, bucketKey }: Readonly<Record<string, unknown>>): BucketEncryption {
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
