import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import type { HttpSender } from '../../base/http/http_sender.ts';
import { BucketClient } from '../../s3/client/bucket_client.ts';
import { download, readAttributes } from './download.ts';

const content = '123456789';
const foreignEtag = { etag: `"${'0'.repeat(32)}"`, 'x-amz-server-side-encryption': 'AES256' };

/** Downloads from a store whose first answer breaks off after four bytes. */
async function read(sent: string, headers: object, checksum: object): Promise<string> {
  function* pieces(range: string | undefined): Generator<Buffer> {
    yield Buffer.from(range === undefined ? sent.slice(0, 4) : sent.slice(Number(/\d+/.exec(range)?.[0])));
    if (range === undefined) throw new Error('the connection broke');
  }
  const sender: HttpSender = async ({ headers: asked }) =>
    Object.assign(Readable.from(pieces(asked['range'])), {
      statusCode: 200,
      headers: { ...headers, ...(asked['x-amz-checksum-mode'] === 'ENABLED' ? checksum : {}) },
    });
  const access = {
    urls: ['https://s3.test'],
    ca: undefined,
    region: 'r',
    accessKeyId: 'a',
    secretAccessKey: 's',
  };
  const client = new BucketClient({ ...access, sender, retryPausesMs: [0] }, 'photos');
  using object = await download(client, { key: 'k', versionId: undefined });
  return await text(object.content);
}

it.each([
  ['ETag', { etag: `"${hash('md5', content)}"` }, {}],
  ['CRC64NVME', foreignEtag, { 'x-amz-checksum-crc64nvme': 'rosUhgp5mIg=' }],
  ['SHA256', foreignEtag, { 'x-amz-checksum-sha256': hash('sha256', content, 'base64') }],
])('verifies content by its %s', async (name, headers, checksum) => {
  expect(await read(content, headers, checksum)).toBe(content);
  await expect(read('123456780', headers, checksum)).rejects.toThrow(`does not match its ${name}`);
});

it("doesn't take the checksum of parts for that of the content", async () => {
  const headers = { ...foreignEtag, etag: `"${'0'.repeat(32)}-2"` };
  await expect(read(content, headers, { 'x-amz-checksum-crc32': 'AAAAAA==-2' })).rejects.toThrow('broke');
});

it("records a KMS key by its name, not by MinIO's ARN", async () => {
  const name = 'x-amz-server-side-encryption-aws-kms-key-id';
  const version = { key: 'a', versionId: 'null', headers: { [name]: 'arn:aws:kms:k1' } };
  expect((await readAttributes({} as never, version)).headers).toEqual({ [name]: 'k1' });
});
