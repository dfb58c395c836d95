import { describe, expect, it } from 'vitest';
import { decodeText, TextEncodingError } from './text_file.ts';

const text = '# Zürich €\r\nsecret = "pässword😀"\n';
const utf16 = (content: string): Buffer => Buffer.from(content, 'utf16le');

describe('decodeText', () => {
  it.each([
    ['UTF-8', Buffer.from(text)],
    ['UTF-8 with a byte-order mark', Buffer.from(`\uFEFF${text}`)],
    ['files with byte-order marks that were joined', Buffer.from(`\uFEFF${text.replace('\n', '\n\uFEFF')}`)],
    ['UTF-16LE', utf16(`\uFEFF${text}`)],
    ['UTF-16BE', utf16(`\uFEFF${text}`).swap16()],
    ['UTF-16LE without a mark', utf16(text)],
    ['UTF-16BE without a mark', utf16(text).swap16()],
  ])('reads %s', (_, bytes) => {
    expect(decodeText(bytes, 'f')).toBe(text);
    expect(decodeText(bytes, 'f', { hasAsciiValues: true })).toBe(text);
  });

  it('reads a certificate that was pasted with no-break spaces', () => {
    const pem = '-----BEGIN CERTIFICATE-----\nAAAA \n-----END CERTIFICATE-----\n';
    expect(decodeText(Buffer.from(pem.replaceAll(' ', '\u00a0')), 'f', { hasAsciiValues: true })).toBe(pem);
  });

  const mixed = 'the text begins as UTF-16, but does not go on so';
  it.each([
    ['Windows-1252', Buffer.from('a\nb\npässword', 'latin1'), 'line 3 is not UTF-8'],
    ['UTF-16 after UTF-8', Buffer.concat([Buffer.from('one\n'), utf16('two\n')]), 'line 2 is not UTF-8'],
    ['UTF-8 after UTF-16', Buffer.concat([utf16('\uFEFFone\n'), Buffer.from('two\n')]), mixed],
    ['UTF-16 that was cut', utf16('\uFEFFone').subarray(0, -1), mixed],
    ['UTF-32', Buffer.from('fffe000061000000', 'hex'), 'the text is in UTF-32'],
  ])('refuses %s and names the cause', (_, bytes, cause) => {
    expect(() => decodeText(bytes, 'f')).toThrow(TextEncodingError);
    expect(() => decodeText(bytes, 'f')).toThrow(`f: ${cause}; save the file as UTF-8`);
  });

  it('takes a comment in any encoding where the values are ASCII', () => {
    const bytes = Buffer.from('# Zürich\nkey', 'latin1');
    expect(decodeText(bytes, 'f', { hasAsciiValues: true })).toBe('# Z\uFFFDrich\nkey');
  });
});
