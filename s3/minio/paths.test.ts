import { describe, expect, it } from 'vitest';
import type { Backend } from '../../backend/backend.ts';
import { BackendError } from '../../backend/errors.ts';
import {
  aliceOwner,
  createHarness,
  openHarness,
  region,
  textOf,
  type Harness,
  type TestRequest,
} from '../testing/harness.ts';
import { openRecordedBackend } from '../testing/recorded_backend.ts';

/** Returns a request as `mc admin` signs it: for the empty region. */
function ofMcAdmin(target: string, method = 'GET'): TestRequest {
  const authorization =
    'AWS4-HMAC-SHA256 Credential=AKIAALICE/20260101//s3/aws4_request, SignedHeaders=host, Signature=0';
  return { method, target, as: null, headers: { authorization } };
}

async function refusal(s3: Harness, request: TestRequest): Promise<string> {
  const response = await s3.send(request);
  return `${response.status} ${textOf(await response.text(), 'Message') ?? ''}`;
}

const failing = (): Promise<never> => Promise.reject(new BackendError('ServiceUnavailable', 'no leader'));

/** Returns an app whose lookups of buckets can be replaced, by setting `database.headBucket`. */
async function withDatabase(isHealthy: boolean) {
  const database: Partial<Backend> = {};
  const backend = new Proxy(await openRecordedBackend(region), {
    get: (real, name): unknown => Reflect.get(name in database ? database : real, name),
  });
  return { database, s3: createHarness({ backend, health: async () => isHealthy }) };
}

const probe = async (s3: Harness, name: string, method = 'GET'): Promise<number> =>
  (await s3.send({ method, target: `/minio/health/${name}`, as: null })).status;

describe("MinIO's own APIs", () => {
  it.each([
    [ofMcAdmin('/minio/admin/v3/info?metrics=false'), 's3d admin info'],
    [ofMcAdmin('/minio/admin/v3/get-bucket-quota?bucket=b'), 's3d admin bucket quota'],
    [ofMcAdmin('/minio/admin/v3/set-bucket-quota?bucket=b', 'PUT'), 's3d admin bucket quota'],
    [ofMcAdmin('/minio/admin/v3/list-users'), 's3d admin user'],
    [ofMcAdmin('/minio/admin/v3/set-config-kv', 'PUT'), 'MINIO_NOTIFY_*'],
    [ofMcAdmin('/minio/kms/v1/key/status'), 's3d admin encryption'],
    [ofMcAdmin('/minio/admin/v4/tier'), 's3d help'],
    [ofMcAdmin('/b/?events=s3%3AObjectRemoved%3A%2A&events=s3%3AObjectAccessed%3A%2A'), 's3d admin trace'],
    [{ target: '/?events=s3%3AObjectCreated%3A%2A&ping=10' }, 's3d admin trace'],
    [{ target: '/b?replication-metrics=2' }, 's3d admin replication status'],
    [{ target: '/minio/v2/metrics/cluster', as: null }, '/metrics'],
    [{ target: '/minio/health/cluster?maintenance=true', as: null }, 's3d admin heal status'],
  ])('are answered with 501 and our way: %#', async (request, ours) => {
    const answer = await refusal(await openHarness(), request);
    expect(answer).toMatch(/^501 /);
    expect(answer).toContain(ours);
  });

  it('leave the objects of a bucket named minio alone', async () => {
    const { s3, database } = await withDatabase(true);
    expect(await probe(s3, 'live')).toBe(200);
    await s3.backend.addBucket('minio', { owner: aliceOwner });
    for (const target of ['/minio/health/live', '/minio/admin/v3/info', '/minio/v2/metrics/cluster']) {
      expect((await s3.send({ method: 'PUT', target, body: 'mine' })).status).toBe(200);
      expect(await (await s3.send({ target })).text()).toBe('mine');
      expect((await s3.send({ target, as: null })).status).toBe(403);
    }
    expect(await refusal(s3, ofMcAdmin('/minio/admin/v3/info'))).toMatch(/^501 /);
    database.headBucket = failing;
    expect(await probe(s3, 'live')).toBe(403);
  });

  it('leave the keys of a bucket that the host names alone', async () => {
    const s3 = await openHarness({ domain: 's3.test', health: async () => true });
    expect((await s3.send({ target: '/health/live', host: 'minio.s3.test', as: null })).status).toBe(404);
  });
});

describe("MinIO's health checks", () => {
  const all = (s3: Harness, method?: string): Promise<number[]> =>
    Promise.all(['live', 'ready', 'cluster/read', 'cluster'].map((name) => probe(s3, name, method)));

  it('answer with our health', async () => {
    const passes = { ready: true, write: true };
    const s3 = await openHarness({ health: async (check) => passes[check] });
    expect(await all(s3)).toEqual([200, 200, 200, 200]);
    passes.write = false;
    expect(await all(s3, 'HEAD')).toEqual([200, 200, 200, 503]);
    passes.ready = false;
    expect(await all(s3)).toEqual([200, 503, 503, 503]);
    expect([await probe(s3, 'other'), await probe(s3, 'live', 'DELETE')]).toEqual([404, 404]);
  });

  it.each([
    ['fails', failing],
    ['hangs', () => new Promise<never>(() => undefined)],
  ])('show that the process lives while the database %s', async (_, headBucket) => {
    const { s3, database } = await withDatabase(false);
    database.headBucket = headBucket;
    expect(await all(s3)).toEqual([200, 503, 503, 503]);
  });
});

it.each([
  ['health/live', 200],
  ['admin/v3/info', 501],
  ['v2/metrics/node', 501],
])('a signed request for %s may mean an object, and is never answered on a guess', async (path, status) => {
  const { s3, database } = await withDatabase(true);
  const target = `/minio/${path}`;
  const [asked, lookup] = [Promise.withResolvers<undefined>(), Promise.withResolvers<never>()];
  database.headBucket = () => {
    asked.resolve(undefined);
    return lookup.promise;
  };
  const answer = s3.send({ target });
  await asked.promise;
  // The database is so slow that a later probe stops waiting for it.
  expect(await probe(s3, 'live')).toBe(200);
  lookup.reject(new BackendError('NoSuchBucket', 'missing'));
  expect((await answer).status).toBe(status);
  database.headBucket = failing;
  expect((await s3.send({ target })).status).toBe(503);
});
