import { hash } from 'node:crypto';
import { beforeEach, expect, test } from 'vitest';
import { dialects } from '../../base/dialect/dialect.ts';
import {
  openHarness,
  signedHeaders,
  textOf,
  textsOf,
  type Harness,
  type TestRequest,
} from '../testing/harness.ts';
import { openMinioBucket } from '../testing/minio_bucket.ts';

let harness: Harness;
let dialect = dialects.minio;

type Options = Partial<TestRequest> & { readonly isSignedHere?: boolean };

async function send(line: string, { isSignedHere = false, ...options }: Options = {}): Promise<Response> {
  const [method = '', path = ''] = line.split(' ');
  const target = `/docs${path}`;
  const { body } = options;
  const headers = {
    ...options.headers,
    ...(body !== undefined && { 'content-md5': hash('md5', body, 'base64') }),
  };
  const init = {
    method,
    headers: signedHeaders({ ...options, method, target, headers }),
    body: body === undefined ? null : Buffer.from(body),
  };
  return harness.app.request('https://s3.test/', init, { target, isSignedHere });
}

/** Returns the error's code, or else the body. */
async function ask(line: string, options?: Options): Promise<string> {
  const text = await (await send(line, options)).text();
  return textOf(text, 'Code') ?? text;
}

async function keys(): Promise<string[]> {
  return textsOf(await ask('GET /'), 'Key');
}

beforeEach(async () => {
  dialect = dialects.minio;
  harness = await openHarness({
    dialect: () => dialect,
    corsOrigins: ['*'],
    // Every copy counts as slow.
    limits: { keepAliveAfterMs: 0 },
    configured: { hasMasterKey: false, storageClasses: [] },
  });
  await ask('PUT /');
  await ask('PUT /x', { body: 'plain' });
});

test('strips leading slashes from keys, sources and deletions', async () => {
  await ask('PUT ///a//b%2Bc', { body: 'new' });
  await ask('PUT //copy', { headers: { 'x-amz-copy-source': '/docs//a/b+c' } });
  await ask('POST /?delete', { body: '<Delete><Object><Key>/x</Key></Object></Delete>' });
  expect(await keys()).toEqual(['a/b+c', 'copy']);
  expect(await ask('GET //copy?versionId=')).toBe('new');
});

test('decides access on the stripped key', async () => {
  const Statement = Object.entries({ Allow: '*', Deny: 'x' }).map(([Effect, key]) => ({
    Effect,
    Principal: '*',
    Action: 's3:GetObject',
    Resource: `arn:aws:s3:::docs/${key}`,
  }));
  await ask('PUT /?policy', { body: JSON.stringify({ Version: '2012-10-17', Statement }) });
  await ask('PUT /y', { body: 'open' });
  expect(await ask('GET //y', { as: null })).toBe('open');
  expect(await ask('GET //x', { as: null })).toBe('AccessDenied');
});

test("a bucket policy can name AWS's actions, and they grant nothing", async () => {
  const Statement = Object.entries({
    Allow: ['s3:GetObject', 's3:GetObjectAcl', 's3:PutObjectAcl', 's3:GetBucketAcl'],
    Deny: ['s3:PutBucketWebsite'],
  }).map(([Effect, Action]) => ({
    Effect,
    Action,
    Principal: '*',
    Resource: ['arn:aws:s3:::docs', 'arn:aws:s3:::docs/*'],
  }));
  expect(await ask('PUT /?policy', { body: JSON.stringify({ Version: '2012-10-17', Statement }) })).toBe('');
  expect(await ask('GET /x', { as: null })).toBe('plain');
  for (const line of ['GET /x?acl', 'PUT /x?acl', 'GET /?acl'])
    expect(await ask(line, { as: null, headers: { 'x-amz-acl': 'private' } })).toBe('AccessDenied');
});

test('a policy that MinIO refuses is taken only from the console, and then holds in both dialects', async () => {
  const Statement = [{ Effect: 'Allow', Principal: '*', NotAction: 's3:PutObject', Resource: '*' }];
  const body = JSON.stringify({ Version: '2012-10-17', Statement });
  expect(await ask('PUT /?policy', { body })).toBe('MalformedPolicy');
  expect(await ask('PUT /?policy', { body, isSignedHere: true })).toBe('');
  for (dialect of [dialects.minio, dialects.aws]) expect(await ask('GET /x', { as: null })).toBe('plain');
});

test('a key from the other dialect still means itself', async () => {
  dialect = dialects.aws;
  for (const key of ['/x', 'a//b']) await ask(`PUT /${key}`, { body: key });
  dialect = dialects.minio;
  expect(textsOf(await ask('GET /?prefix=a%2F%2F'), 'Key')).toEqual(['a//b']);
  for (const key of ['/x', 'a//b']) {
    expect(await ask(`GET /${key}`)).toBe(key);
    await ask(`DELETE /${key}`, { headers: { 'if-match': hash('md5', key) } });
  }
  expect(await keys()).toEqual(['x']);
});

test('the console never reaches another key than it names', async () => {
  expect(await ask('PUT //x', { body: 'other', isSignedHere: true })).toBe('XMinioInvalidObjectName');
  await ask('DELETE //x', { isSignedHere: true });
  expect(await ask('GET /x')).toBe('plain');
});

test.each<[string, Record<string, string>, string]>([
  ['PUT /a//b', {}, 'XMinioInvalidObjectName'],
  ['DELETE //', {}, 'XMinioInvalidObjectName'],
  ['PUT /a/../x', {}, 'XMinioInvalidResourceName'],
  ['POST /a/?uploads', {}, 'XMinioInvalidObjectName'],
  ['PUT /a', { 'x-amz-storage-class': 'STANDARD_IA' }, 'InvalidStorageClass'],
  ['PUT /a', { 'x-amz-tagging': 'k=%C3%A4' }, 'InvalidTag'],
  ['PUT /a', { 'x-amz-checksum-crc32': 'AAAAAQ==' }, 'XAmzContentChecksumMismatch'],
  [
    'PUT /a',
    {
      'x-amz-copy-source': 'docs/x',
      'x-amz-copy-source-if-match': '*',
      'x-amz-copy-source-if-unmodified-since': new Date(0).toUTCString(),
    },
    'PreconditionFailed',
  ],
  ['GET /x', { range: 'bytes=3-1' }, 'InvalidRange'],
  ['GET /?marker=a&prefix=b', {}, 'NotImplemented'],
  ['DELETE /?cors', {}, 'NotImplemented'],
  ['DELETE /?replication', {}, 'XMinioAdminRemoteTargetNotFoundError'],
  ['DELETE /x?uploadId=none', {}, ''],
])("%s with %j gets '%s' only in MinIO's dialect", async (line, headers, code) => {
  expect(await ask(line, { headers })).toBe(code);
  dialect = dialects.aws;
  expect(await ask(line, { headers })).not.toBe(code);
});

test('an administrator changes the settings that MinIO lacks in the console', async () => {
  expect((await send('DELETE /?cors', { isSignedHere: true })).status).toBe(204);
});

test('a slow copy keeps its headers', async () => {
  const { headers } = await send('PUT /y', { headers: { 'x-amz-copy-source': 'docs/x' } });
  expect(headers.get('etag')).toBe(`"${hash('md5', 'plain')}"`);
});

test('answers browsers as MinIO does', async () => {
  const { headers } = await send('GET /x', { headers: { origin: 'https://app.test' } });
  expect(Object.fromEntries(headers)).toMatchObject({
    'x-content-type-options': 'nosniff',
    'access-control-allow-origin': 'https://app.test',
    'access-control-allow-credentials': 'true',
  });
});

test('names the variable that encryption needs', async () => {
  const answer = await send('PUT /a', { headers: { 'x-amz-server-side-encryption': 'AES256' } });
  expect(await answer.text()).toContain('MINIO_KMS_SECRET_KEY');
});

test('the condition of a completion is only about the present object', async () => {
  const { chosen, fill, status, contents, ...bucket } = await openMinioBucket();
  const target = `/x?uploadId=${textOf(await (await bucket.send('POST /x?uploads')).text(), 'UploadId')}`;
  await status(`PUT ${target}&partNumber=1`, { body: 'part' });
  await fill('x=between');
  const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${hash('md5', 'part')}</ETag></Part></CompleteMultipartUpload>`;
  const complete = (condition: string): Promise<number> =>
    status(`POST ${target}`, { body, headers: { [condition]: '*' } });
  chosen.dialect = dialects.aws;
  expect(await complete('if-match')).toBe(409);
  chosen.dialect = dialects.minio;
  expect([await complete('if-none-match'), await complete('if-match')]).toEqual([412, 200]);
  expect(await contents()).toBe('x=part x=between');
});

test("a copy with new metadata gets the request's tags if its source has none", async () => {
  const copy = async (source: string, tags: string): Promise<string[]> => {
    const headers = {
      'x-amz-copy-source': source,
      'x-amz-metadata-directive': 'REPLACE',
      'x-amz-tagging': tags,
    };
    await ask('PUT /y', { headers });
    return textsOf(await ask('GET /y?tagging'), 'Key');
  };
  expect(await copy('docs/x', 'secret=yes')).toEqual(['secret']);
  expect(await copy('docs/y', 'other=yes')).toEqual(['secret']);
  dialect = dialects.aws;
  expect(await copy('docs/x', 'secret=yes')).toEqual([]);
});
