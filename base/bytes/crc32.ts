/** CRCs of content: by ISA-L where that is present, and otherwise by the package. Both give the same results. */
import * as portable from '@node-rs/crc32';
import { isal, minIsalBytes } from '../runtime/isal.ts';

/** Continues a CRC-32, which is 0 at the start. */
export function crc32(data: Uint8Array, previous = 0): number {
  return (isal === undefined || data.length < minIsalBytes ? portable : isal).crc32(data, previous);
}

/** Continues a CRC-32C, which is 0 at the start. */
export function crc32c(data: Uint8Array, previous = 0): number {
  return (isal === undefined || data.length < minIsalBytes ? portable : isal).crc32c(data, previous);
}
