import { randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { Crc64Nvme } from './crc64nvme.ts';

describe.each([true, false])('Crc64Nvme with SIMD: %s', async (simd) => {
  const crc64 = await Crc64Nvme.load({ simd });

  it('gives the published check value', () => {
    expect(crc64.update(0n, Buffer.from('123456789'))).toBe(0xae8b14860a799888n);
  });

  it('gives the same for long pieces as for short ones, which only go through the tables', async () => {
    const data = randomBytes(150_000);
    await fc.assert(
      fc.property(fc.nat(70_000), fc.nat(75_000), fc.bigInt(0n, 2n ** 64n - 1n), (from, length, previous) => {
        const long = data.subarray(from, from + length);
        let expected = previous;
        for (let at = 0; at < length; at += 4000) {
          expected = crc64.update(expected, long.subarray(at, at + 4000));
        }
        expect(crc64.update(previous, long)).toBe(expected);
      }),
    );
  });

  it.each([4095, 4096, 4097, 4111, 4112, 65_535, 65_536, 65_537])('sees each bit of %d bytes', (length) => {
    const data = new Uint8Array(length);
    const zeros = crc64.update(0n, data);
    for (const at of [0, 7, 8, length - 2026, length - 2025, length - 2024, length - 1]) {
      data[at] = 1;
      expect(crc64.update(0n, data)).not.toBe(zeros);
      data[at] = 0;
    }
    expect(crc64.update(0n, data)).toBe(zeros);
  });
});
