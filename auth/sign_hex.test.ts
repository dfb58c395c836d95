import { createHmac } from 'node:crypto';
import { expect, test } from 'vitest';
import { signHex } from './signature.ts';

test('signHex is HMAC-SHA256 for keys and texts of any length', () => {
  for (const keyBytes of [64, 0, 32, 65]) {
    const key = Buffer.alloc(keyBytes, 'a key');
    for (const length of [5000, 662, 661, 64, 1, 0]) {
      for (const text of ['a', '€', '\ud800'].map((character) => character.repeat(length)))
        expect(signHex(key, text)).toBe(createHmac('sha256', key).update(text).digest('hex'));
    }
  }
});
