import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { given } from '../../../base/given.ts';
import { createHmac } from 'node:crypto';
import type { Checksum, ChecksumAlgorithm, IncomingBody } from '../../backend.ts';
import { CHECKSUM_BYTES, type Checksummer } from '../../content/checksums/checksums.ts';
import type { Md5 } from '../../content/checksums/md5_pool.ts';
import type { DataStore, WrittenContent } from '../../data_store.ts';
import type { VaultWritten, WrapUnder } from '../../content/frames/vault.ts';
import type { SseRow } from '../../content/encryption/sse_row.ts';
import type { Protection } from './protection.ts';
import { refuse, type EngineContext } from '../context.ts';
import { maxWriteBytes } from '../../write_limits.ts';

const md5Bytes = 16;
/** A slice stays in the processor's cache for all its hashes, and fits into a lane of the MD5 beside the one before. */
const sliceBytes = 64 * 1024;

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
  const md5 = checksums.createMd5();
  const check = new BodyCheck(body, {
    md5,
    summers: [...algorithms].map((algorithm) => checksums.create(algorithm)),
  });
  let written: WrittenContent;
  try {
    written = await write(contentId, check.pass(maxBytes), {
      ...given({ sizeBytes: body.sizeBytes, storageClass: request.storageClass, signal: request.signal }),
    });
  } finally {
    md5.close();
  }
  const content = check.verified;
  if (content === undefined || written.sizeBytes !== content.sizeBytes) {
    throw new Error(`the data store stored ${written.sizeBytes} bytes but did not read the body to its end`);
  }
  return { contentId, written, ...content };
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

type VerifiedContent = Pick<IngestedContent, 'sizeBytes' | 'md5' | 'checksums'>;

class BodyCheck {
  verified: VerifiedContent | undefined;
  readonly #body: IncomingBody;
  readonly #md5: Md5;
  readonly #summers: readonly Checksummer[];

  constructor(body: IncomingBody, hashes: { readonly md5: Md5; readonly summers: readonly Checksummer[] }) {
    this.#body = body;
    this.#md5 = hashes.md5;
    this.#summers = hashes.summers;
  }

  async *pass(maxBytes: number): AsyncGenerator<Uint8Array> {
    const announcedBytes = this.#body.sizeBytes;
    let sizeBytes = 0;
    for await (const piece of this.#body.stream) {
      if (piece.length === 0) continue;
      sizeBytes += piece.length;
      checkSize(sizeBytes, maxBytes);
      if (announcedBytes !== undefined && sizeBytes > announcedBytes) refuseIncomplete();
      for (let at = 0; at < piece.length; at += sliceBytes) {
        const slice = piece.length <= sliceBytes ? piece : piece.subarray(at, at + sliceBytes);
        this.#md5.update(slice);
        for (const summer of this.#summers) summer.update(slice);
        const others = this.#md5.yieldToOthers();
        if (others !== undefined) await others;
      }
      yield piece;
      bufferPool.sent(piece);
    }
    if (announcedBytes !== undefined && sizeBytes !== announcedBytes) refuseIncomplete();
    const content = {
      sizeBytes,
      md5: this.#md5.digest(),
      checksums: new Map(this.#summers.map((summer) => [summer.algorithm, summer.digest()])),
    };
    this.#verify(content);
    this.verified = content;
  }

  #verify(content: VerifiedContent): void {
    const { contentMd5, checksum } = this.#body;
    if (contentMd5 !== undefined && Buffer.compare(contentMd5, content.md5) !== 0) {
      refuse('BadDigest', 'The Content-MD5 you specified did not match what we received.', {
        ExpectedDigest: Buffer.from(contentMd5).toString('base64'),
        CalculatedDigest: Buffer.from(content.md5).toString('base64'),
      });
    }
    const claimed = checksum?.value();
    if (checksum === undefined || claimed === undefined) return;
    const { algorithm } = checksum;
    const computed = content.checksums.get(algorithm);
    const expected = Buffer.from(claimed, 'base64');
    if (expected.length !== CHECKSUM_BYTES[algorithm] || expected.toString('base64') !== claimed) {
      refuse('InvalidRequest', `Value for x-amz-checksum-${algorithm.toLowerCase()} header is invalid.`);
    }
    if (computed === undefined || Buffer.compare(computed, expected) !== 0) {
      refuse('BadDigest', `The ${algorithm} you specified did not match the calculated checksum.`);
    }
  }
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
