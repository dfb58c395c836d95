/** Scrapes MinIO's addresses with the real mc and Prometheus, and compares names and labels with a real MinIO's. */
import { execFile, spawnSync } from 'node:child_process';
import { mkdtempDisposable, rename, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { SignJWT, UnsecuredJWT } from 'jose';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { seriesOf } from '../../../server/metrics/testing/series.ts';
import { startSource } from '../../harness/migration/sources.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { otherKeys, testKeys, writeTestConfig, type TestConfigOptions } from '../../harness/test_config.ts';
import { installPrometheus } from '../monitoring/prometheus.ts';
import { installConda } from '../programs.ts';

interface Store {
  readonly url: string;
  readonly keys: typeof testKeys;
}

const patience = { timeout: 60_000, interval: 500 };
const ownToken = 'the-metrics-token-of-the-config';
const paths = [
  ...['cluster', 'node', 'bucket', 'resource'].map((page) => `v2/metrics/${page}`),
  'prometheus/metrics',
  'metrics/v3',
  'metrics/v3/cluster/health',
  'metrics/v3/bucket/api/seen',
];
const stack = new AsyncDisposableStack();
let home: string;
let files: Store;
let cluster: Store & { readonly directory: string };

async function mc({ url, keys }: Store, ...args: string[]): Promise<string> {
  const env = { HOME: home, MC_HOST_it: url.replace('//', `//${keys.accessKeyId}:${keys.secretAccessKey}@`) };
  const program = await installConda('mc', 'minio-client', { ignoresPath: true });
  return (await promisify(execFile)(program, args, { env, cwd: home, maxBuffer: 64 * 1024 ** 2 })).stdout;
}

async function start(options: TestConfigOptions): Promise<typeof cluster> {
  const extra = `[minio]\napi = true\n[admin]\nmetrics_token_file = "${join(home, 'token')}"`;
  const config = await writeTestConfig({ region: 'us-east-1', extra, ...options });
  stack.defer(() => config.remove());
  const logFile = join(config.directory, 'server.log');
  const server = await ServerProcess.start({ name: 'store', args: ['-config', config.file], logFile });
  stack.defer(async () => {
    await server.kill('SIGKILL');
  });
  return { url: server.url, keys: testKeys, directory: config.basePath };
}

async function use(store: Store): Promise<void> {
  await mc(store, 'mb', 'it/seen');
  await mc(store, 'cp', 'token', 'it/seen/a');
  await mc(store, 'cat', 'it/seen/a');
}

function jwt({ accessKeyId, secretAccessKey }: Store['keys'], claims = {}): Promise<string> {
  return new SignJWT({ iss: 'prometheus', sub: accessKeyId, exp: 4_000_000_000, ...claims })
    .setProtectedHeader({ alg: 'HS512' })
    .sign(Buffer.from(secretAccessKey));
}

function ask({ url }: Store, token: string | undefined, path = 'v2/metrics/cluster'): Promise<Response> {
  const headers = { connection: 'close', ...(token !== undefined && { authorization: `Bearer ${token}` }) };
  return fetch(`${url}/minio/${path}`, { headers });
}

async function scrape(store: Store, path?: string): Promise<string> {
  const response = await ask(store, await jwt(store.keys), path);
  expect(response.status, path).toBe(200);
  return response.text();
}

/** Returns the names of each metric's labels. */
function labelsOf(text: string): Map<string, string[]> {
  return new Map(
    Object.keys(seriesOf(text)).map((series) => [
      series.replace(/\{.*/, ''),
      [...series.matchAll(/[{,](\w+)="/g)].map(([, label = '']) => label),
    ]),
  );
}

async function figures(store: Store): Promise<Record<string, number>> {
  return seriesOf((await scrape(store)).replace(/,?server="[^"]*"/g, '').replaceAll('{}', ''));
}

beforeAll(async () => {
  await installPrometheus();
  home = stack.use(await mkdtempDisposable(join(tmpdir(), 's3d-metrics-'))).path;
  await writeFile(join(home, 'token'), ownToken, { mode: 0o600 });
  files = await start({ nodes: 0, databases: 0, top: 'tls = false\ngateways = 1' });
  cluster = await start({
    nodes: 3,
    databases: 1,
    rs: { data: 2, parity: 1 },
    top: 'tls = false\ngateways = 2',
  });
  await Promise.all([use(files), use(cluster)]);
}, 300_000);
afterAll(() => stack.disposeAsync());

it('has only names and labels that MinIO has at the same address, and promtool accepts them', async () => {
  await using minio = await startSource('minio');
  await use(minio);
  // MinIO has these only once they are above 0, or after its scanner has run.
  const late =
    /errors_total|offline_count|rejected_auth|usage|bucket_objects_count|minio_cluster_bucket_total/;
  for (const path of paths) {
    const theirs = labelsOf(await scrape(minio, path));
    for (const store of [files, cluster]) {
      const text = await scrape(store, path);
      const ours = [...labelsOf(text)].filter(([name]) => !/^(?:s3d|process)_/.test(name));
      expect(ours.length, path).toBeGreaterThan(1);
      for (const [name, labels] of ours) {
        if (theirs.has(name) || !late.test(name))
          expect.soft(theirs.get(name), `${path}: ${name}`).toEqual(expect.arrayContaining(labels));
      }
      const lint = spawnSync('promtool', ['check', 'metrics'], { input: text, encoding: 'utf8' });
      const complaints = (lint.stdout + lint.stderr).split('\n').filter((line) => line !== '');
      // These names of prom-client are deprecated.
      expect
        .soft(
          complaints.filter((line) => !line.startsWith('s3d_nodejs_active_')),
          path,
        )
        .toEqual([]);
    }
  }
});

it('counts disks, usage and the requests of all threads', async () => {
  for (const [store, drives] of [
    [files, 1],
    [cluster, 3],
  ] as const) {
    await vi.waitFor(async () => {
      const found = await figures(store);
      expect(found).toMatchObject({
        minio_cluster_health_status: 1,
        minio_cluster_drive_online_total: drives,
        minio_cluster_drive_offline_total: 0,
        minio_cluster_usage_total_bytes: ownToken.length,
        'minio_s3_requests_total{api="putbucket"}': 1,
        'minio_s3_requests_total{api="putobject"}': 1,
        's3d_s3_requests_total{operation="PutObject",status="200"}': 1,
      });
      const usable =
        (found['minio_cluster_capacity_usable_total_bytes'] ?? 0) /
        (found['minio_cluster_capacity_raw_total_bytes'] ?? 0);
      expect(usable).toBeCloseTo(drives === 1 ? 1 : 2 / 3);
    }, patience);
  }
});

it('is scraped by Prometheus with the config that mc generates, and by mc itself', async () => {
  expect(await mc(cluster, 'admin', 'prometheus', 'metrics', 'it')).toContain('minio_cluster_drive_total');
  expect(
    await mc(files, 'admin', 'prometheus', 'metrics', '--json', 'it', 'system', '--api-version', 'v3'),
  ).toContain('minio_system_drive_health');
  const generated = await mc(cluster, 'admin', 'prometheus', 'generate', 'it');
  await writeFile(join(home, 'prometheus.yml'), `global:\n  scrape_interval: 5s\n${generated}`);
  const address = `127.0.0.1:${await freePortBlock()}`;
  const prometheus = await ServerProcess.start({
    name: 'prometheus',
    command: 'prometheus',
    args: [
      `--config.file=${join(home, 'prometheus.yml')}`,
      `--storage.tsdb.path=${join(home, 'tsdb')}`,
      `--web.listen-address=${address}`,
    ],
    readyLine: /(Server is ready)/,
    logFile: join(home, 'prometheus.log'),
  });
  stack.defer(async () => {
    await prometheus.kill('SIGKILL');
  });
  await vi.waitFor(async () => {
    const answer = await fetch(`http://${address}/api/v1/query?query=minio_cluster_drive_online_total`);
    expect(await answer.json()).toMatchObject({ data: { result: [{ value: [expect.anything(), '3'] }] } });
  }, patience);
});

it('shows a disk that is gone as offline, and without its space', async () => {
  await rename(join(cluster.directory, 'shards/node-1'), join(cluster.directory, 'gone'));
  await vi.waitFor(async () => {
    expect(await figures(cluster)).toMatchObject({
      minio_cluster_drive_online_total: 2,
      minio_cluster_drive_offline_total: 1,
    });
  }, patience);
  expect((await scrape(cluster, 'v2/metrics/node')).match(/^minio_node_drive_free_bytes/gm)).toHaveLength(2);
});

it('keeps the objects of a bucket named minio apart from the metrics', async () => {
  await mc(files, 'mb', 'it/minio');
  await mc(files, 'cp', 'token', 'it/minio/v2/metrics/cluster');
  expect(await mc(files, 'cat', 'it/minio/v2/metrics/cluster')).toBe(ownToken);
  expect(await scrape(files)).toContain('minio_cluster_drive_total');
});

it('needs a token with the right, and makes those who guess wait', async () => {
  const statusOf = async (token?: string, path?: string): Promise<number> => {
    const response = await ask(cluster, token, path);
    await response.body?.cancel();
    return response.status;
  };
  expect(await statusOf(ownToken)).toBe(200);
  expect(await statusOf(ownToken, 'metrics/v3/scanner')).toBe(501);
  const refused = [
    undefined,
    await jwt(otherKeys),
    await jwt(testKeys, { exp: 1 }),
    await jwt(testKeys, { iss: 'other' }),
    await jwt({ ...testKeys, accessKeyId: 'AKIAUNKNOWN' }),
    new UnsecuredJWT({ iss: 'prometheus', sub: testKeys.accessKeyId, exp: 4_000_000_000 }).encode(),
  ];
  for (const token of refused) expect(await statusOf(token)).toBe(403);
  const guess = await jwt({ ...testKeys, secretAccessKey: 'wrong' });
  const statuses = await Promise.all(Array.from({ length: 12 }, () => statusOf(guess)));
  expect(new Set(statuses)).toEqual(new Set([403, 429]));
});
