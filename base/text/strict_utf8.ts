import { isUtf8 } from 'node:buffer';

/** Decodes UTF-8, without a byte order mark at its start. Returns undefined if the bytes aren't valid UTF-8. */
export function strictUtf8(bytes: Uint8Array): string | undefined {
  return isUtf8(bytes) ? new TextDecoder().decode(bytes) : undefined;
}
