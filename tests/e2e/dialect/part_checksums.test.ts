/** What CompleteMultipartUpload says to checksums: in both dialects, and at the real MinIO. */
import { hash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { Upload } from '@aws-sdk/lib-storage';
import { expect, test } from 'vitest';
import { FolderServer, rootKey } from '../../harness/folder_server.ts';
import { MinioOnDisks } from '../../harness/migration/minio_on_disks.ts';
import { PlainClient } from '../../harness/migration/plain_client.ts';
import { testRegion } from '../../harness/test_config.ts';

type Headers = Readonly<Record<string, string>>;
const object = { bucket: 'data', key: 'k' };
const body = 'hello';
const crc = Buffer.from(crc32(body).toString(16).padStart(8, '0'), 'hex').toString('base64');
const right = `<ChecksumCRC32>${crc}</ChecksumCRC32>`;
const wrong = '<ChecksumCRC32>AAAAAA==</ChecksumCRC32>';
const other = `<ChecksumSHA256>${hash('sha256', 'other', 'base64')}</ChecksumSHA256>`;
const value = { 'x-amz-checksum-crc32': crc };
const asFull = { 'x-amz-checksum-type': 'FULL_OBJECT' };
const asComposite = { 'x-amz-checksum-type': 'COMPOSITE' };
const composite = { 'x-amz-checksum-algorithm': 'CRC32' };
const full = { ...composite, ...asFull };

/** The upload's headers, the part's elements and the completion's headers; then the answers of AWS and of MinIO. */
const cases: readonly (readonly [Headers, string, Headers, string, string])[] = [
  [{}, right, {}, 'ok', 'ok'],
  [{}, '', {}, 'ok', 'ok'],
  [{}, wrong, {}, 'InvalidPart', 'ok'],
  [{}, other, {}, 'InvalidPart', 'ok'],
  [{}, right, asComposite, 'BadDigest', 'ok'],
  [composite, right, asComposite, 'ok', 'ok'],
  [composite, wrong, {}, 'InvalidPart', 'InvalidPart'],
  [composite, other, {}, 'BadDigest', 'InvalidPart'],
  [composite, right + other, {}, 'BadDigest', 'ok'],
  [composite, right, asFull, 'BadDigest', 'ok'],
  [composite, right, { ...asFull, ...value }, 'BadDigest', 'XAmzContentChecksumMismatch'],
  [full, right, { ...asFull, ...value }, 'ok', 'ok'],
  [full, wrong, asFull, 'InvalidPart', 'InvalidPart'],
  [full, right, asComposite, 'BadDigest', 'ok'],
  [full, right, { ...asComposite, ...value }, 'BadDigest', 'InvalidArgument'],
];

/** Uploads a part with its CRC32. Returns the function that completes the upload. */
async function begin(
  client: PlainClient,
  headers: Headers,
): Promise<(elements: string, headers: Headers) => Promise<string>> {
  const created = await client.ok('POST', { ...object, query: { uploads: '' }, headers });
  const uploadId = /<UploadId>(.*?)</.exec(String(created.body))![1]!;
  await client.ok('PUT', { ...object, query: { uploadId, partNumber: '1' }, body, headers: value });
  return async (elements, more) => {
    const part = `<Part><PartNumber>1</PartNumber><ETag>${hash('md5', body)}</ETag>${elements}</Part>`;
    const document = `<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`;
    const answer = await client.send('POST', {
      ...object,
      query: { uploadId },
      headers: more,
      body: document,
    });
    return /<Code>(.*?)</.exec(String(answer.body))?.[1] ?? 'ok';
  };
}

async function answersOf(client: PlainClient): Promise<string[]> {
  await client.ok('PUT', { bucket: object.bucket });
  const answers: string[] = [];
  for (const [upload, elements, headers] of cases)
    answers.push(await (await begin(client, upload))(elements, headers));
  return answers;
}

async function start(server: FolderServer, dialect: string): Promise<PlainClient> {
  await server.start([server.path('disk')], { S3D_DIALECT: dialect, MINIO_REGION: testRegion });
  return new PlainClient({ url: `http://127.0.0.1:${server.port}`, keys: rootKey });
}

test('the dialect aws refuses wrong checksums, also in a repeated request, and takes those of the SDK', async () => {
  await using server = await FolderServer.create();
  await using client = await start(server, 'aws');
  expect(await answersOf(client)).toEqual(cases.map((row) => row[3]));

  const complete = await begin(client, full);
  expect(await complete(right, asComposite)).toBe('BadDigest');
  for (let i = 0; i < 2; i++) expect(await complete(right, { ...asFull, ...value })).toBe('ok');
  expect(await complete(right, asComposite)).toBe('BadDigest');
  expect(await complete(right, { 'x-amz-checksum-crc32': 'AAAAAA==' })).toBe('BadDigest');

  const params = { Bucket: object.bucket, Key: object.key, Body: Buffer.alloc(6 * 1024 ** 2) };
  for (const more of [{}, { ChecksumAlgorithm: 'SHA256' } as const])
    await new Upload({ client: server.client(rootKey, testRegion), params: { ...params, ...more } }).done();
});

test('the dialect minio answers as MinIO does', async () => {
  await using minio = await MinioOnDisks.start({ disks: 1 });
  await using server = await FolderServer.create();
  await using client = await start(server, 'minio');
  const expected = cases.map((row) => row[4]);
  expect(await answersOf(minio.client)).toEqual(expected);
  expect(await answersOf(client)).toEqual(expected);
});
