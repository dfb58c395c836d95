import { hash } from 'node:crypto';
import { text } from 'node:stream/consumers';
import { beforeEach, expect, it } from 'vitest';
import type { RemoteBody, RemoteBucket, RemotePage, RemoteVersion } from '../../backend/remotes/remote.ts';
import { openHarness } from '../testing/harness.ts';
import { TestRemotes } from '../testing/remotes.ts';

let remotes: TestRemotes;
let bucket: RemoteBucket;

beforeEach(async () => {
  remotes = new TestRemotes({ far: await openHarness() });
  bucket = await remotes.bucket({ remote: 'far', bucket: 'photos' });
  await bucket.send({ method: 'PUT', headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
});

function content(value: string): RemoteBody {
  return {
    body: new Blob([value]).stream(),
    sizeBytes: value.length,
    contentMd5: hash('md5', value, 'buffer'),
  };
}

function answerWith(body: string, init?: ResponseInit): void {
  remotes.intercept = async () => new Response(body, init);
}

it('keeps content, metadata, tags and locks', async () => {
  const metadata = {
    system: { contentType: 'text/plain', contentDisposition: 'grün 日本' },
    user: { city: 'Köln' },
  };
  const tags = new Map([['a b', 'c+d=é']]);
  const lock = { retention: { mode: 'GOVERNANCE', untilMs: Date.UTC(2100, 0) }, legalHold: true } as const;
  const { etag, versionId } = await bucket.put({ key: 'k', metadata, tags, lock, ...content('hello') });
  const name = { key: 'k', versionId };
  const read = await bucket.get({ ...name, ifMatch: etag, range: { offset: 1, lengthBytes: 3 } });
  expect(read).toMatchObject({ etag, versionId, metadata, lock, tagCount: 1, sizeBytes: 3 });
  expect(await text(read.body)).toBe('ell');
  expect(await bucket.getTags(name)).toEqual(tags);

  const retention = { ...lock.retention, untilMs: Date.UTC(2101, 0) };
  await bucket.putRetention({ ...name, retention });
  await bucket.putLegalHold({ ...name, legalHold: false });
  await bucket.putTags({ ...name, tags: new Map() });
  expect((await bucket.head(name)).lock).toEqual({ retention, legalHold: false });
  expect((await bucket.getTags(name)).size).toBe(0);
  expect(await remotes.listBuckets('far')).toEqual(['photos']);
});

it('lists odd keys in pages, with markers between their versions', async () => {
  const keys = [' a+b %41', '../x//', '<Error>&\r\n\u0001', '日本?#*'];
  for (const key of keys) {
    await bucket.put({ key, ...content('1') });
    await bucket.delete({ key });
    await bucket.put({ key, ...content('22') });
  }
  async function all(
    method: 'listVersions' | 'listObjects',
    from?: RemotePage['next'],
  ): Promise<RemoteVersion[]> {
    const { versions, next } = await bucket[method]({ maxKeys: 2, ...from });
    return [...versions, ...(next === undefined ? [] : await all(method, next))];
  }
  expect(await all('listVersions')).toMatchObject(
    keys.flatMap((key) => [
      { key, sizeBytes: 2, isLatest: true },
      { key, deleteMarker: true },
      { key, sizeBytes: 1 },
    ]),
  );
  const current = keys.map((key) => ({ key, versionId: 'null', etag: hash('md5', '22') }));
  expect(await all('listObjects')).toMatchObject(current);
  expect((await bucket.listObjects({ delimiter: '/', maxKeys: 9 })).prefixes).toEqual(['../']);

  remotes.intercept = async ({ query }, apply) =>
    query.has('versions')
      ? new Response('<Error><Code>NotImplemented</Code></Error>', { status: 501 })
      : apply();
  expect(await all('listVersions')).toMatchObject(current);
});

it('uploads in parts, and finds the unfinished uploads of one key', async () => {
  const key = 'a b';
  await bucket.createUpload({ key: 'a bc' });
  await bucket.abortUpload({ key, uploadId: await bucket.createUpload({ key }) });
  const uploadId = await bucket.createUpload({ key });
  expect(await bucket.listUploads({ key })).toEqual([uploadId]);
  const part = await bucket.uploadPart({ key, uploadId, partNumber: 1, ...content('part') });
  const { etag, versionId } = await bucket.completeUpload({
    key,
    uploadId,
    parts: [{ partNumber: 1, etag: part }],
  });
  expect(await bucket.head({ key, partNumber: 1 })).toMatchObject({
    etag,
    versionId,
    partsCount: 1,
    sizeBytes: 4,
  });
});

it.each([
  [502, '<html><Error>Bad gateway', 'status 502', true],
  [429, 'slow down', 'status 429', true],
  [400, '<Error><Code>RequestTimeout</Code></Error>', 'RequestTimeout', true],
  [403, '<Error><Code>AccessDenied</Code></Error>', 'AccessDenied', false],
  [200, '<html>Welcome</html>', 'InvalidAnswer', false],
  [200, '', 'InvalidAnswer', false],
  [200, '<ListVersionsResult><IsTruncated>false</IsTruncated>', 'InvalidAnswer', false],
  [200, '<ListVersionsResult><IsTruncated>true</IsTruncated></ListVersionsResult>', 'InvalidAnswer', false],
])('fails a listing that is answered with %i %s', async (status, body, code, isTransient) => {
  answerWith(body, { status });
  await expect(bucket.listVersions({ maxKeys: 1 })).rejects.toMatchObject({
    name: 'RemoteError',
    code,
    isTransient,
  });
});

it.each([
  [{ ifMatch: 'old' }, 'PreconditionFailed'],
  [{ range: { offset: 1, lengthBytes: 5 } }, 'InvalidAnswer'],
  [{ versionId: 'v1' }, 'InvalidAnswer'],
])('returns no bytes from a store that ignores %j', async (request, code) => {
  answerWith('hello', { headers: { etag: '"new"', 'content-length': '5', 'x-amz-version-id': 'v2' } });
  await expect(bucket.get({ key: 'k', ...request })).rejects.toMatchObject({ code });
});

it("doesn't take a web page for a stored object", async () => {
  answerWith('<html>Welcome</html>');
  await expect(bucket.put({ key: 'k', ...content('x') })).rejects.toMatchObject({ code: 'InvalidAnswer' });
});

it('lists nothing under a prefix that MinIO refuses, unless keys can have it', async () => {
  answerWith('<Error><Code>XMinioInvalidResourceName</Code></Error>', { status: 400 });
  expect(await bucket.listVersions({ prefix: 'a/../b', maxKeys: 1 })).toEqual({ versions: [], prefixes: [] });
  await expect(bucket.listVersions({ prefix: 'a/.', maxKeys: 1 })).rejects.toThrow('XMinio');
});

const listedFields = '<LastModified>2026-01-01T00:00:00Z</LastModified><Size>0</Size>';

it.each([
  ['MinIO', 'a%2Bb%5Bminio_cache%3Av2%5D', 'a+b[minio_cache:v2]'],
  ['SeaweedFS', 'a+b.versions', 'a+b.versions'],
])('reads the marker of %s', async (_, listed, keyMarker) => {
  answerWith(`<ListBucketResult><EncodingType>url</EncodingType><IsTruncated>true</IsTruncated>
    <NextMarker>${listed}</NextMarker><Contents><Key>a%2Bb</Key>${listedFields}</Contents></ListBucketResult>`);
  expect((await bucket.listObjects({ maxKeys: 1 })).next).toEqual({ keyMarker });
});

it('finds a key that SeaweedFS leaves out at the end of a page', async () => {
  remotes.intercept = async ({ query }) => {
    const keys = ['a-', 'a.b', 'a'].slice(0, Number(query.get('max-keys'))).sort();
    const entries = keys.map((key) => `<Version><Key>${key}</Key>${listedFields}</Version>`).join('');
    const end = `<IsTruncated>${keys.length < 3}</IsTruncated><NextKeyMarker>${keys.at(-1)!}</NextKeyMarker>`;
    return new Response(`<ListVersionsResult>${entries}${end}</ListVersionsResult>`, {
      headers: { server: 'SeaweedFS 4.18' },
    });
  };
  expect(await bucket.listVersions({ maxKeys: 1 })).toMatchObject({
    versions: [{ key: 'a' }],
    next: { keyMarker: 'a' },
  });
});
