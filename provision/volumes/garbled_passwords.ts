/** Releases before 0.17.0 read each password as UTF-8, and sealed the store under whatever came out. */
import { ownText } from '../../base/files/text_file.ts';

const narrowEncodings = [
  ...[874, 1250, 1251, 1252, 1253, 1254, 1255, 1256, 1257].map((page) => `windows-${page}`),
  ...['ibm866', 'koi8-r', 'iso-8859-2', 'iso-8859-15', 'macintosh'],
];
const wideEncodings = ['gbk', 'big5', 'shift_jis', 'euc-kr'];

/** Yields what those releases made of a password in the usual encodings, the likeliest first. */
export function* garbledForms(password: string): Generator<string> {
  const isAscii = /^\p{ASCII}*$/u.test(password);
  yield password.replace(/\P{ASCII}/gu, '\uFFFD');
  const inUtf16 = ['\uFEFF', ''].flatMap((mark) =>
    ['\r\n', '', '\n'].map((end) => Buffer.from(mark + password + end, 'utf16le')),
  );
  for (const bytes of inUtf16) yield ownText(bytes).trim();
  for (const bytes of inUtf16) yield ownText(bytes.swap16()).trim();
  // Some neighbouring bytes of these encodings happen to be UTF-8, or the start of it.
  for (const encoding of isAscii ? [] : [...narrowEncodings, ...wideEncodings]) {
    const table = bytesOfCharacters(encoding);
    const codes = Array.from(password, (character) => table.get(character));
    if (codes.every((code) => code !== undefined)) yield ownText(Buffer.concat(codes)).trim();
  }
}

/** Node.js has no encoders for these, so this inverts the decoder. */
function bytesOfCharacters(encoding: string): Map<string, Uint8Array> {
  // oxlint-disable-next-line s3d/decode-text -- Bytes without a character are expected.
  const decoder = new TextDecoder(encoding);
  const pairs = wideEncodings.includes(encoding) ? 0x8000 : 0;
  const codes = [
    ...Array.from({ length: pairs }, (_, at) => Uint8Array.of(0x80 + (at >> 8), at & 0xff)),
    ...Array.from({ length: 256 }, (_, byte) => Uint8Array.of(byte)),
  ];
  return new Map(codes.map((code) => [decoder.decode(code), code]));
}
