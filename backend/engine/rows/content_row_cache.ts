import { byteString } from '../../../base/byte_string.ts';
import type { ContentRow } from './rows.ts';

const bytesPerRow = 512;
const bytesPerPart = 160;

/**
 * LRU cache of content rows. Only the locator and the encrypted data key in a row can change. A reader that can't find
 * the content or its master key removes the row from the cache and reads it again.
 */
export class ContentRowCache {
  readonly #rows = new Map<string, { readonly row: ContentRow; readonly untilMs: number }>();
  readonly #limitBytes: number;
  readonly #keepMs: number;
  #bytes = 0;

  /** `keepMs` limits the age of cached rows, because the old location of moved content is deleted after some time. */
  constructor(limitBytes: number, keepMs = Number.POSITIVE_INFINITY) {
    this.#limitBytes = limitBytes;
    this.#keepMs = keepMs;
  }

  get(contentId: Uint8Array): ContentRow | undefined {
    const name = byteString(contentId);
    const entry = this.#rows.get(name);
    if (entry === undefined) return undefined;
    if (performance.now() >= entry.untilMs) {
      this.forget(contentId);
      return undefined;
    }
    this.#rows.delete(name);
    this.#rows.set(name, entry);
    return entry.row;
  }

  set(contentId: Uint8Array, row: ContentRow): void {
    this.forget(contentId);
    const size = sizeOf(row);
    if (size > this.#limitBytes / 4) return;
    this.#rows.set(byteString(contentId), { row, untilMs: performance.now() + this.#keepMs });
    this.#bytes += size;
    for (const [name, oldest] of this.#rows) {
      if (this.#bytes <= this.#limitBytes) break;
      this.#rows.delete(name);
      this.#bytes -= sizeOf(oldest.row);
    }
  }

  forget(contentId: Uint8Array): void {
    const name = byteString(contentId);
    const entry = this.#rows.get(name);
    if (entry === undefined) return;
    this.#rows.delete(name);
    this.#bytes -= sizeOf(entry.row);
  }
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
