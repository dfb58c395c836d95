import { given } from '../../../base/given.ts';
import type { Pace } from '../../../base/async/pace.ts';
import type { Condition } from '../../../s3db/database.ts';
import type { Checksummer } from '../../content/checksums/checksums.ts';
import {
  ContentMismatchError,
  ContentMissingError,
  type ReadStored,
  type WrittenContent,
} from '../../data_store.ts';
import { keyBytes } from '../../content/encryption/wrapping.ts';
import { defaultFrameBytes } from '../../content/frames/geometry.ts';
import { needsClientKey, type StoredContent } from '../../content/frames/vault.ts';
import { retrying } from '../../remotes/retry.ts';
import { CommitUnknownError } from '../commit.ts';
import type { OpenedContent } from '../content/find_content.ts';
import { underCurrentKey } from '../content/protection.ts';
import { envelopeBytes, intoEnvelope, remoteReader } from '../content/remote_content.ts';
import { reportMismatch, verified, type ExpectedChecksum } from '../content/verification.ts';
import type { EngineContext } from '../context.ts';
import { decodeContent, putContent, type ContentRow } from '../rows/content_row.ts';
import type { TierRow } from '../rows/tier_rows.ts';
import { AbandonedError, type Staging } from './staging.ts';
import { countUsage } from '../content/tier_ledger.ts';
import { deleteTierObject, putTierObject } from './tier_objects.ts';

const retryMs = 100;

/** Where a version is moved. */
export interface Destination {
  readonly storageClass: string;
  /** Undefined for a class in the data store. */
  readonly tier?: TierRow | undefined;
  /** Whether only the code changes. Such a move fails with WeakCopyError instead of leaving the copy to repair. */
  readonly isRecode?: boolean | undefined;
  /**
   * Whether a recode frees a file on a disk that is nearly full. Its copy may lack that disk's shard until repair finds
   * room, because every acknowledged write has parity and the file has none. The file doesn't wait for `[gc] delay`.
   */
  readonly relieves?: boolean | undefined;
}

/** The copy lacks shards or has too many in one failure domain, so it may be less safe than its source. */
export class WeakCopyError extends Error {
  override readonly name = 'WeakCopyError';
}

/** Content with bytes of its own: an object without parts, or a part. */
export interface Piece {
  readonly sourceId: Uint8Array;
  readonly copyId: Uint8Array;
  readonly checksum: ExpectedChecksum | undefined;
}

interface PieceCopyOptions extends Piece, Destination {
  readonly staging: Staging;
  /** Returns the conditions that the tier takes content, or throws. */
  readonly tierIsOpen: () => Promise<Condition[]>;
  readonly pace: Pick<Pace, 'take'>;
  readonly signal: AbortSignal;
}

/** Copies the stored bytes of one piece, still compressed and encrypted, writes the copy's row and reads the copy back. */
export class PieceCopy {
  readonly #context: EngineContext;
  readonly #options: PieceCopyOptions;
  /** Checksum of the stored bytes as they were last read from the source. */
  #copied: Checksummer;

  constructor(context: EngineContext, options: PieceCopyOptions) {
    this.#context = context;
    this.#options = options;
    this.#copied = context.checksums.create('CRC64NVME');
  }

  async run(): Promise<void> {
    const { sourceId, copyId, tier } = this.#options;
    const source = await readContent(this.#context, sourceId);
    await (tier === undefined ? this.#toDataStore(source.row) : this.#toTier(source.row, tier));
    const value = Buffer.from(this.#copied.digest()).toString('base64');
    const stored = { algorithm: this.#copied.algorithm, value };
    try {
      await this.#retrying(async () => this.#verify(await readContent(this.#context, copyId), stored));
    } catch (error) {
      if (error instanceof ContentMismatchError) await this.#healIfWrong(source, stored);
      throw error;
    }
  }

  async #toDataStore(source: ContentRow): Promise<void> {
    const { data } = this.#context;
    const { copyId, storageClass, isRecode = false, relieves = false, signal } = this.#options;
    const sizeBytes = storedBytes(source);
    // If the limit for inline content has risen, a recode could otherwise fill the disks of the metadata.
    const avoidsInline = isRecode && source.locator !== undefined && data.isInline?.(source.locator) !== true;
    const options = { sizeBytes, storageClass, avoidsInline, signal };
    const written = await data.write(copyId, this.#read(source), options);
    try {
      // The operations of a write queue its repair.
      if (isRecode && !relieves && written.operations.length > 0)
        throw new WeakCopyError(
          "a copy was not fully protected, because a disk is down, slow or full; see 's3d admin health'",
        );
      await this.#putRow({ locator: written.locator }, written);
    } catch (error) {
      if (!(error instanceof CommitUnknownError)) await data.remove(written.locator);
      throw error;
    }
  }

  async #toTier(source: ContentRow, tier: TierRow): Promise<void> {
    const context = this.#context;
    const { copyId, staging, tierIsOpen, signal } = this.#options;
    const name = Buffer.from(copyId).toString('hex');
    // Some stores keep a folder for each prefix, and are slow with millions of files in one.
    const key = `${tier.prefix}${name.slice(0, 2)}/${name.slice(2, 4)}/${name}`;
    const secret = context.randomBytes(keyBytes);
    const envelope = { secret, frameBytes: defaultFrameBytes, sizeBytes: storedBytes(source) };
    const object = { key, sizeBytes: envelopeBytes(envelope), signal };
    const remote = { remote: tier.remote, bucket: tier.bucket, key, etag: '', envelope };
    const bucket = await context.remotes.bucket(tier);
    // The row comes before the upload, so that the garbage collector knows of the object whatever happens next.
    await staging.commit(async () => ({
      conditions: await tierIsOpen(),
      operations: [
        putContent(copyId, { sizeBytes: source.sizeBytes, tier: tier.name, remote }),
        countUsage(context, tier.name, { remoteObjects: 1, remoteBytes: object.sizeBytes }),
      ],
    }));
    const written = await this.#retrying(() =>
      putTierObject(bucket, { ...object, body: intoEnvelope(this.#read(source), envelope) }),
    );
    try {
      await this.#putRow({ tier: tier.name, remote: { ...remote, ...written } });
    } catch (error) {
      // The garbage collector may have looked for the object before it arrived.
      if (error instanceof AbandonedError)
        await deleteTierObject(bucket, { key, sizeBytes: object.sizeBytes });
      throw error;
    }
  }

  #putRow(place: Pick<ContentRow, 'locator' | 'remote' | 'tier'>, written?: WrittenContent): Promise<void> {
    const { protection } = this.#context;
    const { sourceId, copyId, staging } = this.#options;
    return staging.commit(async (round) => {
      // A key rotation may have changed the source's row, and may have passed the place of the new row already.
      const { row } = await readContent(this.#context, sourceId);
      const { locator: _locator, remote: _remote, tier: _tier, sealed, ...kept } = row;
      const current = sealed?.key && (await underCurrentKey(this.#context, sourceId, sealed.key));
      const key = sealed?.key && { boundTo: sourceId, ...(current?.key ?? sealed.key) };
      const inUse =
        current && (await protection.keys?.inUse(current.master, { use: current.use, fresh: round > 0 }));
      const copy = { ...kept, ...place, ...given({ sealed: sealed && { ...sealed, ...given({ key }) } }) };
      return {
        conditions: inUse === undefined ? [] : [inUse],
        contentConditions: written?.conditions ?? [],
        operations: [putContent(copyId, copy), ...(written?.operations ?? [])],
      };
    });
  }

  async *#read(source: ContentRow): AsyncGenerator<Uint8Array> {
    const { pace, signal } = this.#options;
    const lengthBytes = storedBytes(source);
    const copied = (this.#copied = this.#context.checksums.create('CRC64NVME'));
    if (lengthBytes === 0) return;
    for await (const chunk of await this.#readerOf(source)({ offset: 0, lengthBytes })) {
      await pace.take(chunk.length, signal);
      copied.update(chunk);
      yield chunk;
    }
  }

  /** Compares content with the checksum of its upload. If there is none, or that needs the client's key, it compares the stored bytes. */
  async #verify(content: OpenedContent, stored: ExpectedChecksum): Promise<void> {
    const { checksums, vault } = this.#context;
    const { pace, signal } = this.#options;
    const { row } = content;
    if (row.sizeBytes === 0) return;
    const uploaded = this.#uploadChecksum(row);
    const sizeBytes = uploaded === undefined ? storedBytes(row) : row.sizeBytes;
    const range = { offset: 0, lengthBytes: sizeBytes };
    const source = this.#readerOf(row);
    const stream = await (uploaded === undefined
      ? source(range)
      : vault.read(storedOf(content), { range, source }));
    for await (const chunk of verified(stream, { checksums, checksum: uploaded ?? stored, sizeBytes }))
      await pace.take(chunk.length, signal);
  }

  #uploadChecksum(row: ContentRow): ExpectedChecksum | undefined {
    return needsClientKey(row) ? undefined : this.#options.checksum;
  }

  /** A wrong copy may come from a wrong source, which its parity can still repair. */
  async #healIfWrong(source: OpenedContent, stored: ExpectedChecksum): Promise<void> {
    try {
      await this.#verify(source, stored);
    } catch (error) {
      if (!(error instanceof ContentMismatchError)) throw error;
      const checksum = this.#uploadChecksum(source.row);
      await reportMismatch(this.#context, { error, content: storedOf(source), checksum });
    }
  }

  #readerOf({ remote, locator = new Uint8Array(0) }: ContentRow): ReadStored {
    const { signal } = this.#options;
    if (remote !== undefined) return remoteReader(this.#context, { ...remote, isUrgent: false }, signal);
    return (range) => this.#context.data.read(locator, { range, signal });
  }

  #retrying<T>(work: () => Promise<T>): Promise<T> {
    return retrying({ stepMs: retryMs, sleep: this.#context.sleep, signal: this.#options.signal }, work);
  }
}

/** Reads a content row past the cache, because repairs and key rotations change it. */
export async function readContent(context: EngineContext, contentId: Uint8Array): Promise<OpenedContent> {
  const bytes = await context.state.get('objects', contentId);
  if (bytes !== undefined) return { contentId, row: decodeContent(bytes) };
  throw new ContentMissingError(`the row of content ${Buffer.from(contentId).toString('hex')} is missing`);
}

function storedBytes(row: ContentRow): number {
  return row.sealed?.storedBytes ?? row.sizeBytes;
}

function storedOf({ contentId, row }: OpenedContent): StoredContent {
  return { locator: new Uint8Array(0), ...row, contentId };
}
