import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { given } from '../../../base/given.ts';
import { createHmac } from 'node:crypto';
import type { Checksum, ChecksumAlgorithm, IncomingBody } from '../../backend.ts';
import { CHECKSUM_BYTES, type Checksummer, type Checksums } from '../../content/checksums/checksums.ts';
import type { Md5Beside } from '../../content/checksums/md5_beside.ts';
import { sliceBytes, type Md5 } from '../../content/checksums/md5_pool.ts';
import { largeChunkBytes, type DataStore } from '../../data_store.ts';
import type { VaultWritten, WrapUnder } from '../../content/frames/vault.ts';
import type { SseRow } from '../../content/encryption/sse_row.ts';
import type { Protection } from './protection.ts';
import { refuse, type EngineContext } from '../context.ts';
import { maxWriteBytes } from '../../write_limits.ts';

const md5Bytes = 16;

/** Content that is durable but not yet referenced by metadata. */
export interface IngestedContent {
  readonly contentId: Uint8Array;
  readonly written: VaultWritten;
  readonly sizeBytes: number;
  /**
   * Value for the ETag: the content's MD5. For SSE-C and SSE-KMS it is a keyed digest of the MD5, because those who may
   * list an object but don't have its encryption key must not learn the MD5.
   */
  readonly md5: Uint8Array;
  /** Encryption as recorded for the object. */
  readonly sse?: SseRow;
  /**
   * Returns the key with which to encrypt the data key. Called at each attempt to commit, because the master key may
   * have changed.
   */
  readonly under: () => Promise<WrapUnder | undefined>;
  /** Raw checksums by algorithm: those that were requested and the one that the client sent. */
  readonly checksums: ReadonlyMap<ChecksumAlgorithm, Uint8Array>;
}

/** Returns the content's checksum in an algorithm as a field of a row or response, if it was computed. */
export function checksumField(
  content: Pick<IngestedContent, 'checksums'>,
  algorithm: ChecksumAlgorithm,
): { readonly checksum?: Checksum } {
  const raw = content.checksums.get(algorithm);
  if (raw === undefined) return {};
  return { checksum: { algorithm, type: 'FULL_OBJECT', value: Buffer.from(raw).toString('base64') } };
}

interface IngestRequest {
  readonly contentId: Uint8Array;
  readonly body: IncomingBody;
  /** Checksum algorithms to compute in addition to the one that the client uses. */
  readonly algorithms: readonly ChecksumAlgorithm[];
  readonly storageClass?: string;
  /** Whether another store has accepted the content already. */
  readonly isForeign?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Streams a body through compression and encryption into the data store.
 * @throws the same errors as `storeVerified`
 */
export async function ingest(
  context: EngineContext,
  request: IngestRequest & { readonly protection: Protection },
): Promise<IngestedContent> {
  const { sse, store, under, etagKey } = request.protection;
  const stored = await storeVerified(context, request, (id, body, options) =>
    context.vault.write(id, body, { ...options, ...store }),
  );
  const content = { ...stored, under };
  if (sse === undefined) return content;
  if (etagKey === undefined) return { ...content, sse };
  const tag = createHmac('sha256', etagKey).update(content.md5).digest().subarray(0, md5Bytes);
  return { ...content, sse, md5: new Uint8Array(tag) };
}

/**
 * Passes a body to `write` and computes its hashes. Length and checksums are verified before `write` sees the end of
 * the body, so content that differs from what the client announced is never kept.
 * @throws BackendError BadDigest, IncompleteBody, EntityTooLarge, InvalidRequest
 */
export async function storeVerified(
  { checksums, dialect, maxObjectBytes }: Pick<EngineContext, 'checksums' | 'dialect' | 'maxObjectBytes'>,
  request: IngestRequest,
  write: DataStore['write'],
): Promise<Omit<IngestedContent, 'under'>> {
  const { body, contentId } = request;
  const maxBytes = Math.min(maxWriteBytes(dialect(), request.isForeign), maxObjectBytes());
  checkSize(body.sizeBytes ?? 0, maxBytes);
  const algorithms = new Set(request.algorithms);
  if (body.checksum !== undefined) algorithms.add(body.checksum.algorithm);
  const check = new BodyCheck(body, { checksums, algorithms });
  try {
    const written = await write(contentId, check.pass(maxBytes), {
      ...given({ sizeBytes: body.sizeBytes, storageClass: request.storageClass, signal: request.signal }),
    });
    const content = check.verified;
    if (content === undefined || written.sizeBytes !== content.sizeBytes) {
      throw new Error(
        `the data store stored ${written.sizeBytes} bytes but did not read the body to its end`,
      );
    }
    check.hurry();
    return { contentId, written, ...content, md5: await content.md5 };
  } finally {
    check.close();
  }
}

/**
 * Removes content that no metadata references because its commit failed. If this fails, the data store's audit removes
 * it later.
 */
export async function discard(
  context: EngineContext,
  content: Pick<IngestedContent, 'contentId' | 'written'>,
): Promise<void> {
  try {
    await context.data.remove(content.written.locator);
  } catch (error) {
    const id = Buffer.from(content.contentId).toString('hex');
    context.logger.warn(
      { err: error, contentId: id },
      'could not remove content of a failed write; an audit will delete it',
    );
  }
}

interface VerifiedContent extends Pick<IngestedContent, 'sizeBytes' | 'checksums'> {
  /** Unless the client has sent an MD5, the data store needn't wait for it. */
  readonly md5: Uint8Array | Promise<Uint8Array>;
}

class BodyCheck {
  verified: VerifiedContent | undefined;
  readonly #body: IncomingBody;
  readonly #checksums: Checksums;
  readonly #summers: readonly Checksummer[];
  /** The first chunk decides which of the two computes the MD5. */
  #md5: Md5 | undefined;
  #beside: Md5Beside | undefined;
  #isClosed = false;

  constructor(
    body: IncomingBody,
    {
      checksums,
      algorithms,
    }: { readonly checksums: Checksums; readonly algorithms: ReadonlySet<ChecksumAlgorithm> },
  ) {
    this.#body = body;
    this.#checksums = checksums;
    this.#summers = [...algorithms].map((algorithm) => checksums.create(algorithm));
  }

  async *pass(maxBytes: number): AsyncGenerator<Uint8Array> {
    const { sizeBytes: announcedBytes, stream, contentMd5 } = this.#body;
    let sizeBytes = 0;
    for await (const piece of stream) {
      if (piece.length === 0) continue;
      if (sizeBytes === 0 && piece.length >= largeChunkBytes && bufferPool.isLent(piece)) {
        this.#beside = await this.#checksums.createMd5Beside(announcedBytes ?? 0);
        if (this.#isClosed) this.close();
      }
      sizeBytes += piece.length;
      checkSize(sizeBytes, maxBytes);
      if (announcedBytes !== undefined && sizeBytes > announcedBytes) refuseIncomplete();
      this.#beside?.add(piece);
      const md5 = this.#beside === undefined ? this.#ownMd5() : undefined;
      for (let at = 0; at < piece.length; at += sliceBytes) {
        const slice = piece.length <= sliceBytes ? piece : piece.subarray(at, at + sliceBytes);
        md5?.update(slice);
        for (const summer of this.#summers) summer.update(slice);
        const others = md5?.yieldToOthers();
        if (others !== undefined) await others;
      }
      yield piece;
      bufferPool.sent(piece);
      const behind = sizeBytes === announcedBytes ? undefined : this.#beside?.keepUp();
      if (behind !== undefined) await behind;
    }
    if (announcedBytes !== undefined && sizeBytes !== announcedBytes) refuseIncomplete();
    const md5 = (this.#beside ?? this.#ownMd5()).digest();
    // A write that fails doesn't await it.
    if (md5 instanceof Promise) md5.catch(() => undefined);
    if (contentMd5 !== undefined) {
      this.hurry();
      verifyMd5(contentMd5, await md5);
    }
    const checksums = new Map(this.#summers.map((summer) => [summer.algorithm, summer.digest()]));
    this.#verifyChecksum(checksums);
    this.verified = { sizeBytes, md5, checksums };
  }

  hurry(): void {
    this.#beside?.hurry();
  }

  close(): void {
    this.#isClosed = true;
    this.#md5?.close();
    this.#beside?.close();
  }

  #ownMd5(): Md5 {
    this.#md5 ??= this.#checksums.createMd5();
    // A data store that has given up may still get a chunk that it had asked for.
    if (this.#isClosed) this.#md5.close();
    return this.#md5;
  }

  #verifyChecksum(checksums: VerifiedContent['checksums']): void {
    const { checksum } = this.#body;
    const claimed = checksum?.value();
    if (checksum === undefined || claimed === undefined) return;
    const { algorithm } = checksum;
    const computed = checksums.get(algorithm);
    const expected = Buffer.from(claimed, 'base64');
    if (expected.length !== CHECKSUM_BYTES[algorithm] || expected.toString('base64') !== claimed) {
      refuse('InvalidRequest', `Value for x-amz-checksum-${algorithm.toLowerCase()} header is invalid.`);
    }
    if (computed === undefined || Buffer.compare(computed, expected) !== 0) {
      refuse('BadDigest', `The ${algorithm} you specified did not match the calculated checksum.`);
    }
  }
}

function verifyMd5(expected: Uint8Array, computed: Uint8Array): void {
  if (Buffer.compare(expected, computed) === 0) return;
  refuse('BadDigest', 'The Content-MD5 you specified did not match what we received.', {
    ExpectedDigest: Buffer.from(expected).toString('base64'),
    CalculatedDigest: Buffer.from(computed).toString('base64'),
  });
}

/** @throws BackendError EntityTooLarge */
export function checkSize(sizeBytes: number, maxBytes: number): void {
  if (sizeBytes <= maxBytes) return;
  refuse('EntityTooLarge', 'Your proposed upload exceeds the maximum allowed size', {
    ProposedSize: String(sizeBytes),
    MaxSizeAllowed: String(maxBytes),
  });
}

function refuseIncomplete(): never {
  return refuse(
    'IncompleteBody',
    'You did not provide the number of bytes specified by the Content-Length HTTP header',
  );
}
