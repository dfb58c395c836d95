import { ContentDamagedError, ContentMismatchError } from '../../data_store.ts';
import { tagBytes } from '../encryption/frame_cipher.ts';
import { wrappedBytes } from '../encryption/wrapping.ts';
import { entryBytes, fixedLayout, tableLayout } from './frame_table.ts';
import { frameCount, sealedBytes } from './geometry.ts';
import type { SealedRow } from './sealed_row.ts';

const contentIdBytes = 32;
/** The largest write has this many. A reader holds the table of their lengths in memory. */
const maxFrames = 2 ** 20;

/**
 * Returns why no client's key could read content with this row, which another store has made. Undefined if nothing shows
 * that without the key.
 */
export function flawOf(row: SealedRow, sizeBytes: number): string | undefined {
  const { key, table, frameBytes, storedBytes } = row;
  if (key?.wrapped.length !== wrappedBytes || key.under !== undefined)
    return "its data key isn't wrapped with a client's key";
  if (key.boundTo?.length !== contentIdBytes) return "it lacks the ID of its first store's content";
  const frames = frameCount(sizeBytes, frameBytes);
  if (sizeBytes < 0 || frames > maxFrames) return `it must have 0 to ${maxFrames} frames`;
  if (table !== undefined && 'storedBytes' in table) {
    const framesBytes = storedBytes - table.storedBytes;
    const fits =
      table.storedBytes === frames * entryBytes + tagBytes &&
      framesBytes > frames * tagBytes &&
      framesBytes < sealedBytes(sizeBytes, frameBytes);
    return fits ? undefined : "its frames and their table don't fit its size";
  }
  try {
    const layout = table ? tableLayout(sizeBytes, row, table.lengths) : fixedLayout(sizeBytes, row);
    for (let number = 0; number < frames; number++)
      if (layout.start(number + 1) - layout.start(number) <= tagBytes) return `frame ${number} is too short`;
    return undefined;
  } catch (error) {
    if (error instanceof ContentDamagedError || error instanceof ContentMismatchError) return error.message;
    throw error;
  }
}
