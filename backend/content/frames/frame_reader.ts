import { decompressFrame, MissingCodecError } from '../compression/codecs.ts';
import {
  ContentDamagedError,
  ContentMismatchError,
  type ContentRange,
  type ReadStored,
} from '../../data_store.ts';
import { SealDamagedError } from '../encryption/errors.ts';
import { tagBytes, type FrameCipher } from '../encryption/frame_cipher.ts';
import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { endStream, OwnedStream } from '../../../base/async/owned_stream.ts';
import { fixedLayout, tableLayout, type FrameLayout } from './frame_table.ts';
import { plainLength } from './geometry.ts';
import type { SealedRow } from './sealed_row.ts';

export interface SealedContent {
  readonly sizeBytes: number;
  readonly row: SealedRow;
  /** Decrypts the frames. Undefined if the content isn't encrypted. */
  readonly cipher: FrameCipher | undefined;
  readonly read: ReadStored;
}

/**
 * Returns a range of the content. Only frames that overlap the range are read, and each frame is verified completely
 * before any of its bytes is returned. `range` must lie within the content and not be empty.
 * @throws ContentDamagedError, here or from the stream, and errors of `read`
 */
export async function readFrames(
  content: SealedContent,
  range: ContentRange,
): Promise<AsyncIterable<Uint8Array>> {
  const layout = await layoutOf(content);
  const first = Math.floor(range.offset / layout.frameBytes);
  const last = Math.floor((range.offset + range.lengthBytes - 1) / layout.frameBytes);
  const offset = layout.start(first);
  const stored = await content.read({ offset, lengthBytes: layout.start(last + 1) - offset });
  const plain = openFrames(stored, { content, layout, range, first, last });
  return new OwnedStream(plain, () => endStream(stored));
}

async function layoutOf(content: SealedContent): Promise<FrameLayout> {
  const { sizeBytes, row } = content;
  const { table } = row;
  if (table === undefined) return fixedLayout(sizeBytes, row);
  if ('lengths' in table) return tableLayout(sizeBytes, row, table.lengths);
  const lengthBytes = table.storedBytes;
  if (lengthBytes < 1 || lengthBytes > row.storedBytes) {
    throw new ContentDamagedError(
      `a frame table of ${lengthBytes} bytes doesn't fit into ${row.storedBytes} stored bytes`,
    );
  }
  const stored: Uint8Array[] = [];
  for await (const piece of await content.read({ offset: row.storedBytes - lengthBytes, lengthBytes })) {
    stored.push(piece);
  }
  const frames = Math.ceil(sizeBytes / row.frameBytes);
  const place = { number: frames, last: true, compressed: false, table: true };
  const lengths =
    content.cipher === undefined ? stored : opened(() => content.cipher?.open(stored, place) ?? []);
  return tableLayout(sizeBytes, row, Buffer.concat(lengths));
}

interface FrameRun {
  readonly content: SealedContent;
  readonly layout: FrameLayout;
  readonly range: ContentRange;
  readonly first: number;
  readonly last: number;
}

async function* openFrames(stored: AsyncIterable<Uint8Array>, run: FrameRun): AsyncGenerator<Uint8Array> {
  const { layout, range } = run;
  const end = range.offset + range.lengthBytes;
  let number = run.first;
  let missing = layout.start(number + 1) - layout.start(number);
  let pieces: Uint8Array[] = [];
  for await (const piece of stored) {
    const pieceBytes = piece.length;
    for (let at = 0; at < pieceBytes;) {
      if (number > run.last)
        throw new ContentDamagedError('the data store returned more bytes than the frames of the range have');
      const part = piece.subarray(at, at + missing);
      pieces.push(part);
      at += part.length;
      missing -= part.length;
      if (missing > 0) continue;
      let position = number * layout.frameBytes;
      for (const plain of await openFrame(pieces, { run, number })) {
        const from = Math.max(0, range.offset - position);
        const to = Math.min(plain.length, end - position);
        // Once it is sent, pooled memory is detached and has the length 0.
        position += plain.length;
        if (from < to) yield plain.subarray(from, to);
      }
      pieces = [];
      number++;
      missing = layout.start(number + 1) - layout.start(number);
    }
  }
  if (number <= run.last)
    throw new ContentDamagedError('the data store returned fewer bytes than the frames of the range have');
}

/** Decrypts and decompresses a frame. Returns its bytes only after all of them were verified. */
async function openFrame(
  stored: readonly Uint8Array[],
  frame: { readonly run: FrameRun; readonly number: number },
): Promise<readonly Uint8Array[]> {
  const { layout, content } = frame.run;
  const { number } = frame;
  const length = plainLength(number, layout);
  const full = length + (layout.encrypted ? tagBytes : 0);
  const compressed = layout.start(number + 1) - layout.start(number) < full;
  const place = { number, last: number === layout.frames - 1, compressed };
  const { cipher } = content;
  if (layout.encrypted && cipher === undefined) throw new Error('encrypted frames were opened without a key');
  const bytes = cipher === undefined ? stored : opened(() => cipher.open(stored, place));
  if (cipher !== undefined) for (const piece of stored) bufferPool.sent(piece);
  if (!compressed) return bytes;
  const [only, ...others] = bytes;
  try {
    return [
      await decompressFrame(only !== undefined && others.length === 0 ? only : Buffer.concat(bytes), length),
    ];
  } catch (cause) {
    if (cause instanceof MissingCodecError) throw cause;
    throw new ContentMismatchError(`frame ${number} of the content can't be decompressed`, { cause });
  }
}

function opened<T>(open: () => T): T {
  try {
    return open();
  } catch (error) {
    if (error instanceof SealDamagedError) throw new ContentMismatchError(error.message, { cause: error });
    throw error;
  }
}
