import { createCipheriv, createDecipheriv, createHmac } from 'node:crypto';
import { ownText } from '../../base/files/text_file.ts';

const nonceBytes = 12;
const tagBytes = 16;

/** A stored secret is damaged, or was encrypted with the secret of another cluster. */
export class SealedSecretError extends Error {
  override readonly name = 'SealedSecretError';
}

/**
 * Encrypts the secrets of access keys for the database, with AES-256-GCM. The key is derived from the cluster secret,
 * which every gateway has and which isn't stored in the database. Each ciphertext is bound to its access key id, so
 * rows can't be swapped.
 */
export class SecretSealer {
  readonly #key: Buffer;
  readonly #randomBytes: (length: number) => Uint8Array;

  constructor(options: {
    readonly clusterSecret: Uint8Array;
    readonly randomBytes: (length: number) => Uint8Array;
  }) {
    this.#key = createHmac('sha256', options.clusterSecret).update('s3d user secrets v1').digest();
    this.#randomBytes = options.randomBytes;
  }

  seal(secret: string, accessKeyId: string): Uint8Array {
    const nonce = this.#randomBytes(nonceBytes);
    const cipher = createCipheriv('aes-256-gcm', this.#key, nonce).setAAD(Buffer.from(accessKeyId, 'utf8'));
    return new Uint8Array(
      Buffer.concat([nonce, cipher.update(secret, 'utf8'), cipher.final(), cipher.getAuthTag()]),
    );
  }

  /** Returns whether this is the sealed secret. One that can't be decrypted matches none, so an import can replace it. */
  matches(sealed: Uint8Array, key: { readonly accessKeyId: string; readonly secret: string }): boolean {
    try {
      return this.open(sealed, key.accessKeyId) === key.secret;
    } catch (error) {
      if (error instanceof SealedSecretError) return false;
      throw error;
    }
  }

  /**
   * Decrypts a secret.
   * @throws SealedSecretError
   */
  open(sealed: Uint8Array, accessKeyId: string): string {
    try {
      const decipher = createDecipheriv('aes-256-gcm', this.#key, sealed.subarray(0, nonceBytes), {
        authTagLength: tagBytes,
      })
        .setAAD(Buffer.from(accessKeyId, 'utf8'))
        .setAuthTag(sealed.subarray(-tagBytes));
      const text = Buffer.concat([decipher.update(sealed.subarray(nonceBytes, -tagBytes)), decipher.final()]);
      return ownText(text);
    } catch (cause) {
      throw new SealedSecretError(
        `the secret of ${accessKeyId} can't be decrypted: was the cluster secret replaced?`,
        {
          cause,
        },
      );
    }
  }
}
