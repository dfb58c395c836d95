import type { ContentRange } from '../../data_store.ts';
import { type Geometry, stripeBytes, type StripePart, stripePart } from '../stripes.ts';

/** Amount of content that is fetched at once. A bigger stripe is fetched as a whole. */
const windowBytes = 4 * 1024 * 1024;
const defaultLimitBytes = 256 * 1024 * 1024;

/** The next piece of a range that is fetched together. */
export interface WindowPlan {
  readonly parts: readonly StripePart[];
  readonly lengthBytes: number;
}

/** Plans a window of several stripes from the start of `rest`. */
export function fullWindow(content: Geometry, rest: ContentRange): WindowPlan {
  const perStripe = stripeBytes(content);
  const first = Math.floor(rest.offset / perStripe);
  const left = Math.ceil((rest.offset + rest.lengthBytes) / perStripe) - first;
  const usual = Math.max(1, Math.floor(windowBytes / perStripe));
  // Few remaining stripes are added to the last window, because they are not worth separate requests.
  const length = left <= usual + Math.floor(usual / 3) ? left : usual;
  const parts = Array.from({ length }, (_, i) => stripePart(content, { stripe: first + i, ...rest }));
  return { parts, lengthBytes: parts.reduce((sum, { from, to }) => sum + to - from, 0) };
}

/** Plans a window from the start of `rest` to the end of its block. */
export function blockWindow(content: Geometry, rest: ContentRange): WindowPlan {
  const stripe = Math.floor(rest.offset / stripeBytes(content));
  const { from, to, firstBlock, blockBytes } = stripePart(content, { stripe, ...rest });
  const lengthBytes = Math.min(to, (firstBlock + 1) * blockBytes) - from;
  return { parts: [stripePart(content, { stripe, offset: rest.offset, lengthBytes })], lengthBytes };
}

/**
 * Memory that all reads of a process together use for full windows. A read that gets none isn't refused: it goes on one
 * block at a time.
 */
export class ReadAheadMemory {
  #freeBytes: number;

  constructor(limitBytes: number = defaultLimitBytes) {
    this.#freeBytes = limitBytes;
  }

  /** Returns false, and reserves nothing, if too little is free. */
  reserve(bytes: number): boolean {
    if (bytes > this.#freeBytes) return false;
    this.#freeBytes -= bytes;
    return true;
  }

  release(bytes: number): void {
    this.#freeBytes += bytes;
  }
}
