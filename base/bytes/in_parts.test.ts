import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { inParts } from './in_parts.ts';

test.each([
  [
    ['a', '', 'bcdefg', 'h'],
    ['abc', 'def', 'gh'],
  ],
  [['abcdef'], ['abc', 'def']],
  [[], []],
])('the pieces %j become the parts %j', async (pieces, parts) => {
  const content = Readable.from(pieces.map((piece) => Buffer.from(piece)));
  expect(await Array.fromAsync(inParts(content, 3), String)).toEqual(parts);
});
