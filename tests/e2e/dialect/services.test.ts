/** The services around a MinIO, before and after the switch. */
import { execFile, spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { ldapNames, startSlapd } from '../../harness/ldap_server.ts';
import { MinioOnDisks } from '../../harness/migration/minio_on_disks.ts';
import { PlainClient } from '../../harness/migration/plain_client.ts';
import { ServerOnDisks } from '../../harness/migration/server_on_disks.ts';
import { OidcProvider } from '../../harness/oidc_provider.ts';
import { testRegion } from '../../harness/test_config.ts';
import { installConda } from '../programs.ts';

type Store = Pick<MinioOnDisks, 'url' | 'client'>;
type Values = Record<string, string>;

const stack = new AsyncDisposableStack();
const patient = { timeout: 30_000 };
const posts: { path: string; authorization: string | undefined; body: string }[] = [];
const postsAt = (path: string): typeof posts => posts.filter((one) => one.path === path && one.body !== '');
let isAuditDown = false;
let minio: MinioOnDisks;
let s3d: ServerOnDisks;
let provider: OidcProvider;
let adminUrl: string;
let mcPath: string;
let refusal: string;
let before: { messages: unknown; logins: Values };

function mcEnv(): NodeJS.ProcessEnv {
  const alias = (key: string): string => s3d.url.replace('//', `//${key}@`);
  return {
    ...{ HOME: s3d.directory, PATH: process.env['PATH'] },
    MC_HOST_new: alias(`${minio.keys.accessKeyId}:${minio.keys.secretAccessKey}`),
    MC_HOST_tracer: alias('tracer:secret-of-the-tracer'),
    MC_HOST_user: alias('ann:secret-of-the-user'),
  };
}

async function mc(line: string): Promise<string> {
  return (await promisify(execFile)(mcPath, line.split(' '), { env: mcEnv(), ...patient })).stdout;
}

async function health(): Promise<string> {
  return (await fetch(`${adminUrl}/health`)).text();
}

/** Returns the events and the audit entry of a few requests, without the values that differ between any two runs. */
async function messages({ client }: Store): Promise<unknown> {
  const object = { bucket: 'events', key: 'in/a b.jpg' };
  await client.ok('PUT', {
    ...object,
    body: 'abc',
    headers: { 'content-type': 'image/jpeg', 'x-amz-meta-by': 'ann' },
  });
  await client.ok('GET', object);
  await client.ok('HEAD', object);
  await client.ok('DELETE', { ...object, query: { tagging: '' } });
  await client.ok('DELETE', object);
  const audited = (): typeof posts => postsAt('/audit').filter(({ body }) => /"PutObject".*a b/.test(body));
  const counts = (): number[] => [postsAt('/env'), postsAt('/stored'), audited()].map(({ length }) => length);
  await vi.waitFor(() => expect(counts()).toEqual([5, 1, 1]), patient);
  const varying =
    /^(?:eventTime|time|x-amz-(?:id-2|request-id)|x-minio-|deploymentid|request(?:ID|Host|Header)|responseHeader|ownerIdentity)/;
  const unknown = ['content-length', 'txHeaders', 'tags', 'X-Amz-Tagging'];
  const steady = (name: string, value: unknown): unknown => {
    if (name === 'sequencer') return Math.abs(parseInt(String(value), 16) / 1e6 - Date.now()) < 600_000;
    if (unknown.includes(name)) return undefined;
    return varying.test(name) ? typeof value : value;
  };
  return [
    ...postsAt('/env').sort((a, b) => (a.body < b.body ? -1 : 1)),
    ...postsAt('/stored'),
    ...audited(),
  ].map((post) => ({
    ...post,
    body: JSON.parse(post.body, steady) as unknown,
  }));
}

/** Returns the statuses of a read, a write, and a write into Ann's folder, with the session of a login. */
async function rights({ url }: Store, form: Values, afterLogin?: () => Promise<unknown>): Promise<string> {
  const answer = await fetch(url, {
    method: 'POST',
    body: new URLSearchParams({ Version: '2011-06-15', ...form }),
  });
  const xml = await answer.text();
  if (!answer.ok) return answer.status < 500 ? 'refused' : xml;
  const field = (name: string): string => new RegExp(`<${name}>([^<]*)`).exec(xml)?.[1] ?? '';
  expect(Date.parse(field('Expiration')) - Date.now()).toBeLessThanOrEqual(7_200_000);
  const keys = {
    accessKeyId: field('AccessKeyId'),
    secretAccessKey: field('SecretAccessKey'),
    sessionToken: field('SessionToken'),
  };
  await afterLogin?.();
  await using client = new PlainClient({ url, keys });
  const status = async (method: string, key: string): Promise<number> =>
    (await client.send(method, { bucket: 'files', key })).status;
  return [await status('GET', 'old'), await status('PUT', 'new'), await status('PUT', 'ann/new')].join();
}

function byLdap(name: string, password = `password-of-${name}`): Values {
  return { Action: 'AssumeRoleWithLDAPIdentity', LDAPUsername: name, LDAPPassword: password };
}

async function logins(store: Store): Promise<Values> {
  const web = async (claims: Record<string, unknown>, more: Values = {}): Promise<Values> => ({
    ...{ Action: 'AssumeRoleWithWebIdentity', WebIdentityToken: await provider.token(claims) },
    ...more,
  });
  const role = (client: string): Values => ({
    RoleArn: `arn:minio:iam:${testRegion}::role/${hash('sha1', client, 'base64url')}`,
  });
  const forms = {
    builtIn: await web({ 'x/roles': 'writeonly, unknown' }),
    week: await web({ 'x/roles': ['readwrite'] }, { DurationSeconds: '604800' }),
    denied: await web({ 'x/roles': ['readwrite', 'no:writes'] }),
    variable: await web({ 'x/roles': 'home', nickname: 'ann' }),
    otherCase: await web({ 'x/roles': 'ReadWrite' }),
    ofAws: await web({ 'x/roles': 'AmazonS3FullAccess' }),
    otherClaim: await web({ policy: 'readwrite' }),
    otherClient: await web({ 'x/roles': 'readwrite', aud: 'other' }),
    expired: await web({ 'x/roles': 'readwrite', exp: 1000 }),
    outerName: await web({ 'x/roles': 'readonly', iss: 'http://127.0.0.1:1' }),
    grants: {
      Action: 'AssumeRoleWithClientGrants',
      Token: await provider.token({ 'x/roles': 'readonly', aud: 'account', azp: provider.clientId }),
    },
    role: await web({ aud: 'app', 'x/roles': 'readwrite', policy: 'readwrite' }, role('app')),
    withoutRole: await web({ aud: 'app', 'x/roles': 'readwrite' }),
    roleOfOther: await web({}, role('app')),
    unknownRole: await web({ 'x/roles': 'readwrite' }, role('other')),
    withoutAccessToken: await web({ aud: 'info' }, role('info')),
    wrongPassword: byLdap('bob', 'wrong'),
    ...Object.fromEntries(['ann', 'bob', 'dan', 'eve'].map((name) => [name, byLdap(name)])),
  };
  const found: Values = {};
  for (const [name, form] of Object.entries(forms)) found[name] = await rights(store, form);
  const withInfo = await web({ aud: 'info' }, { ...role('info'), WebIdentityAccessToken: 'opaque' });
  provider.intercept = (_, response) =>
    response.setHeader('content-type', 'application/json').end('{"sub":"ann","nickname":"ann"}');
  found['userinfo'] = await rights(store, withInfo);
  provider.intercept = undefined;
  return found;
}

beforeAll(async () => {
  const receiver = createServer((request, response) => {
    void text(request).then(
      (body) => {
        const { url: path = '', headers } = request;
        if (isAuditDown && path === '/audit') response.statusCode = 503;
        else posts.push({ path, authorization: headers.authorization, body });
        response.end();
      },
      () => response.destroy(),
    );
  });
  await once(receiver.listen(0, '127.0.0.1'), 'listening');
  stack.defer(() => receiver.close().closeAllConnections());
  const hook = `http://127.0.0.1:${(receiver.address() as AddressInfo).port}`;
  provider = stack.use(
    await OidcProvider.start({
      redirectUris: ['http://127.0.0.1:1/oauth_callback'],
      people: { ann: { nickname: 'ann' } },
    }),
  );
  const ldap = stack.use(await startSlapd());
  const discovery = `${provider.issuer}/.well-known/openid-configuration`;
  const env = {
    MINIO_SITE_REGION: testRegion,
    MINIO_STS_DURATION: '2h',
    MINIO_PROMETHEUS_AUTH_TYPE: 'public',
    MINIO_NOTIFY_WEBHOOK_ENABLE_PRIMARY: 'on',
    MINIO_NOTIFY_WEBHOOK_ENDPOINT_PRIMARY: `${hook}/env`,
    MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_PRIMARY: 'token',
    MINIO_AUDIT_WEBHOOK_ENABLE: 'on',
    MINIO_AUDIT_WEBHOOK_ENDPOINT: `${hook}/audit`,
    MINIO_AUDIT_WEBHOOK_AUTH_TOKEN: 'token',
    MINIO_IDENTITY_OPENID_CONFIG_URL: discovery,
    MINIO_IDENTITY_OPENID_CLIENT_ID: provider.clientId,
    MINIO_IDENTITY_OPENID_CLIENT_SECRET: provider.clientSecret,
    MINIO_IDENTITY_OPENID_REDIRECT_URI: 'http://127.0.0.1:1/oauth_callback',
    MINIO_IDENTITY_OPENID_CLAIM_PREFIX: 'x/',
    MINIO_IDENTITY_OPENID_CLAIM_NAME: 'roles',
    MINIO_IDENTITY_OPENID_CONFIG_URL_INFO: discovery,
    MINIO_IDENTITY_OPENID_CLIENT_ID_INFO: 'info',
    MINIO_IDENTITY_OPENID_ROLE_POLICY_INFO: 'home',
    MINIO_IDENTITY_OPENID_CLAIM_USERINFO_INFO: 'on',
    MINIO_IDENTITY_LDAP_SERVER_ADDR: new URL(ldap.ldapsUrl).host,
    MINIO_IDENTITY_LDAP_TLS_SKIP_VERIFY: 'on',
    MINIO_IDENTITY_LDAP_LOOKUP_BIND_DN: ldapNames.lookupDn,
    MINIO_IDENTITY_LDAP_LOOKUP_BIND_PASSWORD: ldapNames.lookupPassword,
    MINIO_IDENTITY_LDAP_USER_DN_SEARCH_BASE_DN: `${ldapNames.groups};${ldapNames.people}`,
    MINIO_IDENTITY_LDAP_USER_DN_SEARCH_FILTER: '(uid=%s)',
    MINIO_IDENTITY_LDAP_GROUP_SEARCH_BASE_DN: ldapNames.groups,
    MINIO_IDENTITY_LDAP_GROUP_SEARCH_FILTER: '(member=%d)',
  };
  minio = stack.use(await MinioOnDisks.start({ disks: 1, env: { ...env, MINIO_API_ROOT_ACCESS: 'on' } }));
  const old = (line: string, ...more: string[]): Promise<string> => minio.mc(...line.split(' '), ...more);
  for (const [name, Effect, keys] of [
    ['home', 'Allow', ['${jwt:nickname}/*', '${ldap:username}/*']],
    ['no:writes', 'Deny', ['*']],
  ] as const) {
    const file = join(minio.directory, name);
    const Statement = keys.map((key) => ({
      Effect,
      Action: 's3:PutObject',
      Resource: `arn:aws:s3:::files/${key}`,
    }));
    await writeFile(file, JSON.stringify({ Version: '2012-10-17', Statement }));
    await old(`admin policy create old ${name}`, file);
  }
  await old(`admin config set old notify_webhook:stored endpoint=${hook}/stored`, 'auth_token="Basic abc"');
  await old(`admin config set old notify_webhook:gone endpoint=${hook}/gone`);
  await old(
    `admin config set old identity_openid:app config_url=${discovery} client_id=app client_secret=secret-of-app role_policy=readonly`,
  );
  await old('admin config set old api root_access=off cors_allow_origin=https://own.test');
  await minio.restart();
  await old(`idp ldap policy attach old readonly home --group cn=analysts,${ldapNames.groups}`);
  await old(`idp ldap policy attach old readwrite --user uid=bob,${ldapNames.people}`);
  await old(`idp ldap policy attach old no:writes --group cn=storage-admins,${ldapNames.groups}`);
  await old(
    'idp ldap policy attach old consoleAdmin --user',
    String.raw`cn=Doe\, Dan (*),${ldapNames.people}`,
  );
  await old('idp ldap accesskey create old bob --access-key key-of-bob --secret-key secret-of-the-key');
  for (const bucket of ['events', 'files']) {
    await minio.client.ok('PUT', { bucket });
    await minio.client.ok('PUT', { bucket, key: 'old' });
  }
  await old('event add old/events arn:minio:sqs::PRIMARY:webhook');
  await old('event add old/events arn:minio:sqs::stored:webhook --event delete --suffix *.jpg');
  await old('event add old/files arn:minio:sqs::gone:webhook --event delete');
  before = { logins: await logins(minio), messages: await messages(minio) };
  await minio.stop();
  posts.length = 0;

  mcPath = await installConda('mc', 'minio-client', { ignoresPath: true });
  s3d = stack.use(await ServerOnDisks.on(minio.paths, { ...env, MINIO_NOTIFY_WEBHOOK_ENABLE_gone: 'off' }));
  adminUrl = `http://127.0.0.1:${Number(new URL(s3d.url).port) + 1000}`;
  refusal = (await s3d.refusedStart()).text;
  provider.intercept = (_, response) => response.destroy();
  await s3d.start({ S3D_ACCEPT_LOST_SETTINGS: 'on' });
  provider.intercept = undefined;
}, 240_000);
afterAll(() => stack.disposeAsync());

test('stored settings that close something hold, or stop the first start', async () => {
  expect(refusal).toMatch(/root_access=off.*S3D_ACCEPT_LOST_SETTINGS/s);
  const allowed = async (origin: string): Promise<unknown> =>
    (await s3d.client.ok('GET', { bucket: 'files', headers: { origin } })).headers[
      'access-control-allow-origin'
    ];
  expect([await allowed('https://own.test'), await allowed('https://other.test')]).toEqual([
    'https://own.test',
    undefined,
  ]);
});

test('receivers get the same events and audit entries', async () => {
  expect(await messages(s3d)).toEqual(before.messages);
  await s3d.migrate('status', '-wait');
  expect(postsAt('/env')).toHaveLength(5);
});

test('health warns while a rule has no destination, and only notes an event that is never sent', async () => {
  expect(await health()).toContain('are not sent');
  await mc(`event rm new/files arn:minio:sqs:${testRegion}:gone:webhook --event delete`);
  await mc('event add new/files arn:minio:sqs::stored:webhook --prefix x');
  expect(await mc('event ls new/files')).toContain('s3:ObjectAccessed:*');
  await expect.poll(health, patient).not.toContain('are not sent');
  await mc('event add new/files arn:minio:sqs::stored:webhook --event scanner');
  await expect.poll(async () => (await s3d.admin('health')).text, patient).toContain('which s3d never sends');
  expect(await health()).not.toContain('are not sent');
});

test('logins get the same rights', async () => {
  expect(before.logins).toMatchObject({
    role: '200,403,403',
    ann: '200,403,200',
    dan: '200,200,200',
    userinfo: '403,403,200',
  });
  expect(await logins(s3d)).toEqual(before.logins);
  await mc(`admin policy create new own ${join(minio.directory, 'home')}`);
  const ofAnn = `new readwrite --user uid=ann,${ldapNames.people}`;
  // The first policy of a DN applies to a session that is running.
  expect(await rights(s3d, byLdap('ann'), () => mc(`idp ldap policy attach ${ofAnn}`))).toBe('200,200,200');
  await mc(`idp ldap policy detach ${ofAnn}`);
  await mc(`idp ldap policy detach new home readonly --group CN=Analysts,${ldapNames.groups}`);
  expect(await rights(s3d, byLdap('ann'))).toBe('refused');
  await mc(`idp ldap policy attach new own --user uid=ann,${ldapNames.people}`);
  expect(await rights(s3d, byLdap('ann'))).toBe('403,403,200');
});

test('a folder is closed to both while a user has the name of a person', async () => {
  await mc('admin user add new ann secret-of-the-user');
  await mc('admin policy attach new own readonly --user ann');
  await mc('cat user/files/old');
  await expect(mc(`cp ${join(minio.directory, 'home')} user/files/ann/x`)).rejects.toThrow(
    'Insufficient permissions',
  );
  expect(await rights(s3d, byLdap('ann'))).toBe('403,403,403');
  await mc('admin user remove new ann');
  expect(await rights(s3d, byLdap('ann'))).toBe('403,403,200');
});

test('health warns of the service account of a person, until its key is there again', async () => {
  expect(await health()).toContain('service accounts');
  await mc('admin user add new key-of-bob secret-of-the-key');
  await expect.poll(health, patient).not.toContain('service accounts');
});

test('only the metrics at the addresses of MinIO are public', async () => {
  const urls = [
    `${s3d.url}/minio/v2/metrics/cluster`,
    `${s3d.url}/minio/admin/v3/info`,
    `${adminUrl}/metrics`,
  ];
  expect(await Promise.all(urls.map(async (url) => (await fetch(url)).status))).toEqual([200, 403, 401]);
});

test("the stored settings outlast MinIO's config, and a browser signs in by MinIO's address", async () => {
  await rm(join(minio.paths[0]!, '.minio.sys/config'), { recursive: true });
  const extra = join(s3d.directory, 'extra.toml');
  await writeFile(extra, 'gateways = 2');
  await s3d.start({
    S3D_EXTRA_CONFIG: extra,
    MINIO_IDENTITY_OPENID_CLAIM_NAME: '',
    MINIO_IDENTITY_OPENID_ROLE_POLICY: 'readonly',
  });
  await s3d.client.ok('PUT', { bucket: 'files', key: 'x' });
  await expect.poll(() => postsAt('/stored').at(-1)?.body, patient).toContain('files/x');
  const post = (path: string, body: object): Promise<Response> =>
    fetch(adminUrl + path, {
      method: 'POST',
      headers: { origin: adminUrl, 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
  const { url, flow } = (await (
    await post('/console/login', { provider: 'openid', origin: adminUrl })
  ).json()) as Values;
  const { pathname, search } = await provider.signIn(url!, 'ann');
  const back = await fetch(adminUrl + pathname + search, { redirect: 'manual' });
  expect(back.headers.get('location')).toBe(`/console/callback${search}`);
  expect(await (await post('/console/session', { flow, query: search })).text()).toContain('"ann"');
});

test('mc admin trace shows requests without secrets, while its caller has the right', async () => {
  await mc('admin user add new tracer secret-of-the-tracer');
  await expect(mc('admin trace tracer')).rejects.toMatchObject({ code: 1 });
  await mc('admin policy attach new diagnostics --user tracer');
  const trace = spawn(mcPath, ['admin', 'trace', '-v', '--errors', '--path', 'files/*', 'tracer'], {
    env: mcEnv(),
  });
  onTestFinished(() => void trace.kill());
  let output = '';
  trace.stdout.on('data', (chunk) => (output += String(chunk)));
  const traced = async (): Promise<string> => {
    await s3d.client.send('GET', { bucket: 'events', key: 'missing' });
    for (const key of ['old', 'missing']) await s3d.client.send('GET', { bucket: 'files', key });
    return output;
  };
  await expect.poll(traced, patient).toMatch(/s3\.GetObject.*GET \/files\/missing.*404 Not Found/s);
  expect(output).not.toMatch(/files\/old|events\/|Signature=/);
  await mc('admin policy detach new diagnostics --user tracer');
  await expect.poll(() => trace.exitCode, patient).not.toBeNull();
});

test('the audit has no secret, and misses no request at an outage or a stop', async () => {
  const send = (): Promise<unknown> =>
    Promise.all(
      Array.from({ length: 100 }, () => s3d.client.send('GET', { bucket: 'files', key: 'counted' })),
    );
  isAuditDown = true;
  await send();
  await expect.poll(health, patient).toContain('audit webhook');
  isAuditDown = false;
  await expect.poll(health, patient).not.toContain('audit webhook');
  await send();
  await s3d.process.kill('SIGTERM');
  const bodies = postsAt('/audit').map(({ body }) => body);
  expect(bodies.filter((body) => body.includes('counted'))).toHaveLength(200);
  expect(bodies.join()).toContain('"name":"AddUser"');
  expect(bodies.join()).not.toMatch(/Signature=|password-of|secret-of|eyJhbG/);
});
