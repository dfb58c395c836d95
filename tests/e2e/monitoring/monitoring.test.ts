import { spawnSync } from 'node:child_process';
import { readdir, readFile, statfs, writeFile } from 'node:fs/promises';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import {
  CreateBucketCommand,
  HeadBucketCommand,
  PutBucketLoggingCommand,
  PutBucketPolicyCommand,
  PutBucketReplicationCommand,
  PutBucketVersioningCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { dayMs, issueCertificate } from '../../../server/certificates/authority.ts';
import { seriesOf } from '../../../server/metrics/testing/series.ts';
import { otherKeys, testKeys } from '../../harness/test_config.ts';
import { awsSdk } from '../../harness/aws_sdk.ts';
import { remoteFlags } from '../../harness/remote_flags.ts';
import { s3dOutput } from '../../harness/run_s3d.ts';
import { putRandom, sha256OfObject } from '../clients/objects.ts';
import { installPrometheus, Prometheus, shipped } from './prometheus.ts';
import { startCluster, startFiles, startThreads, token, type WatchedStore } from './stores.ts';

// The tests are the steps of one story: three stores work, and then they get faults.

const patience = { timeout: 120_000, interval: 500 };
const bucket = 'watched';
const undos: (() => unknown)[] = [];
const defer = (undo: () => unknown): void => void undos.unshift(undo);

let main: Awaited<ReturnType<typeof startCluster>>;
let files: Awaited<ReturnType<typeof startFiles>>;
let threads: WatchedStore;
let stores: readonly WatchedStore[];
let prometheus: Prometheus;

function client(store: WatchedStore, keys = testKeys): S3Client {
  const s3 = awsSdk({ url: store.url, caFile: store.caFile, keys });
  defer(() => s3.destroy());
  return s3;
}

/** Sends a GET request with verified TLS. By default, it goes to the first admin listener with the token. */
async function ask(
  store: WatchedStore,
  { port = store.gateways[0], path = '/metrics', authorization = `Bearer ${token}` } = {},
): Promise<{ readonly status: number | undefined; readonly body: string }> {
  const options = {
    ca: await readFile(store.caFile),
    headers: authorization === '' ? {} : { authorization },
  };
  return new Promise((resolve, reject) => {
    get(`https://127.0.0.1:${port}${path}`, { ...options, agent: false }, (answer) => {
      text(answer).then((body) => resolve({ status: answer.statusCode, body }), reject);
    }).on('error', reject);
  });
}

async function scrape(store: WatchedStore, port = store.gateways[0]): Promise<Record<string, number>> {
  return seriesOf((await ask(store, { port })).body);
}

/** Waits until each expression has returned series. On a busy machine, they need not do so at the same time. */
async function expectSeries(expressions: readonly string[]): Promise<void> {
  const missing = new Set(expressions);
  const tryAll = async (): Promise<string[]> => {
    for (const expression of missing)
      if ((await prometheus.query(expression)).length > 0) missing.delete(expression);
    return [...missing];
  };
  await expect.poll(tryAll, patience).toEqual([]);
}

/** Repeats a request that a busy machine may fail. */
function succeed(request: () => Promise<unknown>): Promise<unknown> {
  return vi.waitFor(request, patience);
}

/** Returns which of the five faults that the test causes have an alert, as "JOB ALERT". */
async function firing(): Promise<string[]> {
  const caused =
    /^(s3d S3d(NodeDown|QuorumAtRisk|RepairStuck)|s3d-files S3d(DiskNearlyFull|CertificateExpiring))$/;
  const names = (await prometheus.alerts()).map(({ labels }) => `${labels['job']} ${labels['alertname']}`);
  return [...new Set(names)].filter((name) => caused.test(name)).sort();
}

/** Writes twice, reads once and is refused in five ways, with an access log. */
async function useStore(store: WatchedStore): Promise<void> {
  const s3 = client(store);
  for (const Bucket of [bucket, 'logs', 'copied']) {
    await succeed(() =>
      s3.send(new CreateBucketCommand({ Bucket })).catch(() => s3.send(new HeadBucketCommand({ Bucket }))),
    );
  }
  const Principal = { Service: 'logging.s3.amazonaws.com' };
  const Statement = [{ Effect: 'Allow', Principal, Action: 's3:PutObject', Resource: 'arn:aws:s3:::logs/*' }];
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
  await succeed(() => s3.send(new PutBucketPolicyCommand({ Bucket: 'logs', Policy })));
  const BucketLoggingStatus = { LoggingEnabled: { TargetBucket: 'logs', TargetPrefix: '' } };
  await succeed(() => s3.send(new PutBucketLoggingCommand({ Bucket: bucket, BucketLoggingStatus })));
  const object = { bucket, key: 'object', sizeBytes: 300_000 };
  for (let i = 0; i < 2; i += 1) await succeed(() => putRandom(s3, object));
  await succeed(() => sha256OfObject(s3, object));
  // A refusal counts for its bucket only after a success has, and another thread reports its requests once a second.
  const successes = `s3d_bucket_requests_total{bucket="${bucket}",status="2xx"}`;
  await succeed(async () => expect((await scrape(store))[successes]).toBeGreaterThan(0));
  const wrongSecret = { ...testKeys, secretAccessKey: 'wrong' };
  const forbidden = { $metadata: { httpStatusCode: 403 } };
  for (const keys of [wrongSecret, { ...testKeys, accessKeyId: 'AKIAUNKNOWN' }, otherKeys]) {
    await succeed(() => expect(sha256OfObject(client(store, keys), object)).rejects.toMatchObject(forbidden));
  }
  for (const [name, status] of [
    [bucket, 403],
    ['invented', 404],
  ] as const) {
    const anonymous = { port: store.config.port, authorization: '', path: `/${name}/object` };
    await succeed(() => expect(ask(store, anonymous)).resolves.toMatchObject({ status }));
  }
}

/** The gauges of replication have series only for a bucket with a rule. */
async function replicate(from: WatchedStore, to: WatchedStore): Promise<void> {
  const Bucket = 'copied';
  for (const s3 of [client(from), client(to)])
    await succeed(() =>
      s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } })),
    );
  const flags = await remoteFlags(from.config, to);
  await s3dOutput(['admin', 'remote', 'add', 'far', ...flags, '-config', from.config.file]);
  const Rules = [
    { Status: 'Enabled' as const, Prefix: '', Destination: { Bucket: `arn:aws:s3:::${Bucket}` } },
  ];
  const ReplicationConfiguration = { Role: 'arn:s3d:remote:::far', Rules };
  await succeed(() =>
    client(from).send(new PutBucketReplicationCommand({ Bucket, ReplicationConfiguration })),
  );
}

beforeAll(async () => {
  await installPrometheus();
  main = await startCluster(defer);
  threads = await startThreads(defer);
  files = await startFiles(defer);
  stores = [main, threads, files];
  for (const store of stores) await useStore(store);
  await replicate(main, threads);
  const directory = join(main.config.directory, 'prometheus');
  prometheus = await Prometheus.start({ directory, port: await freePortBlock(), jobs: stores });
  defer(() => prometheus.stop());
}, 600_000);

afterAll(async () => {
  for (const undo of undos) await undo();
});

test('every process has metrics that promtool accepts and the reference lists', async () => {
  const reference = await readFile('docs/reference/metrics.md', 'utf8');
  for (const store of stores) {
    for (const port of [...store.gateways, ...store.databases]) {
      const { body } = await ask(store, { port, path: '/metrics?deprecated=false' });
      const lint = spawnSync('promtool', ['check', 'metrics'], { input: body, encoding: 'utf8' });
      expect([lint.status, lint.stdout + lint.stderr]).toEqual([0, '']);
      expect(body).toMatch(/^process_cpu_seconds_total \d/m);
      const all = (await ask(store, { port })).body;
      expect(all).toContain('# TYPE s3d_nodejs_active_handles_total gauge');
      const types = [...all.matchAll(/^# TYPE (\S+) (\S+)$/gm)].map(
        ([, name, type]) => `| \`${name}\` | ${type} |`,
      );
      expect(types.filter((row) => !reference.includes(row))).toEqual([]);
    }
  }
});

test('the token opens only the metrics, at gateways and at databases', async () => {
  for (const [port, otherPath, refusal] of [
    [main.gateways[0], '/cluster', 401],
    [main.databases[0], '/status', 403],
  ] as const) {
    expect((await ask(main, { port, path: otherPath })).status).toBe(refusal);
    expect((await ask(main, { port, authorization: `Bearer ${token}x` })).status).toBe(refusal);
    expect((await ask(main, { port, authorization: '' })).status).toBe(refusal);
    expect((await ask(main, { port, path: '/metrics?deprecated=no' })).status).toBe(400);
  }
  expect(await scrape(main)).toMatchObject({ 's3d_admin_auth_failures_total{reason="refused"}': 2 });
  expect(await scrape(main, main.databases[0])).toMatchObject({ 's3d_db_auth_failures_total{db="1"}': 2 });
});

test('each kind of store counts its requests, refusals and backlogs', async () => {
  const expected = {
    's3d_s3_auth_failures_total{reason="wrong_signature"}': 1,
    's3d_s3_auth_failures_total{reason="unknown_key"}': 1,
    's3d_s3_auth_failures_total{reason="denied"}': 1,
    's3d_s3_auth_failures_total{reason="anonymous"}': 1,
    's3d_s3_errors_total{code="NoSuchBucket"}': 1,
    's3d_s3_object_size_bytes_sum{operation="PutObject"}': 600_000,
    's3d_s3_object_size_bytes_sum{operation="GetObject"}': 300_000,
    's3d_bucket_requests_total{bucket="watched",status="4xx"}': 2,
    's3d_bucket_versions{bucket="watched"}': 1,
    s3d_access_log_pending_bytes: 0,
    s3d_gc_due_objects: 0,
    s3d_metadata_up: 1,
  };
  for (const store of stores) {
    await expect.poll(() => scrape(store), patience).toMatchObject(expected);
    const delivered = async () => (await scrape(store))['s3d_access_log_records_total{outcome="delivered"}'];
    await expect.poll(delivered, patience).toBeGreaterThan(0);
    const series = await scrape(store);
    expect(Object.keys(series).join()).not.toContain('invented');
    expect(series['s3d_s3_first_byte_seconds_sum{operation="GetObject"}']).toBeLessThan(
      series['s3d_s3_request_seconds_sum{operation="GetObject"}'] ?? 0,
    );
    const disk = store === files ? 'content' : 'node-0';
    expect(series[`s3d_disk_operation_seconds_count{disk="${disk}",operation="sync"}`]).toBeGreaterThan(1);
    await expect
      .poll(async () => (await scrape(store))['s3d_gc_pending_objects'], patience)
      .toBeGreaterThan(0);
  }
  expect(await scrape(main, main.databases[0])).toMatchObject({ 's3d_db_voters{db="1"}': 3 });
});

test('a healthy store knows all its metrics', async () => {
  // The gauges of tiers need a tier. Its requests would have changed the counts above.
  await s3dOutput([
    'admin',
    'tier',
    'add',
    'COLD',
    '-remote',
    'far',
    '-bucket',
    'copied',
    '-config',
    main.config.file,
  ]);
  await expectSeries(['s3d_tier_owned == 1', 's3d_tier_unreadable_versions == 0']);
  for (const store of stores) {
    const failures = async () =>
      Object.entries(await scrape(store)).filter(([name]) => name.startsWith('s3d_scrape_failures_total'));
    await succeed(async () => expect(await failures()).toEqual(await failures()));
  }
});

test('Prometheus reaches every process, and every query of the dashboard returns series', async () => {
  await expect
    .poll(async () => (await prometheus.query('max_over_time(up[1h]) == 1')).length, patience)
    .toBe(8);
  const { panels } = JSON.parse(await readFile(join(shipped, 'dashboard.json'), 'utf8')) as {
    panels: { targets?: { expr: string }[] }[];
  };
  const queries = panels
    .flatMap(({ targets = [] }) => targets)
    .map(({ expr }) =>
      expr
        .replaceAll('$job', expr.includes('s3d_postgres_') ? threads.name : main.name)
        .replaceAll('$instance', '.*')
        .replaceAll('$__rate_interval', '5m'),
    );
  expect(queries.length).toBeGreaterThan(40);
  const others = [
    'count(s3d_build_info{job="s3d", backend="distributed", metadata="s3db"}) == 6',
    's3d_build_info{job="s3d-threads", metadata="postgres"}',
    's3d_thread_cpu_seconds_total{job="s3d-threads", thread="gateway-1"} > 0',
    's3d_thread_event_loop_busy_seconds_total{job="s3d-threads", thread="gateway-1"} > 0',
    'sum(s3d_transport_bytes_total{job="s3d", peer=~"node-.*", direction="out"}) > 4 * 300000',
    's3d_disk_operation_seconds_count{disk="db-1", operation="sync"} > 0',
  ];
  await expectSeries([...queries, ...others]);
  await expect.poll(firing, patience).toEqual([]);
});

test('alerts fire for a lost node and database, a stuck repair, a full disk and an old certificate', async () => {
  const certs = join(files.config.basePath, 'certs');
  const authority = {
    certificatePem: await readFile(join(certs, 'ca.pem'), 'utf8'),
    privateKeyPem: await readFile(join(certs, 'ca.key'), 'utf8'),
  };
  const old = await issueCertificate(authority, { names: ['127.0.0.1'], nowMs: Date.now() - 720 * dayMs });
  await writeFile(join(certs, '127.0.0.1.pem'), old.certificatePem);
  await writeFile(join(certs, '127.0.0.1.key'), old.privateKeyPem);
  files.server.signal('SIGHUP');

  const fans = join(files.config.basePath, 'fs');
  const contents = (await readdir(fans, { recursive: true })).filter((name) => /^\w\w\/\w{64}/.test(name));
  for (const name of contents) await writeFile(join(fans, name), 'damage', { flag: 'r+' });
  await expect(sha256OfObject(client(files), { bucket, key: 'object' })).rejects.toThrow();
  const { blocks, bavail, bsize } = await statfs(files.config.basePath);
  files.resizeDisk(String((blocks - bavail) * bsize + 5 * 2 ** 20));

  await main.cluster.nodes.get(2)?.kill('SIGKILL');
  await main.cluster.databases.get(3)?.kill('SIGKILL');
  const s3 = client(main);
  await expect.poll(() => putRandom(s3, { bucket, key: 'short', sizeBytes: 1000 }), patience).toBeDefined();

  await expect
    .poll(firing, patience)
    .toEqual([
      's3d S3dNodeDown',
      's3d S3dQuorumAtRisk',
      's3d S3dRepairStuck',
      's3d-files S3dCertificateExpiring',
      's3d-files S3dDiskNearlyFull',
    ]);
  const summaries = async () => (await prometheus.alerts()).map(({ annotations }) => annotations['summary']);
  await expect
    .poll(summaries, patience)
    .toEqual(
      expect.arrayContaining([
        'Shard node 2 is down for at least half of the gateways.',
        `Prometheus cannot scrape 127.0.0.1:${main.databases[2]}.`,
        `127.0.0.1:${files.gateways[0]} has found damaged data in the last hour.`,
      ]),
    );
  expect((await summaries()).join()).not.toMatch(/error expanding|<no value>/);
});

test('every series that the rules use exists', async () => {
  const rules = await prometheus.rules();
  expect(rules.filter(({ health }) => health !== 'ok')).toEqual([]);
  const selectors = rules.flatMap(
    ({ query }) => query.match(/\b(?:job:s3d|s3d_|up\b)[\w:]*(?:\{[^}]*\})?/g) ?? [],
  );
  expect(selectors.length).toBeGreaterThan(rules.length);
  // These stores have no Vault, no pair, no rate limit and no refused event. The reference is generated from what s3d registers.
  const optional =
    /^s3d_(?:vault_|replication_(?:differences|comparison_)|s3_rate_limited_|notification_has_)/;
  const reference = await readFile('docs/reference/metrics.md', 'utf8');
  for (const name of selectors.filter((one) => optional.test(one)))
    expect(reference).toContain(`\`${name}\``);
  await expectSeries(selectors.filter((one) => !optional.test(one)));
});

test('a scrape works while the metadata is away, and says so', async () => {
  await main.cluster.databases.get(2)?.kill('SIGKILL');
  await threads.config.postgres?.remove();
  await Promise.all(
    [main, threads].map(async (store) => {
      await expect
        .poll(() => scrape(store), patience)
        .toMatchObject({ s3d_metadata_up: 0, 's3d_node_up{node="0"}': 1 });
      expect(await scrape(store)).not.toHaveProperty('s3d_gc_pending_objects');
    }),
  );
  expect(await scrape(main, main.databases[0])).toMatchObject({ 's3d_db_voters_reachable{db="1"}': 1 });
});
