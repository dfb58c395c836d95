import aws4 from 'aws4';
import { beforeEach, describe, expect, it } from 'vitest';
import { alice, openHarness, region, textOf, type Harness } from '../testing/harness.ts';

type Fields = Record<string, string>;

const hold = 'x-amz-object-lock-event-hold';
let s3: Harness;
beforeEach(async () => {
  s3 = await openHarness();
  const headers = { 'x-amz-bucket-object-lock-enabled': 'true', 'x-amz-acl': 'public-read-write' };
  await s3.send({ method: 'PUT', target: '/bkt', headers });
  await s3.send({ method: 'PUT', target: '/bkt/old', body: 'text' });
});

function withQuery(fields: Fields): string {
  return `/bkt/new?${new URLSearchParams(fields).toString()}`;
}

const entrances: Record<string, (fields: Fields) => Promise<Response>> = {
  'an upload': (headers) => s3.send({ method: 'PUT', target: '/bkt/new', headers }),
  'a copy': (headers) =>
    s3.send({ method: 'PUT', target: '/bkt/new', headers: { ...headers, 'x-amz-copy-source': 'bkt/old' } }),
  'a multipart upload': (headers) => s3.send({ method: 'POST', target: '/bkt/new?uploads', headers }),
  'a deletion': (headers) => s3.send({ method: 'DELETE', target: '/bkt/old', headers }),
  'a presigned URL'(fields) {
    const request = { method: 'PUT', host: 's3.test', path: withQuery(fields), service: 's3', region };
    const { path = '' } = aws4.sign({ ...request, signQuery: true }, alice);
    return s3.send({ method: 'PUT', target: path, as: null });
  },
  async 'a form'(fields) {
    const form = new FormData();
    for (const [name, value] of Object.entries({ key: 'new', ...fields, file: 'text' }))
      form.set(name, value);
    const encoded = new Response(form);
    const headers = Object.fromEntries(encoded.headers);
    return s3.send({ method: 'POST', target: '/bkt', headers, body: await encoded.text(), as: null });
  },
};

describe.each(Object.entries(entrances))('%s', (_, send) => {
  it('is refused if it asks for a protection that it would not get', async () => {
    for (const name of [
      hold,
      `${hold}-duration-days`,
      'x-amz-object-lock-legalhold',
      'x-amz-server-side-encryption-kms-key-id',
      'x-amz-copy-source-if-size',
      'x-amz-if-match-tag',
      'x-amz-expected-object-owner',
      'x-amz-grant-delete',
    ]) {
      const answer = await send({ [name]: 'ON' });
      expect([answer.status, textOf(await answer.text(), 'Header')]).toEqual([501, name]);
    }
    expect(await s3.backend.keysOf('bkt')).toEqual(['old']);
  });

  it('may have values that ask for nothing, and other unknown headers', async () => {
    const answer = await send({ [hold]: 'OFF', [`${hold}-duration-days`]: '', 'x-amz-other': 'ON' });
    expect(answer.ok).toBe(true);
  });
});

it('refuses a protection in the query of a write that is not presigned', async () => {
  for (const name of [hold, 'X-Amz-Object-Lock-Legal-Hold', 'x-amz-copy-source', 'If-Match']) {
    const answer = await s3.send({ method: 'PUT', target: withQuery({ [name]: 'ON' }) });
    expect([answer.status, textOf(await answer.text(), 'Parameter')]).toEqual([501, name]);
  }
  expect(await s3.backend.keysOf('bkt')).toEqual(['old']);
});

it('serves reads to a client that adds a header to all of its requests', async () => {
  expect((await s3.send({ method: 'HEAD', target: '/bkt/old', headers: { [hold]: 'ON' } })).status).toBe(200);
});

it('accepts a retention whose event hold is off, but removes none for that', async () => {
  const target = '/bkt/old?retention';
  const headers = { 'x-amz-bypass-governance-retention': 'true' };
  const put = async (rest: string): Promise<number> => {
    const body = `<Retention><EventHold>OFF</EventHold>${rest}</Retention>`;
    return (await s3.send({ method: 'PUT', target, headers, body })).status;
  };
  expect(await put('<Mode>GOVERNANCE</Mode><RetainUntilDate>2140-01-01T00:00:00Z</RetainUntilDate>')).toBe(
    200,
  );
  expect(await put('')).toBe(400);
  expect(textOf(await (await s3.send({ target })).text(), 'Mode')).toBe('GOVERNANCE');
});

it.each([
  ['DELETE', 'AbortMultipartUpload'],
  ['PUT', 'CopyObject'],
  ['PUT', 'UploadPart'],
])('keeps the object if a %s is meant as %s, but lacks its parameters', async (method, name) => {
  expect((await s3.send({ method, target: `/bkt/old?x-id=${name}` })).status).toBe(400);
  expect(String(await s3.backend.contentOf('bkt', 'old'))).toBe('text');
});
