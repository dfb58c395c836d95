import { createCipheriv, createDecipheriv, createHmac, randomBytes } from 'node:crypto';
import type { ContentId } from '../../data_store.ts';

const nonceBytes = 12;
const tagBytes = 16;
/** Bytes that an entry has in addition to its content. */
export const envelopeBytes = nonceBytes + tagBytes;

/** Content that may be cached. */
export interface CacheItem {
  readonly contentId: ContentId;
  readonly sizeBytes: number;
  /** Data key of encrypted content. Its entry in Redis can't be read without it. */
  readonly dataKey?: Uint8Array | undefined;
}

/** Names, encrypts and authenticates the entries in Redis. FORMAT.md describes them. */
export class EntryCipher {
  readonly #secret: Uint8Array;

  constructor(secret: Uint8Array) {
    this.#secret = secret;
  }

  nameOf({ contentId }: CacheItem): string {
    const hmac = createHmac('sha256', this.#secret).update('s3d cache name v1\0').update(contentId);
    return `s3d:${hmac.digest('base64url')}`;
  }

  seal(item: CacheItem, content: Uint8Array): Buffer {
    const nonce = randomBytes(nonceBytes);
    const cipher = createCipheriv('aes-256-gcm', this.#keyOf(item), nonce);
    return Buffer.concat([nonce, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
  }

  /** @throws Error unless `seal` made the entry for this item with the same secret */
  open(item: CacheItem, entry: Uint8Array): Buffer {
    if (entry.length !== item.sizeBytes + envelopeBytes) throw new Error('the entry has a wrong length');
    const decipher = createDecipheriv('aes-256-gcm', this.#keyOf(item), entry.subarray(0, nonceBytes));
    decipher.setAuthTag(entry.subarray(-tagBytes));
    const content = decipher.update(entry.subarray(nonceBytes, -tagBytes));
    decipher.final();
    return content;
  }

  #keyOf({ contentId, dataKey }: CacheItem): Buffer {
    const hmac = createHmac('sha256', this.#secret).update('s3d cache key v1\0').update(contentId);
    return hmac.update(dataKey ?? '').digest();
  }
}
