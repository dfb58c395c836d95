import { buffer } from 'node:stream/consumers';
import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished } from 'vitest';
import {
  alice,
  anyone,
  bytesOf,
  get,
  put,
  region,
  startUpload,
  uploadParts,
} from '../../../tests/contract/requests.ts';
import { openFixture } from '../../engine/testing/fixture.ts';
import { compressFrame, decompressFrame } from './codecs.ts';
import { compressionAlgorithms } from './rules.ts';

const text = Buffer.from(Array.from({ length: 20_000 }, (_, i) => `this is line ${i}\n`).join(''));

describe.each(compressionAlgorithms)('%s', (algorithm) => {
  it('gives back what it compressed', async () => {
    const property = fc.property(fc.uint8Array({ minLength: 1 }), fc.nat(5000), async (word, more) => {
      const plain = Buffer.alloc(2 + more, word).subarray(1);
      const frame = await compressFrame(plain, { algorithm });
      return plain.equals(await decompressFrame(frame, plain.length));
    });
    await fc.assert(property, { numRuns: 50 });
  });

  it('refuses a frame that is longer or shorter than expected, or cut off', async () => {
    const frame = await compressFrame(text, { algorithm });
    await expect(decompressFrame(frame, 1000)).rejects.toThrow(/larger than 1000|instead of 1000/);
    await expect(decompressFrame(frame, text.length + 1)).rejects.toThrow('instead of');
    for (const length of [0, 1, 3, 100]) {
      await expect(decompressFrame(frame.subarray(0, length), text.length)).rejects.toThrow();
    }
  });

  it('gives an error or the expected length for any damaged byte', async () => {
    const frame = await compressFrame(text.subarray(0, 600), { algorithm });
    for (const at of frame.keys()) {
      const damaged = frame.with(at, frame[at]! ^ 0xf5);
      const outcome = await decompressFrame(damaged, 600).catch((error: unknown) => error);
      expect(outcome instanceof Error || (outcome as Buffer).length === 600).toBe(true);
    }
  });
});

it.each(['01ffffffff0f00', '02ffffffff00'])(
  'refuses the claim of 4 GiB in %s without decoding',
  async (hex) => {
    await expect(decompressFrame(Buffer.from(hex, 'hex'), 10)).rejects.toThrow(
      '4294967295 bytes instead of 10',
    );
  },
);

it.each(['010308616263', '020300000030616263'])('reads the stored frame %s', async (hex) => {
  expect(String(await decompressFrame(Buffer.from(hex, 'hex'), 3))).toBe('abc');
});

it('chooses the algorithm by the first matching rule, and reads without any rule', async () => {
  const rules = [
    { bucket: 'logs', storageClass: 'GLACIER_IR', algorithm: 'none' },
    { bucket: 'logs', algorithm: 'lz4' },
    { storageClass: 'STANDARD_IA', algorithm: 'gzip', level: 9 },
    { storageClass: 'GLACIER_IR', algorithm: 'snappy' },
  ] as const;
  const { engine, data, another, close } = await openFixture({ compression: { algorithm: 'zstd', rules } });
  onTestFinished(close);
  const reader = await another({ compression: { algorithm: 'none' } });
  const firstStoredByte = async (): Promise<number | undefined> => {
    const locator = Buffer.from([...data.live].at(-1)!, 'hex');
    return (await buffer(await data.read(locator)))[0];
  };
  for (const bucket of ['logs', 'other']) await engine.createBucket({ bucket, owner: alice, region });
  for (const [bucket, storageClass, firstByte] of [
    ['logs', 'GLACIER_IR', text[0]],
    ['logs', 'STANDARD_IA', 0x02],
    ['other', 'STANDARD_IA', 0x1f],
    ['other', 'GLACIER_IR', 0x01],
    ['other', 'STANDARD', 0x28],
  ] as const) {
    const where = { bucket, key: storageClass };
    await put(engine, where, text, { storageClass });
    expect(await firstStoredByte()).toBe(firstByte);
    expect(text.equals(await get(reader, where))).toBe(true);
    const read = await reader.getObject({
      ...where,
      authorize: anyone,
      range: { start: 131_000, end: 131_199 },
    });
    expect(await bytesOf(read)).toEqual(text.subarray(131_000, 131_200));
  }
  await uploadParts(engine, await startUpload(engine, { bucket: 'logs', key: 'parts' }), [text]);
  expect(await firstStoredByte()).toBe(0x02);
  const source = { bucket: 'other', key: 'STANDARD', authorize: anyone };
  await engine.copyObject({ ...source, key: 'copy', owner: alice, source, storageClass: 'STANDARD_IA' });
  expect(await firstStoredByte()).toBe(0x1f);
});
