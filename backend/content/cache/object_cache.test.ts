import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect, it, vi } from 'vitest';
import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { endStream } from '../../../base/async/owned_stream.ts';
import { ManualClock } from '../../../base/testing/manual_clock.ts';
import { quietLogger } from '../../../base/testing/quiet_logger.ts';
import { ObjectCache, type CachedRead } from './object_cache.ts';
import type { CacheOptions } from './options.ts';

/** Returns a cache for content of one size, which consists of repetitions of its name. */
function setUp(options: CacheOptions, sizeBytes = 10_000) {
  const clock = new ManualClock();
  const cache = new ObjectCache(options, { logger: quietLogger, clock });
  const load = vi.fn(async (name: string) => Readable.from([Buffer.alloc(sizeBytes, name)]));
  const open = (name: string, more: Partial<CachedRead> = {}) =>
    cache.read(
      { contentId: hash('sha256', name, 'buffer'), sizeBytes },
      { range: { offset: 0, lengthBytes: sizeBytes }, load: () => load(name), ...more },
    );
  /** Reads each content, checks its bytes, and returns the number of hits. */
  const hits = async (...names: readonly string[]): Promise<number> => {
    const before = cache.stats.memoryHits;
    for (const name of names) {
      const stream = await open(name);
      if (stream === undefined) continue;
      expect((await buffer(stream)).equals(Buffer.alloc(sizeBytes, name))).toBe(true);
      expect(cache.stats.cachedBytes).toBeLessThanOrEqual(options.sizeBytes ?? 0);
    }
    return cache.stats.memoryHits - before;
  };
  return { cache, clock, load, open, hits };
}

const names = (prefix: string, count: number) => Array.from({ length: count }, (_, i) => `${prefix}${i}`);

it('keeps hot content through scans, and replaces it by what becomes hotter', async () => {
  const { hits } = setUp({ sizeBytes: 110_000 });
  const [hot, scan, next] = [names('hot', 10), names('scan', 1000), names('next', 10)];
  for (let round = 0; round < 20; round++) await hits(...hot);
  expect(await hits(...scan, ...scan, ...scan, ...names('long', 20_000))).toBe(0);
  expect(await hits(...hot)).toBe(10);
  for (let round = 0; round < 8; round++) await hits(...next);
  expect(await hits(...next)).toBe(10);
});

it('frees entries at the end of their lifetime without a read, and when the limits shrink', async () => {
  const { cache, clock, hits } = setUp({ sizeBytes: 110_000, ttlMs: 5000 });
  await hits('a', 'a', 'b', 'b');
  await clock.advance(4999);
  expect(await hits('b', 'a')).toBe(2);
  await clock.advance(1);
  expect(cache.stats.cachedBytes).toBe(0);
  expect(await hits('a', 'b', 'a')).toBe(1);
  cache.setLimits({ sizeBytes: 15_000 });
  expect([await hits('a'), await hits('b')]).toEqual([1, 0]);
  await clock.advance(2000);
  cache.setLimits({ ttlMs: 1000 });
  expect(cache.stats.cachedBytes).toBe(0);
});

it('is not affected by readers that change their chunks or return them to the pool', async () => {
  const { open, hits } = setUp({ sizeBytes: 1e7 }, 512 * 1024);
  await hits('abc');
  for (let round = 0; round < 2; round++) {
    for await (const chunk of (await open('abc'))!) bufferPool.sent(chunk.fill(0));
  }
  expect(await hits('abc')).toBe(1);
});

it('loads once for simultaneous reads, even if the first of them is aborted', async () => {
  const { open, hits, load } = setUp({ sizeBytes: 1e6 });
  await hits('a');
  const client = new AbortController();
  const first = open('a', { signal: client.signal });
  const others = Promise.all([hits('a'), hits('a')]);
  client.abort(new Error('gone'));
  await expect(first).rejects.toThrow('gone');
  expect(await others).not.toContain(0);
  expect(load).toHaveBeenCalledTimes(1);
});

it('keeps nothing of a load that ends early', async () => {
  const { open, hits, load } = setUp({ sizeBytes: 1e6 });
  await hits('a');
  load.mockResolvedValueOnce(Readable.from([Buffer.from('a')]));
  await expect(open('a')).rejects.toThrow('ended after 1');
  expect([await hits('a'), await hits('a')]).toEqual([0, 1]);
});

it('limits the memory that slow readers hold after their entries are gone', async () => {
  const { open, clock } = setUp({ sizeBytes: 50e6, ttlMs: 1000 }, 40e6);
  await open('a');
  await open('b');
  const slow = await open('a');
  await clock.advance(1000);
  expect(await open('b')).toBeUndefined();
  await endStream(slow!);
  expect(await open('b')).toBeDefined();
});
