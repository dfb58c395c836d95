import { expect, test } from 'vitest';
import { strictUtf8 } from './strict_utf8.ts';

test('decodes UTF-8 and drops only a leading byte order mark', () => {
  expect(strictUtf8(Buffer.from('\uFEFFé\uFEFF\uFFFD'))).toBe('é\uFEFF\uFFFD');
  expect(strictUtf8(new Uint8Array())).toBe('');
});

test.each(['e9', '80', 'c080', 'eda080', 'f4908080', 'e282'])('%s is not UTF-8', (hex) => {
  expect(strictUtf8(Buffer.from(hex, 'hex'))).toBeUndefined();
});
