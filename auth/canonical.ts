/**
 * The canonical form of a request that AWS Signature Version 4 signs.
 *
 * All functions work on the bytes as sent. node:http delivers request targets and header values as Latin-1 strings with
 * one character per byte, which are converted back here. A string with characters above U+00FF can't come from
 * node:http and is treated as UTF-8.
 *
 * Source: "Create a signed AWS API request" (IAM user guide) and "Signature Calculations for the Authorization
 * Header" (S3 API reference).
 */
import { ownText } from '../base/files/text_file.ts';

const unreservedTarget = /^[A-Za-z0-9\-._~/]*$/;
const unreserved = /^[A-Za-z0-9\-._~]*$/;
const beyondLatin1 = /[^\u0000-\u00ff]/;
/** White space in header values. This isn't `\s`, which would also match the second byte of `à`. */
const whitespace = /[ \t]+/g;

const encodedByte: readonly string[] = Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCharCode(byte);
  return unreserved.test(character) ? character : `%${byte.toString(16).toUpperCase().padStart(2, '0')}`;
});

const percent = 0x25;
const plus = 0x2b;
const slash = 0x2f;
const space = 0x20;

/** Returns the original bytes of a string that node:http received. */
export function wireBytes(text: string): Buffer {
  return Buffer.from(text, beyondLatin1.test(text) ? 'utf8' : 'latin1');
}

/** Returns the value of a hexadecimal digit, or -1. */
function hexDigit(byte: number | undefined): number {
  if (byte === undefined) return -1;
  if (byte >= 0x30 && byte <= 0x39) return byte - 0x30;
  const lower = byte | 0x20;
  return lower >= 0x61 && lower <= 0x66 ? lower - 0x57 : -1;
}

/**
 * Decodes percent-encoding. A `%` without two hexadecimal digits stays as it is, so this never fails. It doesn't check
 * whether the result is a valid object key.
 */
function decodePercent(text: string, options: { plusIsSpace: boolean }): Buffer {
  const bytes = wireBytes(text);
  let length = 0;
  for (let at = 0; at < bytes.length; at += 1) {
    let byte = bytes[at] ?? 0;
    if (byte === percent) {
      const high = hexDigit(bytes[at + 1]);
      const low = hexDigit(bytes[at + 2]);
      if (high >= 0 && low >= 0) {
        byte = high * 16 + low;
        at += 2;
      }
    } else if (byte === plus && options.plusIsSpace) {
      byte = space;
    }
    bytes[length] = byte;
    length += 1;
  }
  return bytes.subarray(0, length);
}

/** Percent-encodes every byte except RFC 3986's unreserved characters and, if `keepSlash` is set, `/`. */
function encodePercent(bytes: Uint8Array, options: { keepSlash: boolean }): string {
  let text = '';
  for (const byte of bytes) {
    text += byte === slash && options.keepSlash ? '/' : (encodedByte[byte] ?? '');
  }
  return text;
}

/**
 * Returns the canonical URI.
 *
 * For `s3`, the path contains an object key, which must not be changed like a file path. It is encoded exactly once,
 * whatever the client left unencoded. Dots and repeated slashes stay as they are, and `+` is a plus. For other
 * services, the path is normalized and encoded a second time.
 */
export function canonicalPath(rawPath: string, service: string): string {
  if (service === 's3') {
    if (rawPath !== '' && unreservedTarget.test(rawPath)) return rawPath;
    const path = encodePercent(decodePercent(rawPath, { plusIsSpace: false }), { keepSlash: true });
    return path.startsWith('/') ? path : `/${path}`;
  }
  const segments: string[] = [];
  for (const segment of rawPath.replace(/\/{2,}/g, '/').split('/')) {
    if (segment === '..') segments.pop();
    else if (segment !== '.') segments.push(encodePercent(wireBytes(segment), { keepSlash: false }));
  }
  const path = segments.join('/');
  return path.startsWith('/') ? path : `/${path}`;
}

/** A decoded query parameter. Values are UTF-8; malformed bytes are replaced. */
export interface QueryParameter {
  readonly name: string;
  readonly value: string;
}

interface EncodedParameter {
  readonly name: string;
  readonly value: string;
}

function* splitQuery(rawQuery: string): Generator<{ name: string; value: string }> {
  for (const part of rawQuery.split('&')) {
    if (part === '') continue;
    const at = part.indexOf('=');
    yield at < 0 ? { name: part, value: '' } : { name: part.slice(0, at), value: part.slice(at + 1) };
  }
}

/**
 * Returns the query's parameters in the order sent, decoded as for the signature: `+` is a space, as in S3, and a
 * parameter without `=` has an empty value. Other code that decodes the query must get the same values, so that it acts
 * on what was signed.
 */
export function queryParameters(rawQuery: string): QueryParameter[] {
  if (rawQuery === '') return [];
  return Array.from(splitQuery(rawQuery), ({ name, value }) => ({
    name: ownText(decodePercent(name, { plusIsSpace: true })),
    value: ownText(decodePercent(value, { plusIsSpace: true })),
  }));
}

function encodeParameterText(text: string): string {
  return unreserved.test(text)
    ? text
    : encodePercent(decodePercent(text, { plusIsSpace: true }), { keepSlash: false });
}

function compareText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/**
 * Returns the canonical query string, sorted by encoded name, then value. With `omitSignature`, leaves out
 * `X-Amz-Signature`. The values of the parameter `unsorted` stay in the order in which they were sent.
 */
export function canonicalQuery(
  rawQuery: string,
  options: { omitSignature: boolean; unsorted?: string },
): string {
  if (rawQuery === '') return '';
  const parameters: EncodedParameter[] = [];
  for (const { name, value } of splitQuery(rawQuery)) {
    const encodedName = encodeParameterText(name);
    if (options.omitSignature && encodedName.toLowerCase() === 'x-amz-signature') continue;
    parameters.push({ name: encodedName, value: encodeParameterText(value) });
  }
  parameters.sort(
    (a, b) =>
      compareText(a.name, b.name) || (a.name === options.unsorted ? 0 : compareText(a.value, b.value)),
  );
  return parameters.map(({ name, value }) => `${name}=${value}`).join('&');
}

/** Trims a header value and replaces each run of white space with one space. */
function foldWhitespace(value: string): string {
  const folded = value.replace(whitespace, ' ');
  const start = folded.startsWith(' ') ? 1 : 0;
  const end = folded.length > start && folded.endsWith(' ') ? folded.length - 1 : folded.length;
  return folded.slice(start, end);
}

/** Returns the canonical line of a signed header, without its line end. Repeated headers are joined by commas. */
export function canonicalHeader(name: string, values: readonly string[]): string {
  return `${name}:${values.map(foldWhitespace).join(',')}`;
}
