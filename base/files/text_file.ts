import { isUtf8 } from 'node:buffer';
import { readFile } from 'node:fs/promises';

/** The encoding of a file is unknown. The message names the file, the line and the fix, and quotes nothing of the text. */
export class TextEncodingError extends Error {
  override readonly name = 'TextEncodingError';
  /** The message without the name of the file. */
  readonly problem: string;
  /** Number of the first line that can't be read. */
  readonly line: number;

  constructor(file: string, line: number, cause: string) {
    const problem = `${cause}; save the file as UTF-8`;
    super(`${file}: ${problem}`);
    this.problem = problem;
    this.line = line;
  }
}

interface TextOptions {
  /**
   * For formats whose values are all ASCII, such as PEM and key files. Bytes that aren't UTF-8 become U+FFFD, so that a
   * comment in another encoding does no harm. The caller must refuse a value with this character.
   */
  readonly hasAsciiValues?: boolean;
}

/**
 * Reads a file that people write or edit, by `decodeText`.
 * @throws TextEncodingError, and the errors of the file system
 */
export async function readTextFile(file: string, options: TextOptions = {}): Promise<string> {
  return decodeText(await readFile(file), file, options);
}

/**
 * Reads a file of certificates or private keys. Tools write names between the blocks, in any encoding.
 * @throws TextEncodingError, and the errors of the file system
 */
export function readPemFile(file: string): Promise<string> {
  return readTextFile(file, { hasAsciiValues: true });
}

/**
 * Returns the text of a file in UTF-8, or in UTF-16 as Windows PowerShell writes it. Other encodings are refused: they
 * can't be told apart, and a wrong guess would silently change a secret or a name.
 * @param file the name for messages
 * @throws TextEncodingError
 */
export function decodeText(
  bytes: Buffer,
  file: string,
  { hasAsciiValues = false }: TextOptions = {},
): string {
  const encoding = wideEncodingOf(bytes);
  if (encoding === 'utf-32') throw new TextEncodingError(file, 1, 'the text is in UTF-32');
  if (encoding === undefined && !hasAsciiValues) return decodeUtf8(bytes, file);
  const text = normalized(
    encoding === undefined ? bytes.toString('utf8') : decodeUtf16(bytes, file, encoding),
  );
  // Web pages and mail programs put no-break spaces into certificates, where a space is never part of a value.
  return hasAsciiValues && text.includes('-----BEGIN') ? text.replaceAll('\u00a0', ' ') : text;
}

/**
 * Does the same as `decodeText` for a format that allows only UTF-8.
 * @throws TextEncodingError
 */
export function decodeUtf8(bytes: Buffer, file: string): string {
  if (isUtf8Text(bytes)) return normalized(bytes.toString('utf8'));
  const lineEnd = bytes.includes('\n') ? '\n' : '\r';
  for (let at = 0, line = 1; ; line++) {
    const end = bytes.indexOf(lineEnd, at);
    if (end < 0 || !isUtf8Text(bytes.subarray(at, end)))
      throw new TextEncodingError(file, line, `line ${line} is not UTF-8`);
    at = end + 1;
  }
}

/** Like `decodeText`, for the body of a request. `refusal` makes the error of its protocol. */
export function decodeBody(bytes: Uint8Array, refusal: (message: string) => Error): string {
  try {
    return decodeText(Buffer.from(bytes), 'the request body');
  } catch (error) {
    throw error instanceof TextEncodingError ? refusal(error.message) : error;
  }
}

/**
 * Decodes UTF-8 that a program has written, or that is checked elsewhere. Other bytes become U+FFFD, so this is not for
 * text from users.
 */
export function ownText(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('utf8');
}

/** Returns whether a decoder has met bytes that aren't UTF-8. Node.js decodes variables and arguments before s3d sees them. */
export function isGarbled(text: string): boolean {
  return text.includes('\uFFFD');
}

/** UTF-16 can be valid UTF-8, but it has zeros, which text never has. */
function isUtf8Text(bytes: Buffer): boolean {
  return isUtf8(bytes) && !bytes.includes(0);
}

/** Recognizes UTF-16 and UTF-32 by the byte-order mark, or by the zeros in the first characters. */
function wideEncodingOf(bytes: Buffer): 'utf-16le' | 'utf-16be' | 'utf-32' | undefined {
  const start = bytes.toString('hex', 0, 4);
  if (/^(?:fffe0000|0000feff|..000000|000000..)$/.test(start)) return 'utf-32';
  if (/^(?:fffe|..00..00)/.test(start)) return 'utf-16le';
  if (/^(?:feff|00..00..)/.test(start)) return 'utf-16be';
  return undefined;
}

function decodeUtf16(bytes: Buffer, file: string, encoding: 'utf-16le' | 'utf-16be'): string {
  const damaged = new TextEncodingError(file, 1, 'the text begins as UTF-16, but does not go on so');
  if (bytes.length % 2 !== 0) throw damaged;
  const text = (encoding === 'utf-16le' ? bytes : Buffer.from(bytes).swap16()).toString('utf16le');
  // Lines that another program appended in UTF-8 would look like Chinese. They are known by their last byte: a line feed
  // that is part of another character.
  const isMixed = bytes.at(-1) === 0x0a && !text.endsWith('\n');
  if (isMixed || !text.isWellFormed() || text.includes('\0')) throw damaged;
  return text;
}

/**
 * Removes the mark that some editors put before the text. Files that were joined have one at the beginning of each part,
 * and OpenSSL doesn't find a certificate after it. A line that ends with CR alone gets LF, or a comment would hide all later lines.
 */
function normalized(text: string): string {
  return text
    .replace(/\r(?:\r?\n)?/g, (end) => (end === '\r' ? '\n' : '\r\n'))
    .replace(/(?<=^|\n)\uFEFF+/g, '');
}
