import { createHash, randomBytes } from 'node:crypto';

/** Crockford's base 32, which has no letters that look like digits. */
const alphabet = '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
const prefix = 'S3D';
/** Each character has five bits, so a key has 180 random bits and a checksum of 20. */
const randomLength = 36;
const checksumLength = 4;

/** Returns a new recovery key, as people see it. */
export function makeRecoveryKey(): string {
  return withChecksum(spell(randomBytes(randomLength)));
}

/** Returns the key as it was printed, however it was typed. Undefined if the text is no key, or has a typing error. */
export function parseRecoveryKey(text: string): string | undefined {
  const typed = plain(text);
  const key = withChecksum(typed.slice(prefix.length, prefix.length + randomLength));
  return typed.length === prefix.length + randomLength + checksumLength && plain(key) === typed
    ? key
    : undefined;
}

/** Returns whether the text begins like a recovery key, but isn't one. */
export function isMistypedKey(text: string): boolean {
  return plain(text).startsWith(prefix) && parseRecoveryKey(text) === undefined;
}

function plain(text: string): string {
  return text.toUpperCase().replaceAll(/[\s-]/g, '').replaceAll('O', '0').replaceAll(/[IL]/g, '1');
}

function withChecksum(random: string): string {
  const checksum = spell(createHash('sha256').update(random).digest().subarray(0, checksumLength));
  return [prefix, ...(`${random}${checksum}`.match(/.{1,5}/g) ?? [])].join('-');
}

function spell(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => alphabet.charAt(byte % alphabet.length)).join('');
}
