import { afterAll, beforeAll, expect, it } from 'vitest';
import { haltedAsOutdated } from '../backup/restore.ts';
import { TestCluster, testCredentials, testRegion } from '../testing/test_cluster.ts';
import { RestLocks } from './rest_locks.ts';

let cluster: TestCluster;
let locks: RestLocks;
const ttlMs = 600_000;

beforeAll(async () => {
  cluster = await TestCluster.start({ size: 1 });
  const urls = cluster.addresses.map(({ host, port }) => `https://${host}:${port}`);
  locks = new RestLocks({
    urls,
    service: 's3db',
    servername: 'db-1.test.s3d',
    ca: cluster.authority.ca,
    region: testRegion,
    ...testCredentials,
  });
});
afterAll(() => cluster.close());

it('keeps a lock across a restart, and passes it on to a waiter', async () => {
  const { token } = await locks.acquire('job', { owner: '<ü>', ttlMs });
  await cluster.stopServer(1);
  await (await cluster.startServer(1)).ready(60_000);
  await expect(locks.acquire('job', {})).rejects.toThrow('lock job is held by "<ü>"');
  expect(await locks.renew('job', { token })).toMatchObject({ token, ttlMs });
  const next = locks.acquire('job', { owner: 'next', waitMs: 60_000, ttlMs });
  await expect.poll(async () => (await locks.get('job')).waiters).toEqual([{ owner: 'next' }]);
  expect(await locks.release('job', { token })).toBe(true);
  expect((await next).token).toBeGreaterThan(token);
  await expect(locks.renew('job', { token })).rejects.toMatchObject({ code: 'LockLost' });
  expect(await locks.release('job', { id: (await next).id })).toBe(true);
});

it('takes a waiter out of the queue when its connection ends', async () => {
  await locks.acquire('busy', { ttlMs });
  const stop = new AbortController();
  const waiting = locks.acquire('busy', { waitMs: 60_000, signal: stop.signal });
  await expect.poll(async () => (await locks.get('busy')).waiters).toHaveLength(1);
  stop.abort();
  await expect(waiting).rejects.toThrow('aborted');
  await expect.poll(async () => (await locks.get('busy')).waiters, { timeout: 40_000 }).toEqual([]);
});

it('neither grants nor shows a lock while the metadata is known to be outdated', async () => {
  const database = cluster.servers.get(1)!.database();
  const halt = haltedAsOutdated('a disk has a newer state');
  await database.batch({ conditions: [], operations: [halt] });
  try {
    const calls = [locks.acquire('old', { ttlMs }), locks.get('old'), locks.list({})];
    await Promise.all(calls.map((call) => expect(call).rejects.toThrow('a disk has a newer state')));
  } finally {
    await database.batch({
      conditions: [],
      operations: [{ type: 'delete', table: halt.table, key: halt.key }],
    });
  }
  await locks.acquire('old', { ttlMs });
});

it('lists by prefix, in pages', async () => {
  for (const name of ['p.3', 'p.1', 'q', 'p.2', 'o']) await locks.acquire(name, { ttlMs });
  expect(await locks.list({ prefix: 'p.', limit: 2 })).toMatchObject({
    locks: [{ name: 'p.1' }, { name: 'p.2' }],
    next: 'p.2',
  });
  expect(await locks.list({ prefix: 'p.', startAfter: 'p.2' })).toMatchObject({
    locks: [{ name: 'p.3' }],
    next: undefined,
  });
});

it.each([
  ['POST', '/bad', '{"ttl_ms":999}', 'ttl_ms must be a whole number from 1000 to 3600000, not 999'],
  ['POST', '/bad', '{"wait_ms":"1"}', 'wait_ms must be'],
  ['POST', '/bad', '{"id":"a"}', 'id must be'],
  ['POST', '/bad', '{"owner":null}', 'owner must be'],
  ['POST', '/bad', '{"keep_place":1}', 'keep_place must be'],
  ['POST', '/bad', '{"keep_place":true}', 'needs an id'],
  ['POST', '/bad', '{"ttl":5}', 'unknown field'],
  ['POST', '/bad', '[]', 'JSON object'],
  ['POST', '/bad?ttl_ms=5000', '', 'unknown query parameter'],
  ['POST', '/bad/renew', '{}', 'token must be'],
  ['DELETE', '/bad', '', 'exactly one of'],
  ['DELETE', '/bad?token=1e3', '', 'token must be'],
  ['GET', '/bad~', '', 'the name of a lock must be'],
  ['GET', '?limit=0', '', 'limit must be'],
  ['GET', '?prefix=~', '', 'prefix must be'],
  ['GET', '?start_after=~', '', 'start_after must be'],
] as const)('refuses %s %s %s, and checks the signature first', async (method, path, body, message) => {
  const call = { method, path: `/v1/lock${path}`, ...(body === '' ? {} : { body: Buffer.from(body) }) };
  const answer = await cluster.send(1, call);
  expect(Buffer.from(answer.body).toString()).toContain(message);
  expect(answer.status).toBe(400);
  expect((await cluster.send(1, call, { signed: false })).status).toBe(403);
  expect((await locks.list({ prefix: 'bad' })).locks).toEqual([]);
});
