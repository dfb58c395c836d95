import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Agent, fetch, type Response } from 'undici';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { otherKeys, testKeys } from '../../harness/test_config.ts';
import { startFilesystem } from '../servers.ts';

interface Caller {
  readonly headers?: Record<string, string>;
  readonly body?: unknown;
}

let store: Awaited<ReturnType<typeof startFilesystem>>;
let dispatcher: Agent;
let admin: Awaited<ReturnType<typeof signIn>>;

beforeAll(async () => {
  store = await startFilesystem();
  dispatcher = new Agent({ connect: { ca: await readFile(store.endpoints[0].caFile) } });
  admin = await signIn(testKeys);
  await call(s3('PUT /files'), admin);
  await call(s3('PUT /files/key'), { ...admin, body: 'content' });
});
afterAll(async () => {
  await dispatcher.destroy();
  await store.stop();
});

function call(line: string, { headers = {}, body }: Caller = {}): Promise<Response> {
  const [method = '', path = ''] = line.split(' ');
  const port = Number(new URL(store.endpoints[0].url).port) + 1000;
  const text = body === undefined ? null : typeof body === 'string' ? body : JSON.stringify(body);
  return fetch(`https://127.0.0.1:${port}${path}`, { method, headers, body: text, dispatcher });
}

async function status(line: string, caller?: Caller): Promise<number> {
  return (await call(line, caller)).status;
}

function s3(line: string): string {
  return line.replace(/ (.*)/, (_, target: string) => ` /console/s3?target=${encodeURIComponent(target)}`);
}

function loginOf(keys: typeof testKeys): Caller {
  return { body: { access_key_id: keys.accessKeyId, secret_access_key: keys.secretAccessKey } };
}

function signIn(keys: typeof testKeys) {
  return signInBy(loginOf(keys));
}

async function signInBy(login: Caller) {
  const answer = await call('POST /console/session', login);
  const tokens = (await answer.json()) as { csrf_token: string; link_token: string };
  const cookie = answer.headers.getSetCookie()[0]!.split(';')[0]!;
  return { link: tokens.link_token, headers: { cookie, 'x-csrf-token': tokens.csrf_token } };
}

function share(fields: object): Promise<Response> {
  const body = { bucket: 'files', key: 'key', expires_s: 600, endpoint: store.endpoints[0].url, ...fields };
  return call('POST /console/share', { ...admin, body });
}

test('every request needs both the cookie and its token, and must come from the own origin', async () => {
  const { cookie, ...token } = admin.headers;
  const routes = [
    'GET /console/session',
    'DELETE /console/session',
    'GET /console/events',
    'GET /console/content?bucket=files&key=key',
    'GET /console/zip?bucket=files',
    'GET /users',
    s3('GET /files/key'),
    `${s3('DELETE /files/key')}&token=${admin.link}`,
  ];
  for (const route of routes) {
    for (const headers of [{}, { cookie }, token, { cookie, 'x-csrf-token': admin.link }]) {
      expect(await status(route, { headers }), route).toBe(401);
    }
  }
  const headers = { ...admin.headers, 'sec-fetch-site': 'same-site' };
  expect(await status(s3('DELETE /files/key'), { headers })).toBe(403);
  expect(await status('POST /console/session', { ...loginOf(testKeys), headers })).toBe(403);
  expect(await status(s3('HEAD /files/key'), admin)).toBe(200);
});

test("policies see the person's key, address and TLS connection", async () => {
  const other = await signIn(otherKeys);
  expect(await status('GET /users', other)).toBe(401);
  expect(await status('GET /console/events', other)).toBe(403);
  for (const [network, expected] of [
    ['127.0.0.1/32', 200],
    ['192.0.2.0/24', 403],
  ] as const) {
    const Condition = {
      IpAddress: { 'aws:SourceIp': network },
      Bool: { 'aws:SecureTransport': 'true' },
      NumericGreaterThan: { 's3:TlsVersion': '1.1' },
    };
    const Statement = [
      {
        Effect: 'Allow',
        Principal: { AWS: '222222222222' },
        Action: 's3:GetObject',
        Resource: 'arn:aws:s3:::files/*',
        Condition,
      },
    ];
    expect(
      await status(s3('PUT /files?policy'), { ...admin, body: { Version: '2012-10-17', Statement } }),
    ).toBe(204);
    expect(await status(s3('GET /files/key'), other)).toBe(expected);
    expect(await status('GET /console/zip?bucket=files&object=key', other)).toBe(expected);
    expect(await status('GET /console/zip?bucket=files', other)).toBe(403);
    expect(await status(s3('DELETE /files/key'), other)).toBe(403);
  }
});

test('content is always a sandboxed attachment, and the page has a strict policy', async () => {
  const stored = { 'content-type': 'text/html', 'content-disposition': 'inline', 'cache-control': 'public' };
  await call(s3('PUT /files/page'), { headers: { ...admin.headers, ...stored }, body: '<p>' });
  const route = `GET /console/content?bucket=files&key=page&token=${admin.link}`;
  expect(Object.fromEntries((await call(route, admin)).headers)).toMatchObject({
    'content-type': 'application/octet-stream',
    'content-disposition': "attachment;filename*=UTF-8''page",
    'content-security-policy': "sandbox; default-src 'none'; frame-ancestors 'none'",
    'x-content-type-options': 'nosniff',
    'cache-control': 'no-store',
  });
  for (const type of ['text/html', 'text/javascript', 'image/png,text/html']) {
    expect(await status(`${route}&type=${type}`, admin)).toBe(400);
  }
  const policy = (await call('GET /console')).headers.get('content-security-policy');
  expect(policy).toContain("script-src 'self';");
  expect(policy).not.toContain('unsafe');
});

test.each(['a/../key', '/a//b', "ü +%2F?#&'(*)\\"])(
  'the key %s is stored, downloaded and shared as it is',
  async (key) => {
    await call(s3(`PUT /files/${encodeURIComponent(key)}`), { ...admin, body: key });
    expect(
      await (await call(`GET /console/content?bucket=files&key=${encodeURIComponent(key)}`, admin)).text(),
    ).toBe(key);
    const { url } = (await (await share({ key })).json()) as { url: string };
    expect(await (await fetch(url, { dispatcher })).text()).toBe(key);
  },
);

test('only an answer with the type of a PDF leaves the sandbox', async () => {
  await call(s3('PUT /files/x.pdf'), {
    headers: { ...admin.headers, 'content-type': 'text/html' },
    body: '<p>',
  });
  const answer = await call('GET /console/content?bucket=files&key=x.pdf&type=application/pdf', admin);
  expect(Object.fromEntries(answer.headers)).toMatchObject({
    'content-type': 'application/pdf',
    'content-security-policy': "default-src 'none'; frame-ancestors 'self'",
    'x-content-type-options': 'nosniff',
  });
});

test('an old version is downloaded and shared', async () => {
  await call(s3('PUT /history'), admin);
  const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  await call(s3('PUT /history?versioning'), { ...admin, body });
  const old = await call(s3('PUT /history/key'), { ...admin, body: 'old' });
  await call(s3('PUT /history/key'), { ...admin, body: 'new' });
  const fields = { bucket: 'history', key: 'key', version_id: old.headers.get('x-amz-version-id')! };
  const content = await call(`GET /console/content?${new URLSearchParams(fields).toString()}`, admin);
  expect(await content.text()).toBe('old');
  const { url } = (await (await share(fields)).json()) as { url: string };
  expect(await (await fetch(url, { dispatcher })).text()).toBe('old');
  expect((await fetch(url.replace(/versionId=[^&]*&/, ''), { dispatcher })).status).toBe(403);
});

test('zips are limited, and end when an object is lost, the browser leaves or the session ends', async () => {
  await call(s3('PUT /zips'), admin);
  // It is larger than the buffers of a connection, so a zip that isn't read stays in this object.
  await call(s3('PUT /zips/a'), { ...admin, body: 'a'.repeat(32 * 1024 ** 2) });
  await call(s3('PUT /zips/b'), { ...admin, body: 'b' });
  const zip = 'GET /console/zip?bucket=zips';
  const check = () => status(`${zip}&check=true`, admin);
  const leaving = await signIn(testKeys);
  const [broken, left, ended] = await Promise.all([call(zip, admin), call(zip, admin), call(zip, leaving)]);
  expect(await check()).toBe(429);
  await call('DELETE /console/session', leaving);
  await expect.poll(check, { timeout: 60_000 }).toBe(200);
  await expect(ended.arrayBuffer()).rejects.toThrow('terminated');

  const third = await call(zip, admin);
  expect(await check()).toBe(429);
  await Promise.all([left.body?.cancel(), third.body?.cancel()]);
  await expect.poll(check, { timeout: 60_000 }).toBe(200);

  await call(s3('DELETE /zips/b'), admin);
  await expect(broken.arrayBuffer()).rejects.toThrow('terminated');
  expect(await status(`${zip}&object=b`, admin)).toBe(404);
  for (const wrong of ['&folder=none/', '&object=', '&folder=a'.repeat(1001)])
    expect(await status(zip + wrong, admin)).toBe(400);
});

test('a share link expires', async () => {
  const { url } = (await (await share({ expires_s: 1 })).json()) as { url: string };
  await expect
    .poll(async () => (await fetch(url, { dispatcher })).text(), { timeout: 60_000 })
    .toContain('Request has expired');
});

test.each([
  ['expires_s', 0],
  ['expires_s', 604_801],
  ['expires_s', '1h'],
  ['key', ''],
  ['key', '..'],
  ['key', '\ud800'],
  ['bucket', 'a/b'],
  ['endpoint', 'javascript:1'],
  ['endpoint', 'https://127.0.0.1/path'],
])('a share link with %s = %j is refused', async (field, value) => {
  expect(await (await share({ [field]: value })).text()).toContain(`"InvalidArgument","message":"${field}: `);
});

test('malformed logins and targets are refused', async () => {
  for (const target of ['', 'files', '/a b', '/files/%zz'])
    expect(await status(s3(`GET ${target}`), admin)).toBe(400);
  for (const body of ['{', {}, 'x'.repeat(20_000)])
    expect(await status('POST /console/session', { body })).toBe(400);
});

test('a logout ends the session and its event stream', async () => {
  const session = await signIn(testKeys);
  const events = await call('GET /console/events', session);
  expect(await status('DELETE /console/session', session)).toBe(200);
  expect(await events.text()).toMatch(/^data: \{"cluster_id"/);
  expect(await status(s3('GET /'), session)).toBe(401);
});

test('disabling a key ends its sessions for good', async () => {
  const answer = await call('POST /users', { ...admin, body: { name: 'ada', account_id: '3' } });
  const key = (await answer.json()) as { access_key_id: string; secret_access_key: string };
  const keys = { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
  const session = await signIn(keys);
  expect(await status('GET /console/session', session)).toBe(200);
  for (const change of ['disable', 'enable']) {
    await call(`POST /keys/${keys.accessKeyId}/${change}`, admin);
    expect(await status('GET /console/session', session)).toBe(401);
  }
  expect(await status('GET /console/session', await signIn(keys))).toBe(200);
});

test('logins are throttled and audited, and no secret is logged', async () => {
  const wrong = loginOf({ ...otherKeys, secretAccessKey: 'mistyped' });
  await expect.poll(() => status('POST /console/session', wrong), { timeout: 60_000 }).toBe(429);
  const log = () => readFile(join(store.basePath, '../server.log'), 'utf8');
  await expect.poll(log, { timeout: 60_000 }).toMatch(/"audit":"login".*"path":"\/console\/session"/);
  const text = await log();
  expect(text).toMatch(/"audit":"action".*"path":"\/console\/session"/);
  expect(text).toMatch(/"operation":"PutObject".*"client":"127.0.0.1".*"accessKeyId":"AKIATEST/);
  for (const unwanted of ['mistyped', testKeys.secretAccessKey, admin.link, 'ERR_HTTP', 'request failed'])
    expect(text).not.toContain(unwanted);
});

test('a user with a password and an IAM document, but no key, uses S3, STS and share links', async () => {
  const query = async (service: string, caller: Caller, fields: Record<string, string>): Promise<string> => {
    const headers = { ...caller.headers, 'content-type': 'application/x-www-form-urlencoded' };
    return (
      await call(`POST /console/${service}`, { headers, body: String(new URLSearchParams(fields)) })
    ).text();
  };
  const Statement = { Effect: 'Allow', Action: 's3:GetObject', Resource: 'arn:aws:s3:::files/key' };
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  for (const [Action, fields] of Object.entries({
    CreateUser: {},
    PutUserPolicy: { PolicyName: 'read', PolicyDocument },
    CreateLoginProfile: { Password: 'correct horse' },
  })) {
    expect(await query('iam', admin, { Action, UserName: 'pat', ...fields })).toContain(`<${Action}Response`);
  }
  const pat = await signInBy({ body: { user_name: 'pat', password: 'correct horse' } });
  expect(await (await call(s3('GET /files/key'), pat)).text()).toBe('content');
  expect(await status(s3('DELETE /files/key'), pat)).toBe(403);
  expect(await status(`GET /console/content?bucket=files&key=key&token=${pat.link}`, pat)).toBe(200);
  expect(await query('sts', pat, { Action: 'GetCallerIdentity' })).toContain(':user/pat<');
  expect(await query('iam', pat, { Action: 'ListUsers' })).toContain('AccessDenied');
  expect(await status('GET /users', pat)).toBe(401);
  const body = { bucket: 'files', key: 'key', expires_s: 600, endpoint: store.endpoints[0].url };
  const { url } = (await (await call('POST /console/share', { ...pat, body })).json()) as { url: string };
  expect(await (await fetch(url, { dispatcher })).text()).toBe('content');
  await query('iam', admin, { Action: 'DeleteLoginProfile', UserName: 'pat' });
  expect(await status(s3('GET /files/key'), pat)).toBe(401);
  expect((await fetch(url, { dispatcher })).status).toBe(403);

  await call('POST /users', { ...admin, body: { name: 'boss', account_id: '111111111111', admin: true } });
  await query('iam', admin, { Action: 'CreateLoginProfile', UserName: 'boss', Password: 'correct horse' });
  const boss = await signInBy({ body: { user_name: 'boss', password: 'correct horse' } });
  for (const route of [
    'GET /users',
    'GET /',
    'GET /browse/files',
    'HEAD /console/events',
    'DELETE /users/pat',
  ]) {
    expect(await status(route, boss), route).toBe(200);
  }
});
