import assert from 'node:assert';
import { createHash } from 'node:crypto';
import { bufferPool } from '../base/bytes/buffer_pool.ts';
import { ChunkDecoder } from './chunk_decoder.ts';
import { AuthError } from './errors.ts';
import type { PayloadCheck } from './request.ts';

/** Requirements that a payload must meet besides its signature. */
export interface PayloadLimits {
  /**
   * Exact size of the payload in bytes, without framing. Default: `decodedSizeBytes` of the `PayloadCheck`. Without
   * either, any size is accepted.
   */
  readonly sizeBytes?: number;
}

/** A payload that is decoded while it is read. */
interface DecodedPayload {
  /**
   * The payload without framing, as views of the source's pieces, which are changed if the pool has lent them. It can be read once. **Bytes are returned before they
   * are verified: don't use any of them until the stream has ended without an error.**
   */
  readonly stream: AsyncIterable<Uint8Array>;
  /**
   * Returns the announced trailers by lower-case name, verified if they are signed. Call it only after the stream's
   * end.
   */
  trailers(): ReadonlyMap<string, string>;
}

const noTrailers: ReadonlyMap<string, string> = new Map();

/**
 * Removes the framing of a request body and verifies the body against the request's signature.
 *
 * Reads the source only on demand, buffers at most one line of framing besides the current piece, and closes the source
 * if the reader stops early.
 *
 * The stream throws an AuthError instead of ending normally: `XAmzContentSHA256Mismatch`, `SignatureDoesNotMatch`,
 * `IncompleteBody` (truncated, or not of the announced size), `InvalidChunkSizeError`, `MalformedTrailerError` or
 * `InvalidRequest` (bytes after the end). Errors of the source are thrown unchanged.
 */
export function decodePayload(
  source: AsyncIterable<Uint8Array>,
  check: PayloadCheck,
  limits: PayloadLimits = {},
): DecodedPayload {
  switch (check.kind) {
    case 'unsigned':
      return { stream: ofSize(source, limits.sizeBytes), trailers: () => noTrailers };
    case 'sha256':
      return {
        stream: ofSize(verifySha256(source, check.hex), limits.sizeBytes),
        trailers: () => noTrailers,
      };
    case 'chunked': {
      const decoder = new ChunkDecoder(check);
      let ended = false;
      return {
        stream: ofSize(
          dechunk(source, decoder, () => {
            ended = true;
          }),
          limits.sizeBytes ?? check.decodedSizeBytes,
        ),
        trailers() {
          assert(ended, 'trailers are known only once the payload has ended');
          return decoder.trailers;
        },
      };
    }
  }
}

async function* ofSize(
  source: AsyncIterable<Uint8Array>,
  sizeBytes: number | undefined,
): AsyncGenerator<Uint8Array> {
  let seenBytes = 0;
  for await (const piece of source) {
    seenBytes += piece.length;
    if (sizeBytes !== undefined && seenBytes > sizeBytes) throw wrongSize();
    yield piece;
  }
  if (sizeBytes !== undefined && seenBytes !== sizeBytes) throw wrongSize();
}

function wrongSize(): AuthError {
  return new AuthError(
    'IncompleteBody',
    'You did not provide the number of bytes specified by the Content-Length HTTP header',
  );
}

async function* verifySha256(source: AsyncIterable<Uint8Array>, hex: string): AsyncGenerator<Uint8Array> {
  const hash = createHash('sha256');
  for await (const piece of source) {
    hash.update(piece);
    yield piece;
  }
  if (hash.digest('hex') !== hex) {
    throw new AuthError(
      'XAmzContentSHA256Mismatch',
      "The provided 'x-amz-content-sha256' header does not match what was computed.",
    );
  }
}

async function* dechunk(
  source: AsyncIterable<Uint8Array>,
  decoder: ChunkDecoder,
  onEnd: () => void,
): AsyncGenerator<Uint8Array> {
  for await (const piece of source) {
    if (!bufferPool.isLent(piece)) {
      for (const data of decoder.push(piece)) yield data;
      continue;
    }
    // Closing the gaps of the framing keeps the piece one step for all its readers.
    let filled = 0;
    for (const { byteOffset, length } of decoder.push(piece)) {
      const from = byteOffset - piece.byteOffset;
      if (from > filled) piece.copyWithin(filled, from, from + length);
      filled += length;
    }
    const payload = piece.subarray(0, filled);
    // The reader returns only the payload.
    if (filled < piece.length) bufferPool.sent(piece.subarray(filled));
    if (filled > 0) yield payload;
  }
  decoder.finish();
  onEnd();
}
