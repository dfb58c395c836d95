/** Every route answers the same faults, and the same wrong callers, in the same way. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { staticCredentials } from '../../auth/static_credentials.ts';
import { BackendError } from '../../backend/errors.ts';
import { freePortBlock } from '../../base/testing/free_ports.ts';
import { exportZip } from '../../iam/minio/testing/export_zip.ts';
import { memoryDirectory } from '../../iam/testing/memory_directory.ts';
import { createRegistry } from '../../server/metrics/registry.ts';
import { createHarness } from '../../s3/testing/harness.ts';
import { UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import { createAdminApp } from '../app.ts';
import { consoleGateway, password } from '../console/testing/console_gateway.ts';
import { administrators } from './authenticate.ts';
import { openApiDocument } from '../openapi/document.ts';
import type { AdminOptions } from '../options.ts';
import { backupRoutes } from '../backups/routes.ts';
import { quotaRoutes } from '../buckets/quota_routes.ts';
import { encryptionRoutes } from '../encryption/routes.ts';
import { historyRoutes } from '../history/routes.ts';
import { migrationRoutes } from '../migration/routes.ts';
import { rateLimitRoutes } from '../rate_limits/routes.ts';
import { remoteRoutes } from '../remotes/routes.ts';
import { eventRoutes } from '../events/routes.ts';
import { replicationRoutes } from '../replication/routes.ts';
import { siteRoutes } from '../sites/routes.ts';
import { serveAdmin, type AdminServer } from '../server.ts';
import { applyRoutes } from '../apply/routes.ts';
import { minioUserRoutes } from '../users/minio_routes.ts';
import { clockRoutes } from '../clock/routes.ts';
import { dialectRoutes } from '../dialect/routes.ts';

const region = 'us-east-1';
const grants = [{ bucket: '*', actions: ['s3:*'] }];
const admin = {
  accessKeyId: 'AK',
  secretAccessKey: 'secret',
  accountId: '1',
  displayName: 'main',
  admin: true,
  policy: grants,
};
const ignore = (): void => undefined;
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

/** Valid query and body by route, so that the request reaches the database. */
const requests: Readonly<Record<string, { readonly query?: string; readonly json?: object }>> = {
  'POST /buckets': { query: '?name=mine' },
  'PUT /buckets/{bucket}/quota': { json: { max_bytes: 1 } },
  'PUT /rate-limits/{kind}/{name}': { json: { requests_per_second: 1 } },
  'GET /buckets/{bucket}/inspect': { query: '?key=k' },
  'POST /buckets/{bucket}/uploads/clean': { json: { older_than_s: 60 } },
  'GET /dialect/preview': { query: '?dialect=minio' },
  'POST /clock/confirm': { json: { time_ms: 1 } },
  'PUT /dialect': { json: { dialect: 'minio' } },
  'PUT /undo/buckets/{bucket}/window': { json: { window_s: 60 } },
  'POST /undo/buckets/{bucket}/preview': { json: { ago_s: 60 } },
  'POST /undo/buckets/{bucket}/job': { json: { ago_s: 60 } },
  'POST /undo/buckets/{bucket}/erase': { json: { key: 'k' } },
  'PUT /code': { json: { data: 4, parity: 2 } },
  'POST /metadata/backup/record': { json: { cluster: 'mine', index: 0, last_write: '2026-01-01T00:00:00Z' } },
  'POST /recovery-key': { json: {} },
  'PUT /config': { json: { 'repair.rate': '20MiB/s' } },
  'PUT /connections/{kind}/{name}': { json: {} },
  'POST /refused-events/{destination}/resend': { json: {} },
  'POST /refused-events/{destination}/discard': { json: {} },
  'POST /remotes': {
    json: { name: 'far', endpoint: 'http://h', access_key_id: 'k', secret_access_key: 's' },
  },
  'PATCH /remotes/{name}': { json: {} },
  'POST /migrations': { json: { remote: 'far', buckets: ['mine'] } },
  'POST /migrations/free': { json: { bucket: 'mine' } },
  'POST /migrations/free-as-copied': { json: {} },
  'POST /migrations/{bucket}/finish': { json: {} },
  'POST /replication/{bucket}/compare': { json: {} },
  'POST /site/pair': {
    json: {
      name: 'a',
      own_name: 'b',
      endpoint: 'https://a',
      own_endpoint: 'https://b',
      access_key_id: 'k',
      secret_access_key: 's',
    },
  },
  'POST /site/failover': { json: {} },
  'POST /site/failback': { json: {} },
  'POST /site/unpair': { json: {} },
  'POST /tiers': { json: { name: 'COLD', remote: 'far', bucket: 'mine' } },
  'POST /disks/add': { json: { node: 1, path: '/mnt/e' } },
  'POST /disks/remove': { json: { node: 1, path: '/mnt/e' } },
  'POST /disks/replace': { json: { role: 'node', id: 1 } },
  'POST /account/buckets/{bucket}/lifecycle-preview': {
    json: {
      configuration:
        '<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>',
    },
  },
  'POST /nodes': { json: { id: 1, host: 'h', port: 1 } },
  'POST /nodes/{id}/replace': { json: { host: 'h', port: 1 } },
  'POST /nodes/{id}/weight': { json: { weight: 1 } },
  'POST /nodes/{id}/locate': { json: { zone: 'z' } },
  'POST /users': { json: { name: 'ann', account_id: '111111111111' } },
  'POST /users/import': { json: { version: 1, users: [] } },
  'POST /users/import/minio': { json: { zip: Buffer.from(exportZip({})).toString('base64') } },
  'POST /access/explain': { json: { caller: 'ann', action: 's3:GetObject', resource: 'mine/k' } },
  'POST /access/check': { json: {} },
  'POST /apply': { json: { declaration: { users: { ann: {} } } } },
  'POST /users/{name}/admin': { json: { admin: true } },
  'POST /users/{name}/policy': { json: { policy: grants } },
  'POST /users/{name}/service-keys': { json: { description: 'd' } },
  'POST /users/{name}/chosen-keys': {
    json: { chosen: { access_key_id: 'mine', secret_access_key: 'a secret of mine' } },
  },
  'POST /keys/{id}/terms': { json: { description: 'd' } },
  'GET /key-uses': { query: '?ids=mine' },
  'POST /v1/lock/{name}/renew': { json: { token: 1 } },
  'DELETE /v1/lock/{name}': { query: '?token=1' },
};

const largeBodiesMib: Readonly<Record<string, number>> = {
  'POST /users/import': 64,
  'POST /users/import/minio': 6,
  'POST /apply': 4,
  'POST /remotes': 1,
  'POST /site/pair': 1,
  'PATCH /remotes/{name}': 1,
  'POST /account/buckets/{bucket}/lifecycle-preview': 2,
};

const routes = Object.entries(openApiDocument().paths).flatMap(([path, operations]) =>
  Object.entries(operations).map(([method, operation]) => ({
    line: `${method.toUpperCase()} ${path}`,
    takesJson: operation.requestBody?.content['application/json'] !== undefined,
  })),
);

const gateway = consoleGateway();
let options: AdminOptions;
let server: AdminServer;
let failure: Error;
const unavailable = new BackendError('ServiceUnavailable', 'no leader');

/** Returns a stand-in for any part of the store. All its methods fail, and so do those of its own parts. */
function failing(error?: Error): never {
  const fail = (): Promise<never> => Promise.reject(error ?? failure);
  const get = (_: unknown, name: PropertyKey): unknown => (name === 'then' ? undefined : failing(error));
  return new Proxy(fail, { get, has: () => true }) as never;
}

beforeAll(async () => {
  const credentials = staticCredentials([admin, { ...admin, accessKeyId: 'USER', admin: false }]);
  const { directory, users } = memoryDirectory({ state: failing() });
  options = {
    console: gateway.console,
    diagnostics: failing(),
    view: Object.create(failing(), {
      invalidate: { value: ignore },
      dialect: { value: ignore },
      checkedBeforeSleepMs: { value: ignore },
    }) as never,
    control: failing(),
    usages: failing(),
    undo: failing(),
    backend: failing(),
    // S3 reaches the database only through the backend, which converts its errors.
    s3: createHarness({ backend: failing(unavailable) }).app,
    config: failing(),
    connections: failing(),
    featureRoutes: [
      quotaRoutes,
      (options) =>
        backupRoutes(
          { ...options, access: { configured: [admin], clock: Date.now } },
          {
            clusterId: 'mine',
            state: Object.create(failing(), { timeMs: { value: Date.now } }) as never,
            source: () => ({ [Symbol.asyncIterator]: () => ({ next: failing() }) }),
          },
        ),
      (admin) => rateLimitRoutes({ ...admin, limits: failing(), providerAccounts: () => [] }),
      historyRoutes,
      minioUserRoutes,
      (admin) => applyRoutes(admin, failing()),
      () => remoteRoutes(failing()),
      () => encryptionRoutes(failing()),
      () => eventRoutes(failing(), failing()),
      () => replicationRoutes(failing()),
      () => dialectRoutes(failing(), () => []),
      () => clockRoutes(failing()),
      () => siteRoutes(failing()),
      (admin) =>
        migrationRoutes(admin, {
          control: failing(),
          remotes: failing(),
          checkEncryption: ignore,
          viewDisks: async () => undefined,
          freeing: failing(),
        }),
    ],
    tiers: failing(),
    recoveryKey: failing(),
    jobs: failing(),
    history: Object.create(failing(), { nowMs: { value: Date.now } }) as never,
    users,
    directory,
    access: { configured: [], clock: Date.now },
    locks: failing(),
    maintenance: Object.create(failing(), { servedBuckets: { value: [] } }) as never,
    resetTagIndex: failing(),
    registry: createRegistry(),
    region,
    logger,
    authenticate: administrators({ credentials, region, clock: Date.now, hosts: [], logger }),
    hosts: [],
    mayReadMetrics: () => false,
  };
  server = await serveAdmin({
    ...options,
    host: '127.0.0.1',
    port: await freePortBlock(),
    identity: undefined,
  });
});
afterAll(() => server.close());

async function send(line: string, body?: string | Buffer): Promise<{ status: number; text: string }> {
  const [method = '', path = ''] = line.split(' ');
  const { query = '', json } = requests[line] ?? {};
  const target =
    path
      .replace('{id}', '1')
      .replace('{kind}', path.startsWith('/rate-limits') ? 'bucket' : 'oidc')
      .replace(/\{\w+\}/g, 'mine') + query;
  const response = await fetch(`http://127.0.0.1:${server.port}${target}`, {
    method,
    headers: { authorization: `Basic ${btoa('AK:secret')}`, connection: 'close' },
    body: body ?? (json === undefined ? null : JSON.stringify(json)),
  });
  return { status: response.status, text: await response.text() };
}

describe.each(routes.filter(({ takesJson }) => takesJson))('$line', ({ line }) => {
  test.each([
    ['malformed JSON', '{"a":', 'the request body is not valid JSON'],
    ['Windows-1252', Buffer.from('{"a":"ä"}', 'latin1'), 'line 1 is not UTF-8'],
    ['UTF-16 with a repeated field', Buffer.from('\uFEFF{"a":1,"a":2}', 'utf16le'), "the field 'a' twice"],
  ])('answers %s with 400', async (_, body, cause) => {
    expect(await send(line, body)).toEqual({ status: 400, text: expect.stringContaining(cause) as string });
  });

  test('names its limit for a body that is too long', async () => {
    const mib = largeBodiesMib[line];
    const [limit, bytes] = mib === undefined ? ['64 KiB', 64 * 1024] : [`${mib} MiB`, mib * 1024 ** 2];
    expect(await send(line, ' '.repeat(bytes + 1))).toEqual({
      status: 400,
      text: expect.stringContaining(`the limit is ${limit} (${bytes} bytes)`) as string,
    });
  });
});

/** The others tell about this process, also while the database is down. */
const withDatabase = routes.filter(
  ({ line }) =>
    !/ \/(?:health|findings|metrics|diagnostics|openapi|join|config\/keys|account\/(?:policies|prefix-policy|trust|rights)|jobs$)/.test(
      line,
    ),
);

test.each([unavailable, new UnavailableError('no leader'), new UnknownOutcomeError('no answer')])(
  'every route that needs the database answers $name with 503',
  async (error) => {
    failure = error;
    const answers: Record<string, number> = {};
    for (const { line } of withDatabase) answers[line] = (await send(line)).status;
    // Clients of locks must know that a change may have been made.
    const wanted = (line: string): number =>
      error instanceof UnknownOutcomeError && line.includes('/v1/lock') ? 504 : 503;
    expect(Object.entries(answers).filter(([line, status]) => status !== wanted(line))).toEqual([]);
  },
);

describe('each route that is mounted', () => {
  type Headers = Record<string, string>;
  const open =
    /^GET \/(?:health(?:\/(?:live|ready|write))?|console\/?|console\/(?:callback|login|x\.js))$|^POST \/console\/(?:login|session)$/;
  /** These routes check their body before the session. */
  const bodies: Readonly<Record<string, object>> = {
    'POST /console/password': { old_password: 'a', new_password: 'b' },
    'POST /console/share': { bucket: 'b', key: 'k', expires_s: 1, endpoint: 'http://127.0.0.1' },
  };

  /** Returns the lines whose status is none of the expected ones. */
  async function exceptions(headers: Headers, { of = /./, expected = 401 } = {}): Promise<string[]> {
    const lines = createAdminApp(options)
      .routes.filter(({ method }) => method !== 'ALL')
      .map(
        ({ method, path }) =>
          `${method} ${path.replace(/:name\{.*/, 'x.js').replace(/:\w+(?:\{.*\})?/g, '1')}`,
      )
      .filter((line) => of.test(line) && !open.test(line));
    expect(lines.length).toBeGreaterThan(10);
    const wrong = [];
    for (const line of new Set(lines)) {
      const [method = '', path = ''] = line.split(' ');
      const body = /^(?:GET|HEAD)$/.test(method) ? null : JSON.stringify(bodies[line] ?? {});
      const answer = await fetch(`http://127.0.0.1:${server.port}${path}`, { method, headers, body });
      await answer.arrayBuffer();
      if (answer.status !== expected) wrong.push(`${line} ${answer.status}`);
    }
    return wrong;
  }

  async function signIn(name: string, fields = { admin: true }): Promise<Headers> {
    await gateway.addUser(name, fields);
    return (await gateway.signIn({ user_name: name, password })).session;
  }

  test('needs credentials, and of a session both the cookie and the token', async () => {
    const { cookie = '', ...token } = await signIn('half');
    for (const headers of [{}, { cookie }, token]) expect(await exceptions(headers)).toEqual([]);
  });

  test('refuses a session that has ended, also where one is accepted without a quorum', async () => {
    const session = await signIn('gone');
    await gateway.call('DELETE /session', session);
    expect(await exceptions(session)).toEqual([]);
  });

  test('needs an administrator, except under /account/ and /console/', async () => {
    const key = { authorization: `Basic ${btoa('USER:secret')}` };
    for (const headers of [key, await signIn('plain', { admin: false })])
      expect(await exceptions(headers, { of: / \/(?!account\/|console\/)/ })).toEqual([]);
  });

  test('refuses a change by a page of another origin', async () => {
    const headers = { ...(await signIn('lured')), origin: 'https://other.example' };
    expect(await exceptions(headers, { of: /^(?!GET|HEAD)/, expected: 403 })).toEqual([]);
  });
});
