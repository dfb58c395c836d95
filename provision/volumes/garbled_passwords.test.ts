import { expect, test } from 'vitest';
import { garbledForms } from './garbled_passwords.ts';

test.each([
  ['UTF-16 with a mark and CRLF', 'aя', 'fffe61004f040d000a00'],
  ['UTF-16, big-endian', 'aя', '0061044f'],
  ['CP850', 'aäb', '618462'],
  ['CP1251 that is UTF-8 in part', 'Пётр', 'cfb8f2f0'],
  ['Shift JIS', 'パス1', '8370835831'],
])('%s is among the garbled forms', (_name, password, hex) => {
  const garbled = Buffer.from(hex, 'hex').toString().trim();
  expect(garbledForms(password).some((form) => form === garbled)).toBe(true);
});
