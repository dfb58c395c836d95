import type { EngineContext } from '../context.ts';
import { decodeContent, type ContentRow } from '../rows/content_row.ts';

export interface OpenedContent {
  readonly contentId: Uint8Array;
  readonly row: ContentRow;
}

/** Returns the content row with this ID, from the cache if possible. Undefined if there is none. */
export async function contentOf(
  context: Pick<EngineContext, 'contents' | 'state'>,
  contentId: Uint8Array,
): Promise<OpenedContent | undefined> {
  const known = context.contents.get(contentId);
  if (known !== undefined) return { contentId, row: known };
  const bytes = await context.state.get('objects', contentId);
  if (bytes === undefined) return undefined;
  const row = decodeContent(bytes);
  context.contents.set(contentId, row);
  return { contentId, row };
}
