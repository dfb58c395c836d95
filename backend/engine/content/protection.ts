import { withoutKeyArn } from '../../../base/dialect/key_arn.ts';
import { given } from '../../../base/given.ts';
import { createHmac } from 'node:crypto';
import type { Condition } from '../../../s3db/database.ts';
import type {
  EncryptionRequest,
  ForeignVersion,
  ObjectEncryption,
  ObjectMetadata,
  Owner,
} from '../../backend.ts';
import { mayShrink } from '../../content/compression/compressible.ts';
import { chooseCompression, type ContentDestination } from '../../content/compression/rules.ts';
import { checkOfCustomerKey, isCustomerKey } from '../../content/encryption/customer_key.ts';
import { KeyNotFoundError } from '../../content/encryption/errors.ts';
import { canonicalContext } from '../../content/encryption/wrapping.ts';
import type { Keyring, RingEntry } from '../../content/encryption/keyring.ts';
import type { KeyUse } from '../../content/encryption/key_register.ts';
import type { MasterKey, MasterKeys } from '../../content/encryption/master_keys.ts';
import { encryptionOf, type SseRow } from '../../content/encryption/sse_row.ts';
import type { SealedRow, WrappedKey } from '../../content/frames/sealed_row.ts';
import type { VaultWriteOptions, VaultWritten, WrapUnder } from '../../content/frames/vault.ts';
import { isPaired, siteAccountId } from '../../replication_configuration.ts';
import type { LoadedBucket } from '../bucket_settings.ts';
import { bucketEncryption } from '../../content/encryption/bucket_encryption.ts';
import { refuse, type EngineContext } from '../context.ts';
import { checkNotBlocked } from './blocked_encryption.ts';

const saltBytes = 16;
const etagKeyBytes = 32;
/** S3's name of the KMS key for clients that name none. Here it stands for the active key, and follows its rotation. */
const managedKeyId = 'alias/aws/s3';

/** Compression and encryption of new content. */
export interface Protection {
  readonly sse: SseRow | undefined;
  readonly store: Pick<VaultWriteOptions, 'encrypt' | 'compression'>;
  /** Returns the key with which to encrypt the data key now. Undefined if the content isn't encrypted. */
  readonly under: () => Promise<WrapUnder | undefined>;
  /**
   * Key for the HMAC that turns the content's MD5 into the ETag, if the MD5 must stay secret. Absent: the ETag is the
   * MD5.
   */
  readonly etagKey?: Uint8Array;
}

/** Upload and number of a part. */
interface PartPlace {
  readonly uploadId: Uint8Array;
  readonly partNumber: number;
}

/**
 * Returns the compression and encryption of a new object. It is encrypted as the client asked, else by the bucket's
 * setting, else at rest if that is configured.
 * @throws BackendError NotImplemented when no keys are configured, KMS.NotFoundException, AccessDenied;
 *   KeyRetiredError; KeyServiceError; KeyRefusedError; KeyringError when the configured keys don't match the store
 */
export async function protectionOf(
  context: EngineContext,
  object: {
    readonly asked: EncryptionRequest | undefined;
    readonly writer: Owner;
    readonly bucket: LoadedBucket;
    readonly storageClass: string;
    readonly metadata: ObjectMetadata;
    readonly foreign?: ForeignVersion | undefined;
  },
): Promise<Protection> {
  await context.protection.start.passed();
  checkNotBlocked(object.bucket, object.asked);
  checkKeySpelling(context, object.asked, object.writer);
  const sse = sseFor(
    context,
    object.asked ?? defaultEncryption(context, object.bucket, object.foreign),
    object.writer,
  );
  const customerKey = object.asked?.type === 'customer' ? object.asked.key : undefined;
  const { bucket, storageClass, metadata } = object;
  const unshown = unshownEncryption(bucket);
  return protect(context, { sse, unshown, customerKey, metadata, bucket: bucket.name, storageClass });
}

/** Returns the encryption of new objects for which the client asks for none. */
export function defaultEncryption(
  context: EngineContext,
  bucket: LoadedBucket,
  foreign?: ForeignVersion,
): EncryptionRequest | undefined {
  if (foreign?.original !== undefined) return undefined;
  return (
    bucketEncryption(bucket) ?? (isEncryptedAtRest(context, bucket.name) ? { type: 'AES256' } : undefined)
  );
}

/** A replica from the other site shows no encryption if its original doesn't. The bucket's default still protects its bytes. */
export function unshownEncryption(bucket: LoadedBucket): SseRow | undefined {
  return isPaired(bucket) && bucketEncryption(bucket) !== undefined ? { type: 'AES256' } : undefined;
}

export function isEncryptedAtRest({ protection }: EngineContext, bucket: string): boolean {
  return protection.atRest && !protection.plainBuckets.has(bucket);
}

/**
 * Returns the compression and encryption of a part. All parts use the encryption with which the upload was started.
 * @throws BackendError InvalidRequest when the client's encryption key isn't the one that the upload was started with;
 *   otherwise like `protectionOf`
 */
export async function protectionOfPart(
  context: EngineContext,
  part: ContentDestination & {
    readonly place: PartPlace;
    /** The account that began the upload. */
    readonly writer: Owner;
    readonly sse: SseRow | undefined;
    readonly unshown: SseRow | undefined;
    readonly metadata: ObjectMetadata;
    readonly customerKey: Uint8Array | undefined;
  },
): Promise<Protection> {
  await context.protection.start.passed();
  checkUploadKey(part.sse, part.customerKey);
  if (part.sse?.type === 'aws:kms') checkAccount(keysOf(context).ring, part.sse.keyId, part.writer);
  return protect(context, part);
}

async function protect(context: EngineContext, object: ProtectedObject): Promise<Protection> {
  const compression = chooseCompression(context.protection.compression, object);
  const under = (): Promise<WrapUnder | undefined> =>
    wrapUnder(context, object.sse ?? object.unshown, object.customerKey);
  const today = await under();
  if (today !== undefined && 'key' in today) {
    keysOf(context).checkUsable({ ...today.key, use: useOf(today) });
  }
  const etagKey = await etagKeyFor(context, object, today);
  return {
    sse: object.sse,
    store: {
      encrypt: today,
      ...(compression !== undefined && mayShrink(object.metadata.system) ? { compression } : {}),
    },
    under,
    ...given({ etagKey }),
  };
}

/**
 * Returns the HMAC key for the ETag. Undefined if the ETag is the MD5 itself. With SSE-C and SSE-KMS, those who may list
 * or write an object but not read it must learn nothing about its content, so its ETag is random, as in S3. Otherwise
 * they could store a guess and compare the two ETags. Only a part that is sent again gets the same ETag, because clients
 * may use the first one. So its HMAC key depends on the upload and the part number.
 */
async function etagKeyFor(
  context: EngineContext,
  object: ProtectedObject,
  under: WrapUnder | undefined,
): Promise<Uint8Array | undefined> {
  if (under === undefined || object.sse === undefined || object.sse.type === 'AES256') return undefined;
  const { place } = object;
  if (place === undefined) return context.randomBytes(etagKeyBytes);
  const input = Buffer.concat([
    Buffer.from('s3d etag v2\0'),
    place.uploadId,
    Buffer.from(`\0${place.partNumber}`),
  ]);
  const key = 'customerKey' in under ? { material: under.customerKey } : under.key;
  if ('material' in key) return createHmac('sha256', key.material).update(input).digest();
  // Without Vault the write fails anyway. The ETag must not become the MD5 in any case.
  return (await keysOf(context).transit?.digest(key, input)) ?? context.randomBytes(etagKeyBytes);
}

/**
 * Returns the encryption that a multipart upload stores in its row, and conditions for the batch that writes this row.
 * They ensure that the KMS key is registered as needed, so that it stays available.
 * @throws the same errors as `protectionOf`
 */
export async function protectUpload(
  context: EngineContext,
  { asked, writer }: { readonly asked: EncryptionRequest | undefined; readonly writer: Owner },
  round: number,
): Promise<{ readonly sse: SseRow | undefined; readonly conditions: readonly Condition[] }> {
  await context.protection.start.passed();
  const sse = sseFor(context, asked, writer);
  if (sse?.type !== 'aws:kms') return { sse, conditions: [] };
  const keys = keysOf(context);
  if (isManaged(keys.ring, sse.keyId)) return { sse, conditions: [] };
  const key = await keys.current(kmsKey(keys.ring, sse.keyId), 'kms');
  const condition = await keys.inUse(key, { use: 'kms', fresh: round > 0 });
  return { sse, conditions: [condition] };
}

export function sseFor(
  context: EngineContext,
  asked: EncryptionRequest | undefined,
  writer: Owner,
): SseRow | undefined {
  switch (asked?.type) {
    case undefined:
      return undefined;
    case 'AES256':
      keysOf(context);
      return { type: 'AES256' };
    case 'customer':
      return { type: 'customer', check: checkOfCustomerKey(asked.key, context.randomBytes(saltBytes)) };
    case 'aws:kms': {
      const keys = keysOf(context);
      const keyId = ownKeyId(keys.ring, asked.keyId) ?? keys.ring.kmsDefault?.id ?? managedKeyId;
      if (!isManaged(keys.ring, keyId) && !keys.mayBeNamed(kmsKey(keys.ring, keyId).id)) refuseKey(keyId);
      checkAccount(keys.ring, keyId, writer);
      return {
        type: 'aws:kms',
        keyId,
        context: canonicalContext(asked.context ?? {}),
        bucketKey: asked.bucketKey === true,
      };
    }
  }
}

interface ProtectedObject extends ContentDestination {
  /** Absent for content that becomes an object of its own. */
  readonly place?: PartPlace;
  readonly sse: SseRow | undefined;
  /** Encryption for content without `sse`, which clients don't see. */
  readonly unshown?: SseRow | undefined;
  readonly customerKey: Uint8Array | undefined;
  readonly metadata: ObjectMetadata;
}

async function wrapUnder(
  context: EngineContext,
  sse: SseRow | undefined,
  customerKey: Uint8Array | undefined,
): Promise<WrapUnder | undefined> {
  const active = async (keys: MasterKeys): Promise<WrapUnder> => ({
    key: await keys.current(keys.ring.active, 'rest'),
  });
  switch (sse?.type) {
    case undefined: {
      const { keys, atRest } = context.protection;
      return keys === undefined || !atRest ? undefined : active(keys);
    }
    case 'AES256':
      return active(keysOf(context));
    case 'aws:kms': {
      const keys = keysOf(context);
      if (isManaged(keys.ring, sse.keyId)) return active(keys);
      return { key: await keys.current(kmsKey(keys.ring, sse.keyId), 'kms'), context: sse.context };
    }
    case 'customer':
      if (customerKey === undefined)
        throw new Error("the client's key is required for content that is encrypted with it");
      return { customerKey };
  }
}

function keysOf(context: EngineContext): MasterKeys {
  const { keys } = context.protection;
  if (keys !== undefined) return keys;
  return refuse(
    'NotImplemented',
    'Server side encryption with keys of the server was asked for, but no encryption keys are configured.',
  );
}

function isManaged(ring: Keyring, keyId: string): boolean {
  return keyId === managedKeyId && ring.current(keyId) === undefined;
}

/**
 * Returns the ID that is stored for a key, or undefined for the default key. MinIO's ARN is understood in either dialect,
 * because a bucket's default outlasts a change of the dialect.
 */
function ownKeyId(ring: Keyring, keyId = ''): string | undefined {
  const id = ring.current(keyId) === undefined ? withoutKeyArn(keyId) : keyId;
  return id === '' ? undefined : id;
}

/**
 * Refuses a client that names a key as only the other dialect does, because policies don't expect that spelling.
 * @throws BackendError KMS.NotFoundException
 */
export function checkKeySpelling(
  context: EngineContext,
  asked: EncryptionRequest | undefined,
  writer: Owner,
): void {
  if (asked?.type !== 'aws:kms' || asked.keyId === undefined || writer.id === siteAccountId) return;
  const { ring } = keysOf(context);
  const id = ownKeyId(ring, asked.keyId);
  const isDefault = id === undefined || id === (ring.kmsDefault?.id ?? managedKeyId);
  const isKnown = context.dialect().kmsKeys
    ? isDefault || ring.current(id) !== undefined
    : id === asked.keyId;
  if (!isKnown) refuseKey(asked.keyId);
}

export function kmsKeyName({ protection }: EngineContext, keyId: string): string {
  const ring = protection.keys?.ring;
  if (ring === undefined) return keyId;
  const isOfDefault = isManaged(ring, ownKeyId(ring, keyId) ?? '');
  return (isOfDefault ? ring.kmsDefault : findKmsKey(ring, keyId))?.id ?? keyId;
}

function kmsKey(ring: Keyring, keyId: string): RingEntry {
  return findKmsKey(ring, keyId) ?? refuseKey(keyId);
}

/** Finds a master key for SSE-KMS by its ID or by an ARN that ends with the ID. */
function findKmsKey(ring: Keyring, keyId: string): RingEntry | undefined {
  const short = /^arn:aws:kms:[^:]*:[^:]*:(?:key|alias)\/(.+)$/.exec(keyId)?.[1];
  return ring.current(keyId) ?? (short === undefined ? undefined : ring.current(short));
}

function checkAccount(ring: Keyring, keyId: string, writer: Owner): void {
  // The other site has checked the real writer, whom a version doesn't record.
  if (writer.id === siteAccountId) return;
  if (isManaged(ring, keyId) || ring.allows(kmsKey(ring, keyId).id, writer.id)) return;
  refuse('AccessDenied', `The key '${keyId}' is limited to other accounts.`);
}

function refuseKey(keyId: string): never {
  return refuse('KMS.NotFoundException', `Key '${keyId}' does not exist`);
}

/**
 * Checks the encryption key that a reader sends (SSE-C) against the one that the object was encrypted with.
 * @throws BackendError InvalidRequest when the key is missing, wrong or not needed
 */
export function checkReaderKey(sse: SseRow | undefined, customerKey: Uint8Array | undefined): void {
  if (sse?.type !== 'customer') {
    if (customerKey === undefined) return;
    refuse('InvalidRequest', 'The encryption parameters are not applicable to this object.');
  }
  if (customerKey === undefined) {
    refuse(
      'InvalidRequest',
      'The object was stored using a form of Server Side Encryption. The correct parameters must be provided to retrieve the object.',
    );
  }
  if (!isCustomerKey(customerKey, sse.check)) {
    refuse('InvalidRequest', 'The provided encryption parameters did not match the ones used originally.');
  }
}

/**
 * Checks the encryption key that a client sends (SSE-C) with a part or with CompleteMultipartUpload against the one
 * that the upload was started with.
 * @throws BackendError InvalidRequest
 */
export function checkUploadKey(sse: SseRow | undefined, customerKey: Uint8Array | undefined): void {
  if (sse?.type !== 'customer') {
    if (customerKey === undefined) return;
    refuse(
      'InvalidRequest',
      'The multipart upload initiate did not request encryption. Please do not provide encryption parameters.',
    );
  }
  if (customerKey === undefined) {
    refuse(
      'InvalidRequest',
      'The multipart upload initiate requested encryption. Subsequent part requests must include the appropriate encryption parameters.',
    );
  }
  if (!isCustomerKey(customerKey, sse.check)) {
    refuse('InvalidRequest', 'The provided encryption parameters did not match the ones used originally.');
  }
}

/** Returns the encryption as a field for the response. */
export function encryptionField(sse: SseRow | undefined): { readonly encryption?: ObjectEncryption } {
  return sse === undefined ? {} : { encryption: encryptionOf(sse) };
}

/**
 * Encrypts the data key of new content with the key that is active now. Returns the encryption fields for the content's
 * row, and conditions for the batch that writes this row. They hold as long as the key isn't retired. Call it again at
 * each attempt to commit.
 * @throws KeyRetiredError; BackendError KMS.NotFoundException when the key that the client named no longer exists
 */
export async function sealContent(
  context: EngineContext,
  content: { readonly written: Pick<VaultWritten, 'seal'>; readonly under: Protection['under'] },
  round: number,
): Promise<{ readonly sealed?: SealedRow; readonly conditions: readonly Condition[] }> {
  const { seal } = content.written;
  if (seal === undefined) return { conditions: [] };
  const under = await content.under();
  const sealed = await seal(under);
  if (sealed.key === undefined || under === undefined || !('key' in under)) return { sealed, conditions: [] };
  const condition = await keysOf(context).inUse(under.key, { use: useOf(under), fresh: round > 0 });
  return { sealed, conditions: [condition] };
}

/** Data key under the master key for new content. */
export interface CurrentKey {
  /** The very object that was given if it was under that master key already. */
  readonly key: WrappedKey;
  readonly master: MasterKey;
  readonly use: KeyUse;
}

/**
 * Returns a data key as the current master key wraps it. Undefined if it is under a client's own key.
 * @throws KeyNotFoundError, KeyServiceError, ContentDamagedError
 */
export async function underCurrentKey(
  context: EngineContext,
  contentId: Uint8Array,
  key: WrappedKey,
): Promise<CurrentKey | undefined> {
  const { keys } = context.protection;
  if (key.under === undefined) return undefined;
  if (keys === undefined) throw new KeyNotFoundError(`the key '${key.under.id}' is not in the keyring`);
  const use = useOf(key.under);
  const master = await keys.successorOf({ id: key.under.id, use });
  return { key: (await context.vault.rewrap(contentId, { key, to: master })) ?? key, master, use };
}

export function useOf(under: { readonly context?: Uint8Array }): KeyUse {
  return under.context === undefined ? 'rest' : 'kms';
}
