import { expect, test } from 'vitest';
import { randomBytes } from './random_bytes.ts';

test.each([10, 16, 32])('values of %i bytes never repeat or share memory, over many refills', (length) => {
  const values = Array.from({ length: 2000 }, () => randomBytes(length));
  expect(new Set(values.map((value) => value.toString('hex'))).size).toBe(values.length);
  expect(new Set(values.map((value) => value.buffer.byteLength))).toEqual(new Set([length]));
});
