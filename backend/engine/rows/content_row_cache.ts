import { BoundedCache } from '../../../base/bounded_cache.ts';
import { byteString } from '../../../base/bytes/byte_string.ts';
import { decodeContent, encodeContent, type ContentRow } from './content_row.ts';

const bytesPerRow = 512;
const bytesPerPart = 240;

/**
 * Cache of content rows. Only the locator and the encrypted data key in a row can change. A reader that can't find
 * the content or its master key removes the row from the cache and reads it again.
 */
export class ContentRowCache {
  readonly #rows: BoundedCache<
    { readonly id: string; readonly row: ContentRow; readonly cachedMs: number },
    number
  >;
  /** Maximum age of cached rows, because the old location of moved content is deleted after some time. */
  keepMs: number;

  readonly #keepKeysMs: () => number | undefined;

  /**
   * @param keepKeysMs returns the maximum age of rows with a data key, if there is one. After a rotation, such a row would
   *   still open its content with the old master key when the new one is revoked.
   */
  constructor(
    limitBytes: number,
    keepMs = Number.POSITIVE_INFINITY,
    keepKeysMs = (): number | undefined => undefined,
  ) {
    this.#keepKeysMs = keepKeysMs;
    this.#rows = new BoundedCache(limitBytes, ({ row }) => sizeOf(row));
    this.keepMs = keepMs;
  }

  get(contentId: Uint8Array): ContentRow | undefined {
    const entry = this.#rows.get(slotOf(contentId));
    if (entry === undefined || !isSameId(entry.id, contentId)) return undefined;
    const ageMs = performance.now() - entry.cachedMs;
    if (entry.row.sealed?.key !== undefined && ageMs >= (this.#keepKeysMs() ?? Infinity)) return undefined;
    return ageMs < this.keepMs ? entry.row : undefined;
  }

  set(contentId: Uint8Array, row: ContentRow): void {
    this.#rows.set(slotOf(contentId), {
      id: byteString(contentId),
      row,
      cachedMs: performance.now(),
    });
  }

  /** Like `set`, for a row that was not decoded. Each of its bytes can be a part of Node's pool, and would keep 64 KiB of that alive. */
  setWritten(contentId: Uint8Array, row: ContentRow): void {
    const { locator, sealed, sse, parts } = row;
    const isPlain = locator !== undefined && (sealed ?? sse ?? parts) === undefined;
    this.set(
      contentId,
      isPlain ? { ...row, locator: new Uint8Array(locator) } : decodeContent(encodeContent(row)),
    );
  }

  forget(contentId: Uint8Array): void {
    this.#rows.delete(slotOf(contentId));
  }
}

/**
 * Returns 30 bits of the ID, which is a hash. Looking up a small integer is much faster than making a string.
 * Two IDs with the same bits displace each other.
 */
function slotOf(id: Uint8Array): number {
  return ((id[0] ?? 0) << 22) | ((id[1] ?? 0) << 14) | ((id[2] ?? 0) << 6) | ((id[3] ?? 0) >> 2);
}

function isSameId(text: string, id: Uint8Array): boolean {
  for (let i = 0; i < id.length; i++) if (text.charCodeAt(i) !== id[i]) return false;
  return text.length === id.length;
}

/** Returns the approximate memory size of a row. */
function sizeOf(row: ContentRow): number {
  const metadata = row.metadata;
  const texts =
    metadata === undefined ? [] : [...Object.entries(metadata.user), ...Object.entries(metadata.system)];
  const text = texts.reduce(
    (sum, [name, value]: [string, string | undefined]) => sum + 2 * (name.length + (value?.length ?? 0)),
    0,
  );
  return bytesPerRow + (row.locator?.length ?? 0) + bytesPerPart * (row.parts?.length ?? 0) + text;
}
