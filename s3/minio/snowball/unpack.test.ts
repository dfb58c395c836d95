import { hash, randomBytes } from 'node:crypto';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { crc32c } from '@node-rs/crc32';
import { Header } from 'tar';
import { beforeEach, describe, expect, test } from 'vitest';
import { dialects } from '../../../base/dialect/dialect.ts';
import {
  aliceOwner,
  createHarness,
  dropbox,
  openHarness,
  textOf,
  type Harness,
} from '../../testing/harness.ts';

const extract = { 'x-amz-meta-snowball-auto-extract': 'true' };
const option = 'x-amz-meta-minio-snowball-';
const large = randomBytes(300_000);

function entry(path: string, content: string | Buffer = '', type: Header['type'] = 'File'): Buffer {
  const bytes = Buffer.from(content);
  const blocks = Buffer.alloc(512 + Math.ceil(bytes.length / 512) * 512);
  new Header({ path, type, size: bytes.length }).encode(blocks);
  bytes.copy(blocks, 512);
  return blocks;
}

function pax(...records: string[]): Buffer {
  return entry(
    'pax',
    records.map((text) => `${Buffer.byteLength(text) + 4} ${text}\n`).join(''),
    'ExtendedHeader',
  );
}

function s2(bytes: Buffer): Buffer {
  const [head, crc] = [Buffer.alloc(8), crc32c(bytes)];
  head.writeUInt32LE(1 + (bytes.length + 4) * 256);
  head.writeUInt32LE((((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0, 4);
  return Buffer.concat([Buffer.from('\xff\x06\0\0S2sTwO', 'latin1'), head, bytes]);
}

let s3: Harness;
beforeEach(async () => {
  s3 = await openHarness({ dialect: () => dialects.minio });
  await s3.backend.addBucket('in-b', { owner: aliceOwner });
});

async function put(pieces: readonly Buffer[], headers: Record<string, string> = {}): Promise<string> {
  const body = Buffer.concat(pieces);
  const response = await s3.send({
    method: 'PUT',
    target: '/in-b/x.tar',
    body,
    headers: { ...extract, ...headers },
    as: dropbox,
  });
  if (response.ok) expect(response.headers.get('etag')).toBe(`"${hash('md5', body)}"`);
  return textOf(await response.text(), 'Code') ?? 'ok';
}
const keys = (): Promise<string[]> => s3.backend.keysOf('in-b');

describe.each([
  ['signed', {}],
  ['unsigned', { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' }],
])('a body that is %s', (_, headers) => {
  test.each<[string, (bytes: Buffer) => Buffer]>([
    ['plain', (bytes) => bytes],
    ['gzip', (bytes) => gzipSync(bytes)],
    ['zstd', (bytes) => zstdCompressSync(bytes)],
    ['S2', s2],
  ])('is unpacked from %s, unless it is cut short', async (_name, pack) => {
    const pieces = [
      entry('./a', 'first'),
      entry('a', large),
      entry('d/', '', 'Directory'),
      entry('link', '', 'SymbolicLink'),
      entry('/d//empty'),
    ].map(pack);
    expect(await put(pieces, headers)).toBe('ok');
    expect(await keys()).toEqual(['a', 'd/', 'd/empty']);
    expect((await s3.backend.contentOf('in-b', 'a'))?.equals(large)).toBe(true);
    for (const end of [12, 200_000])
      expect(
        await put([pack(entry('cut', large)).subarray(0, end)], {
          ...headers,
          [`${option}ignore-errors`]: 'true',
        }),
      ).toBe('BadRequest');
    expect(await keys()).not.toContain('cut');
  });
});

test('stores nothing from a body with a wrong hash', async () => {
  const files = [entry('a', large), entry('b', large)];
  expect(await put(files, { 'x-amz-content-sha256': hash('sha256', '') })).toBe('XAmzContentSHA256Mismatch');
  for (const digest of [{ 'content-md5': hash('md5', '', 'base64') }, { 'x-amz-checksum-crc32': 'AAAAAA==' }])
    expect(await put(files, { ...digest, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' })).toBe(
      'content-md5' in digest ? 'BadDigest' : 'XAmzContentChecksumMismatch',
    );
  expect(await keys()).toEqual([]);
});

test('obeys the options and the PAX records', async () => {
  const records = pax('path=größer', 'minio.metadata.Content-Type=a/b', 'minio.metadata.X-Amz-Meta-By=me');
  const files = [
    entry('d/', '', 'Directory'),
    records,
    entry('short/', 'x'),
    entry('next'),
    Buffer.alloc(1024),
  ];
  expect(await put(files, { [`${option}prefix`]: '/p', [`${option}ignore-dirs`]: 'true' })).toBe('ok');
  expect(await keys()).toEqual(['p/größer', 'p/next']);
  const { metadata } = await s3.backend.headObject({
    bucket: 'in-b',
    key: 'p/größer',
    authorize: () => undefined,
  });
  expect(metadata).toEqual({ system: { contentType: 'a/b' }, user: { by: 'me' } });
});

test('checks each file like a PUT', async () => {
  const Statement = [
    { Effect: 'Allow', Principal: '*', Action: 's3:PutObject', Resource: 'arn:aws:s3:::in-b/open/*' },
  ];
  await s3.send({
    method: 'PUT',
    target: '/in-b?policy',
    body: JSON.stringify({ Version: '2012-10-17', Statement }),
  });
  const body = Buffer.concat([entry('closed', large), entry('open/a')]);
  const request = { method: 'PUT', target: '/in-b/open/x.tar', body, as: null };
  expect((await s3.send({ ...request, headers: extract })).status).toBe(403);
  expect(
    (await s3.send({ ...request, headers: { ...extract, [`${option}ignore-errors`]: 'true' } })).status,
  ).toBe(200);
  expect(await keys()).toEqual(['open/a']);
  expect(await put([entry('open/a')], { 'if-none-match': '*' })).toBe('PreconditionFailed');
  expect(await put([entry('locked')], { 'x-amz-object-lock-legal-hold': 'ON' })).not.toBe('ok');
});

test('refuses what it cannot unpack', async () => {
  expect(await put([Buffer.from('BZh91AY&SY')])).toBe('NotImplemented');
  expect(await put([pax('minio.versionId=1'), entry('a')])).toBe('NotImplemented');
  expect(await put([pax('GNU.sparse.major=1'), entry('a')])).toBe('NotImplemented');
  expect(await put([pax('path=../a'), entry('a')])).toBe('InvalidArgument');
  expect(await put([entry('pax', '0 a=b\n', 'ExtendedHeader'), entry('a')])).toBe('BadRequest');
  expect(await put([Buffer.alloc(1024, 'text')])).toBe('BadRequest');
  expect(await put([Buffer.alloc(1024), entry('a')])).toBe('BadRequest');
  s3 = createHarness({ backend: s3.backend, dialect: () => dialects.minio, limits: { maxPutBytes: 9000 } });
  expect(await put([gzipSync(entry('a', Buffer.alloc(99_000)))])).toBe('EntityTooLarge');
  s3 = createHarness({ backend: s3.backend });
  expect(await put([entry('a')])).toBe('NotImplemented');
  expect(await keys()).toEqual([]);
});
