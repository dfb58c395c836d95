import { ContentDamagedError, ContentMismatchError } from '../../data_store.ts';
import { tagBytes } from '../encryption/frame_cipher.ts';
import { frameCount, plainLength } from './geometry.ts';
import type { SealedRow } from './sealed_row.ts';

export const entryBytes = 4;
/**
 * Maximum number of frames for which the table of frame lengths is stored in the content's row. This saves a separate
 * read of the table.
 */
const inlineFrames = 64;

export function encodeLengths(lengths: readonly number[]): Uint8Array {
  const bytes = Buffer.alloc(lengths.length * entryBytes);
  for (const [i, length] of lengths.entries()) bytes.writeUInt32BE(length, i * entryBytes);
  return bytes;
}

export function fitsIntoRow(frames: number): boolean {
  return frames <= inlineFrames;
}

export interface FrameLayout {
  readonly sizeBytes: number;
  readonly frameBytes: number;
  readonly frames: number;
  readonly encrypted: boolean;
  /**
   * Returns the offset of frame `number` in the stored bytes. If `number` equals `frames`, this is the end of the last
   * frame.
   */
  start(number: number): number;
}

/** Returns the layout of uncompressed frames. Each has the length of its content, plus the tag if encrypted. */
export function fixedLayout(sizeBytes: number, row: SealedRow): FrameLayout {
  const { frameBytes } = row;
  const frames = frameCount(sizeBytes, frameBytes);
  const tag = row.key === undefined ? 0 : tagBytes;
  const end = sizeBytes + frames * tag;
  if (end !== row.storedBytes) {
    throw new ContentDamagedError(`content of ${sizeBytes} bytes can't have ${row.storedBytes} stored bytes`);
  }
  return {
    sizeBytes,
    frameBytes,
    frames,
    encrypted: row.key !== undefined,
    start: (number) => Math.min(number * (frameBytes + tag), end),
  };
}

/**
 * Returns the layout of content with compressed frames, whose lengths are in the table.
 * @throws ContentDamagedError when the table doesn't match the content
 */
export function tableLayout(sizeBytes: number, row: SealedRow, lengths: Uint8Array): FrameLayout {
  const { frameBytes } = row;
  const frames = frameCount(sizeBytes, frameBytes);
  const encrypted = row.key !== undefined;
  if (lengths.length !== frames * entryBytes) {
    throw new ContentDamagedError(`a frame table of ${lengths.length} bytes doesn't match ${frames} frames`);
  }
  const table = Buffer.from(lengths.buffer, lengths.byteOffset, lengths.length);
  const starts = new Float64Array(frames + 1);
  for (let number = 0; number < frames; number++) {
    const length = table.readUInt32BE(number * entryBytes);
    const longest = plainLength(number, { sizeBytes, frameBytes }) + (encrypted ? tagBytes : 0);
    if (length < 1 || length > longest)
      throw new ContentMismatchError(`frame ${number} has an impossible length of ${length} bytes`);
    starts[number + 1] = (starts[number] ?? 0) + length;
  }
  const tableBytes = row.table !== undefined && 'storedBytes' in row.table ? row.table.storedBytes : 0;
  if ((starts[frames] ?? 0) + tableBytes !== row.storedBytes) {
    throw new ContentMismatchError('the lengths of the frames do not add up to what is stored');
  }
  return { sizeBytes, frameBytes, frames, encrypted, start: (number) => starts[number] ?? 0 };
}
