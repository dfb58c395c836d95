import type { GlobalState } from '../../state/global_state.ts';
import { lastArchiveId } from '../../state/archive_ids.ts';
import { EngineContentIndex, type ContentPage } from '../content_index.ts';
import { isSameCode, type CodeShape } from '../erasure/codec.ts';
import { decodeLocator } from '../locator.ts';
import { positionOf } from '../repair/repair_sample.ts';
import { fileOf, filesCode } from '../former_files.ts';

/** Amount of content with certain codes. Each part of a multipart object counts as an object. */
export interface OldContent {
  readonly codes: readonly CodeShape[];
  readonly objects: number;
  readonly bytes: number;
  readonly isEstimated: boolean;
}

const rowsPerPage = 250;
const mostPages = 4;

/** Counts the live content with these codes. Content IDs are hashes, so the first rows of a large store are a random sample. */
export async function countOldContent(state: GlobalState, codes: readonly CodeShape[]): Promise<OldContent> {
  const index = new EngineContentIndex(state);
  let [objects, bytes] = [0, 0];
  let startAfter: Uint8Array | undefined = lastArchiveId;
  for (let pages = 0; pages < mostPages && startAfter !== undefined; pages++) {
    const page: ContentPage = await index.list({ startAfter, limit: rowsPerPage });
    const old = page.contents
      .map(({ locator }) => ({ ...filesCode, ...(fileOf(locator) ?? decodeLocator(locator)) }))
      .filter((content) => content.sizeBytes > 0 && codes.some((code) => isSameCode(code, content)));
    const areDeleted = await index.areDeleted(old.map(({ contentId }) => contentId));
    for (const { sizeBytes } of old.filter((_, at) => areDeleted[at] !== true)) {
      objects += 1;
      bytes += sizeBytes;
    }
    startAfter = page.next;
  }
  const share = startAfter === undefined ? 1 : positionOf(startAfter);
  return {
    codes,
    objects: Math.round(objects / share),
    bytes: Math.round(bytes / share),
    isEstimated: share < 1,
  };
}
