import { createCipheriv, createDecipheriv } from 'node:crypto';
import { SealDamagedError } from './errors.ts';

/** Length of the authentication tag, which encryption adds to each frame. */
export const tagBytes = 16;

const version = 1;
const contentIdBytes = 32;
const numberAt = 1 + contentIdBytes;
const flagsAt = numberAt + 8;
const lastFlag = 1;
const compressedFlag = 2;
const tableFlag = 4;

/** Position and kind of a frame. They are authenticated together with the frame's bytes. */
export interface FramePlace {
  readonly number: number;
  readonly last: boolean;
  readonly compressed: boolean;
  /** Whether this frame isn't content but the table of frame lengths, which follows the last frame of content. */
  readonly table?: boolean;
}

/**
 * Encrypts content frame by frame with AES-256-GCM. Each data key encrypts only the content of a single write, so the
 * frame number can serve as the nonce. A frame that was changed, truncated, moved or taken from other content can't be
 * decrypted.
 */
export class FrameCipher {
  readonly #dataKey: Uint8Array;
  readonly #nonce = Buffer.alloc(12);
  readonly #additional = Buffer.alloc(flagsAt + 1);

  constructor(dataKey: Uint8Array, contentId: Uint8Array) {
    if (contentId.length !== contentIdBytes) throw new RangeError('a content id has 32 bytes');
    this.#dataKey = dataKey;
    this.#additional[0] = version;
    this.#additional.set(contentId, 1);
  }

  /** Encrypts a frame. Returns ciphertext and tag. */
  seal(plain: Uint8Array, place: FramePlace): readonly [Buffer, Buffer] {
    this.#aim(place);
    const cipher = createCipheriv('aes-256-gcm', this.#dataKey, this.#nonce);
    cipher.setAAD(this.#additional);
    const sealed = cipher.update(plain);
    cipher.final();
    return [sealed, cipher.getAuthTag()];
  }

  /**
   * Returns the frame's plain bytes after checking its tag.
   * @param sealed ciphertext and tag, in pieces
   * @throws SealDamagedError
   */
  open(sealed: readonly Uint8Array[], place: FramePlace): Buffer[] {
    const { pieces, tag } = splitTag(sealed);
    this.#aim(place);
    const decipher = createDecipheriv('aes-256-gcm', this.#dataKey, this.#nonce);
    decipher.setAAD(this.#additional);
    decipher.setAuthTag(tag);
    const plain = pieces.map((piece) => decipher.update(piece));
    try {
      decipher.final();
    } catch (cause) {
      throw new SealDamagedError(`frame ${place.number} of the content has a wrong authentication tag`, {
        cause,
      });
    }
    return plain;
  }

  #aim(place: FramePlace): void {
    const { number, last, compressed, table = false } = place;
    this.#nonce.writeUInt32BE(table ? tableFlag : 0, 0);
    this.#nonce.writeBigUInt64BE(BigInt(number), 4);
    this.#additional.writeBigUInt64BE(BigInt(number), numberAt);
    this.#additional[flagsAt] =
      (last ? lastFlag : 0) | (compressed ? compressedFlag : 0) | (table ? tableFlag : 0);
  }
}

/** Splits off the tag: the last 16 bytes of the pieces. */
function splitTag(sealed: readonly Uint8Array[]): {
  readonly pieces: Uint8Array[];
  readonly tag: Uint8Array;
} {
  const pieces = [...sealed];
  const tag = new Uint8Array(tagBytes);
  for (let missing = tagBytes; missing > 0;) {
    const last = pieces.pop();
    if (last === undefined) throw new SealDamagedError('a frame of the content is shorter than its tag');
    const taken = Math.min(last.length, missing);
    tag.set(last.subarray(last.length - taken), missing - taken);
    missing -= taken;
    if (taken < last.length) pieces.push(last.subarray(0, last.length - taken));
  }
  return { pieces, tag };
}
