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
import { isSameKey } from '../encryption/key_register.ts';
import type { MasterKey, MasterKeys } from '../encryption/master_keys.ts';
import type { Transit } from '../encryption/transit/transit.ts';
import { decodeWrapped } from '../encryption/transit/wrapped_key.ts';
import { keyBytes, unwrapDataKey, wrapDataKey, type WrapPurpose } from '../encryption/wrapping.ts';
import { readFrames } from './frame_reader.ts';
import { FrameWriter } from './frame_writer.ts';
import { defaultFrameBytes, sealedBytes } from './geometry.ts';
import type { SealedRow, WrappedKey } from './sealed_row.ts';

const wrapNonceBytes = 12;
const noContext = new Uint8Array(0);

/** Key with which a data key is encrypted ("wrapped"). */
export type WrapUnder =
  | {
      readonly key: MasterKey;
      /**
       * Canonical bytes of the KMS encryption context. Present only for SSE-KMS. Key rotation then uses the current key
       * with the same ID; otherwise it uses the keyring's active key.
       */
      readonly context?: Uint8Array;
    }
  | { readonly customerKey: Uint8Array };

export interface VaultWriteOptions extends WriteContentOptions {
  /** Key that would wrap the data key now. Absent: no encryption. */
  readonly encrypt?: WrapUnder | undefined;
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
  readonly seal?: (under: WrapUnder | undefined) => Promise<SealedRow>;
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
  /** Undefined if no keys are configured. */
  readonly keys: Pick<MasterKeys, 'ring' | 'transit'> | undefined;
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
    const { encrypt, compression, sizeBytes, ...passed } = options;
    const { data } = this.#options;
    if (encrypt === undefined && compression === undefined) {
      return data.write(id, body, { ...passed, ...given({ sizeBytes }) });
    }
    const key = encrypt && (await this.#newDataKey(id, encrypt));
    const writer = new FrameWriter({
      frameBytes: this.#frameBytes,
      cipher: key && new FrameCipher(key.dataKey, id),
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
    if (key === undefined) return row.table === undefined ? content : { ...content, seal: async () => row };
    return {
      ...content,
      seal: async (under) => {
        if (under === undefined)
          throw new Error('encrypted content needs a master key that encrypts its data key');
        return { ...row, key: await key.wrap(under) };
      },
    };
  }

  /**
   * Reads a range of the content.
   * @param options.customerKey the client's key, if the content is encrypted with one; it was checked before
   * @param options.source supplies the stored bytes instead of the data store
   * @throws KeyNotFoundError when the content's key isn't in the keyring, KeyServiceError, and errors of a data store's `read`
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
            await this.#unwrap(content.contentId, key, options.customerKey),
            key.boundTo ?? content.contentId,
          );
    return readFrames({ sizeBytes: content.sizeBytes, row: sealed, cipher, read }, range);
  }

  /**
   * Returns the data key of content under a master key. Undefined if the content isn't encrypted.
   * @throws KeyNotFoundError, KeyServiceError, ContentDamagedError
   */
  async dataKeyOf({ contentId, sealed }: StoredContent): Promise<Uint8Array | undefined> {
    return sealed?.key === undefined ? undefined : this.#unwrap(contentId, sealed.key, undefined);
  }

  /**
   * Re-encrypts a data key with the master key `to`. Returns undefined if it is already encrypted with that key.
   * @throws KeyNotFoundError, KeyServiceError, ContentDamagedError
   */
  async rewrap(
    contentId: ContentId,
    { key, to }: { readonly key: WrappedKey; readonly to: MasterKey },
  ): Promise<WrappedKey | undefined> {
    const { under } = key;
    if (under === undefined || isSameKey(under, to)) return undefined;
    const dataKey = await this.#unwrap(contentId, key, undefined);
    const wrapping = { key: to, ...given({ context: under.context }) };
    return { ...key, ...(await this.#wrap(key.boundTo ?? contentId, { dataKey, under: wrapping })) };
  }

  /** Vault makes the data keys for its own master keys, so an outage refuses a write before its body is read. */
  async #newDataKey(
    contentId: ContentId,
    first: WrapUnder,
  ): Promise<{ readonly dataKey: Uint8Array; readonly wrap: (under: WrapUnder) => Promise<WrappedKey> }> {
    if (!('key' in first && 'probe' in first.key)) {
      const dataKey = this.#options.randomBytes(keyBytes);
      return { dataKey, wrap: (under) => this.#wrap(contentId, { dataKey, under }) };
    }
    const { dataKey, wrapped } = await this.#transit().newDataKey(first.key, purposeOf(contentId, first));
    let sealed: WrappedKey | undefined;
    return {
      dataKey,
      wrap: async (under) => {
        if (!('key' in under && isSameKey(under.key, first.key)))
          return this.#wrap(contentId, { dataKey, under });
        // A commit that has to be tried again doesn't ask Vault again.
        return (sealed ??= await this.#wrap(contentId, { dataKey, under, wrapped }));
      },
    };
  }

  /** @param wrapping.wrapped the data key as Vault has already wrapped it with this master key */
  async #wrap(
    contentId: ContentId,
    wrapping: { readonly dataKey: Uint8Array; readonly under: WrapUnder; readonly wrapped?: Uint8Array },
  ): Promise<WrappedKey> {
    const { dataKey, under } = wrapping;
    const wrapWith = (material: Uint8Array, purpose: WrapPurpose): Uint8Array =>
      wrapDataKey(dataKey, { under: material, purpose, nonce: this.#options.randomBytes(wrapNonceBytes) });
    if ('customerKey' in under)
      return { wrapped: wrapWith(under.customerKey, purposeOf(contentId, undefined)) };
    const { key, context } = under;
    const purpose = purposeOf(contentId, under);
    const name = { id: key.id, fingerprint: key.fingerprint, ...given({ context }) };
    if ('material' in key) return { wrapped: wrapWith(key.material, purpose), under: name };
    const wrapped = wrapping.wrapped ?? (await this.#transit().wrap(key, { dataKey, purpose }));
    await this.#transit().confirm(key);
    return { wrapped, under: name };
  }

  async #unwrap(
    contentId: ContentId,
    key: WrappedKey,
    customerKey: Uint8Array | undefined,
  ): Promise<Uint8Array> {
    const { under } = key;
    const purpose = purposeOf(key.boundTo ?? contentId, under);
    const ring = this.#options.keys?.ring;
    if (under !== undefined) {
      if (ring === undefined)
        throw new KeyNotFoundError(`no keys are configured, and content needs '${under.id}'`);
      const inVault = decodeWrapped(key.wrapped);
      // A refusal by Vault is never taken for damage: a key that was made again gives the same one.
      if (inVault !== undefined && ring.has({ ...under, vaultKey: inVault.vaultKey }))
        return this.#transit().unwrap(inVault, purpose);
    }
    const wrapping = under === undefined ? customerKey : ring?.find(under).material;
    if (wrapping === undefined) throw new Error("content under a client's key was read without that key");
    try {
      return unwrapDataKey(key.wrapped, { under: wrapping, purpose });
    } catch (error) {
      if (error instanceof SealDamagedError) throw new ContentDamagedError(error.message, { cause: error });
      throw error;
    }
  }

  #transit(): Transit {
    const transit = this.#options.keys?.transit;
    if (transit === undefined) throw new KeyNotFoundError('the key file no longer names a Vault');
    return transit;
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

function purposeOf(contentId: ContentId, under: { readonly context?: Uint8Array } | undefined): WrapPurpose {
  return { contentId, context: under?.context ?? noContext };
}

async function* piecesOf(pieces: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* pieces;
}
