import { given } from '../../../base/given.ts';
import { Compressor } from '../compression/compressor.ts';
import type { Compression } from '../compression/rules.ts';
import {
  ContentDamagedError,
  type ContentId,
  type ContentRange,
  type DataStore,
  type Locator,
  type ReadStored,
  type WriteContentOptions,
  type WrittenContent,
} from '../../data_store.ts';
import { KeyNotFoundError, SealDamagedError } from '../encryption/errors.ts';
import { FrameCipher } from '../encryption/frame_cipher.ts';
import type { Keyring, RingKey } from '../encryption/keyring.ts';
import { keyBytes, unwrapDataKey, wrapDataKey } from '../encryption/wrapping.ts';
import { readFrames } from './frame_reader.ts';
import { FrameWriter } from './frame_writer.ts';
import { defaultFrameBytes, sealedBytes } from './geometry.ts';
import type { SealedRow, WrappedKey } from './sealed_row.ts';

const wrapNonceBytes = 12;

/** Key with which a data key is encrypted ("wrapped"). */
export type WrapUnder =
  | {
      readonly key: RingKey;
      /**
       * Canonical bytes of the KMS encryption context. Present only for SSE-KMS. Key rotation then uses the current key
       * with the same ID; otherwise it uses the keyring's active key.
       */
      readonly context?: Uint8Array;
    }
  | { readonly customerKey: Uint8Array };

export interface VaultWriteOptions extends WriteContentOptions {
  readonly encrypt?: boolean;
  /** Compression of the frames. Absent: no compression. */
  readonly compression?: Compression | undefined;
}

/** Result of a write, including how the content was stored if it was compressed or encrypted. */
export interface VaultWritten extends WrittenContent {
  /** Size of the content, not of the stored bytes. */
  readonly sizeBytes: number;
  /**
   * Encrypts the data key with the given key, which is required for encrypted content, and returns the row that says
   * how the content was stored. Call it when the content is committed, because the key that was active at the start of
   * the upload may be retired. Absent if the content was stored unchanged.
   */
  readonly seal?: (under: WrapUnder | undefined) => SealedRow;
}

export interface StoredContent {
  readonly contentId: ContentId;
  readonly sizeBytes: number;
  readonly locator: Locator;
  readonly sealed?: SealedRow | undefined;
}

/** Returns whether the content is encrypted with a client's key (SSE-C), without which nobody can read it. */
export function needsClientKey({ sealed }: Pick<StoredContent, 'sealed'>): boolean {
  return sealed?.key !== undefined && sealed.key.under === undefined;
}

interface VaultOptions {
  readonly data: DataStore;
  /** Returns the current keyring. Undefined if no keys are configured. */
  readonly ring: () => Keyring | undefined;
  readonly randomBytes: (length: number) => Uint8Array;
  readonly frameBytes?: number;
}

/** Data store that compresses and encrypts content when writing, and reverses and verifies this when reading. */
export class Vault {
  readonly #options: VaultOptions;
  readonly #frameBytes: number;

  constructor(options: VaultOptions) {
    this.#options = options;
    this.#frameBytes = options.frameBytes ?? defaultFrameBytes;
  }

  async write(
    id: ContentId,
    body: AsyncIterable<Uint8Array>,
    options: VaultWriteOptions,
  ): Promise<VaultWritten> {
    const { encrypt = false, compression, sizeBytes, ...passed } = options;
    const { data } = this.#options;
    if (!encrypt && compression === undefined) {
      return data.write(id, body, { ...passed, ...given({ sizeBytes }) });
    }
    const dataKey = encrypt ? this.#options.randomBytes(keyBytes) : undefined;
    const writer = new FrameWriter({
      frameBytes: this.#frameBytes,
      cipher: dataKey === undefined ? undefined : new FrameCipher(dataKey, id),
      compressor: compression === undefined ? undefined : new Compressor(compression),
      sizeBytes,
    });
    const source = await this.#toStore(writer.pass(body), options);
    const written = await data.write(id, source.stream, {
      ...passed,
      ...given({ sizeBytes: source.sizeBytes }),
    });
    const { row } = writer;
    if (written.sizeBytes !== row.storedBytes) {
      throw new Error(`the data store stored ${written.sizeBytes} of ${row.storedBytes} bytes`);
    }
    const content = { ...written, sizeBytes: writer.contentBytes };
    if (dataKey === undefined) return row.table === undefined ? content : { ...content, seal: () => row };
    return {
      ...content,
      seal: (under) => {
        if (under === undefined)
          throw new Error('encrypted content needs a master key that encrypts its data key');
        return { ...row, key: this.#wrap(id, dataKey, under) };
      },
    };
  }

  /**
   * Reads a range of the content.
   * @param options.customerKey the client's key, if the content is encrypted with one; it was checked before
   * @param options.source supplies the stored bytes instead of the data store
   * @throws KeyNotFoundError when the content's key isn't in the keyring, and errors of a data store's `read`
   */
  async read(
    content: StoredContent,
    options: {
      readonly range: ContentRange;
      readonly customerKey?: Uint8Array | undefined;
      readonly signal?: AbortSignal | undefined;
      readonly source?: ReadStored;
    },
  ): Promise<AsyncIterable<Uint8Array>> {
    const { data } = this.#options;
    const { sealed, locator } = content;
    const { range, signal } = options;
    const passed = signal === undefined ? {} : { signal };
    const read: ReadStored = options.source ?? ((stored) => data.read(locator, { range: stored, ...passed }));
    if (sealed === undefined) return read(range);
    const { key } = sealed;
    const cipher =
      key === undefined
        ? undefined
        : new FrameCipher(
            this.#unwrap(content.contentId, key, options.customerKey),
            key.boundTo ?? content.contentId,
          );
    return readFrames({ sizeBytes: content.sizeBytes, row: sealed, cipher, read }, range);
  }

  /**
   * Returns the data key of content under a master key. Undefined if the content isn't encrypted.
   * @throws KeyNotFoundError, ContentDamagedError
   */
  dataKeyOf({ contentId, sealed }: StoredContent): Uint8Array | undefined {
    return sealed?.key === undefined ? undefined : this.#unwrap(contentId, sealed.key, undefined);
  }

  /**
   * Re-encrypts a data key with the current master key. Returns undefined if it is already encrypted with that key, or
   * with a client's own key.
   * @throws KeyNotFoundError when the keyring lacks the old or the new key; ContentDamagedError
   */
  rewrap(contentId: ContentId, key: WrappedKey): WrappedKey | undefined {
    const ring = this.#options.ring();
    const { under } = key;
    if (under === undefined) return undefined;
    const target = under.context === undefined ? ring?.active : ring?.current(under.id);
    if (target === undefined) throw new KeyNotFoundError(`the key '${under.id}' is not in the keyring`);
    if (target.id === under.id && Buffer.compare(target.fingerprint, under.fingerprint) === 0)
      return undefined;
    const dataKey = this.#unwrap(contentId, key, undefined);
    const wrapping = { key: target, ...given({ context: under.context }) };
    return { ...key, ...this.#wrap(key.boundTo ?? contentId, dataKey, wrapping) };
  }

  #wrap(contentId: ContentId, dataKey: Uint8Array, under: WrapUnder): WrappedKey {
    const nonce = this.#options.randomBytes(wrapNonceBytes);
    if ('customerKey' in under) {
      const purpose = { contentId, context: new Uint8Array(0) };
      return { wrapped: wrapDataKey(dataKey, { under: under.customerKey, purpose, nonce }) };
    }
    const { key, context } = under;
    const purpose = { contentId, context: context ?? new Uint8Array(0) };
    return {
      wrapped: wrapDataKey(dataKey, { under: key.material, purpose, nonce }),
      under: { id: key.id, fingerprint: key.fingerprint, ...given({ context }) },
    };
  }

  #unwrap(contentId: ContentId, key: WrappedKey, customerKey: Uint8Array | undefined): Uint8Array {
    const { under } = key;
    const wrapping = under === undefined ? customerKey : this.#find(under);
    if (wrapping === undefined) throw new Error("content under a client's key was read without that key");
    const purpose = { contentId: key.boundTo ?? contentId, context: under?.context ?? new Uint8Array(0) };
    try {
      return unwrapDataKey(key.wrapped, { under: wrapping, purpose });
    } catch (error) {
      if (error instanceof SealDamagedError) throw new ContentDamagedError(error.message, { cause: error });
      throw error;
    }
  }

  #find(name: NonNullable<WrappedKey['under']>): Uint8Array {
    const ring = this.#options.ring();
    if (ring === undefined)
      throw new KeyNotFoundError(`no keys are configured, and content needs '${name.id}'`);
    return ring.find(name).material;
  }

  /**
   * Prepares the stream for the data store. Compressible content that fits into one frame is processed in advance, so
   * that the data store knows its final size and can allocate the right space.
   */
  async #toStore(
    stored: AsyncIterable<Uint8Array>,
    options: VaultWriteOptions,
  ): Promise<{ readonly stream: AsyncIterable<Uint8Array>; readonly sizeBytes?: number }> {
    const { sizeBytes, compression } = options;
    if (sizeBytes === undefined) return { stream: stored };
    if (compression === undefined)
      return { stream: stored, sizeBytes: sealedBytes(sizeBytes, this.#frameBytes) };
    if (sizeBytes > this.#frameBytes) return { stream: stored };
    const pieces: Uint8Array[] = [];
    for await (const piece of stored) pieces.push(piece);
    return {
      stream: piecesOf(pieces),
      sizeBytes: pieces.reduce((sum, piece) => sum + piece.length, 0),
    };
  }
}

async function* piecesOf(pieces: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* pieces;
}
