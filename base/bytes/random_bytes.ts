import { randomBytes as fromSystem, randomFillSync } from 'node:crypto';

/** Longer values are keys, which should not lie in memory before or after their use. */
const maxIdBytes = 16;
const supply = Buffer.alloc(4096);
let usedBytes = supply.length;

/** Like `randomBytes` of node:crypto. That costs several microseconds a call, so IDs are fetched many at a time. */
export function randomBytes(length: number): Buffer {
  if (length > maxIdBytes) return fromSystem(length);
  if (usedBytes + length > supply.length) {
    randomFillSync(supply);
    usedBytes = 0;
  }
  const bytes = Buffer.alloc(length);
  for (let at = 0; at < length; at += 1) bytes[at] = supply.readUInt8(usedBytes++);
  return bytes;
}
