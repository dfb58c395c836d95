import { expect, test } from 'vitest';
import { sha256 } from './sha256.ts';

test('agrees with Web Crypto at each length around the ends of blocks', async () => {
  for (const length of [...Array.from({ length: 200 }).keys(), 100_000]) {
    const bytes = Uint8Array.from({ length }, (_, at) => at * 131 + length);
    expect(sha256(bytes)).toEqual(new Uint8Array(await crypto.subtle.digest('SHA-256', bytes)));
  }
});
