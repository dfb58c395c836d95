/** s3d under the name `minio`, started as a unit of systemd starts it. */
import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { spawn } from 'node:child_process';
import { createHmac, hash } from 'node:crypto';
import { symlink, writeFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import aws4 from 'aws4';
import { SignJWT } from 'jose';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { sealQuickly } from '../../../admin/minio/testing/seal_quickly.ts';
import { FolderServer } from '../../harness/folder_server.ts';
import { binary } from '../../harness/server_process.ts';

type Headers = Record<string, string>;
const root = { accessKeyId: 'minioadmin', secretAccessKey: 'minioadmin' };
const user = { accessKeyId: 'app', secretAccessKey: 'password' };
const fromPublic = { 'x-forwarded-for': '203.0.113.9' };
const server = await FolderServer.create();
const url = `http://127.0.0.1:${server.port}`;
const adminUrl = `http://127.0.0.1:${server.port + 1000}`;
let printed: string;

/** Stands in for systemd. Node.js has no such sockets. */
const listen = `
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind('\\0' + sys.argv[1])
print('bound')
while True: print(s.recv(4096).decode())`;
const socketName = `s3d-test-${server.port}`;
const manager = spawn('python3', ['-uc', listen, socketName], { stdio: ['ignore', 'pipe', 'inherit'] });
const messages: string[] = [];
createInterface({ input: manager.stdout }).on('line', (line) => messages.push(line));

beforeAll(async () => {
  await vi.waitUntil(() => messages.includes('bound'), 30_000);
  server.command = server.path('minio');
  await symlink(binary, server.command);
  await writeFile(
    server.path('extra.toml'),
    Buffer.from('\uFEFF# threads\rgateways = 2\rsignature_v2 = "all"\r', 'utf16le'),
  );
  server.env = { MINIO_ROOT_USER: root.accessKeyId, MINIO_ROOT_PASSWORD: root.secretAccessKey };
  printed = await server.start([`http://127.0.0.1${server.path('disk{1...4}')}`], {
    MINIO_API_CORS_ALLOW_ORIGIN: '*,https://app.firm.com',
    NOTIFY_SOCKET: `@${socketName}`,
    S3D_EXTRA_CONFIG: server.path('extra.toml'),
  });
  await server.client(root).createBucket({ Bucket: 'docs' });
  const body = sealQuickly(
    Buffer.from(JSON.stringify({ secretKey: user.secretAccessKey, status: 'enabled' })),
    root.secretAccessKey,
  );
  expect((await signed('/minio/admin/v3/add-user?accessKey=app', { method: 'PUT', body })({})).status).toBe(
    200,
  );
});

afterAll(async () => {
  manager.kill();
  await server[Symbol.asyncDispose]();
});

interface Signing {
  readonly base?: string;
  readonly method?: string;
  readonly service?: string;
  readonly body?: Buffer;
  readonly signQuery?: boolean;
  readonly key?: typeof root & { readonly sessionToken?: string };
}

function signed(
  path: string,
  { base = url, key = root, ...rest }: Signing = {},
): (headers: Headers) => Promise<Response> {
  return (headers) => {
    const { method = 'GET', body } = rest;
    const ofBody = rest.signQuery === true ? {} : { 'x-amz-content-sha256': hash('sha256', body ?? '') };
    const request = aws4.sign(
      { host: new URL(base).host, path, service: 's3', region: 'us-east-1', headers: ofBody, ...rest },
      key,
    );
    return fetch(base + request.path!, {
      method,
      body: body ? new Uint8Array(body) : null,
      headers: { ...(request.headers as Headers), ...headers },
    });
  };
}

function signOlder(text: string): string {
  return createHmac('sha1', root.secretAccessKey).update(text).digest('base64');
}

function postForm(headers: Headers, key: string | Blob = 'form'): Promise<Response> {
  const conditions = [{ bucket: 'docs' }, ['starts-with', '$key', '']];
  const policy = btoa(JSON.stringify({ expiration: '2100-01-01T00:00:00Z', conditions }));
  const fields = {
    key,
    policy,
    AWSAccessKeyId: root.accessKeyId,
    signature: signOlder(policy),
    file: new Blob(['x']),
  };
  const body = new FormData();
  for (const [name, value] of Object.entries(fields)) body.set(name, value);
  return fetch(`${url}/docs`, { method: 'POST', headers, body });
}

function signIn(headers: Headers): Promise<Response> {
  return fetch(`${adminUrl}/console/session`, {
    method: 'POST',
    headers: { ...headers, 'content-type': 'application/json', 'x-csrf-token': 'none' },
    body: JSON.stringify({ access_key_id: 'minioadmin', secret_access_key: 'minioadmin' }),
  });
}

const query = (service: string, form: string): Signing => ({
  method: 'POST',
  service,
  body: Buffer.from(form, 'latin1'),
});
const ofUser = signed('/', { ...query('sts', 'Action=GetCallerIdentity'), key: user });

test.each<[string, (headers: Headers) => Promise<Response>]>([
  ['S3', signed('/docs')],
  ['a presigned URL', signed('/docs', { signQuery: true })],
  ['a form', postForm],
  [
    'signature version 2',
    (headers) => {
      const date = new Date().toUTCString();
      const authorization = `AWS minioadmin:${signOlder(`GET\n\n\n${date}\n/`)}`;
      return fetch(url, { headers: { ...headers, date, authorization } });
    },
  ],
  ['IAM', signed('/', query('iam', 'Action=ListUsers'))],
  ["STS, with a user's secret", ofUser],
  ["MinIO's admin API", signed('/minio/admin/v3/groups')],
  [
    'metrics',
    async (headers) => {
      const jwt = new SignJWT({ sub: 'minioadmin', iss: 'prometheus' })
        .setProtectedHeader({ alg: 'HS512' })
        .setExpirationTime('1h');
      const authorization = `Bearer ${await jwt.sign(Buffer.from('minioadmin'))}`;
      return fetch(`${url}/minio/v2/metrics/node`, { headers: { ...headers, authorization } });
    },
  ],
  ['the admin API', signed('/users', { base: adminUrl, service: 's3d-admin' })],
  [
    'Basic',
    (headers) =>
      fetch(`${adminUrl}/users`, {
        headers: { ...headers, authorization: `Basic ${btoa('minioadmin:minioadmin')}` },
      }),
  ],
  ['the console', signIn],
])('a well-known password works only from private addresses: %s', async (_name, send) => {
  const accepted = await send({ 'x-forwarded-for': '10.1.2.3' });
  expect(accepted.ok, await accepted.text()).toBe(true);
  const refused = await send(fromPublic);
  expect([refused.ok, await refused.text()]).toEqual([
    false,
    expect.stringContaining('S3D_ALLOW_WELL_KNOWN_PASSWORD'),
  ]);
  const ofPage = await send({ origin: 'https://other.com' });
  expect([ofPage.ok, await ofPage.text()]).toEqual([
    false,
    expect.stringMatching(/MINIO_API_CORS_ALLOW_ORIGIN|page of another origin/),
  ]);
});

test.each(['http://localhost:3000', 'https://app.firm.com'])('the page %s may use it', async (origin) => {
  expect((await signed('/docs', { signQuery: true })({ origin })).status).toBe(200);
});

test("a page whose name points at the store can't sign in, nor call IAM by a GET without Origin", async () => {
  const host = 'rebound.other.com';
  const headers = {
    host,
    origin: `http://${host}`,
    'content-type': 'application/json',
    'x-csrf-token': 'none',
  };
  const sent = httpRequest(`${adminUrl}/console/session`, { method: 'POST', headers });
  sent.end(JSON.stringify({ access_key_id: 'minioadmin', secret_access_key: 'minioadmin' }));
  const [login] = (await once(sent, 'response')) as [IncomingMessage];
  expect((await login.toArray()).join('')).toContain('foreign web page');
  expect((await signed('/?Action=CreateUser&UserName=guest', { service: 'iam' })({})).status).toBe(403);
});

test("a link, which sends no Origin, can't call IAM with it", async () => {
  const link = '/?Action=CreateUser&UserName=guest&X-Amz-Expires=60';
  const answer = await signed(link, { service: 'iam', signQuery: true })({});
  expect([answer.status, await answer.text()]).toEqual([403, expect.stringContaining('presign calls')]);
  expect((await signed(link, { service: 'sts', signQuery: true })({})).ok).toBe(false);
});

test("temporary keys work only inside, and don't follow from the password", async () => {
  const assume = signed('/', query('sts', 'Action=AssumeRole&Version=2011-06-15'));
  for (const from of [fromPublic, { origin: 'null' }]) expect((await assume(from)).status).toBe(403);
  const text = await (await assume({})).text();
  const field = (name: string): string => new RegExp(`<${name}>([^<]+)`).exec(text)![1]!;
  const key = {
    accessKeyId: field('AccessKeyId'),
    secretAccessKey: field('SecretAccessKey'),
    sessionToken: field('SessionToken'),
  };
  expect((await signed('/docs', { key })({})).status).toBe(200);
  expect((await signed('/docs', { key })(fromPublic)).status).toBe(403);
  const ofMinio = await new SignJWT({ accessKey: key.accessKeyId, parent: root.accessKeyId })
    .setProtectedHeader({ alg: 'HS512' })
    .setExpirationTime('1h')
    .sign(Buffer.from(root.secretAccessKey));
  for (const forged of [
    root,
    { secretAccessKey: root.secretAccessKey },
    { sessionToken: ofMinio },
    { ...root, sessionToken: ofMinio },
  ])
    expect((await signed('/docs', { key: { ...key, ...forged } })(fromPublic)).status).toBeOneOf([400, 403]);
});

test("the console's session lasts outside", async () => {
  const login = await signIn({ origin: adminUrl });
  const { csrf_token: csrf } = (await login.json()) as { csrf_token: string };
  const headers = {
    ...fromPublic,
    cookie: login.headers.getSetCookie()[0]!.split(';')[0]!,
    'x-csrf-token': csrf,
  };
  expect((await fetch(`${adminUrl}/users`, { headers })).status).toBe(200);
});

test('the log and a note for administrators warn of it', async () => {
  expect(printed).toMatch(/warning: the root password is well known.*NAT/);
  const { findings } = (await (await signed('/findings', { base: adminUrl })({})).json()) as {
    findings: Headers[];
  };
  expect(findings.filter((one) => one['problem']?.includes('NAT'))).toMatchObject([{ severity: 'note' }]);
  expect(await (await fetch(`${adminUrl}/health`)).text()).not.toContain('password');
});

test('bodies are read in UTF-16, and refused in CP1252', async () => {
  const Statement = [
    { Effect: 'Deny', Action: ['s3:GetObject'], Resource: ['arn:aws:s3:::docs/Gehälter/*'] },
  ];
  const text = JSON.stringify({ Version: '2012-10-17', Statement });
  const put = (body: Buffer): Promise<Response> =>
    signed('/minio/admin/v3/add-canned-policy?name=pay', { method: 'PUT', body })({});
  for (const refused of [
    await put(Buffer.from(text, 'latin1')),
    await signed('/', query('iam', `Action=CreatePolicy&PolicyName=pay&PolicyDocument=${text}`))({}),
    await postForm({}, new Blob([Buffer.from('Gehälter', 'latin1')])),
  ])
    expect([refused.ok, await refused.text()]).toEqual([false, expect.stringContaining('not UTF-8')]);
  await put(Buffer.from(`\uFEFF${text}`, 'utf16le'));
  expect(await (await signed('/minio/admin/v3/info-canned-policy?name=pay')({})).text()).toContain(
    'Gehälter',
  );
});

test('systemd hears of the start, the readiness and the stop', async () => {
  expect(messages[1]).toMatch(/^EXTEND_TIMEOUT_USEC=/);
  expect(messages).toContain('READY=1');
  expect(messages).not.toContain('STOPPING=1');
  await server.stop();
  await expect.poll(() => messages, { timeout: 30_000 }).toContain('STOPPING=1');
});

test('the variable lets public addresses in, and the folders need no URLs', async () => {
  await server.start(['disk{1...4}'], { S3D_ALLOW_WELL_KNOWN_PASSWORD: 'on' });
  for (const send of [signed('/docs'), ofUser]) expect((await send(fromPublic)).status).toBe(200);
  await server.stop();
});

test('a mistake in the extra config names its file, and an argument in CP1252 is refused', async () => {
  await writeFile(server.path('extra.toml'), 'gatewais = 2');
  const { stderr } = await server.refused(['other'], { S3D_EXTRA_CONFIG: 'extra.toml' });
  expect(stderr).toContain('S3D_EXTRA_CONFIG: extra.toml: gatewais');
  const withUmlaut = ['sh', '-c', 'exec "$0" "$@" "$(printf "K\\366ln")"'];
  expect((await server.refused([], {}, withUmlaut)).stderr).toContain('argument 4 is not UTF-8');
});

test('under its own name, s3d refuses the password in either dialect', async () => {
  server.command = undefined;
  const { stderr } = await server.refused(['other'], { S3D_DIALECT: 'minio', S3D_INVOKED_AS: 'minio' });
  expect(stderr).toContain('a password that everybody knows');
});
