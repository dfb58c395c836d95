import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';

import { chooseBlockSize, stripeBytes, stripePart } from './stripes.ts';

const geometries = fc.record({
  sizeBytes: fc.integer({ min: 1, max: 2000 }),
  data: fc.integer({ min: 1, max: 6 }),
  parity: fc.constant(2),
  blockSizeBytes: fc.integer({ min: 1, max: 64 }),
});

describe('stripePart', () => {
  it('covers the range, touches no block needlessly, and cuts every block alike', async () => {
    await fc.assert(
      fc.property(geometries, fc.nat(), fc.nat(), (geometry, a, b) => {
        const offset = a % geometry.sizeBytes;
        const lengthBytes = 1 + (b % (geometry.sizeBytes - offset));
        const first = Math.floor(offset / stripeBytes(geometry));
        const last = Math.floor((offset + lengthBytes - 1) / stripeBytes(geometry));
        let covered = 0;
        for (let stripe = first; stripe <= last; stripe += 1) {
          const part = stripePart(geometry, { stripe, offset, lengthBytes });
          covered += part.to - part.from;
          expect(part.low).toBeGreaterThanOrEqual(0);
          expect(part.high).toBeLessThanOrEqual(part.blockBytes);
          expect(part.firstBlock).toBe(Math.floor(part.from / part.blockBytes));
          expect(part.lastBlock).toBe(Math.floor((part.to - 1) / part.blockBytes));
          for (let byte = part.from; byte < part.to; byte += 1) {
            const column = byte % part.blockBytes;
            if (column < part.low || column >= part.high) expect.fail(`column ${column} is not covered`);
          }
          // The cuts of neighbouring stripes form one continuous range of the shard.
          if (stripe > first) expect(part.low).toBe(0);
          if (stripe < last) expect(part.high).toBe(part.blockBytes);
        }
        expect(covered).toBe(lengthBytes);
      }),
    );
  });
});

describe('chooseBlockSize', () => {
  it('takes bigger blocks for big content and bounds the stripe', () => {
    expect(chooseBlockSize(3, undefined)).toBe(256 << 10);
    expect(chooseBlockSize(3, 1 << 20)).toBe(256 << 10);
    expect(chooseBlockSize(3, 1 << 30)).toBe(512 << 10);
    for (const data of [1, 12, 33, 100, 255]) {
      expect(data * chooseBlockSize(data, 1 << 30)).toBeLessThanOrEqual(8 << 20);
      expect(chooseBlockSize(data, 1 << 30) % 4096).toBe(0);
    }
  });
});

it.each([
  [4, 1024, 256],
  [3, 64, 20],
  [200, 64, 4],
  [1, 8192, 2048],
])('with %i data blocks, a stripe size of %i KiB gives blocks of %i KiB', (data, stripeKiB, blockKiB) => {
  expect(chooseBlockSize(data, undefined, stripeKiB * 1024)).toBe(blockKiB * 1024);
});
