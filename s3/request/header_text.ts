import { strictUtf8 } from '../../base/text/strict_utf8.ts';

/**
 * Decodes a header value. node:http returns one character per byte. Most clients that send other characters than ASCII
 * use UTF-8; a value that isn't valid UTF-8 is read as Latin-1.
 */
export function decodeHeaderText(value: string): string {
  if (/^[\u0000-\u007f]*$/.test(value) || /[^\u0000-\u00ff]/.test(value)) return value;
  // If it isn't valid UTF-8, it is Latin-1, which needs no conversion.
  return strictUtf8(Buffer.from(value, 'latin1')) ?? value;
}

/**
 * Encodes text for node:http: UTF-8 with one character per byte. Removes control characters, which could end the
 * header.
 */
export function headerValue(text: string): string {
  const clean = text.replace(/[\u0000-\u0008\u000a-\u001f\u007f]/g, '');
  return /^[\u0000-\u007f]*$/.test(clean) ? clean : Buffer.from(clean, 'utf8').toString('latin1');
}

const headerName = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+$/;
const sendableValue = /^[\t\u0020-\u007e\u0080-\u00ff]*$/;

/** Returns whether a text can be the name of a header. */
export function isHeaderName(text: string): boolean {
  return headerName.test(text);
}

/**
 * Makes all headers valid, so that no text that a client has stored can break a response. Removes headers whose names are
 * invalid.
 */
export function makeSendable(headers: Record<string, string>): void {
  for (const [name, value] of Object.entries(headers)) {
    if (!isHeaderName(name)) Reflect.deleteProperty(headers, name);
    else if (!sendableValue.test(value)) headers[name] = headerValue(value);
  }
}

/**
 * Encodes user metadata for a response: ASCII stays as it is, other text becomes one RFC 2047 encoded word.
 * https://docs.aws.amazon.com/AmazonS3/latest/userguide/UsingMetadata.html#UserMetadata
 */
export function rfc2047Encode(text: string): string {
  if (/^[\t\u0020-\u007e]*$/.test(text)) return text;
  return `=?UTF-8?B?${Buffer.from(text, 'utf8').toString('base64')}?=`;
}

const encodedWord = /=\?(utf-8|us-ascii|iso-8859-1)\?([bq])\?([^?\s]*)\?=/gi;
const betweenWords = /(\?=)\s+(?==\?(?:utf-8|us-ascii|iso-8859-1)\?[bq]\?[^?\s]*\?=)/gi;

/** Decodes the RFC 2047 encoded words in user metadata of a request. */
export function rfc2047Decode(value: string): string {
  if (!value.includes('=?')) return value;
  return value
    .replace(betweenWords, '$1')
    .replace(encodedWord, (word: string, charset: string, form: string, content: string) => {
      const bytes =
        form.toLowerCase() === 'b'
          ? Buffer.from(content, 'base64')
          : Buffer.from(
              content
                .replaceAll('_', ' ')
                .replace(/=([0-9A-Fa-f]{2})/g, (_, hex: string) =>
                  String.fromCharCode(Number.parseInt(hex, 16)),
                ),
              'latin1',
            );
      if (charset.toLowerCase() === 'iso-8859-1') return bytes.toString('latin1');
      // If the content doesn't match the declared charset, the word stays as it was sent.
      return strictUtf8(bytes) ?? word;
    });
}
