/** Text in headers. Browsers read and write a header with one character for each byte. */

function bytesOf(text: string): string {
  return String.fromCharCode(...new TextEncoder().encode(text));
}

function textOfBytes(bytes: string): string {
  return new TextDecoder().decode(Uint8Array.from(bytes, (character) => character.charCodeAt(0)));
}

export const metadataPrefix = 'x-amz-meta-';

/** Returns the text of a header: UTF-8, or in user metadata an encoded word of RFC 2047. */
export function decodeHeader(name: string, value: string): string {
  const word = /^=\?UTF-8\?B\?((?:[A-Za-z\d+/]{4})*(?:[A-Za-z\d+/]{2}[A-Za-z\d+/=]=)?)\?=$/.exec(value)?.[1];
  return textOfBytes(name.startsWith(metadataPrefix) && word !== undefined ? atob(word) : value);
}

export function encodeHeader(name: string, text: string): string {
  const isPlain = /^[ -~]*$/.test(text) && !text.includes('=?') && text === text.trim();
  return isPlain || !name.startsWith(metadataPrefix) ? bytesOf(text) : `=?UTF-8?B?${btoa(bytesOf(text))}?=`;
}
