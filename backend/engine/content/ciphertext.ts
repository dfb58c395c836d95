/** Takes and gives content under a client's key (SSE-C) as it is stored, so that it can be replicated without that key. */
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { given } from '../../../base/given.ts';
import { bytesEqual } from '../../../s3db/key_bytes.ts';
import type { ChecksumAlgorithm, Ciphertext, IncomingBody } from '../../backend.ts';
import { CHECKSUM_BYTES } from '../../content/checksums/checksums.ts';
import { isKeyCheck } from '../../content/encryption/customer_key.ts';
import { flawOf } from '../../content/frames/foreign_seal.ts';
import { sealedRecord } from '../../content/frames/sealed_row.ts';
import { encodeRecord } from '../../../base/bytes/cbor_record.ts';
import { ContentMissingError } from '../../data_store.ts';
import { maxLargeWriteBytes } from '../../write_limits.ts';
import { refuse, type EngineContext } from '../context.ts';
import type { UploadRow } from '../rows/upload_rows.ts';
import type { SseRow } from '../../content/encryption/sse_row.ts';
import { openStoredBytes } from './content_stream.ts';
import { contentOf, type OpenedContent } from './find_content.ts';
import { checkSize, storeVerified, type IngestedContent } from './ingest.ts';

const rowsAtOnce = 16;

interface IncomingCiphertext {
  readonly contentId: Uint8Array;
  readonly ciphertext: Ciphertext;
  readonly body: IncomingBody;
  readonly storageClass: string;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Stores the bytes unchanged. Only the client's key could authenticate them, so all else is checked first.
 * @throws BackendError InvalidArgument, InvalidRequest, and the errors of `storeVerified`
 */
export async function ingestCiphertext(
  context: EngineContext,
  request: IncomingCiphertext,
): Promise<IngestedContent> {
  const { ciphertext, body } = request;
  const { sizeBytes, sealed, checksum } = ciphertext;
  const sse = sseOfCheck(ciphertext.keyCheck);
  checkSize(sizeBytes, Math.min(maxLargeWriteBytes, context.maxObjectBytes()));
  const flaw = flawOf(sealed, sizeBytes);
  if (flaw !== undefined) refuseCiphertext(flaw);
  if (body.sizeBytes !== sealed.storedBytes) refuseCiphertext(`it must have ${sealed.storedBytes} bytes`);
  if (body.contentMd5 === undefined) refuseCiphertext('it needs a Content-MD5');
  const checksums = new Map<ChecksumAlgorithm, Uint8Array>();
  if (checksum !== undefined) {
    const raw = Buffer.from(checksum.value, 'base64');
    if (raw.length !== CHECKSUM_BYTES[checksum.algorithm])
      refuseCiphertext('its checksum has a wrong length');
    checksums.set(checksum.algorithm, raw);
  }
  // Earlier formats can't bind a data key to another content's ID.
  await context.requireFormat(3);
  const stored = await storeVerified(
    { checksums: context.checksums, dialect: context.dialect, maxObjectBytes: () => Infinity },
    { ...request, algorithms: [], isForeign: true },
    (id, stream, options) => context.data.write(id, stream, options),
  );
  const written = { ...stored.written, sizeBytes, seal: () => Promise.resolve(sealed) };
  return { ...stored, written, sizeBytes, checksums, sse, under: () => Promise.resolve(undefined) };
}

/** @throws BackendError InvalidArgument */
export function sseOfCheck(check: Uint8Array): SseRow {
  if (!isKeyCheck(check)) refuseCiphertext("the check value of the client's key has a wrong length");
  return { type: 'customer', check };
}

/**
 * Checks that an upload was begun for ciphertext under the same key. In any other, the part would be read as something else.
 * @throws BackendError InvalidArgument
 */
export function checkUploadOfCiphertext({ sse, isForeign }: UploadRow, keyCheck: Uint8Array): void {
  if (isForeign !== true || sse?.type !== 'customer' || !bytesEqual(sse.check, keyCheck))
    refuseCiphertext('the upload was begun for other content');
}

/** @throws BackendError InvalidArgument */
export function checkPartOfCiphertext(upload: UploadRow, { keyCheck, checksum }: Ciphertext): void {
  checkUploadOfCiphertext(upload, keyCheck);
  const { algorithm } = upload.checksum;
  if (checksum?.algorithm !== algorithm) refuseCiphertext(`the part needs the ${algorithm} of its plaintext`);
}

export function refuseCiphertext(why: string): never {
  return refuse('InvalidArgument', `The replica's ciphertext is invalid: ${why}.`);
}

/** An object without parts, or one part. */
interface StoredCiphertext extends Pick<Ciphertext, 'sizeBytes' | 'sealed'> {
  readonly open: () => Promise<AsyncIterable<Uint8Array>>;
}

/** @throws ContentMissingError */
export async function findCiphertext(
  context: EngineContext,
  contentId: Uint8Array,
  signal: AbortSignal | undefined,
): Promise<StoredCiphertext> {
  const content = await contentOf(context, contentId);
  const { sealed, isWhole, parts: [only] = [] } = content?.row ?? {};
  if (isWhole === true && only !== undefined) return findCiphertext(context, only.contentId, signal);
  if (content === undefined || sealed?.key === undefined)
    throw new ContentMissingError(`content ${Buffer.from(contentId).toString('hex')} has no ciphertext`);
  return {
    sizeBytes: content.row.sizeBytes,
    sealed: { ...sealed, key: { boundTo: contentId, ...sealed.key } },
    open: () => openStoredBytes(context, content, given({ signal })),
  };
}

/** Returns all that decides what the client's key reads from an object. It is equal for all replicas. */
export async function openCiphertext(
  context: EngineContext,
  { contentId, row }: OpenedContent,
  signal: AbortSignal | undefined,
): Promise<{ readonly sizeBytes: number; readonly body: AsyncIterable<Uint8Array> }> {
  const ids = row.parts?.map((part) => part.contentId) ?? [contentId];
  const pieces = await mapConcurrently(ids, rowsAtOnce, async (id) => {
    const piece = await findCiphertext(context, id, signal);
    const head = encodeRecord(1, { ...sealedRecord(piece.sealed), n: piece.sizeBytes, sse: row.sse });
    return { ...piece, head };
  });
  async function* body(): AsyncGenerator<Uint8Array> {
    for (const { head, open } of pieces) {
      yield head;
      yield* await open();
    }
  }
  const sizeBytes = pieces.reduce((sum, { head, sealed }) => sum + head.length + sealed.storedBytes, 0);
  return { sizeBytes, body: body() };
}
