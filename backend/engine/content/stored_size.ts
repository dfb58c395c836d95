import type { EngineContext } from '../context.ts';
import { decodeContent } from '../rows/content_row.ts';

export interface Size {
  readonly sizeBytes: number;
  readonly isInline: boolean;
}

/** Returns the space that content takes in the metadata or on the disks. Shared content counts in full for each holder. */
export async function sizeOf(context: EngineContext, contentId: Uint8Array): Promise<Size> {
  const bytes = await context.state.get('objects', contentId);
  if (bytes === undefined) return { sizeBytes: 0, isInline: true };
  const { sizeBytes, locator, sealed, tier, remote, parts = [] } = decodeContent(bytes);
  if (tier !== undefined) return { sizeBytes: 0, isInline: false };
  // Content that is still at a migration's source takes only the space of its row.
  if (remote !== undefined) return { sizeBytes: bytes.length, isInline: true };
  // Only the last part of an object may be small enough to be inline.
  if (parts[0] !== undefined && parts.length === 1) return sizeOf(context, parts[0].contentId);
  const isInline = sizeBytes === 0 || (locator !== undefined && context.data.isInline?.(locator) === true);
  return { sizeBytes: isInline ? bytes.length : (sealed?.storedBytes ?? sizeBytes), isInline };
}
