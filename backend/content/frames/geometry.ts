import { tagBytes } from '../encryption/frame_cipher.ts';

/**
 * Frame size of new content: content bytes per frame, except for the last one. Existing content has its frame size in
 * its row.
 */
export const defaultFrameBytes = 128 * 1024;
/** Maximum frame size that readers accept, because they hold a few frames in memory. */
export const maxFrameBytes = 8 * 1024 * 1024;

/** Returns the number of frames for content of this size. 0 for empty content. */
export function frameCount(sizeBytes: number, frameBytes: number): number {
  return Math.ceil(sizeBytes / frameBytes);
}

/** Returns the number of content bytes in frame `number`. */
export function plainLength(
  number: number,
  content: { readonly sizeBytes: number; readonly frameBytes: number },
): number {
  return Math.min(content.frameBytes, content.sizeBytes - number * content.frameBytes);
}

/** Returns the stored size of encrypted, uncompressed content. */
export function sealedBytes(sizeBytes: number, frameBytes: number): number {
  return sizeBytes + frameCount(sizeBytes, frameBytes) * tagBytes;
}
