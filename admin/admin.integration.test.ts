import { createHash } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { request, type IncomingHttpHeaders } from 'node:http';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import aws4 from 'aws4';
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { staticCredentials } from '../auth/static_credentials.ts';
import type { Backend } from '../backend/backend.ts';
import { openFilesystemBackend } from '../backend/filesystem/filesystem_backend.ts';
import { freePortBlock } from '../base/testing/free_ports.ts';
import { createRegistry } from '../server/metrics/registry.ts';
import { s3Metrics } from '../server/metrics/requests.ts';
import { createHarness } from '../s3/testing/harness.ts';
import { createAdminApp } from './app.ts';
import { quotaRoutes } from './buckets/quota_routes.ts';
import { administrators } from './http/authenticate.ts';
import { bearerToken } from './http/bearer_token.ts';
import type { ClusterControl } from './cluster/cluster_control.ts';
import { ControlRefusedError } from '../control/refused_error.ts';
import { nothingToRepair, type FailedDiskView } from './cluster/cluster_view.ts';
import { LoginThrottle } from '../base/http/login_throttle.ts';
import type { AdminOptions } from './options.ts';
import { serveAdmin, type AdminServer } from './server.ts';

const region = 'eu-central-1';
const admin = {
  accessKeyId: 'AKADMIN',
  secretAccessKey: 'admin-secret',
  accountId: '1',
  displayName: 'main',
  admin: true,
  policy: [{ bucket: '*', actions: ['s3:*'] }],
};
const metricsToken = 'token-of-the-scraper';
const user = { ...admin, accessKeyId: 'AKUSER', secretAccessKey: 'user-secret', admin: false };
const logged: Record<string, unknown>[] = [];
const note = (fields: object): void => void logged.push({ ...fields });
const logger = { debug: note, info: note, warn: note, error: note };

const place = { host: '127.0.0.1', port: 9990, weight: 1, membership: 'active' } as const;

/** Returns a control that records every change and refuses changes to node 9. */
function controlThatNotes(changes: string[]): ClusterControl {
  const note = (what: string, id: number): Promise<void> => {
    if (id === 9) return Promise.reject(new ControlRefusedError('unknown_member', 'there is no node 9'));
    changes.push(`${what} ${id}`);
    return Promise.resolve();
  };
  return {
    add: ({ id, host, port, weight }) => note(`add ${host}:${port} ${weight ?? '-'}`, id),
    activate: (id) => note('activate', id),
    drain: (id) => note('drain', id),
    remove: (id) => note('remove', id),
    replace: ({ id, host, port }) => note(`replace ${host}:${port}`, id),
    weigh: (id, weight) => note(`weigh ${weight}`, id),
    locate: ({ id }) => note('locate', id),
    balance: () => note('balance', 0),
    changeSet: (id, change) => note(`${change} set`, id),
    replaceDisk: () => Promise.reject(new Error('no disk has failed')),
    addDisk: () => Promise.reject(new Error('no disk is offered')),
    removeDisk: () => Promise.reject(new Error('no disk may go')),
    diskChanges: async () => ({ offers: [], removals: [] }),
    acceptOlder: () => note('accept older', 0),
    acceptMissing: () => note('accept missing', 0),
    resumeAudit: () => note('resume', 0),
    approveAudit: () => note('approve', 0),
  };
}

describe('the admin listener', () => {
  let directory: string;
  let backend: Backend;
  let server: AdminServer;
  let port: number;
  /** Paths of all routes that answer GET, with their parameters. */
  let readable: readonly string[];
  const obstacles: string[] = [];
  const warnings: string[] = [];
  const failedDisks: FailedDiskView[] = [];
  const changes: string[] = [];
  const invalidate = vi.fn();
  let isDatabaseAway = false;
  let nowMs = 0;
  /** Number of lookups after which all keys are removed. */
  let lookupsLeft = Infinity;

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 's3d-admin-'));
    backend = await openFilesystemBackend({ basePath: directory, region, logger });
    const registry = createRegistry();
    s3Metrics(registry);
    port = await freePortBlock();
    const options: AdminOptions = {
      view: {
        clusterId: 'c1',
        databases: async () => [{ id: 1, role: 'leader', up: true }],
        nodes: async () => [
          { ...place, id: 0, state: 'up', usedBytes: 5, freeBytes: 7, shards: 9 },
          { ...place, id: 1, state: 'down' },
        ],
        repair: async () => {
          if (isDatabaseAway) throw new Error('no leader');
          return { ...nothingToRepair, objects: 2, bytes: 100, etaSeconds: 3, bySpare: [2] };
        },
        obstacles: async () => obstacles,
        writeObstacles: async () => [],
        disks: async () => [],
        failedDisks: async () => failedDisks,
        warnings: async () => warnings,
        invalidate,
      },
      control: controlThatNotes(changes),
      featureRoutes: [quotaRoutes],
      usages: async () => [{ bucket: 'first', bytes: 5, versions: 1, uploadBytes: 7, uploadParts: 2 }],
      backend,
      s3: createHarness({ backend, region, credentials: staticCredentials([admin]) }).app,
      registry,
      region,
      logger,
      authenticate: administrators({
        credentials: {
          find: async (id) => (lookupsLeft-- > 0 ? staticCredentials([admin, user]).find(id) : undefined),
        },
        region,
        clock: Date.now,
        hosts: ['admin.example.com'],
        logger,
      }),
      hosts: ['admin.example.com'],
      loginThrottle: new LoginThrottle(() => nowMs),
      mayReadMetrics: bearerToken(metricsToken),
    };
    readable = createAdminApp(options)
      .routes.filter(({ method }) => method === 'GET')
      .map(({ path }) => path);
    server = await serveAdmin({ ...options, host: '127.0.0.1', port, identity: undefined });
  });
  // Wrong secrets of earlier tests are forgotten by then.
  beforeEach(() => void (nowMs += 16 * 60_000));
  afterAll(async () => {
    await server.close();
    await backend.close();
    await rm(directory, { recursive: true });
  });

  async function send(
    method: string,
    path: string,
    options: { keys?: typeof admin | undefined; body?: string; headers?: Record<string, string> } = {},
  ): Promise<{ status: number; text: string; headers: IncomingHttpHeaders }> {
    const { keys, body } = options;
    const basic =
      keys === undefined
        ? {}
        : {
            authorization: `Basic ${Buffer.from(`${keys.accessKeyId}:${keys.secretAccessKey}`).toString('base64')}`,
          };
    const headers = {
      ...basic,
      ...(body === undefined ? {} : { 'content-length': String(body.length) }),
      ...options.headers,
    };
    return new Promise((resolve, reject) => {
      const outgoing = request(
        { host: '127.0.0.1', port, method, path, headers, agent: false },
        (response) => {
          let text = '';
          response.setEncoding('utf8').on('data', (chunk: string) => (text += chunk));
          response.on('end', () =>
            resolve({ status: response.statusCode ?? 0, text, headers: response.headers }),
          );
        },
      );
      outgoing.on('error', reject);
      outgoing.end(body);
    });
  }

  test('quotas of buckets are set, shown and taken away', async () => {
    const as = { keys: admin };
    await send('POST', '/buckets?name=first', as);
    const quota = async (): Promise<unknown> =>
      JSON.parse((await send('GET', '/buckets/first/quota', as)).text);
    const none = {
      bucket: 'first',
      max_bytes: null,
      max_objects: null,
      used_bytes: 5,
      used_objects: 1,
      count_uploads: false,
      upload_bytes: 7,
      upload_parts: 2,
    };
    expect(await quota()).toEqual(none);
    const put = (body: string) => send('PUT', '/buckets/first/quota', { ...as, body });
    expect(await put('{"max_bytes":100}')).toMatchObject({ status: 200 });
    expect(await quota()).toEqual({ ...none, max_bytes: 100 });
    await put('{"max_bytes":100,"count_uploads":true}');
    expect(await quota()).toEqual({ ...none, max_bytes: 100, count_uploads: true });
    expect(await put('{"max_objects":1,"count_uploads":true}')).toMatchObject({ status: 400 });
    for (const body of ['{}', '{"max_bytes":-1}', '{"max_objects":"all"}', '{"maxBytes":1}', ''])
      expect([body, (await put(body)).status]).toEqual([body, 400]);
    expect(await send('DELETE', '/buckets/first/quota', as)).toMatchObject({ status: 200 });
    expect(await quota()).toEqual(none);
    expect(await send('GET', '/buckets/nowhere/quota', as)).toMatchObject({ status: 404 });
    expect(await send('GET', '/buckets/first/quota')).toMatchObject({ status: 401 });
  });

  test('health is open; it turns to 503 with the reasons', async () => {
    expect(await send('GET', '/health')).toMatchObject({ status: 200 });
    obstacles.push('the disk is gone');
    expect(await send('GET', '/health/ready')).toMatchObject({
      status: 503,
      text: expect.stringContaining('the disk is gone') as string,
    });
    expect(await send('GET', '/health/live')).toMatchObject({ status: 200 });
    obstacles.pop();
  });

  test('health has what an operator is to decide, and stays 200', async () => {
    expect(JSON.parse((await send('GET', '/health')).text)).toEqual({ status: 'ok' });
    warnings.push('nothing is deleted');
    const answer = await send('GET', '/health');
    expect([answer.status, JSON.parse(answer.text)]).toEqual([
      200,
      { status: 'ok', warnings: ['nothing is deleted'] },
    ]);
    warnings.pop();
  });

  test('the path of a failed disk is shown to administrators only, and as text', async () => {
    const disk = {
      role: 'node',
      id: 1,
      host: 'h',
      path: '/mnt/<b>',
      state: 'missing',
      reason: 'gone',
    } as const;
    failedDisks.push(disk);
    for (const path of ['/health', '/nodes', '/cluster'])
      expect(JSON.parse((await send('GET', path, { keys: admin })).text)).toMatchObject({
        failed_disks: [disk],
      });
    expect((await send('GET', '/', { keys: admin })).text).toContain('/mnt/&lt;b&gt;, is missing');
    for (const path of ['/health', '/health/ready', '/health/write'])
      expect(await send('GET', path, { keys: user })).toMatchObject({ status: 200, text: '{"status":"ok"}' });
    failedDisks.pop();
  });

  test.each(['/metrics', '/cluster', '/nodes', '/buckets', '/objects/b/k', '/'])(
    '%s is for administrators only',
    async (path) => {
      expect((await send('GET', path)).status).toBe(401);
      expect((await send('GET', path, { keys: user })).status).toBe(401);
      expect((await send('GET', path, { keys: { ...admin, secretAccessKey: 'wrong' } })).status).toBe(401);
      expect((await send('GET', path, { keys: admin })).status).not.toBe(401);
    },
  );

  test('/cluster has the names that scripts rely on', async () => {
    const { text } = await send('GET', '/cluster', { keys: admin });
    expect(JSON.parse(text)).toEqual({
      cluster_id: 'c1',
      db: [{ id: 1, role: 'leader', up: true }],
      nodes: [
        { ...place, id: 0, state: 'up', used_bytes: 5, free_bytes: 7, shards: 9 },
        { ...place, id: 1, state: 'down', used_bytes: null, free_bytes: null, shards: null },
      ],
      repair: {
        objects: 2,
        bytes: 100,
        eta_s: 3,
        by_spare: [2],
        reasons: [],
        rebalance: {
          active: false,
          objects_left: 0,
          bytes_left: 0,
          eta_s: 0,
          objects_moved: 0,
          bytes_moved: 0,
          waiting: 0,
        },
        audit: { halted: false, finished: null, orphans: 0, deleted: 0, asking: [] },
      },
      failed_disks: [],
    });
  });

  test('changes of the nodes reach who makes them; refusals and wrong bodies change nothing', async () => {
    const post = async (path: string, body?: object): Promise<number> =>
      (
        await send('POST', path, {
          keys: admin,
          ...(body === undefined ? {} : { body: JSON.stringify(body) }),
        })
      ).status;
    expect(await post('/nodes', { id: 5, host: 'h', port: 9995 })).toBe(202);
    expect(await post('/nodes', { id: 5, host: 'h', port: 9995, weight: 2 })).toBe(202);
    expect(await post('/nodes/5/drain')).toBe(202);
    expect(await post('/nodes/5/activate')).toBe(202);
    expect(await post('/nodes/5/replace', { host: 'i', port: 9996 })).toBe(202);
    expect(await post('/nodes/5/weight', { weight: 3 })).toBe(202);
    expect((await send('DELETE', '/nodes/5', { keys: admin })).status).toBe(202);
    expect(await post('/audit/resume')).toBe(202);
    expect(await post('/audit/approve')).toBe(202);
    const made = [...changes];
    expect(made).toEqual([
      'add h:9995 - 5',
      'add h:9995 2 5',
      'drain 5',
      'activate 5',
      'replace i:9996 5',
      'weigh 3 5',
      'remove 5',
      'resume 0',
      'approve 0',
    ]);
    expect(await post('/nodes/9/drain')).toBe(409);
    expect(await post('/nodes/x/drain')).toBe(400);
    expect(await post('/nodes', { id: 5 })).toBe(400);
    expect(await post('/nodes/5/weight', { weight: 'big' })).toBe(400);
    expect((await send('DELETE', '/nodes/5', { keys: user })).status).toBe(401);
    expect(changes).toEqual(made);
  });

  test("only an administrator's change drops what the view has cached", async () => {
    invalidate.mockClear();
    await send('GET', '/nodes', { keys: admin });
    await send('POST', '/audit/resume');
    await send('POST', '/audit/resume', { keys: user });
    expect(invalidate).not.toHaveBeenCalled();
    await send('POST', '/audit/resume', { keys: admin });
    expect(invalidate).toHaveBeenCalledOnce();
  });

  test('/metrics is Prometheus text', async () => {
    expect((await send('GET', '/metrics', { keys: admin })).text).toContain('s3d_s3_requests_in_flight 0');
  });

  test('/metrics, and nothing else, can be read with its token', async () => {
    const bearing = (path: string, token: string): Promise<{ status: number }> =>
      send('GET', path, { headers: { authorization: `Bearer ${token}` } });
    expect((await bearing('/metrics', metricsToken)).status).toBe(200);
    expect((await bearing('/metrics', `${metricsToken}x`)).status).toBe(401);
    expect((await bearing('/metrics', '')).status).toBe(401);
    expect((await bearing('/cluster', metricsToken)).status).toBe(401);
  });

  test('while the database is away, the nodes and the other metrics are still shown', async () => {
    isDatabaseAway = true;
    try {
      for (const path of ['/cluster', '/nodes']) {
        const { status, text } = await send('GET', path, { keys: admin });
        expect(status).toBe(200);
        expect(JSON.parse(text)).toMatchObject({ nodes: [{ id: 0, state: 'up' }, { id: 1 }], repair: null });
      }
      expect((await send('GET', '/', { keys: admin })).text).toContain('unknown');
    } finally {
      isDatabaseAway = false;
    }
  });

  test('load balancers ask by HTTP/1.0 without a Host header', async () => {
    const answer = await new Promise<string>((resolve, reject) => {
      let text = '';
      const socket = connect(port, '127.0.0.1', () => socket.write('GET /health HTTP/1.0\r\n\r\n'));
      socket.on('data', (data) => (text += String(data)));
      socket.on('end', () => resolve(text));
      socket.on('error', reject);
    });
    expect(answer).toMatch(/^HTTP\/1.1 200 /);
  });

  test('the console shows the cluster, and buckets key by key', async () => {
    const bucket = 'console';
    await send('POST', `/buckets?name=${bucket}`, { keys: admin });
    const hostile = '<img src=x onerror=alert(1)>';
    await send('POST', `/objects/${bucket}/${encodeURIComponent(`a/${hostile}`)}`, {
      keys: admin,
      body: 'x',
    });
    await send('POST', `/objects/${bucket}/top`, { keys: admin, body: 'x'.repeat(2048) });
    const overview = (await send('GET', '/', { keys: admin })).text;
    expect(overview).toContain('2 objects (100 B) have fewer shards than promised');
    expect(overview).toContain(`<a href="/browse/${bucket}">${bucket}</a>`);
    expect(overview).toMatch(/<td class="down">down<\/td>/);
    const top = (await send('GET', `/browse/${bucket}`, { keys: admin })).text;
    expect(top).toContain('<a href="/browse/console?prefix=a%2F">a/</a>');
    expect(top).toContain('2.00 KiB');
    const folder = (await send('GET', `/browse/${bucket}?prefix=a%2F`, { keys: admin })).text;
    expect(folder).toContain('&lt;img src=x onerror=alert(1)&gt;');
    expect(folder).not.toContain(hostile);
    const link = /href="(\/objects\/[^"]+)"/.exec(folder)?.[1] ?? '';
    expect(await send('GET', link, { keys: admin })).toMatchObject({ status: 200, text: 'x' });
    const reversed = 'photo\u202egpj.exe';
    await send('POST', `/objects/${bucket}/${encodeURIComponent(reversed)}`, { keys: admin, body: 'x' });
    const shown = (await send('GET', `/browse/${bucket}`, { keys: admin })).text;
    expect(shown).toContain('>photo\\u202egpj.exe</a>');
    expect(shown).not.toContain('\u202e');
    expect((await send('GET', '/browse/nothing-here', { keys: admin })).status).toBe(404);
  });

  test('pages of other origins change nothing through a browser that knows the credentials', async () => {
    const from = async (site: string): Promise<number> =>
      (await send('POST', `/buckets?name=from-${site}`, { keys: admin, headers: { 'sec-fetch-site': site } }))
        .status;
    expect([await from('cross-site'), await from('same-site'), await from('same-origin')]).toEqual([
      403, 403, 201,
    ]);
  });

  test('pages of other origins change nothing through a browser without Sec-Fetch-Site', async () => {
    const from = async (origin: string, host?: string): Promise<number> => {
      const headers = { origin, ...(host === undefined ? {} : { host }) };
      return (await send('POST', '/audit/approve', { keys: admin, headers })).status;
    };
    expect(await from('https://evil.example')).toBe(403);
    expect(await from(`http://127.0.0.1:${port - 1000}`)).toBe(403);
    expect(await from('null')).toBe(403);
    expect(await from(`http://127.0.0.1:${port}`)).toBe(202);
    expect(await from('https://admin.example.com')).toBe(202);
    expect(await from('https://other.example', 'other.example:443')).toBe(202);
  });

  /** Sends a request that is signed for the service, in a header or as a presigned URL. */
  async function signed(
    path: string,
    options: { service: string; host?: string; signQuery?: boolean },
  ): Promise<{ status: number; text: string }> {
    const { service, host = `127.0.0.1:${port}`, signQuery = false } = options;
    const target = signQuery ? `${path}?X-Amz-Expires=900` : path;
    const request = aws4.sign({ host, path: target, service, region, signQuery }, admin);
    return send('GET', request.path ?? '', { headers: request.headers as Record<string, string> });
  }

  test('a URL that is presigned for an object does nothing here', async () => {
    await send('POST', '/buckets?name=objects', { keys: admin });
    const path = '/objects/objects/list.txt';
    await send('POST', path, { keys: admin, body: 'x' });
    for (const service of ['s3', 's3d-admin']) {
      expect((await signed(path, { service })).text).toBe('x');
      expect(await signed(path, { service, signQuery: true })).toMatchObject({
        status: 401,
        text: expect.stringContaining('presigned') as string,
      });
    }
    expect((await signed('/cluster', { service: 's3db' })).status).toBe(401);
  });

  test('a signature for another host or port is refused', async () => {
    for (const service of ['s3', 's3d-admin']) {
      const status = async (host: string): Promise<number> =>
        (await signed('/cluster', { service, host })).status;
      expect(await status(`127.0.0.1:${port - 1000}`)).toBe(401);
      expect(await status('s3.example.com')).toBe(401);
      expect(await status(`another-name.example:${port}`)).toBe(200);
      expect(await status('admin.example.com')).toBe(200);
    }
  });

  test('who guesses secrets has to wait, and a right one does not help before', async () => {
    const guess = (secret: string): ReturnType<typeof send> =>
      send('GET', '/cluster', { keys: { ...admin, accessKeyId: 'AKGUESSED', secretAccessKey: secret } });
    const asked = await Promise.all(Array.from({ length: 12 }, (_, i) => guess(`wrong-${i}`)));
    expect(asked.filter(({ status }) => status === 401)).toHaveLength(5);
    const refused = asked.filter(({ status }) => status === 429);
    expect(refused).toHaveLength(7);
    expect(refused[0]?.headers['retry-after']).toBe('1');
    const other = { ...user, accessKeyId: 'AKOTHER' };
    expect((await send('GET', '/cluster', { keys: other })).status).toBe(429);
    // This address is known to have the administrator's key.
    expect((await send('GET', '/cluster', { keys: admin })).status).toBe(200);
    nowMs += 1000;
    expect((await send('GET', '/cluster', { keys: other })).status).toBe(401);
  });

  test('guessing the metrics token is slowed down too', async () => {
    const scrape = async (token: string) =>
      (await send('GET', '/metrics', { headers: { authorization: `Bearer ${token}` } })).status;
    for (let i = 0; i < 6; i++) await scrape(`guess-${i}`);
    expect(await scrape(metricsToken)).toBe(429);
    nowMs += 3_600_000;
    expect(await scrape(metricsToken)).toBe(200);
  });

  test('a key that is removed while a body arrives changes nothing', async () => {
    changes.length = 0;
    lookupsLeft = 1;
    const { status } = await send('POST', '/nodes', { keys: admin, body: '{"id":5,"host":"h","port":9995}' });
    lookupsLeft = Infinity;
    expect([status, changes]).toEqual([400, []]);
  });

  test('the audit log has who changed what from where, and failed logins', async () => {
    logged.length = 0;
    await send('POST', '/nodes', { keys: admin, body: '{"id":5,"host":"h","port":9995}' });
    await send('POST', '/nodes/9/drain', { keys: admin });
    await send('GET', '/cluster', { keys: admin });
    await send('GET', '/cluster');
    await send('GET', '/cluster', { keys: { ...admin, secretAccessKey: 'wrong' } });
    await send('DELETE', '/nodes/5', { keys: user });
    const client = '127.0.0.1';
    expect(logged).toEqual([
      {
        ...{ audit: 'action', client, accessKeyId: 'AKADMIN', method: 'POST', path: '/nodes', status: 202 },
        subject: { node: 5, host: 'h', port: 9995 },
      },
      {
        ...{ audit: 'action', client, accessKeyId: 'AKADMIN', method: 'POST', path: '/nodes/9/drain' },
        status: 409,
      },
      {
        ...{ audit: 'login', client, accessKeyId: 'AKADMIN', method: 'GET', path: '/cluster' },
        reason: 'Access Denied',
      },
      {
        ...{ audit: 'login', client, accessKeyId: 'AKUSER', method: 'DELETE', path: '/nodes/5' },
        reason: 'the access key is not an administrator key',
      },
    ]);
    expect(JSON.stringify(logged)).not.toContain('secret');
  });

  test('an object can not act in the browser of who looks at it', async () => {
    await send('POST', '/buckets?name=sandboxed', { keys: admin });
    await send('POST', '/objects/sandboxed/page.html', {
      keys: admin,
      body: '<script>1</script>',
      headers: { 'content-type': 'text/html' },
    });
    const { headers } = await send('GET', '/objects/sandboxed/page.html', { keys: admin });
    expect(headers).toMatchObject({
      'content-disposition': 'attachment',
      'content-security-policy': 'sandbox',
      'x-content-type-options': 'nosniff',
    });
  });

  test('buckets and objects by plain REST', async () => {
    expect((await send('POST', '/buckets?name=rest', { keys: admin })).status).toBe(201);
    expect((await send('POST', '/objects/rest/a/b.txt', { keys: admin, body: 'hello' })).status).toBe(201);
    expect(await send('GET', '/objects/rest/a/b.txt', { keys: admin })).toMatchObject({
      status: 200,
      text: 'hello',
    });
    expect((await send('GET', '/buckets', { keys: admin })).text).toContain('"rest"');
    const framed = { 'content-encoding': 'aws-chunked' };
    const unclear = await send('POST', '/objects/rest/c', { keys: admin, body: 'hello', headers: framed });
    expect([unclear.status, unclear.text]).toEqual([400, expect.stringContaining('InvalidArgument')]);
    expect((await send('DELETE', '/objects/rest/a/b.txt', { keys: admin })).status).toBe(204);
    expect((await send('GET', '/objects/rest/a/b.txt', { keys: admin })).status).toBe(404);
  });

  test('HEAD answers every route as GET does, without a body and without opening an object', async () => {
    const as = { keys: admin };
    await send('POST', '/buckets?name=heads', as);
    await send('POST', '/objects/heads/k', { ...as, body: 'x'.repeat(100_000) });
    const getObject = vi.spyOn(backend, 'getObject');
    expect(readable).toContain('/objects/:bucket/:key{.+}');
    for (const route of new Set(readable)) {
      const path = route
        .replace(':bucket', 'heads')
        .replace(/:key\{[^}]*\}/, 'k')
        .replace(/:\w+(\{[^}]*\})?/g, '0');
      const head = await send('HEAD', path, as);
      expect([path, head.text, getObject.mock.calls.length]).toEqual([path, '', 0]);
      const get = await send('GET', path, as);
      expect([path, head.status, head.headers['content-type']]).toEqual([
        path,
        get.status,
        get.headers['content-type'],
      ]);
      getObject.mockClear();
    }
    getObject.mockRestore();
    const { headers } = await send('HEAD', '/objects/heads/k', as);
    expect(headers).toMatchObject({ 'content-length': '100000', 'content-disposition': 'attachment' });
  });

  test('a body that is not what was signed is refused and not stored', async () => {
    await send('POST', '/buckets?name=signed', { keys: admin });
    const put = async (body: string, signedBody: string): Promise<number> => {
      const headers = { 'x-amz-content-sha256': createHash('sha256').update(signedBody).digest('hex') };
      const path = '/objects/signed/k';
      const signed = aws4.sign(
        { host: `127.0.0.1:${port}`, path, method: 'POST', service: 's3', region, headers },
        admin,
      );
      const sent = { ...(signed.headers as Record<string, string>), 'content-length': String(body.length) };
      return (await send('POST', path, { body, headers: sent })).status;
    };
    expect(await put('forged', 'honest')).toBe(400);
    expect((await send('GET', '/objects/signed/k', { keys: admin })).status).toBe(404);
    expect(await put('honest', 'honest')).toBe(201);
  });
});
