import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { readLines } from './read_lines.ts';

const read = (...pieces: string[]) => Array.fromAsync(readLines(Readable.from(pieces), 4));

test('joins lines across pieces, and refuses one without an end', async () => {
  expect(await read('a\nb', 'c', '\n\nd')).toEqual(['a', 'bc', '', 'd']);
  await expect(read('abc', 'de')).rejects.toThrow('more than 4');
});
