import { isDeepStrictEqual } from 'node:util';
import { hasCode } from '../../../base/system_errors.ts';
import { UnavailableError } from '../../../s3db/errors.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import {
  ContentDamagedError,
  ContentMismatchError,
  ContentMissingError,
  type ContentRange,
} from '../../data_store.ts';
import { KeyNotFoundError, SealDamagedError } from '../../content/encryption/errors.ts';
import type { StoredContent } from '../../content/frames/vault.ts';
import { contentOf, type OpenedContent } from './find_content.ts';
import type { EngineContext } from '../context.ts';
import { endStream, OwnedStream } from '../../../base/async/owned_stream.ts';
import type { ByteRange } from './ranges.ts';
import type { ContentRow, PartOfContent, RemotePlace } from '../rows/content_row.ts';
import { RemoteError } from '../../remotes/remote.ts';
import { remoteReader } from './remote_content.ts';
import { isCacheable, readCached } from './cached_read.ts';
import { listDamage, type ReadObject } from './damage_list.ts';
import type { RunningRead } from './running_reads.ts';
import { reportMismatch, verified, type ExpectedChecksum } from './verification.ts';

/** Content in the data store, or in a remote. The locator of remote content is empty. */
interface PlacedContent extends StoredContent {
  readonly remote?: RemotePlace;
}

export interface OpenContentOptions {
  /** Range to read. Undefined if it contains no bytes. */
  readonly range: ByteRange | undefined;
  /** The object, for the log and the list of damaged objects. */
  readonly object?: ReadObject;
  /** The client's key, if the content is encrypted with one. It was checked before. */
  readonly customerKey?: Uint8Array | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Returns the bytes of a range, which can span several parts of a multipart object. Only the parts that it overlaps are
 * opened, one at a time. While one part is read, the row of the next one is fetched.
 * @throws ContentMissingError when the content is missing and KeyNotFoundError when its encryption key is, both before
 *   the first byte; later failures throw from the stream
 */
export async function openContent(
  context: EngineContext,
  content: OpenedContent,
  options: OpenContentOptions,
): Promise<AsyncIterable<Uint8Array>> {
  const { range } = options;
  const { row } = content;
  if (range === undefined) return nothing();
  const stored = storedContent(content);
  const { advanced, ended } = context.reads.begin(content.contentId);
  try {
    if (stored !== undefined) {
      return await openThroughCache(context, stored, {
        ...options,
        range: { offset: range.start, lengthBytes: range.end - range.start + 1 },
        checksum: row.checksum,
        advanced,
        ended,
      });
    }
    const pieces = piecesOf(row, range);
    const [first] = pieces;
    if (first === undefined) throw new Error('the parts of the content do not cover the range');
    const opened = await openPiece(context, first, options);
    return new OwnedStream(readPieces(context, pieces, { ...options, opened, advanced }), () => {
      ended();
      return endStream(opened);
    });
  } catch (error) {
    ended();
    throw error;
  }
}

/** Returns the bytes of an object without parts, or of a part, still compressed and encrypted. */
export async function openStoredBytes(
  context: EngineContext,
  content: OpenedContent,
  options: Pick<OpenContentOptions, 'signal'>,
): Promise<AsyncIterable<Uint8Array>> {
  const stored = storedContent(content);
  if (stored === undefined) throw new Error('content with parts has no bytes of its own');
  const range = { offset: 0, lengthBytes: stored.sealed?.storedBytes ?? stored.sizeBytes };
  if (range.lengthBytes === 0) return nothing();
  return openStored(context, stored, { ...options, range, checksum: undefined, staysSealed: true });
}

/** Section of one part that a range covers. */
interface Piece {
  readonly part: PartOfContent;
  readonly checksum: ExpectedChecksum | undefined;
  readonly offset: number;
  readonly lengthBytes: number;
}

async function* readPieces(
  context: EngineContext,
  pieces: readonly Piece[],
  {
    opened,
    advanced,
    ...options
  }: OpenContentOptions & Pick<RunningRead, 'advanced'> & { readonly opened: AsyncIterable<Uint8Array> },
): AsyncGenerator<Uint8Array> {
  for (const [i, piece] of pieces.entries()) {
    const next = pieces[i + 1];
    if (next !== undefined) readAhead(context, next);
    for await (const chunk of i === 0 ? opened : await openPiece(context, piece, options)) {
      advanced();
      yield chunk;
    }
  }
}

/** Loads the row of the part into the cache. Errors are ignored here because opening the part will report them. */
function readAhead(context: EngineContext, piece: Piece): void {
  contentOf(context, piece.part.contentId).catch((error: unknown) => {
    context.logger.debug(
      { err: error },
      'could not load the row of the next part in advance; it will be read when needed',
    );
  });
}

async function openPiece(
  context: EngineContext,
  piece: Piece,
  options: OpenContentOptions,
): Promise<AsyncIterable<Uint8Array>> {
  const { contentId } = piece.part;
  const content = await contentOf(context, contentId);
  const stored = content === undefined ? undefined : storedContent(content);
  if (stored === undefined) {
    if (options.object !== undefined)
      await listDamage(context, { ...options.object, partId: contentId, isMismatch: false });
    throw new ContentMissingError(`part ${Buffer.from(contentId).toString('hex')} has no content`);
  }
  const { offset, lengthBytes, checksum } = piece;
  return openThroughCache(context, stored, { ...options, checksum, range: { offset, lengthBytes } });
}

interface StoredRange extends Omit<OpenContentOptions, 'range'>, Partial<RunningRead> {
  readonly range: ContentRange;
  readonly checksum: ExpectedChecksum | undefined;
  /** Whether a read of the whole content verifies its checksum. Default: as configured. */
  readonly verifies?: boolean;
  /** Whether range and result are stored bytes. Default: false. */
  readonly staysSealed?: boolean;
}

/** Returns the location of the content's bytes. Undefined if it consists of parts. */
function storedContent({ contentId, row }: OpenedContent): PlacedContent | undefined {
  const { sizeBytes, locator, sealed, remote } = row;
  if (remote !== undefined) return { contentId, sizeBytes, locator: new Uint8Array(0), sealed, remote };
  return locator === undefined ? undefined : { contentId, sizeBytes, locator, sealed };
}

/** Reads from the cache if the content is hot, and else from the data store. */
async function openThroughCache(
  context: EngineContext,
  content: PlacedContent,
  options: StoredRange,
): Promise<AsyncIterable<Uint8Array>> {
  if (!isCacheable(context, content)) return openStored(context, content, options);
  const { range, signal, ended, ...shared } = options;
  // Content is always verified on its way into the cache, or one wrong read would be repeated many times.
  const whole = { ...shared, range: { offset: 0, lengthBytes: content.sizeBytes }, verifies: true };
  const cached = await readCached(context, content, {
    range,
    signal,
    load: () => openStored(context, content, whole),
  });
  if (cached === undefined) return openStored(context, content, options);
  ended?.();
  return cached;
}

/**
 * Reads stored content even if it moves during the read. Shards move when the members of the cluster change, and their
 * old copies are deleted some time later; a download may take longer than that. So when reading fails, the content's
 * row is read again. If the location has changed, the read continues there at the same byte.
 */
async function openStored(
  context: EngineContext,
  content: PlacedContent,
  options: StoredRange,
): Promise<AsyncIterable<Uint8Array>> {
  const { ended, checksum, verifies = context.integrity.verifyObjects } = options;
  const { sizeBytes } = content;
  const first = await openWhereItIs(context, content, options);
  const reading = { stream: first.stream };
  let stream = readOn(context, { ...options, reading, content: first.content });
  if (verifies && checksum !== undefined && options.range.lengthBytes === sizeBytes) {
    const onMismatch = (error: ContentMismatchError): Promise<void> =>
      reportMismatch(context, { ...options, error, content: first.content });
    stream = verified(stream, { checksums: context.checksums, checksum, sizeBytes, onMismatch });
  }
  return new OwnedStream(stream, () => {
    ended?.();
    return endStream(reading.stream);
  });
}

async function* readOn(
  context: EngineContext,
  options: StoredRange & {
    readonly content: PlacedContent;
    /** Current stream, so that the caller can close it. */
    readonly reading: { stream: AsyncIterable<Uint8Array> };
  },
): AsyncGenerator<Uint8Array> {
  const { reading, range } = options;
  let { content } = options;
  for (let sentBytes = 0; ;) {
    try {
      for await (const piece of reading.stream) {
        sentBytes += piece.length;
        options.advanced?.();
        yield piece;
      }
      return;
    } catch (error) {
      if (error instanceof ContentMismatchError)
        await reportMismatch(context, { ...options, error, content });
      const rest = { offset: range.offset + sentBytes, lengthBytes: range.lengthBytes - sentBytes };
      if (rest.lengthBytes === 0) throw error;
      const moved = await placeNow(context, content, { failure: error, object: options.object });
      const next = await openWhereItIs(context, moved, { ...options, range: rest });
      ({ content } = next);
      reading.stream = next.stream;
    }
  }
}

/** Opens the content. If it has moved, opens it at its new location. */
async function openWhereItIs(
  context: EngineContext,
  content: PlacedContent,
  options: StoredRange,
): Promise<{ readonly content: PlacedContent; readonly stream: AsyncIterable<Uint8Array> }> {
  for (let place = content; ;) {
    try {
      const { remote } = place;
      const from =
        remote === undefined
          ? options
          : { ...options, source: remoteReader(context, remote, options.signal) };
      const read = options.staysSealed === true ? { ...place, sealed: undefined } : place;
      return { content: place, stream: await context.vault.read(read, from) };
    } catch (error) {
      if (error instanceof ContentMismatchError)
        await reportMismatch(context, { ...options, error, content: place });
      place = await placeNow(context, place, { failure: error, object: options.object });
    }
  }
}

/**
 * Returns the current location of content that could not be read.
 * @throws `failure` when the location has not changed, or when the error isn't one that a move can cause
 */
async function placeNow(
  context: EngineContext,
  tried: PlacedContent,
  { failure, object }: { readonly failure: unknown; readonly object: ReadObject | undefined },
): Promise<PlacedContent> {
  const worthALook =
    mayHaveMoved(failure) ||
    isDamage(failure) ||
    failure instanceof UnavailableError ||
    failure instanceof RemoteError;
  if (!worthALook) throw failure;
  context.contents.forget(tried.contentId);
  const content = await contentOf(context, tried.contentId);
  const now = content === undefined ? undefined : storedContent(content);
  if (now === undefined) throw failure;
  if (!samePlace(now, tried) || !sameKey(now, tried)) return now;
  if (isDamage(failure) && object !== undefined && now.remote === undefined) {
    const isMismatch = failure.cause instanceof SealDamagedError;
    await listDamage(context, { ...object, partId: tried.contentId, isMismatch });
  }
  throw failure;
}

function isDamage(error: unknown): error is Error {
  // A bad sector gives this code.
  if (hasCode(error, 'EIO')) return true;
  return error instanceof ContentMissingError || error instanceof ContentDamagedError;
}

function samePlace(a: PlacedContent, b: PlacedContent): boolean {
  return bytesEqual(a.locator, b.locator) && isDeepStrictEqual(a.remote, b.remote);
}

function sameKey(a: PlacedContent, b: PlacedContent): boolean {
  const none = new Uint8Array(0);
  return bytesEqual(a.sealed?.key?.wrapped ?? none, b.sealed?.key?.wrapped ?? none);
}

function piecesOf(row: ContentRow, range: ByteRange): Piece[] {
  const pieces: Piece[] = [];
  let partStart = 0;
  for (const part of row.parts ?? []) {
    const from = Math.max(range.start, partStart);
    const to = Math.min(range.end, partStart + part.sizeBytes - 1);
    if (from <= to) {
      pieces.push({
        part,
        checksum: checksumOfPart(row, part),
        offset: from - partStart,
        lengthBytes: to - from + 1,
      });
    }
    partStart += part.sizeBytes;
    if (partStart > range.end) break;
  }
  return pieces;
}

export function checksumOfPart({ checksum }: ContentRow, part: PartOfContent): ExpectedChecksum | undefined {
  if (checksum === undefined || part.checksum === undefined) return undefined;
  return { algorithm: checksum.algorithm, value: Buffer.from(part.checksum).toString('base64') };
}

/**
 * Returns whether the error can mean that the content was moved, or its data key encrypted again, after its row was
 * read.
 */
export function mayHaveMoved(error: unknown): boolean {
  return error instanceof ContentMissingError || error instanceof KeyNotFoundError;
}

async function* nothing(): AsyncGenerator<Uint8Array> {
  // An empty object has no bytes.
}
