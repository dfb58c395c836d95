/** Length of a data key that a key of the key file wraps. One that Vault wraps is always longer. */
const localBytes = 60;

/** Returns the bytes for a content row: the name of the transit key, a colon, and Vault's ciphertext. */
export function encodeWrapped(vaultKey: string, ciphertext: string): Uint8Array {
  return new Uint8Array(Buffer.from(`${vaultKey}:${ciphertext}`, 'latin1'));
}

/** Returns the parts of a data key that Vault has wrapped. Undefined for any other. */
export function decodeWrapped(
  wrapped: Uint8Array,
): { readonly vaultKey: string; readonly ciphertext: string } | undefined {
  if (wrapped.length <= localBytes) return undefined;
  const text = Buffer.from(wrapped.buffer, wrapped.byteOffset, wrapped.length).toString('latin1');
  const at = text.indexOf(':');
  return at < 1 ? undefined : { vaultKey: text.slice(0, at), ciphertext: text.slice(at + 1) };
}

/** Returns the version of the transit key that made a ciphertext, or NaN. */
export function versionOf(ciphertext: string): number {
  return Number(/^vault:v(\d+):/.exec(ciphertext)?.[1]);
}
