import { expect, it, onTestFinished } from 'vitest';
import {
  anyone,
  bytesOf,
  get,
  newBucket,
  patternOf,
  put,
  refusal,
  startUpload,
  uploadParts,
} from '../../../tests/contract/requests.ts';
import { Keyring } from '../../content/encryption/keyring.ts';
import type { EngineOptions } from '../engine.ts';
import { openFixture } from '../testing/fixture.ts';

const content = patternOf(300_000);

async function setUp(options: Partial<EngineOptions> = {}) {
  const fixture = await openFixture({ cache: { sizeBytes: 20e6 }, ...options });
  onTestFinished(fixture.close);
  const where = { bucket: await newBucket(fixture.engine), key: 'k', authorize: anyone };
  /** Reads the object four times, and returns how often that reached the data store. */
  const storeReads = async (expected: Buffer, more = {}): Promise<number> => {
    const before = fixture.data.reads;
    for (let i = 0; i < 4; i++) {
      expect(expected.equals(await bytesOf(await fixture.engine.getObject({ ...where, ...more })))).toBe(
        true,
      );
    }
    return fixture.data.reads - before;
  };
  return { ...fixture, where, storeReads };
}

it('serves a hot object and its ranges from memory until another gateway replaces or deletes it', async () => {
  const encryption = { readKeyring: async () => Keyring.parse('a7'.repeat(32), 'test'), atRest: true };
  const { engine, another, where, storeReads } = await setUp({ encryption });
  const other = await another();
  await put(other, where, content);
  expect(await storeReads(content)).toBe(2);
  expect(await storeReads(content.subarray(7, 290_001), { range: { start: 7, end: 290_000 } })).toBe(0);
  expect(engine.content.stats()).toMatchObject({ memoryHits: 6, misses: 2 });
  await put(other, where, 'new');
  expect(await storeReads(Buffer.from('new'))).toBe(2);
  await other.deleteObject(where);
  await refusal(get(engine, where), 'NoSuchKey');
});

it('caches the parts of a multipart object that are small enough', async () => {
  const { engine, where, storeReads } = await setUp({ cache: { sizeBytes: 20e6, maxEntryBytes: 1e6 } });
  const parts = [patternOf(5 * 1024 ** 2, 2), content];
  const upload = await startUpload(engine, where);
  await engine.completeMultipartUpload({ ...upload, parts: await uploadParts(engine, upload, parts) });
  expect(await storeReads(Buffer.concat(parts))).toBe(4 + 2);
});

it("never caches content under a client's key", async () => {
  const { engine, where, storeReads } = await setUp();
  const customerKey = patternOf(32);
  await put(engine, where, content, { encryption: { type: 'customer', key: customerKey } });
  expect(await storeReads(content, { customerKey })).toBe(4);
  expect(engine.content.stats().cachedBytes).toBe(0);
  await refusal(get(engine, where), 'InvalidRequest');
});

it('is off by default, and takes only valid settings while it runs', async () => {
  const { engine, where, storeReads } = await setUp({ cache: {} });
  await put(engine, where, content);
  expect(() => engine.content.configure({ cacheBytes: 1e6, cacheTtlMs: 0 })).toThrow('cacheTtlMs must be');
  expect(() => engine.content.configure({ cacheBytes: Number.NaN })).toThrow('cacheBytes must be');
  expect(() => engine.content.configure({ verifyObjects: 1 as never })).toThrow('verifyObjects must be');
  expect(await storeReads(content)).toBe(4);
  engine.content.configure({ cacheBytes: 1e6 });
  expect(await storeReads(content)).toBe(2);
  engine.content.configure({ cacheBytes: 0 });
  expect(await storeReads(content)).toBe(4);
});
