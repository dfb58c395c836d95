import { createHash, randomBytes } from 'node:crypto';
import * as fc from 'fast-check';
import { beforeEach, describe, expect, it } from 'vitest';
import { Md5Pool, type Md5 } from './md5_pool.ts';

/** More than two buffers of the pool, so that streams of this length wrap around in them. */
const data = randomBytes(300_000);
let pool: Md5Pool;
beforeEach(async () => {
  pool = await Md5Pool.load();
});

function hex(digest: Uint8Array): string {
  return Buffer.from(digest).toString('hex');
}

function nodeMd5(bytes: Uint8Array): string {
  return createHash('md5').update(bytes).digest('hex');
}

/** Begins streams and leaves out the first, which Node hashes. */
function createMany(count: number): Md5[] {
  return Array.from({ length: count + 1 }, () => pool.create()).slice(1);
}

describe('Md5Pool', () => {
  it.each([
    ['', 'd41d8cd98f00b204e9800998ecf8427e'],
    ['abc', '900150983cd24fb0d6963f7d28e17f72'],
    ['message digest', 'f96b697d7cb7938d525a2f31aaf161d0'],
    ['1234567890'.repeat(8), '57edf4a22be3c955ac49da2e2107b67a'],
  ])('gives the digest of %j that RFC 1321 lists, for a lone stream and beside others', (text, digest) => {
    const lone = pool.create();
    const others = createMany(2);
    for (const md5 of [lone, ...others]) md5.update(Buffer.from(text));
    for (const md5 of [lone, ...others]) expect(hex(md5.digest())).toBe(digest);
  });

  it('gives the right digest of every length around the end of a block', () => {
    for (let length = 0; length <= 130; length += 1) {
      const bytes = data.subarray(0, length);
      const streams = createMany(3);
      for (const md5 of streams) md5.update(bytes);
      for (const md5 of streams) expect(hex(md5.digest())).toBe(nodeMd5(bytes));
    }
  });

  it('gives what Node gives for streams that come, go and are given up in any order', async () => {
    const step = fc.record({
      stream: fc.nat(11),
      length: fc.oneof(fc.nat(200), fc.nat(70_000), fc.nat(data.length)),
      then: fc.constantFrom('go on', 'go on', 'go on', 'end', 'give up'),
    });
    await fc.assert(
      fc.property(fc.array(step, { minLength: 12, maxLength: 40, size: 'max' }), (steps) => {
        const open = new Map<
          number,
          { readonly md5: Md5; readonly expected: ReturnType<typeof createHash> }
        >();
        const end = (stream: number): void => {
          const pair = open.get(stream);
          open.delete(stream);
          expect(pair && hex(pair.md5.digest())).toBe(pair?.expected.digest('hex'));
        };
        for (const { stream, length, then } of steps) {
          const pair = open.get(stream) ?? { md5: pool.create(), expected: createHash('md5') };
          open.set(stream, pair);
          const piece = data.subarray(stream, stream + length);
          pair.md5.update(piece);
          pair.expected.update(piece);
          if (then === 'end') end(stream);
          if (then === 'give up') {
            pair.md5.close();
            open.delete(stream);
          }
        }
        for (const stream of [...open.keys()]) end(stream);
      }),
      { numRuns: 60 },
    );
  });

  it('copies what it is given', () => {
    const [md5] = createMany(1);
    const piece = Buffer.from('first');
    md5?.update(piece);
    piece.fill(0);
    expect(md5 && hex(md5.digest())).toBe(nodeMd5(Buffer.from('first')));
  });

  it('lets others bring their data when a buffer is full, but not small or lone streams', async () => {
    const lone = pool.create();
    lone.update(data);
    expect(lone.yieldToOthers()).toBe(undefined);
    const [long, short] = createMany(2);
    short?.update(data.subarray(0, 1000));
    expect(short?.yieldToOthers()).toBe(undefined);
    long?.update(data);
    const others = long?.yieldToOthers();
    expect(others).toBeInstanceOf(Promise);
    await others;
  });

  it('serves more streams than it has room for', () => {
    const streams = createMany(100);
    for (const [i, md5] of streams.entries()) md5.update(data.subarray(i));
    for (const [i, md5] of streams.entries()) expect(hex(md5.digest())).toBe(nodeMd5(data.subarray(i)));
  });

  it('ignores data after the end, and gives no second digest', () => {
    for (const md5 of [pool.create(), ...createMany(2)]) {
      md5.update(data);
      md5.digest();
      md5.close();
      md5.update(data);
      expect(() => md5.digest()).toThrow('closed');
    }
  });
});
