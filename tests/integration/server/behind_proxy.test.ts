/** The test plays the proxy, from 127.0.0.1. tests/e2e/proxies.test.ts runs real ones. */
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { logLines } from '../../harness/log_lines.ts';
import { rawRequest, readPolicy, type RawAnswer } from '../../harness/raw_request.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, writeTestConfig, type TestConfig } from '../../harness/test_config.ts';

let config: TestConfig;
let server: ServerProcess;
const forwarded = { 'x-forwarded-for': '192.0.2.7', 'x-forwarded-proto': 'https' };
const untrusted = '127.0.0.5';

beforeAll(async () => {
  config = await writeTestConfig({
    nodes: 0,
    databases: 0,
    top: 'tls = false\ndomain = "s3.test"',
    extra: '[proxy]\ntrusted = ["127.0.0.1/32"]\ns3_url = "https://s3.test"',
  });
  const logFile = join(config.directory, 'log');
  server = await ServerProcess.start({ name: 'server', args: ['-config', config.file], logFile });
  const condition = {
    IpAddress: { 'aws:SourceIp': '192.0.2.0/24' },
    Bool: { 'aws:SecureTransport': 'true' },
  };
  for (const request of [
    { method: 'PUT', target: '/photos' },
    { method: 'PUT', target: '/photos/office/a', body: 'hello' },
    readPolicy('photos', { office: condition }),
  ]) {
    expect((await rawRequest({ port: config.port }, request)).status).toBeLessThan(300);
  }
});

afterAll(async () => {
  await server.kill('SIGTERM');
  await config.remove();
});

function signIn(
  unsigned: Record<string, string>,
  { localAddress = '127.0.0.1', keys = testKeys } = {},
): Promise<RawAnswer> {
  const body = JSON.stringify({ access_key_id: keys.accessKeyId, secret_access_key: keys.secretAccessKey });
  const headers = { 'content-type': 'application/json' };
  const request = { method: 'POST', target: '/console/session', isAnonymous: true, headers, unsigned, body };
  return rawRequest({ port: config.port + 1000, localAddress }, request);
}

test('headers count only from a trusted peer', async () => {
  const read = { target: '/photos/office/a', isAnonymous: true, unsigned: forwarded };
  expect(await rawRequest({ port: config.port }, read)).toMatchObject({ status: 200 });
  expect(await rawRequest({ port: config.port, localAddress: untrusted }, read)).toMatchObject({
    status: 403,
  });
  const plain = { ...read, unsigned: { ...forwarded, 'x-forwarded-proto': 'http' } };
  expect(await rawRequest({ port: config.port }, plain)).toMatchObject({ status: 403 });
});

test('X-Forwarded-Host gives the signature and the bucket the name that the client used', async () => {
  const host = 'photos.s3.test';
  const read = {
    target: '/office/a',
    headers: { host },
    unsigned: { host: 'upstream', 'x-forwarded-host': host },
  };
  expect(await rawRequest({ port: config.port }, read)).toMatchObject({ status: 200, text: 'hello' });
  const direct = await rawRequest({ port: config.port, localAddress: untrusted }, read);
  expect(direct.text).toContain('SignatureDoesNotMatch');
});

test("the console gets a Secure cookie and the URL for share links, and its S3 requests have the client's address", async () => {
  expect(String((await signIn(forwarded, { localAddress: untrusted })).headers['set-cookie'])).not.toContain(
    'Secure',
  );
  const { headers, text } = await signIn(forwarded);
  const cookie = String(headers['set-cookie']);
  expect(cookie).toContain('; Secure');
  const session = JSON.parse(text) as { s3: object; csrf_token: string };
  expect(session.s3).toMatchObject({ url: 'https://s3.test' });
  const unsigned = { ...forwarded, cookie: cookie.split(';')[0] ?? '', 'x-csrf-token': session.csrf_token };
  const list = { target: '/console/s3?target=/', isAnonymous: true, unsigned };
  expect(await rawRequest({ port: config.port + 1000 }, list)).toMatchObject({ status: 200 });
  const log = (): Promise<unknown[]> => logLines(join(config.directory, 'log'));
  await expect
    .poll(log)
    .toContainEqual(expect.objectContaining({ operation: 'ListBuckets', client: '192.0.2.7' }));
  expect(await log()).toContainEqual(expect.objectContaining({ audit: 'action', client: '192.0.2.7' }));
});

test('wrong secrets slow down their client, whatever it claims to be, and no other behind the proxy', async () => {
  let attempts = 0;
  const guess = async (client: string): Promise<number> => {
    attempts += 1;
    const keys = { accessKeyId: `key-${attempts}`, secretAccessKey: 'wrong' };
    return (await signIn({ 'x-forwarded-for': `203.0.113.${attempts % 256}, ${client}` }, { keys })).status;
  };
  await expect.poll(() => guess('198.51.100.1')).toBe(429);
  expect(await guess('198.51.100.2')).toBe(403);
});
