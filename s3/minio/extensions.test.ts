import { createHmac, hash } from 'node:crypto';
import { beforeEach, describe, expect, test } from 'vitest';
import { dialectNames, dialects, type DialectName } from '../../base/dialect/dialect.ts';
import {
  alice,
  aliceOwner,
  createHarness,
  dropbox,
  openHarness,
  textOf,
  textsOf,
  type Harness,
  type TestRequest,
} from '../testing/harness.ts';

let s3: Harness;
let dialect: DialectName;
beforeEach(async () => {
  dialect = 'minio';
  s3 = await openHarness({
    dialect: () => dialects[dialect],
    customerKeysOverHttp: true,
    bucketSpace: async () => ({ sizeBytes: 1000, freeBytes: 600, usedBytes: 100, uploadBytes: 0 }),
  });
  await s3.backend.addBucket('in-b', { owner: aliceOwner });
});

/** Returns the error code, or else the body. */
async function send(line: string, more: Partial<TestRequest> = {}): Promise<string> {
  const [method = '', rest = ''] = line.split(' ');
  const text = await (await s3.send({ method, target: `/in-b${rest}`, ...more })).text();
  return textOf(text, 'Code') ?? text;
}

const signV2 = (text: string): string =>
  createHmac('sha1', alice.secretAccessKey).update(text).digest('base64');

describe.each(dialectNames)('the dialect %s', (name) => {
  beforeEach(() => {
    dialect = name;
  });

  test('refuses what it would otherwise ignore', async () => {
    const source = { 'x-minio-source-mtime': '2020-01-01T00:00:00Z', 'x-minio-source-etag': 'e' };
    expect(
      await send('PUT /k', { headers: { ...source, 'x-minio-source-replication-request': 'true' } }),
    ).toBe('');
    expect(await send('GET /k', { headers: { 'x-minio-extract': 'true', 'x-minio-new': '1' } })).toBe('');
    for (const [line, header] of [
      ['PUT /new', 'source-mtime'],
      ['PUT /new', 'source-etag'],
      ['PUT /new', 'meta-a'],
      ['PUT /new', 'source-replication-check'],
      ['POST /new?uploads', 'replication-server-side-encryption-iv'],
      ['DELETE /k?versionId=null', 'source-deletemarker'],
      ['GET /a.zip/b', 'extract'],
      ['GET ?list-type=2&prefix=a.zip%2F', 'extract'],
    ] as const)
      expect(await send(line, { headers: { [`x-minio-${header}`]: 'true' } }), header).toBe('NotImplemented');
    for (const line of [
      'GET /k?lambdaArn=a',
      'GET ?replication-reset-status',
      'DELETE ?minio-inventory=1',
      'PUT /new?versionId=1',
    ])
      expect(await send(line), line).toBe('NotImplemented');
    expect(await s3.backend.keysOf('in-b')).toEqual(['k']);
  });

  test("decides whether a listing shows metadata without the customer's key", async () => {
    const [key, sse] = [Buffer.alloc(32, 1), 'x-amz-server-side-encryption-customer'];
    const headers = {
      [`${sse}-algorithm`]: 'AES256',
      [`${sse}-key`]: key.toString('base64'),
      [`${sse}-key-md5`]: hash('md5', key, 'base64'),
      'x-amz-meta-patient': 'Smith',
    };
    expect(await send('PUT /k', { headers })).toBe('');
    expect((await send('GET ?list-type=2&metadata=true')).includes('Smith')).toBe(name === 'minio');
  });

  test.each(['list-type=2', 'versions'])(
    'lists metadata and tags with %s to those who may read them',
    async (kind) => {
      for (const key of ['data', 'none', 'tags'])
        await send(`PUT /${key}`, {
          headers: {
            'x-amz-meta-my-name': `${key}é`,
            'x-amz-meta-a!': 'b',
            'x-amz-tagging': `keep=${key}+1`,
          },
        });
      const Statement = [
        { Action: ['s3:ListBucket', 's3:ListBucketVersions'], Resource: 'arn:aws:s3:::in-b' },
        { Action: ['s3:GetObject', 's3:GetObjectVersion'], Resource: 'arn:aws:s3:::in-b/data' },
        { Action: ['s3:GetObjectTagging', 's3:GetObjectVersionTagging'], Resource: 'arn:aws:s3:::in-b/tags' },
      ].map((statement) => ({ Effect: 'Allow', Principal: '*', ...statement }));
      expect(await send('PUT ?policy', { body: JSON.stringify({ Version: '2012-10-17', Statement }) })).toBe(
        '',
      );
      const listing = await send(`GET ?${kind}&metadata=true`, { as: null });
      expect(textsOf(listing, 'X-Amz-Meta-My-Name')).toEqual(['dataé']);
      expect(textsOf(listing, 'content-type')).toHaveLength(1);
      expect(textsOf(listing, 'UserTags')).toEqual(['keep=tags+1']);
      expect(listing).not.toContain('!');
      expect(await send(`GET ?${kind}`)).not.toContain('<User');
    },
  );
});

test('signature version 2 follows the dialect, unless it is configured', async () => {
  const date = new Date().toUTCString();
  const headers = { date, authorization: `AWS ${alice.accessKeyId}:${signV2(`GET\n\n\n${date}\n/in-b/k`)}` };
  const isAccepted = async (): Promise<boolean> =>
    (await send('GET /k', { as: null, headers })) === 'NoSuchKey';
  expect(await isAccepted()).toBe(true);
  const authorization = `AWS ${alice.accessKeyId}:${signV2(`GET\n\n\n${date}\n/in-b`)}`;
  const ofBucket = { as: null, headers: { date, authorization } };
  expect(await send('GET ?object-lock=', ofBucket)).toBe('ObjectLockConfigurationNotFoundError');
  expect(await send('GET ?policy=', ofBucket)).toBe('SignatureDoesNotMatch');
  dialect = 'aws';
  expect(await isAccepted()).toBe(false);
  s3 = createHarness({ backend: s3.backend, dialect: () => dialects.minio, olderSignatures: 'presigned' });
  expect(await isAccepted()).toBe(false);
});

test("Veeam's files tell readers the space that is really left", async () => {
  const get = 'GET /.system-d26a9498-cb7c-4a87-a44a-8ae204f5ba6c/';
  expect(await send(`${get}system.xml`)).toContain('<CapacityInfo>true<');
  expect(await send(`${get}system.xml`, { headers: { range: 'bytes=2-4' } })).toBe('xml');
  for (const [maxBytes, figures] of [
    [undefined, '1000,600,100'],
    [300, '300,200,100'],
    [5000, '5000,600,100'],
    [50, '50,0,100'],
  ] as const) {
    await s3.backend.updateBucketSettings({
      bucket: 'in-b',
      authorize: () => undefined,
      change: () => ({ quota: JSON.stringify({ maxBytes }) }),
    });
    const xml = await send(`${get}capacity.xml`);
    expect(['Capacity', 'Available', 'Used'].map((name) => textOf(xml, name)).join()).toBe(figures);
  }
  expect(await send(`${get}capacity.xml`, { as: null })).toBe('AccessDenied');
  dialect = 'aws';
  expect(await send(`${get}system.xml`)).toBe('NoSuchKey');
});

test('uploads are listed as MinIO lists them', async () => {
  await send('POST /k?uploads');
  const listing = await send('GET ?uploads&prefix=k&key-marker=k');
  expect(['Key', 'NextKeyMarker', 'ID', 'StorageClass'].map((name) => textOf(listing, name))).toEqual([
    'k',
    '',
    '',
    '',
  ]);
});

describe('a form', () => {
  const list = {
    'x-minio-fanout-list':
      '{"key":"a}{","metadata":{"By":"me"},"tags":{"t":"1"}}{"key":"/b"}\n{"key":"c","retention":"no"}',
  };

  function post(
    fields: Record<string, string>,
    { key = '', conditions = [] as unknown[], path = '', as = alice, from = '203.0.113.9' } = {},
  ): Promise<string> {
    const nowMs = Date.now();
    const signedKey = { key: key || (BigInt(nowMs) * 1_000_000n).toString(16) };
    const policy = btoa(
      JSON.stringify({
        expiration: new Date(nowMs + 900_000),
        conditions: [{ bucket: 'in-b' }, signedKey, ...conditions],
      }),
    );
    const parts = Object.entries({
      ...signedKey,
      policy,
      awsaccesskeyid: as.accessKeyId,
      signature: signV2(policy),
      ...fields,
      file: 'content',
    }).map(([name, value]) => `--x\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`);
    return send(`POST ${path}`, {
      as: null,
      from,
      body: `${parts.join('')}--x--`,
      headers: { 'content-type': 'multipart/form-data; boundary=x' },
    });
  }

  test('fans out, and reports each key', async () => {
    expect(await post(list)).toMatch(/^.*"etag".*\n.*"\/b","etag".*\n.*"c","error".*\n$/);
    expect(await s3.backend.keysOf('in-b')).toEqual(['a}{', 'b']);
    expect(await send('GET /b')).toBe('content');
    expect(await send('GET ?list-type=2&metadata=true')).toMatch(/Meta-By>me<.*>t=1</);
    expect(await post(list, { key: 'k', conditions: [list] })).toContain('etag');
  });

  test('fans out only if its signer meant that, and may do it', async () => {
    expect(await post(list, { key: 'avatar' })).toBe('AccessDenied');
    expect(await post(list, { conditions: [['content-length-range', 0, 99]] })).toBe('AccessDenied');
    expect(await post(list, { as: dropbox })).toBe('AccessDenied');
    expect(await post({ 'x-minio-fanout-list': '{' })).toBe('MalformedPOSTRequest');
    dialect = 'aws';
    expect(await post(list)).toBe('NotImplemented');
    expect(await s3.backend.keysOf('in-b')).toEqual([]);
  });

  test('replaces objects only with a signed list, or from a private address', async () => {
    const one = { 'x-minio-fanout-list': '{"key":"b"}' };
    for (const [options, expected] of [
      [{ from: '203.0.113.9' }, 'old'],
      [{ from: '203.0.113.9', key: 'k', conditions: [one] }, 'content'],
      [{ from: '10.0.0.7' }, 'content'],
    ] satisfies [Parameters<typeof post>[1], string][]) {
      await send('PUT /b', { body: 'old' });
      expect(await post(one, options)).toContain(expected === 'old' ? '"error"' : '"etag"');
      expect(await send('GET /b')).toBe(expected);
    }
  });

  test("gets MinIO's errors", async () => {
    expect(await post({}, { path: '/k' })).toBe('MethodNotAllowed');
    expect(await post({ '': 'x' })).toBe('MalformedPOSTRequest');
  });
});
