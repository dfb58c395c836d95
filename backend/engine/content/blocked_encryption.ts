import type { Bucket, EncryptionRequest, ForeignVersion } from '../../backend.ts';
import { blocksCustomerKeys, parseBucketEncryption } from '../../content/encryption/bucket_encryption.ts';
import { refuse, type EngineContext } from '../context.ts';

/**
 * @param foreign a replica from the other site of a pair passes, because it may be older than the block
 * @throws BackendError AccessDenied if the bucket takes no new content with this encryption
 */
export function checkNotBlocked(
  bucket: Bucket,
  encryption: Pick<EncryptionRequest, 'type'> | undefined,
  foreign?: ForeignVersion,
): void {
  if (encryption?.type !== 'customer' || foreign?.original !== undefined || !blocksCustomerKeys(bucket))
    return;
  refuse(
    'AccessDenied',
    'This bucket blocks uploads with customer-provided keys (SSE-C). Upload without such a key, or set its BlockedEncryptionTypes to NONE.',
  );
}

/**
 * Checks that all processes obey a new `encryption` setting. Earlier releases ignore a block, and can't read a setting
 * without a default.
 * @throws BackendError ServiceUnavailable
 */
export async function checkEncryptionFormat(context: EngineContext, text: string | undefined): Promise<void> {
  if (text === undefined) return;
  const { type, blocked } = parseBucketEncryption(text);
  if (blocked === 'SSE-C' || type === undefined) await context.requireFormat(6);
}
