import { createHash, createHmac } from 'node:crypto';
import aws4 from 'aws4';
import { beforeEach, describe, expect, it } from 'vitest';
import { authenticate } from '../auth/authenticate.ts';
import { signsParameter } from '../auth/signature_v2.ts';
import { staticCredentials } from '../auth/static_credentials.ts';
import type { PutObjectRequest } from '../backend/backend.ts';
import { routes } from './routes.ts';
import {
  alice,
  aliceOwner,
  openHarness,
  type Harness,
  region,
  textOf,
  createHarness,
} from './testing/harness.ts';

const documentedSecret = 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY';
let s3: Harness;

beforeEach(async () => {
  s3 = await openHarness();
  await s3.backend.addBucket('b', { owner: aliceOwner });
});

interface Presign {
  readonly method?: string;
  readonly path: string;
  readonly expiresS?: number;
  readonly headers?: Record<string, string>;
}

/** Returns the request target of a presigned URL. */
function presign({ method = 'GET', path, expiresS = 60, headers = {} }: Presign): string {
  const separator = path.includes('?') ? '&' : '?';
  const signed = aws4.sign(
    {
      method,
      host: 's3.test',
      path: `${path}${separator}X-Amz-Expires=${expiresS}`,
      service: 's3',
      region,
      headers,
      signQuery: true,
      doNotEncodePath: true,
    },
    { accessKeyId: alice.accessKeyId, secretAccessKey: alice.secretAccessKey },
  );
  return signed.path ?? '';
}

async function send(
  target: string,
  request: { method?: string; body?: string; headers?: Record<string, string> } = {},
): Promise<Response> {
  return s3.send({ target, as: null, ...request });
}

describe('presigned URLs', () => {
  it('read and write without headers of their own', async () => {
    const put = await send(presign({ method: 'PUT', path: '/b/k' }), { method: 'PUT', body: 'hello' });
    expect(put.status).toBe(200);
    const got = await send(presign({ path: '/b/k?response-content-type=text%2Fx' }));
    expect([got.status, got.headers.get('content-type'), await got.text()]).toEqual([200, 'text/x', 'hello']);
    expect(s3.log.at(-1)?.fields['accessKeyId']).toBe(alice.accessKeyId);
    expect(JSON.stringify(s3.log)).not.toContain('Signature');
  });

  it('are bound to their method, path, query and headers', async () => {
    const target = presign({ path: '/b/k' });
    for (const [method, changed] of [
      ['PUT', target],
      ['DELETE', target],
      ['GET', target.replace('/b/k', '/b/j')],
      ['GET', `${target}&versionId=1`],
      ['GET', target.replace('X-Amz-Expires=60', 'X-Amz-Expires=600')],
    ] as const) {
      const response = await send(changed, { method, ...(method === 'PUT' ? { body: 'x' } : {}) });
      expect([method, response.status, textOf(await response.text(), 'Code')]).toEqual([
        method,
        403,
        'SignatureDoesNotMatch',
      ]);
    }
    const unsigned = await send(target, { headers: { 'x-amz-acl': 'public-read' } });
    expect([unsigned.status, textOf(await unsigned.text(), 'Code')]).toEqual([403, 'AccessDenied']);
    expect((await send(presign({ path: '/b/k', expiresS: 604_801 }))).status).toBe(400);
  });

  it('end', async () => {
    s3 = await openHarness({ clock: () => Date.now() + 61_000 });
    const response = await send(presign({ path: '/b/k' }));
    expect([response.status, textOf(await response.text(), 'Message')]).toEqual([403, 'Request has expired']);
  });

  it('need not send a signed header again that counts in their query', async () => {
    const put = async (name: string, value: string): Promise<number> => {
      const target = presign({ method: 'PUT', path: `/b/k?${name}=blue`, headers: { [name]: value } });
      return (await send(target, { method: 'PUT', body: 'x' })).status;
    };
    expect(await put('x-amz-meta-color', 'blue')).toBe(200);
    expect((s3.backend.calls.at(-1)?.request as PutObjectRequest).metadata.user).toEqual({ color: 'blue' });
    expect(await put('x-amz-meta-color', 'red')).toBe(403);
    // These have no effect in the query, so the holder would get rid of them.
    for (const name of ['x-amz-checksum-crc32', 'content-md5']) expect(await put(name, 'blue')).toBe(403);
  });

  it('carry x-amz headers in their query, but no checksum', async () => {
    const path =
      '/b/k?x-amz-checksum-crc32=AAAAAA%3D%3D&x-amz-meta-color=blue&x-amz-sdk-checksum-algorithm=CRC32&x-id=PutObject';
    const response = await send(presign({ method: 'PUT', path }), { method: 'PUT', body: 'hello' });
    expect(response.status).toBe(200);
    const stored = s3.backend.calls.at(-1)?.request as PutObjectRequest;
    expect(stored.metadata.user).toEqual({ color: 'blue' });
    const acl = presign({ method: 'PUT', path: '/b/k?x-amz-acl=nobody' });
    expect((await send(acl, { method: 'PUT', body: 'x' })).status).toBe(400);
    const strange = presign({ method: 'PUT', path: '/b/k?x-amz-meta-%C3%BC=1' });
    expect((await send(strange, { method: 'PUT', body: 'x' })).status).toBe(400);
  });
});

/** Returns the request target of a URL that is presigned with signature version 2, as boto3 makes it. */
function presignOlder(
  path: string,
  options: {
    readonly method?: string;
    readonly query?: Readonly<Record<string, string>>;
    readonly expires?: number;
    readonly type?: string;
  } = {},
): string {
  const { method = 'GET', query = {}, expires = Math.floor(Date.now() / 1000) + 60, type = '' } = options;
  const amz = Object.entries(query).filter(([name]) => name.startsWith('x-amz-'));
  const signed = Object.entries(query).filter(([name]) => !name.startsWith('x-amz-') && name !== 'other');
  const text = [
    method,
    '',
    type,
    expires,
    ...amz.map(([name, value]) => `${name}:${value}`),
    signed.length === 0 ? path : `${path}?${signed.map((pair) => pair.join('=')).join('&')}`,
  ].join('\n');
  const Signature = createHmac('sha1', alice.secretAccessKey).update(text).digest('base64');
  const all = { ...query, ...(type === '' ? {} : { 'content-type': type }) };
  const parameters = { AWSAccessKeyId: alice.accessKeyId, Signature, Expires: String(expires), ...all };
  return `${path}?${new URLSearchParams(parameters).toString()}`;
}

describe('URLs that are presigned with signature version 2', () => {
  it('read and write objects, with the headers in their query', async () => {
    const query = { 'x-amz-meta-color': 'blue' };
    const target = presignOlder('/b/a%20k', { method: 'PUT', query, type: 'text/x' });
    expect((await send(target, { method: 'PUT', body: 'hello' })).status).toBe(200);
    const got = await send(presignOlder('/b/a%20k', { query: { 'response-content-language': 'de' } }));
    expect([got.status, await got.text()]).toEqual([200, 'hello']);
    expect(Object.fromEntries(got.headers)).toMatchObject({
      'content-type': 'text/x',
      'content-language': 'de',
      'x-amz-meta-color': 'blue',
    });
  });

  it('may have any letters and several spaces in their values', async () => {
    const put = presignOlder('/b/k', { method: 'PUT', query: { 'x-amz-meta-a': 'x  à' } });
    expect((await send(put, { method: 'PUT', body: 'x' })).status).toBe(200);
    const get = presignOlder('/b/k', {
      query: { 'response-content-disposition': 'inline; filename="ü&a.txt"' },
    });
    expect(await (await send(get)).text()).toBe('x');
  });

  it('do not let their holder move a signed parameter into another one', async () => {
    const put = presignOlder('/b/k', {
      method: 'PUT',
      query: { 'x-amz-meta-a': '1,2', 'x-amz-tagging': 't' },
    });
    const get = presignOlder('/b/k', { query: { 'response-expires': '1', versionId: 'null' } });
    for (const [method, target] of [
      ['PUT', put.replace('&x-amz-tagging=', '%0Ax-amz-tagging:')],
      ['PUT', put.replace('1%2C2', '1&X-Amz-Meta-A=2')],
      ['GET', get.replace('&versionId=', '%26versionId%3D')],
    ] as const) {
      expect(await (await send(target, { method })).text()).toContain('can not sign this parameter');
    }
  });

  it('have the signature of the documentation', async () => {
    const documented = { ...alice, accessKeyId: 'AKIAIOSFODNN7EXAMPLE', secretAccessKey: documentedSecret };
    const request = {
      method: 'GET',
      rawPath: '/photos/puppy.jpg',
      rawQuery:
        'AWSAccessKeyId=AKIAIOSFODNN7EXAMPLE&Signature=NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D&Expires=1175139620',
      headers: new Map([['host', ['johnsmith.s3.amazonaws.com']]]),
    };
    const options = {
      credentials: staticCredentials([documented]),
      region,
      service: 's3',
      nowMs: 1175139600_000,
    };
    const older = { hostedBucket: 'johnsmith' };
    expect(await authenticate(request, { ...options, older })).toMatchObject({
      kind: 'signed',
      version: 2,
    });
    await expect(authenticate(request, options)).rejects.toThrow('AWS4-HMAC-SHA256');
  });

  it('are bound to what they sign, end, and can be switched off', async () => {
    const target = presignOlder('/b/k');
    for (const [method, changed, headers] of [
      ['PUT', target, {}],
      ['GET', target.replace('/b/k', '/b/j'), {}],
      ['GET', `${target}&tagging`, {}],
      ['GET', `${target}&versionId=null`, {}],
      ['GET', `${target}&x-amz-expected-bucket-owner=1`, {}],
      ['GET', target, { 'x-amz-expected-bucket-owner': '1' }],
      ['GET', target.replace('Expires=1', 'Expires=2'), {}],
    ] as const) {
      const answer = await send(changed, { method, headers });
      expect([changed, textOf(await answer.text(), 'Code')]).toEqual([changed, 'SignatureDoesNotMatch']);
    }
    expect(await (await send(presignOlder('/b/k', { expires: 1 }))).text()).toContain('Request has expired');
    // A listing's prefix isn't signed by this version.
    expect((await send(presignOlder('/b'))).status).toBe(400);
    s3 = await openHarness({ olderSignatures: 'off' });
    expect((await send(target)).status).toBe(400);
  });

  it('sign every parameter that selects an operation, except for kinds of listings', () => {
    const selecting = routes.flatMap(({ query }) => query);
    expect(new Set(selecting.filter((name) => !signsParameter(name)))).toEqual(new Set(['id', 'list-type']));
  });
});

describe('headers in the query of a presigned URL', () => {
  it('are honoured if S3 does, and ignored otherwise', async () => {
    const target = presign({ method: 'PUT', path: '/b/once?If-None-Match=*&Content-Type=' });
    expect((await send(target, { method: 'PUT', body: 'x' })).status).toBe(200);
    expect((await send(target, { method: 'PUT', body: 'x' })).status).toBe(412);
  });
});

describe('a hash of the body that a presigned URL does not sign', () => {
  it('is accepted and verified', async () => {
    const target = presign({ method: 'PUT', path: '/b/k' });
    const put = async (hash: string, body: string) =>
      (await send(target, { method: 'PUT', body, headers: { 'x-amz-content-sha256': hash } })).status;
    const hash = createHash('sha256').update('x').digest('hex');
    expect([await put('UNSIGNED-PAYLOAD', 'x'), await put(hash, 'x'), await put(hash, 'y')]).toEqual([
      200, 200, 400,
    ]);
  });
});

describe('signature version 2 in a header', () => {
  async function codeOf(target: string, signed = target, date = new Date().toUTCString()) {
    const signature = createHmac('sha1', alice.secretAccessKey)
      .update(`GET\n\n\n${date}\n${signed}`)
      .digest('base64');
    const answer = await send(target, {
      headers: { date, authorization: `AWS ${alice.accessKeyId}:${signature}` },
    });
    return textOf(await answer.text(), 'Code') ?? answer.status;
  }

  it('is accepted only if the config says so, for its resource and its time', async () => {
    expect(await codeOf('/b/k')).toBe('InvalidRequest');
    s3 = createHarness({ backend: s3.backend, olderSignatures: 'all' });
    expect([await codeOf('/b?acl'), await codeOf('/b?prefix=a', '/b/')]).toEqual([200, 200]);
    expect(await codeOf('/b?acl', '/b')).toBe('SignatureDoesNotMatch');
    expect(await codeOf('/b/k', '/b/k/')).toBe('SignatureDoesNotMatch');
    expect(await codeOf('/b', '/b', new Date(1e12).toUTCString())).toBe('RequestTimeTooSkewed');
    expect(await codeOf('/b', '/b', 'today')).toBe('AccessDenied');
  });
});

it('a wrong signature is answered with the request as the server read it, without secrets', async () => {
  const headers = {
    cookie: 'hidden',
    'x-amz-server-side-encryption-customer-key': 'hidden',
    'x-amz-meta-a': '1',
  };
  const answer = await s3.send({ target: '/b/k', headers, as: { ...alice, secretAccessKey: 'wrong' } });
  const xml = await answer.text();
  expect(textOf(xml, 'CanonicalRequest')).toMatch(/^GET.*host:s3\.test.*x-amz-meta-a:1/s);
  expect(textOf(xml, 'HostId')).toBe(answer.headers.get('x-amz-id-2'));
  expect(xml).not.toContain('hidden');
});
