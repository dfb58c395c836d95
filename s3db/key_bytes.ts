/** Functions for keys, which are compared byte by byte, as in LevelDB. */

export function bytesEqual(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && Buffer.compare(a, b) === 0;
}

export function startsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  if (key.length < prefix.length) return false;
  for (let i = 0; i < prefix.length; i++) {
    if (key[i] !== prefix[i]) return false;
  }
  return true;
}

/**
 * Returns memory with undefined content for a short-lived key or value. It is a part of a slab, because memory of its own
 * would cost more than the rest of a row's handling.
 */
export function allocateBytes(length: number): Uint8Array {
  return plainView(Buffer.allocUnsafe(length), 0);
}

export function concatBytes(a: Uint8Array, b: Uint8Array): Uint8Array {
  const joined = allocateBytes(a.length + b.length);
  joined.set(a, 0);
  joined.set(b, a.length);
  return joined;
}

/**
 * Returns the smallest key that is greater than every key starting with `prefix`; undefined if there is none, because
 * all bytes of `prefix` are 0xff.
 */
export function afterPrefix(prefix: Uint8Array): Uint8Array | undefined {
  let end = prefix.length;
  while (end > 0 && prefix[end - 1] === 0xff) end--;
  if (end === 0) return undefined;
  // `slice()` would share the memory if `prefix` is a Buffer.
  const successor = new Uint8Array(prefix.subarray(0, end));
  successor[end - 1] = (successor[end - 1] ?? 0) + 1;
  return successor;
}

/** Returns the first position of `needle` in `haystack` at or after `from`; -1 if there is none. */
export function indexOfBytes(haystack: Uint8Array, needle: Uint8Array, from: number): number {
  return asBuffer(haystack).indexOf(needle, from);
}

/** Returns a Buffer that shares the memory of `bytes`. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

export function toHex(bytes: Uint8Array): string {
  return asBuffer(bytes).toString('hex');
}

/** Returns a view of `bytes` from position `from` on: a plain Uint8Array, even if `bytes` is a Buffer. */
export function plainView(bytes: Uint8Array, from: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + from, bytes.length - from);
}
