import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import type { RequestLogSettings } from '../log_settings.ts';
import { openHarness, type TestRequest } from '../testing/harness.ts';

async function logging(settings: Partial<RequestLogSettings>) {
  const harness = await openHarness({
    requestLog: () => ({ level: 'bodies', rules: [], bodyBytes: 1024, ...settings }),
  });
  const lineOf = async (request: TestRequest) => {
    harness.log.length = 0;
    await (await harness.send(request)).arrayBuffer();
    return harness.log.find(({ message }) => message === 'request')?.fields;
  };
  expect((await harness.send({ method: 'PUT', target: '/logged' })).status).toBe(200);
  return lineOf;
}

test('the first rule for a bucket and a prefix decides how much is logged', async () => {
  const lineOf = await logging({
    level: 'errors',
    rules: [
      { bucket: 'logged', prefix: 'a/quiet', level: 'off' },
      { bucket: '*', prefix: 'a/', level: 'headers' },
      { bucket: 'other', prefix: '', level: 'bodies' },
    ],
  });
  expect(await lineOf({ method: 'PUT', target: '/logged/b', body: 'x' })).toBeUndefined();
  expect(await lineOf({ target: '/logged/a/quiet' })).toBeUndefined();
  const failed = await lineOf({ target: '/logged/missing' });
  expect(failed).toMatchObject({ status: 404 });
  expect(failed).not.toHaveProperty('requestHeaders');
  const line = await lineOf({ method: 'PUT', target: '/logged/a/1', body: 'x' });
  expect(line).toMatchObject({
    requestHeaders: { 'content-length': '1' },
    responseHeaders: { server: 's3d' },
  });
  expect(line).not.toHaveProperty('requestBody');
});

test.each([
  ['short', { text: 'short', truncated: false }],
  ['1234567€ and more', { text: '1234567', truncated: true }],
  [Buffer.alloc(100_000, 255), { base64: '//////////8=', truncated: true }],
])('bodies are cut at the limit (%#)', async (body, shown) => {
  const lineOf = await logging({ bodyBytes: 8 });
  expect(await lineOf({ method: 'PUT', target: '/logged/k', body })).toMatchObject({ requestBody: shown });
  expect(await lineOf({ target: '/logged/k' })).toMatchObject({
    responseBody: shown,
    bytesOut: Buffer.byteLength(body),
  });
});

test('changes of a bucket are in the audit log at every level, unlike refusals and changes of objects', async () => {
  const { send, log } = await openHarness({ requestLog: () => ({ level: 'off', rules: [], bodyBytes: 0 }) });
  for (const line of ['PUT /mine', 'PUT /mine/k', 'DELETE /mine', 'GET /mine', 'DELETE /mine?cors']) {
    const [method, target] = line.split(' ') as [string, string];
    await (await send({ method, target })).arrayBuffer();
  }
  expect(log.flatMap(({ fields }) => (fields['audit'] === 'bucket' ? [fields] : []))).toMatchObject([
    { operation: 'CreateBucket', bucket: 'mine', accessKeyId: expect.any(String) as string },
    { operation: 'DeleteBucketCors' },
  ]);
});

test('signatures, keys and encrypted content never reach the log', async () => {
  const lineOf = await logging({});
  const key = Buffer.from(`${'HIDDEN'.padEnd(43, 'A')}=`, 'base64');
  const headers = {
    'x-amz-server-side-encryption-customer-algorithm': 'AES256',
    'x-amz-server-side-encryption-customer-key': key.toString('base64'),
    'x-amz-server-side-encryption-customer-key-md5': createHash('md5').update(key).digest('base64'),
  };
  const form = '--b\r\nContent-Disposition: form-data; name="signature"\r\n\r\nHIDDEN\r\n--b--\r\n';
  const requests: TestRequest[] = [
    {
      target: '/logged/k',
      headers: { 'x-original-uri': '/?LDAPPassword=HIDDEN', 'x-forwarded-uri': '/?WebIdentityToken=HIDDEN' },
    },
    { method: 'PUT', target: '/logged/k', headers, body: 'HIDDEN' },
    { target: '/logged/k', headers },
    { method: 'PUT', target: '/logged/k', headers: { 'content-md5': 'A'.repeat(22) + '==' }, body: 'HIDDEN' },
    { target: '/logged/k?X-Amz-Signature=HIDDEN&X-Amz-Security-Token=HIDDEN&Signature=HIDDEN', as: null },
    { target: '/logged/k?X-Amz-Credential=HIDDEN%2F20300101%2Fr%2Fs3%2Faws4_request', as: null },
    { target: '/logged/k?AWSAccessKeyId=HIDDEN&Signature=x&Expires=9999999999', as: null },
    { target: '/logged', headers: { cookie: 'HIDDEN', referer: 'https://s3.test/a?X-Amz-Signature=HIDDEN' } },
    {
      method: 'POST',
      target: '/logged',
      as: null,
      headers: { 'content-type': 'multipart/form-data; boundary=b' },
      body: form,
    },
  ];
  for (const request of requests) {
    const line = JSON.stringify(await lineOf(request));
    expect(line).toContain('[secret]');
    expect(line).not.toMatch(/HIDDEN|Signature=/);
  }
});
