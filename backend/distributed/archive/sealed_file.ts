import { createCipheriv, createDecipheriv, hkdfSync } from 'node:crypto';
import { ArchiveRefusedError } from '../../../s3db/backup/archive/archive_store.ts';
import type { ContentId } from '../../data_store.ts';

/** Says which file this is. It is sealed by itself, so that files can be listed without reading all of them. */
export interface FileLabel {
  readonly history: string;
  readonly name: string;
}

const format = 1;
const tagBytes = 16;
const maxTextBytes = 100;
/** A file is in memory as a whole. */
const maxFileBytes = 64 * 1024 * 1024;
/** Each file has a key of its own, so the nonces can be fixed. */
const nonces = { label: Buffer.alloc(12, 0), body: Buffer.alloc(12, 1) };

/** Size of the sealed label, with which a file begins. */
export const labelBytes = 1 + 2 * (1 + maxTextBytes) + tagBytes;
/** Bytes that sealing adds to a file. */
export const sealBytes = labelBytes + tagBytes;

/** Encrypts and authenticates one file, under a key that follows from the cluster's secret and the file's ID. */
export class FileSeal {
  readonly #key: Uint8Array;

  constructor(secret: Uint8Array, id: ContentId) {
    this.#key = new Uint8Array(hkdfSync('sha256', secret, id, 's3d archive file', 32));
  }

  /** @throws ArchiveRefusedError if the file or a text of its label is too long */
  seal({ history, name }: FileLabel, body: Uint8Array): Uint8Array[] {
    if (body.length > maxFileBytes)
      throw new ArchiveRefusedError(`${name} has ${body.length} bytes, but the limit is ${maxFileBytes}`);
    const label = Buffer.concat([Buffer.of(format), padded(history), padded(name)]);
    return [...this.#encrypt(nonces.label, label), ...this.#encrypt(nonces.body, body)];
  }

  /**
   * Returns the label at the start of a file, or undefined if these are not the bytes that were written.
   * @throws ArchiveRefusedError
   */
  openLabel(sealed: Uint8Array): FileLabel | undefined {
    const label = this.#decrypt(nonces.label, sealed.subarray(0, labelBytes));
    if (label === undefined) return undefined;
    if (label[0] !== format)
      throw new ArchiveRefusedError(
        'a newer version of s3d wrote the archive on the disks: use that version',
      );
    const textAt = (at: number): string => label.toString('utf8', at + 1, at + 1 + label.readUInt8(at));
    return { history: textAt(1), name: textAt(2 + maxTextBytes) };
  }

  /** Like `openLabel`, for the body of a whole file. */
  openBody(sealed: Uint8Array): Uint8Array | undefined {
    return this.openLabel(sealed) && this.#decrypt(nonces.body, sealed.subarray(labelBytes));
  }

  #encrypt(nonce: Uint8Array, plain: Uint8Array): Uint8Array[] {
    const cipher = createCipheriv('aes-256-gcm', this.#key, nonce);
    return [cipher.update(plain), cipher.final(), cipher.getAuthTag()];
  }

  #decrypt(nonce: Uint8Array, sealed: Uint8Array): Buffer | undefined {
    if (sealed.length < tagBytes) return undefined;
    const decipher = createDecipheriv('aes-256-gcm', this.#key, nonce);
    decipher.setAuthTag(sealed.subarray(-tagBytes));
    const plain = decipher.update(sealed.subarray(0, -tagBytes));
    try {
      decipher.final();
      return plain;
    } catch {
      // This is how the cipher says that the tag doesn't match.
      return undefined;
    }
  }
}

function padded(text: string): Buffer {
  const bytes = Buffer.from(text);
  if (bytes.length > maxTextBytes)
    throw new ArchiveRefusedError(`the name ${text} is longer than ${maxTextBytes} bytes`);
  return Buffer.concat([Buffer.of(bytes.length), bytes], 1 + maxTextBytes);
}
