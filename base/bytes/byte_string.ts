/** V8 keeps arrays up to this size in its heap, and has to move them out for `buffer`. */
const maxInHeapBytes = 64;

/** Returns a string with one character for each byte, so that bytes can be the key of a Map. */
export function byteString(bytes: Uint8Array): string {
  if (bytes.length <= maxInHeapBytes) return Reflect.apply(String.fromCharCode, undefined, bytes) as string;
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
}
