import { readFile } from 'node:fs/promises';

/**
 * Reads a file that people edit, as UTF-8. Some editors put a byte-order mark at its beginning, which isn't part of the
 * text: after one, OpenSSL doesn't find the first certificate of a file.
 */
export async function readTextFile(file: string): Promise<string> {
  return withoutByteOrderMark(await readFile(file, 'utf8'));
}

export function withoutByteOrderMark(text: string): string {
  return text.startsWith('\uFEFF') ? text.slice(1) : text;
}
