import { buffer } from 'node:stream/consumers';
import { unzipSync } from 'fflate';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ManualClock } from '../../base/testing/manual_clock.ts';
import type { S3AppOptions } from '../../s3/app.ts';
import { alice, openHarness, region } from '../../s3/testing/harness.ts';
import { limiterWith } from '../../s3/testing/rate_limits.ts';
import { zipEntries, zipOf } from './zip_archive.ts';
import { ZipSource, type SourceObject } from './zip_source.ts';

const everything = { prefix: '', objects: [], folders: [''] };

async function bucketWith(objects: Record<string, string>, options: Partial<S3AppOptions> = {}) {
  const { app, send, log } = await openHarness(options);
  await send({ method: 'PUT', target: '/files' });
  for (const [key, body] of Object.entries(objects))
    await send({ method: 'PUT', target: `/files/${key}`, body });
  const end = new AbortController();
  const source = new ZipSource({
    app,
    bucket: 'files',
    signer: () => ({ credential: alice, region, nowMs: Date.now() }),
    client: { address: '192.0.2.1', scheme: 'https', tls: undefined },
    headers: {},
    signal: end.signal,
  });
  const reads = () => log.filter(({ fields }) => fields['operation'] === 'GetObject');
  return { source, send, end, reads, log };
}

test('a zip has the announced size, keeps empty files and folders, and has each object once', async () => {
  const { source, reads } = await bucketWith({ 'p/': '', 'p/a': 'A', 'p/d/': '', 'p/e': '', other: 'no' });
  const zip = await zipOf(
    source,
    await zipEntries(source, { prefix: 'p/', objects: ['a'], folders: ['', 'd/'] }),
  );
  const bytes = await buffer(zip.stream);
  expect(bytes.length).toBe(zip.sizeBytes);
  expect(
    Object.entries(unzipSync(bytes)).map(([name, content]) => [name, Buffer.from(content).toString()]),
  ).toEqual([
    ['a', 'A'],
    ['d/', ''],
    ['e', ''],
  ]);
  expect(JSON.stringify(reads())).toContain('192.0.2.1');
});

test('a zip waits when its bucket reaches a rate limit', async () => {
  const clock = new ManualClock();
  const limit = { kind: 'bucket', accountId: alice.accountId, name: 'files', requestsPerSecond: 3 } as const;
  const rateLimiter = await limiterWith(limit, clock);
  const { source, log } = await bucketWith({ a: 'A', b: 'B' }, { rateLimiter });
  const zipping = zipEntries(source, everything).then(async (entries) =>
    buffer((await zipOf(source, entries)).stream),
  );
  await expect.poll(() => log.some(({ fields }) => fields['status'] === 503), { timeout: 20_000 }).toBe(true);
  const refilling = setInterval(() => void clock.advance(1000), 20);
  onTestFinished(() => clearInterval(refilling));
  expect(Object.keys(unzipSync(await zipping))).toEqual(['a', 'b']);
});

test.each([
  ['is deleted', { method: 'DELETE' }, "cannot read 'b'"],
  ['shrinks', { method: 'PUT', body: 'B' }, "'b' has changed"],
  ['grows', { method: 'PUT', body: 'BBB' }, "'b' has changed"],
])('the zip fails if an object %s after the listing', async (_, change, message) => {
  const { source, send } = await bucketWith({ a: 'A', b: 'BB', c: 'C' });
  const zip = await zipOf(source, await zipEntries(source, everything));
  await send({ ...change, target: '/files/b' });
  await expect(buffer(zip.stream)).rejects.toThrow(message);
});

test('a zip that nobody reads on closes its object at the signal, and opens no other', async () => {
  const { source, end, reads } = await bucketWith({ a: 'A'.repeat(3 * 1024 ** 2), b: 'B' });
  const zip = await zipOf(source, await zipEntries(source, everything));
  for await (const chunk of zip.stream) if (chunk.length > 1000) break;
  end.abort();
  await expect.poll(() => reads().length).toBe(1);
});

test.each([
  ['50,000 objects', (at: number) => String(at)],
  ['100,000 files and folders', (at: number) => `${at}${'/a'.repeat(20)}`],
  ['8 MiB of names', (at: number) => String(at).padEnd(1000, 'a')],
])('a listing ends at the limit of %s', async (limit, keyOf) => {
  const objectOf = (key: string): SourceObject => ({ key, sizeBytes: 1, modified: new Date(0) });
  const source = {
    async *list() {
      for (let at = 0; ; at++) yield objectOf(keyOf(at));
    },
    head: async (key: string) => objectOf(key),
  };
  await expect(zipEntries(source, everything)).rejects.toThrow(limit);
});

test('a folder within another one of the selection is not listed again', async () => {
  const { source } = await bucketWith({ 'a/b/c': 'C', d: 'D' });
  const list = vi.spyOn(source, 'list');
  await zipEntries(source, { ...everything, folders: ['a/b/', 'a/', 'a/b'] });
  expect(list.mock.calls).toEqual([['a/']]);
});
