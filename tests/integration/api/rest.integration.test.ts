/** The admin listener of a real cluster. `CheckedClient` holds every answer against the OpenAPI document. */
import { mkdir, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DeleteBucketReplicationCommand } from '@aws-sdk/client-s3';
import aws4 from 'aws4';
import { afterAll, beforeAll, describe, expect, it, vi, onTestFinished } from 'vitest';
import { openApiDocument } from '../../../admin/openapi/document.ts';
import { loadClusterSecret } from '../../../server/certificates/cluster_secret.ts';
import { joinCredential, joinService } from '../../../server/certificates/join_credential.ts';
import { exportZip } from '../../../iam/minio/testing/export_zip.ts';
import { clockProof, leaveProof } from '../../../server/process/host_proof.ts';
import { awsSdk } from '../../harness/aws_sdk.ts';
import { otherKeys, testKeys, testRegion } from '../../harness/test_config.ts';
import { PlainClient } from '../../harness/migration/plain_client.ts';
import { CheckedClient, violations } from './checked_client.ts';
import { startAdminStore, type AdminStore } from './store.ts';

const digits = '/objects/mine/digits';
const etag = '"781e5e245d69b566979b86e28d23f2c7"';
const longAgo = 'Sat, 01 Jan 2000 00:00:00 GMT';
let store: AdminStore;
let api: CheckedClient;

const ok: CheckedClient['send'] = async (line, sent) => {
  const answer = await api.send(line, sent);
  expect(answer.status, `${line}: ${answer.text}`).toBeLessThan(300);
  return answer;
};

beforeAll(async () => {
  store = await startAdminStore(
    'distributed',
    '[objects]\ndetect_content_type = true\n[sets]\nsize = 3\n[disks]\noffered = ["spare"]',
  );
  api = new CheckedClient(store);
  await vi.waitFor(() => ok('GET /health/write'), 60_000);
  await ok('POST /buckets?name=mine');
  await ok('POST /buckets?name=theirs&owner=222222222222');
  await ok(`POST ${digits}`, { body: '0123456789' });
});
afterAll(async () => {
  await api.close();
  await store.stop();
});

describe('objects', () => {
  it.each<[Record<string, string>, number, string?, string?]>([
    [{ range: 'bytes=2-4' }, 206, 'bytes 2-4/10', '234'],
    [{ range: 'bytes=8-99' }, 206, 'bytes 8-9/10', '89'],
    [{ range: 'bytes=-1' }, 206, 'bytes 9-9/10', '9'],
    [{ range: 'bytes=10-' }, 416, 'bytes */10'],
    [{ range: 'bytes=0-1,4-5' }, 200],
    [{ range: 'bytes=7-', 'if-range': etag }, 206, 'bytes 7-9/10', '789'],
    [{ range: 'bytes=7-', 'if-range': '"other"' }, 200],
    [{ 'if-match': etag }, 200],
    [{ 'if-match': '"other"' }, 412],
    [{ 'if-none-match': etag }, 304],
    [{ 'if-modified-since': longAgo }, 200],
    [{ 'if-unmodified-since': longAgo }, 412],
  ])('a read with %j gets %i', async (headers, status, range, text = '0123456789') => {
    for (const method of ['GET', 'HEAD']) {
      const answer = await api.send(`${method} ${digits}`, { headers });
      expect([answer.status, answer.headers['content-range']]).toEqual([status, range]);
      if (method === 'GET' && status < 300) expect(answer.text).toBe(text);
    }
  });

  it.each<[string, Record<string, string>, number]>([
    [`POST ${digits}`, { 'if-none-match': '*' }, 412],
    [`POST ${digits}`, { 'if-match': '"other"' }, 412],
    [`POST ${digits}`, { 'content-md5': `${'A'.repeat(22)}==` }, 400],
    [`DELETE ${digits}`, { 'if-match': '"other"' }, 412],
    [`DELETE ${digits}`, { 'if-unmodified-since': longAgo }, 501],
    [`DELETE ${digits}?versionId=1`, {}, 501],
    [`DELETE ${digits}?tagging`, {}, 501],
    [`DELETE ${digits}?upload_id=1`, {}, 501],
    [`POST ${digits}?acl`, {}, 501],
  ])('%s with %j gets %i and changes nothing', async (line, headers, status) => {
    const sent = line.startsWith('POST') ? { headers, body: 'new' } : { headers };
    expect((await api.send(line, sent)).status).toBe(status);
    expect((await ok(`GET ${digits}`)).text).toBe('0123456789');
  });

  it('are not modified since their own date', async () => {
    const headers = { 'if-modified-since': String((await ok(`HEAD ${digits}`)).headers['last-modified']) };
    expect(await api.send(`GET ${digits}`, { headers })).toMatchObject({ status: 304, headers: { etag } });
  });

  it.each([
    ['image.txt', 'GIF89a......', {}, 'image/gif'],
    ['style.css', 'p {}', {}, 'text/css'],
    ['unknown', 'p {}', {}, 'application/octet-stream'],
    ['said.css', 'GIF89a......', { 'content-type': 'text/plain' }, 'text/plain'],
  ])('%s gets its content type', async (key, body, headers, type) => {
    await ok(`POST /objects/mine/${key}`, { body, headers });
    expect(await ok(`GET /objects/mine/${key}`)).toMatchObject({
      text: body,
      headers: { 'content-type': type },
    });
  });

  it('are listed by prefix, delimiter, page and tag', async () => {
    for (const target of ['a?tag=k=v&tag=x%5C=y=z=', 'b/1?tag=k=v', 'c?tag=k=other', 'd?tag=k=v']) {
      await ok(`POST /objects/mine/list/${target}`, { body: 'x' });
    }
    const list = async (query: string) =>
      (await ok(`GET /objects/mine?prefix=list/&delimiter=/&${query}`)).json;
    const [a, c, d] = ['a', 'c', 'd'].map((name) => ({ key: `list/${name}`, size: 1 }));
    expect(await list('max_keys=2')).toMatchObject({
      objects: [a],
      prefixes: ['list/b/'],
      next_marker: 'list/b/',
    });
    expect(await list('marker=list/b/')).toMatchObject({ objects: [c, d], prefixes: [], next_marker: null });
    expect(await list('tag=k=v')).toMatchObject({ objects: [a, d], prefixes: ['list/b/'] });
    expect(await list('tag=x%5C=y=z=')).toMatchObject({ objects: [a], prefixes: [] });
    await ok('DELETE /objects/mine/list/a');
    await ok('POST /buckets/mine/tag-index/reset');
    expect(await list('tag=k=v')).toMatchObject({ objects: [d] });
  });

  it('are indexed again after a reset on the filesystem backend too', async () => {
    const local = await startAdminStore('filesystem');
    onTestFinished(() => local.stop());
    const client = new CheckedClient(local);
    onTestFinished(() => client.close());
    await client.send('POST /buckets?name=mine');
    expect((await client.send('POST /buckets/mine/tag-index/reset')).status).toBe(200);
    expect((await client.send('POST /buckets/missing/tag-index/reset')).status).toBe(404);
  });

  it('of other accounts stay closed to an administrator', async () => {
    for (const line of [
      'GET /objects/theirs',
      'GET /objects/theirs?tag=k=v',
      'GET /objects/theirs/k',
      'POST /objects/theirs/k',
      'DELETE /objects/theirs/k',
    ]) {
      expect((await api.send(line)).status, line).toBe(403);
    }
    expect((await api.send('GET /objects/theirs/a%0Ab', { keys: otherKeys })).status).toBe(401);
  });
});

it('shows any key the buckets that it can reach', async () => {
  const sent = { keys: otherKeys };
  expect((await ok('GET /account/buckets', sent)).json).toMatchObject({ buckets: [{ name: 'theirs' }] });
  expect((await ok('GET /account/buckets/theirs', sent)).json).toMatchObject({ usage: { versions: 0 } });
  expect((await api.send('GET /account/buckets/mine', sent)).status).toBe(403);
});

it("tells any key what its bucket's settings would do", async () => {
  const rule = '<Rule><Status>Enabled</Status><Filter/><Expiration><Days>1</Days></Expiration></Rule>';
  const json = { configuration: `<LifecycleConfiguration>${rule}</LifecycleConfiguration>` };
  const preview = await ok('POST /account/buckets/theirs/lifecycle-preview', { keys: otherKeys, json });
  expect(preview.json).toMatchObject({ deleted: { count: 0 }, next_marker: null });
  expect((await ok('GET /account/buckets/mine/event-targets')).json).toEqual({ targets: [] });
  expect((await ok('GET /account/buckets/mine/website-host')).json).toEqual({ host: null });
});

it('lists the buckets of all accounts', async () => {
  await ok('POST /buckets?name=theirs-too&owner=other@example.com');
  const theirs = { name: 'theirs', owner: '222222222222', owner_name: 'other' };
  const too = { ...theirs, name: 'theirs-too' };
  expect((await ok('GET /buckets?max_buckets=2')).json).toMatchObject({
    buckets: [{ name: 'mine' }, theirs],
    next_marker: 'theirs',
  });
  expect((await ok('GET /buckets?marker=theirs')).json).toMatchObject({ buckets: [too], next_marker: null });
  expect((await ok('GET /buckets?owner=222222222222')).json).toMatchObject({ buckets: [theirs, too] });
});

it.each([
  ['GET /objects/mine?max_keys=0', 'max_keys: expected a whole number from 1 to 1000'],
  ['GET /objects/mine?max_keys=1e2', 'max_keys: expected a whole number'],
  ['GET /objects/mine?tags=k=v', 'tags: unknown parameter'],
  ['GET /objects/mine?tag=k', 'tag: expected KEY=VALUE'],
  ['GET /objects/mine?tag=', 'tag: expected KEY=VALUE'],
  ['GET /objects/mine?tag=a=1&tag=b=2', 'tag: expected only one value'],
  ['GET /objects/mine?prefix=%ff', 'URI'],
  ['GET /buckets?max_buckets=10001', 'max_buckets: expected a whole number from 1 to 10000'],
  ['GET /buckets?owner=', 'owner: expected the ID'],
  ['POST /buckets?name=refused&owner=nobody', "owner: no account has the ID or email address 'nobody'"],
  ['POST /buckets?name=refused&owner=', 'owner: no account'],
  ['POST /objects/mine/refused?tag=k=%3C', 'TagValue'],
])('refuses %s and changes nothing', async (line, message) => {
  const { status, json } = await api.send(line);
  expect([status, json['message']]).toEqual([400, expect.stringContaining(message)]);
  expect((await ok('GET /buckets?prefix=refused')).json['buckets']).toEqual([]);
  expect((await api.send('GET /objects/mine/refused')).status).toBe(404);
});

describe('the OpenAPI document', () => {
  it('is served', async () => {
    expect((await ok('GET /openapi.json')).json).toEqual(openApiDocument());
  });

  it.each([{ etag: 'e' }, { etag: 'e', size: '1' }, { etag: 'e', size: 1, more: 1 }])(
    'does not fit %j',
    (value) => {
      expect(violations(value, { $ref: '#/components/schemas/StoredObject' })).toHaveLength(1);
    },
  );

  it('describes health, metrics, config and quotas', async () => {
    for (const path of ['/health', '/health/live', '/health/ready', '/metrics', '/config'])
      await ok(`GET ${path}`);
    await ok('PUT /config', { json: { 'repair.rate': '20MiB/s' } });
    await ok('PUT /connections/notifications/hook', { json: { type: 'webhook', url: 'http://127.0.0.1:1' } });
    await ok('GET /connections');
    for (const path of ['', '/hook']) await ok(`GET /refused-events${path}`);
    for (const verb of ['resend', 'discard']) await ok(`POST /refused-events/hook/${verb}`, { json: {} });
    await ok('DELETE /connections/notifications/hook');
    await ok('PUT /buckets/theirs/quota', { json: { max_bytes: 5, max_objects: 1 } });
    for (const method of ['GET', 'DELETE', 'GET']) await ok(`${method} /buckets/theirs/quota`);
  });

  it('describes remotes', async () => {
    const endpoint = `https://127.0.0.1:${store.config.port}`;
    const key = { access_key_id: otherKeys.accessKeyId, secret_access_key: otherKeys.secretAccessKey };
    await ok('POST /remotes', { json: { name: 'self', endpoint, ca: store.ca, ...key } });
    await ok('PATCH /remotes/self', { json: { bandwidth: 1_000_000 } });
    expect(JSON.parse((await ok('POST /remotes/self/test')).text)).toMatchObject({
      ok: true,
      buckets: expect.arrayContaining(['theirs']) as string[],
    });
    expect((await ok('GET /remotes')).text).not.toContain(otherKeys.secretAccessKey);
    await ok('POST /tiers', { json: { name: 'FAR', remote: 'self', bucket: 'theirs' } });
    for (const path of ['/tiers', '/account/storage-classes'])
      expect((await ok(`GET ${path}`)).text).toContain('"FAR"');
    for (const order of ['recall', 'resume', 'take-over', 'check']) await ok(`POST /tiers/FAR/${order}`);
    const { text } = await ok('GET /metrics');
    expect(text).toContain('s3d_tier_owned{tier="FAR"} 1');
    expect(text).toContain('s3d_tier_unreadable_versions{tier="FAR"} 0');
    for (const method of ['PUT', 'DELETE']) await ok(`${method} /tiers/FAR/aliases/GLACIER`);
    await ok('DELETE /tiers/FAR');
    await ok('DELETE /remotes/self');
  });

  it('describes rate limits', async () => {
    const json = { requests_per_second: 1000, bytes_per_second: 1e9 };
    expect((await ok('PUT /rate-limits/bucket/theirs', { json })).json).toMatchObject(json);
    expect((await ok('GET /rate-limits')).json).toMatchObject({
      limits: [{ kind: 'bucket', name: 'theirs', account_id: '222222222222', exists: true }],
    });
    expect((await api.send('PUT /rate-limits/bucket/theirs', { json: {} })).status).toBe(400);
    await ok('DELETE /rate-limits/bucket/theirs');
  });

  it('describes replication', async () => {
    const endpoint = `https://127.0.0.1:${store.config.port}`;
    const key = { access_key_id: testKeys.accessKeyId, secret_access_key: testKeys.secretAccessKey };
    await ok('POST /remotes', { json: { name: 'mirror', endpoint, ca: store.ca, ...key } });
    const Rules = [{ Status: 'Enabled', Destination: { Bucket: 'arn:aws:s3:::replicas' } }];
    const replication = { Role: 'arn:s3d:remote:::mirror', Rules };
    const buckets = {
      replicas: { versioning: 'Enabled' },
      originals: { versioning: 'Enabled', replication },
    };
    await ok('POST /apply', { json: { declaration: { buckets } } });
    expect((await ok('GET /replication')).json).toMatchObject({
      routes: [{ bucket: 'originals', backlog: 0 }],
    });
    await ok('POST /replication/originals/retry');
    const compared = await ok('POST /replication/originals/compare', { json: { mend: true } });
    expect(compared.json).toMatchObject({ compared: 0, differences: [] });
  });

  it('describes migrations', async () => {
    const old = await startAdminStore('filesystem');
    onTestFinished(() => old.stop());
    const endpoint = `https://127.0.0.1:${old.config.port}`;
    await using source = new PlainClient({ url: endpoint, ca: old.ca, keys: otherKeys });
    for (const bucket of ['moved', 'given-up']) await source.ok('PUT', { bucket });
    const key = { access_key_id: otherKeys.accessKeyId, secret_access_key: otherKeys.secretAccessKey };
    await ok('POST /remotes', { json: { name: 'old', endpoint, ca: old.ca, ...key } });
    await ok('POST /migrations', { json: { remote: 'old' } });
    await ok('DELETE /migrations/given-up');
    for (const order of ['pause', 'resume']) await ok(`POST /migrations/moved/${order}`);
    const reaches = async (state: string): Promise<void> => {
      await expect
        .poll(async () => (await ok('GET /migrations')).json, { timeout: 60_000 })
        .toMatchObject({ migrations: [{ state }] });
    };
    await reaches('copied');
    await ok('POST /migrations/moved/verify');
    await reaches('verified');
    for (const part of ['report', 'compare', 'lifecycle-preview']) await ok(`GET /migrations/moved/${part}`);
    await ok('POST /migrations/moved/finish', { json: {} });
    await ok('DELETE /remotes/old');
  });

  it("describes the freeing of MinIO's disks", async () => {
    const disk = join(store.config.directory, 'minio');
    const id = '11111111-1111-4111-8111-111111111111';
    const xl = { version: '3', this: id, sets: [[id]], distributionAlgo: 'SIPMOD+PARITY' };
    await mkdir(join(disk, '.minio.sys'), { recursive: true });
    await writeFile(
      join(disk, '.minio.sys/format.json'),
      JSON.stringify({ version: '1', format: 'xl-single', id, xl }),
    );
    const local = await startAdminStore('filesystem', `[minio]\ndisks = ["${disk}"]`);
    onTestFinished(() => local.stop());
    const client = new CheckedClient(local);
    onTestFinished(() => client.close());
    expect((await client.send('GET /migrations')).json).toHaveProperty('minio_disks.buckets', []);
    expect((await client.send('POST /migrations/free-as-copied', { json: {} })).status).toBe(200);
    expect((await client.send('POST /migrations/free', { json: { bucket: null } })).status).toBe(200);
    for (const id of ['freeMinioDisks', 'freeMinioDisksAsCopied']) api.untried.delete(id);
  });

  it('describes users and keys', async () => {
    const policy = [{ bucket: '*', actions: ['s3:GetObject'] }];
    await ok('POST /users', {
      json: { name: 'eve', account_id: '3', email: 'eve@example.com', admin: false, policy },
    });
    await ok('POST /users/eve/policy', { json: { policy } });
    for (const action of ['disable', 'enable']) await ok(`POST /users/eve/${action}`);
    await ok('POST /account/policies/check', { json: { kind: 'identity', document: '{}' } });
    await ok('POST /users/eve/admin', { json: { admin: false } });
    await ok('POST /access/check', { json: { mend: true } });
    await ok('POST /access/explain', { json: { caller: 'eve', action: 's3:GetObject', resource: 'b/k' } });
    const key = String((await ok('POST /users/eve/keys')).json['access_key_id']);
    await ok(`POST /keys/${key}/terms`, { json: { description: 'a job', expires: null } });
    const chosen = { access_key_id: 'chosen', secret_access_key: 'a secret of her own' };
    await ok('POST /users/eve/chosen-keys', { json: { chosen } });
    for (const path of [`/key-uses?ids=${key},chosen`, '/first-steps', '/account/rights'])
      await ok(`GET ${path}`);
    for (const query of ['trust?host=localhost', 'prefix-policy?bucket=b&prefix=p&access=upload'])
      await ok(`GET /account/${query}`);
    for (const action of ['disable', 'enable', 'rotate']) await ok(`POST /keys/${key}/${action}`);
    for (const line of ['GET /users', `DELETE /keys/${key}`, 'DELETE /users/eve']) await ok(line);
  });

  it('describes service-account keys, and the export and import of users', async () => {
    const policy = [{ bucket: '*', actions: ['s3:GetObject'] }];
    const users = [
      {
        name: 'job',
        account_id: '3',
        policy,
        keys: [{ access_key_id: 'job', secret_access_key: 'its own secret' }],
      },
    ];
    await ok('POST /users/import', { json: { version: 1, users } });
    await ok('POST /users/job/service-keys', {
      json: { expires: '9000-01-01T00:00:00Z', description: 'a job', policy },
    });
    await ok('POST /apply', {
      json: { declaration: { buckets: { declared: { versioning: 'Enabled' } }, users: {} }, dry_run: true },
    });
    const zip = exportZip({
      users: { moved: { secretKey: 'secret-from-minio', status: 'enabled' } },
      policies: { none: {} },
    });
    await ok('POST /users/import/minio', { json: { zip: zip.toString('base64') } });
    await ok('POST /users/export', { json: { secrets: true } });
    for (const path of ['/keys', '/users']) await ok(`GET ${path}`);
  });

  it('describes maintenance', async () => {
    await ok('POST /objects/mine/sharded', { body: 'x'.repeat(100_000) });
    for (const order of ['heal/start', 'scrub/pause', 'scrub/resume', 'scrub/start', 'rebalance/stop'])
      await ok(`POST /${order}`);
    for (const path of ['info', 'heal', 'scrub', 'rebalance', 'usage']) await ok(`GET /${path}`);
    await ok('POST /rebalance/start');
    const head = /\{"cluster".*?\}/.exec((await ok('POST /metadata/backup')).text)![0];
    const backup = JSON.parse(head) as { cluster: string; index: number; logTime: string };
    await ok('POST /metadata/backup/record', {
      json: { cluster: backup.cluster, index: backup.index, last_write: backup.logTime },
    });
    for (const order of ['pause', 'resume', 'run']) await ok(`POST /jobs/gc/${order}`);
    await ok('GET /jobs');
    for (const path of [
      '/gateways',
      '/gateways/jobs',
      '/history/traffic',
      '/history/capacity',
      '/config/keys',
    ])
      await ok(`GET ${path}`);
    for (const path of ['', '/usage', '/uploads', '/inspect?key=sharded', '/inspect?key=digits'])
      await ok(`GET /buckets/mine${path}`);
    await ok('POST /buckets/mine/uploads/clean', { json: { older_than_s: 60 } });
    for (const path of [
      'usage?marker=!',
      'usage?max_versions=0',
      'uploads?prefx=a',
      'inspect',
      'inspect?key=a&quick=1',
    ]) {
      expect((await api.send(`GET /buckets/mine/${path}`)).status, path).toBe(400);
    }
  });

  it('describes the recovery key', async () => {
    await vi.waitFor(() => ok('POST /recovery-key', { json: {} }), 30_000);
    await ok('GET /recovery-key');
  });

  it('describes locks', async () => {
    const json = { id: 'first-try', owner: 'me', ttl_ms: 600_000, wait_ms: 1, keep_place: true };
    const { token } = (await ok('POST /v1/lock/job', { json })).json;
    expect((await api.send('POST /v1/lock/job', { json: { ...json, id: 'second-try' } })).status).toBe(409);
    await ok('POST /v1/lock/job/renew', { json: { token } });
    await ok('GET /v1/lock?prefix=j&start_after=a&limit=5');
    await ok('DELETE /v1/lock/job?id=second-try');
    await ok(`DELETE /v1/lock/job?token=${String(token)}`);
    await ok('GET /v1/lock/job');
  });

  it('describes the cluster and its changes', async () => {
    const credential = joinCredential(await loadClusterSecret(join(store.config.basePath, 'cluster.secret')));
    const { host } = new URL(store.endpoint);
    const { headers = {} } = aws4.sign(
      { host, path: '/join', service: joinService, region: testRegion },
      credential,
    );
    await ok('GET /join', {
      headers: {
        authorization: String(headers['Authorization']),
        'x-amz-date': String(headers['X-Amz-Date']),
      },
    });
    await ok('POST /nodes/5/weight', { json: { weight: 1.5 } });
    // These ports belong to the block that was reserved for this store.
    await ok('POST /nodes', {
      json: { id: 6, host: '127.0.0.1', port: store.config.port + 46, weight: 1, set: 1 },
    });
    await ok('POST /nodes/6/replace', { json: { host: '127.0.0.1', port: store.config.port + 47 } });
    for (const what of ['nodes/6', 'sets/1']) {
      for (const line of [`POST /${what}/drain`, 'GET /cluster', `POST /${what}/activate`, `DELETE /${what}`])
        await ok(line);
    }
    await ok('POST /nodes/5/locate', { json: { zone: 'a' } });
    await ok('POST /nodes/balance');
    for (const line of ['GET /findings', 'GET /disks']) await ok(line);
    const spare = { node: 0, path: join(store.config.basePath, 'spare') };
    await mkdir(spare.path);
    expect((await ok('GET /disks/changes')).text).toContain(spare.path);
    await ok('POST /disks/add', { json: spare });
    await ok('POST /disks/remove', { json: spare });
    const working = await api.send('POST /disks/replace', { json: { role: 'node', id: 0 } });
    expect([working.status, working.text]).toEqual([409, expect.stringContaining('disk_in_service')]);
    await rename(join(store.config.basePath, 'shards/node-0'), join(store.config.directory, 'failed-disk'));
    await vi.waitFor(() => ok('POST /disks/replace', { json: { role: 'node', id: 0 } }), 60_000);
    for (const line of ['GET /nodes', 'POST /audit/resume', 'POST /audit/approve']) await ok(line);
    for (const line of ['POST /metadata/accept-older', 'POST /metadata/accept-missing']) await ok(line);
  });

  it('lists the master keys', async () => {
    expect(JSON.parse((await ok('GET /encryption')).text)).toMatchObject({ problems: [], settled: true });
  });

  it('describes the dialect', async () => {
    await ok('GET /dialect');
    await ok('GET /dialect/preview?dialect=minio');
    await ok('PUT /dialect', { json: { dialect: 'aws' } });
  });

  it('describes the clock, which takes only a recent time that was offered on the host', async () => {
    const { host_ms: nowMs } = (await ok('GET /clock')).json as { host_ms: number };
    const confirm = (time_ms: number) => api.send('POST /clock/confirm', { json: { time_ms } });
    expect((await confirm(nowMs)).text).toContain('NotOnHost');
    for (const timeMs of [nowMs, nowMs + 3_600_000, nowMs - 3_600_000]) {
      const withdraw = await leaveProof({ base_path: store.config.basePath }, clockProof(timeMs));
      expect((await confirm(timeMs + 1)).text).toContain('NotOnHost');
      expect((await confirm(timeMs)).text).toContain(timeMs === nowMs ? 'store_ms' : 'TimeChanged');
      await withdraw();
    }
  });

  it('describes an undo', async () => {
    const bucket = '/undo/buckets/undone';
    await ok('POST /buckets?name=undone');
    await ok('POST /undo/enable');
    await ok(`PUT ${bucket}/window`, { json: { window_s: 600 } });
    await ok('POST /objects/undone/a', { body: 'a' });
    await ok('DELETE /objects/undone/a');
    const { versions } = (await ok(`GET ${bucket}/kept`)).json as { versions: [{ last_modified: string }] };
    const json = { to: versions[0].last_modified };
    expect((await ok(`POST ${bucket}/preview`, { json })).json).toMatchObject({ counts: { restored: 1 } });
    await ok('POST /jobs/undo/pause');
    await ok(`POST ${bucket}/job`, { json });
    await ok(`DELETE ${bucket}/job`);
    await ok('POST /jobs/undo/resume');
    expect((await ok(`GET ${bucket}/job`)).json).toMatchObject({ job: { state: 'cancelled' } });
    expect((await ok('GET /undo?bucket=undone')).json).toMatchObject({ buckets: [{ kept_versions: 1 }] });
    const erased = await ok(`POST ${bucket}/erase`, { json: { key: 'a' } });
    expect(erased.json).toMatchObject({ kept_versions: 1 });
  });

  it('describes the erasure code', async () => {
    await ok('POST /code/recode');
    await ok('GET /code');
    await vi.waitFor(() => ok('PUT /code', { json: { data: 1, parity: 2, dry_run: true } }), 60_000);
    expect((await api.send('PUT /code', { json: { data: 4, parity: 2 } })).text).toContain('unfit_code');
    expect((await api.send('PUT /code', { json: { data: 255, parity: 2 } })).status).toBe(400);
  });

  it('shows a change of a node in the next answer', async () => {
    for (const weight of [2, 3, 4]) {
      await ok('POST /nodes/1/weight', { json: { weight } });
      expect(JSON.parse((await ok('GET /cluster')).text)).toHaveProperty('nodes.1.weight', weight);
    }
  });

  it('describes the diagnostics', async () => {
    for (const route of ['top?interval_ms=100', 'logs?limit=5', 'report'])
      await ok(`GET /diagnostics/${route}`);
    for (const route of ['trace?errors=true', 'logs/follow?limit=0'])
      expect((await ok(`GET /diagnostics/${route}`)).text).toContain('"type":"listening"');
  });

  it('describes a pair of sites', async () => {
    const west = await startAdminStore('filesystem');
    onTestFinished(() => west.stop());
    const [own_endpoint, endpoint] = [store, west].map(({ config }) => `https://127.0.0.1:${config.port}`);
    const key = { access_key_id: testKeys.accessKeyId, secret_access_key: testKeys.secretAccessKey };
    const json = { own_name: 'east', own_endpoint, name: 'west', endpoint, ca: west.ca, ...key };
    expect((await ok('GET /site')).json).toEqual({ pair: null });
    expect((await api.send('POST /site/pair', { json })).text).toContain('originals');
    const client = awsSdk({ url: own_endpoint!, caFile: store.caFile });
    onTestFinished(() => client.destroy());
    await client.send(new DeleteBucketReplicationCommand({ Bucket: 'originals' }));
    await ok('POST /site/pair', { json });
    await ok('POST /site/confirm');
    await ok('POST /site/failover', { json: { force: true } });
    expect((await ok('GET /site')).json).toMatchObject({ pair: { there: { writes: 'fenced' } } });
    for (const verb of ['failback', 'unpair']) await ok(`POST /site/${verb}`, { json: { force: true } });
  });

  it('has no operation that the tests above left out', () => {
    expect([...api.untried]).toEqual([]);
  });
});
