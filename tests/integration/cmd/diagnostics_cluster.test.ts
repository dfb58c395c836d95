import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { ClientRequest } from 'node:http';
import { request } from 'node:https';
import { promisify } from 'node:util';
import { gunzipSync } from 'node:zlib';
import {
  CreateBucketCommand,
  GetObjectCommand,
  ListBucketsCommand,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import aws4 from 'aws4';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Cluster } from '../../harness/cluster.ts';
import {
  otherKeys,
  testKeys,
  testRegion,
  writeTestConfig,
  type TestConfig,
} from '../../harness/test_config.ts';
import { awsSdk } from '../../harness/aws_sdk.ts';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';
import { OtlpReceiver, type ReceivedSpan } from '../../../server/process/tracing/testing/otlp_receiver.ts';
import type { SharedFinding } from '../../../cmd/commands/diagnostics/health.ts';
import { jsonLines, listening } from '../../../cmd/commands/diagnostics/testing/running_command.ts';
import type { Measurement } from '../../../cmd/commands/diagnostics/top.ts';

/** So many connections that each of two threads gets some. */
const connections = 30;

describe('a cluster of a database and two nodes with two gateway threads each', { timeout: 240_000 }, () => {
  let receiver: OtlpReceiver;
  let config: TestConfig;
  let cluster: Cluster;
  let ca: string;
  let s3: S3Client;

  const s3Url = (node: number): string => `https://127.0.0.1:${cluster.gatewayPort(node)}`;
  const adminAt = (node: number): string => `127.0.0.1:${cluster.gatewayPort(node) + 1000}`;
  const both = (): string => `-url https://${adminAt(0)} -url https://${adminAt(1)}`;
  const argv = (line: string): string[] => ['admin', ...line.split(' ')];
  /** Without a config file. */
  const env = (keys = testKeys) => ({
    S3D_ENDPOINT_URL: s3Url(0),
    S3D_ACCESS_KEY_ID: keys.accessKeyId,
    S3D_SECRET_ACCESS_KEY: keys.secretAccessKey,
    S3D_REGION: testRegion,
    S3D_TLS_CA: cluster.caFile,
  });
  const admin = (line: string, keys = testKeys) => runInProcess(argv(line), env(keys));
  const health = async (line = 'health -json', keys = testKeys) => {
    const { code, stdout } = await admin(line, keys);
    return { code, ...(JSON.parse(stdout) as { healthy: boolean; findings: SharedFinding[] }) };
  };
  const addAdministrator = async (name: string): Promise<typeof testKeys> => {
    const made = JSON.parse((await admin(`user add ${name} -account 333 -admin -json`)).stdout) as Record<
      string,
      string
    >;
    return { accessKeyId: made['access_key_id'] ?? '', secretAccessKey: made['secret_access_key'] ?? '' };
  };

  /** Begins a signed request on a connection of its own. */
  const begin = (
    method: string,
    path: string,
    { node = 0, headers = {} } = {},
  ): { sending: ClientRequest; status: Promise<number | undefined> } => {
    const url = new URL(s3Url(node));
    const unsigned = { ...headers, 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD' };
    const signed = aws4.sign(
      { host: url.host, method, path, service: 's3', region: testRegion, headers: unsigned },
      testKeys,
    );
    const answered = Promise.withResolvers<number | undefined>();
    const sending = request(url, { method, path, headers: signed.headers, ca, agent: false }, (answer) =>
      answer.resume().on('end', () => answered.resolve(answer.statusCode)),
    ).on('error', answered.reject);
    return { sending, status: answered.promise };
  };
  const send = (...args: Parameters<typeof begin>): Promise<number | undefined> => {
    const { sending, status } = begin(...args);
    sending.end();
    return status;
  };

  beforeAll(async () => {
    receiver = await OtlpReceiver.start();
    config = await writeTestConfig({
      nodes: 2,
      databases: 1,
      // Without parity, every GET needs both nodes.
      rs: { data: 2, parity: 0 },
      top: 'gateways = 2',
      extra: `[transport]\ndriver = "http2"\n[tracing]\nendpoint = "http://${receiver.address}"\nsample_ratio = 1\nauthorization = "Bearer of-the-collector"`,
    });
    cluster = await Cluster.start(config.file);
    ca = await readFile(cluster.caFile, 'utf8');
    s3 = awsSdk({ url: s3Url(0), caFile: cluster.caFile });
    await s3.send(new CreateBucketCommand({ Bucket: 'photos' }));
  }, 240_000);

  afterAll(async () => {
    s3.destroy();
    await cluster.stop('SIGKILL');
    receiver.close();
    await config.remove();
  });

  test('trace shows each matching request of all threads and gateways once', async () => {
    const line = `trace -json -bucket photos -prefix a/ -status 4xx -operation GetObject -caller ${testKeys.accessKeyId}`;
    const { code, written } = await listening(argv(`${line} -count ${connections} ${both()}`), {
      env: env(),
      gateways: 2,
    });
    await Promise.all([send('GET', '/photos/b/1'), send('GET', '/others/a/1'), send('HEAD', '/photos/a/1')]);
    const keys = Array.from({ length: connections }, (_, at) => `a/${at}`);
    await Promise.all(keys.map((key, at) => send('GET', `/photos/${key}`, { node: at % 2 })));
    expect(await code).toBe(0);
    const shown = jsonLines(written.stdout);
    expect(shown.map(({ key }) => key).sort()).toEqual(keys.sort());
    expect(new Set(shown.map(({ gateway }) => gateway))).toEqual(new Set([adminAt(0), adminAt(1)]));
    expect(shown[0]).toMatchObject({ status: 404, error_code: 'NoSuchKey', client: '127.0.0.1' });
  });

  test('trace shows no signature, and keeps a key with a line feed on one line', async () => {
    const { code, written } = await listening(argv('trace -errors -count 1'), { env: env() });
    const url = new URL(s3Url(0));
    const path = '/photos/two%0Alines%1B';
    const signed = aws4.sign(
      { host: url.host, path, service: 's3', region: testRegion, signQuery: true },
      testKeys,
    );
    request(url, { path: signed.path, ca, agent: false }, (answer) => answer.resume()).end();
    expect(await code).toBe(0);
    expect(written.stdout).toMatch(/^\S+ {2}404 {2}GetObject {2}"\/photos\/two\\nlines\\u001b" .*\n$/);
    expect(written.stdout).not.toMatch(/signature|[\da-f]{64}/i);
  });

  test('a stream ends when its key is disabled', async () => {
    const keys = await addAdministrator('watcher');
    const { code, written } = await listening(argv('trace -json'), { env: env(keys) });
    expect((await admin(`key disable ${keys.accessKeyId}`)).code).toBe(0);
    expect(await code).toBe(77);
    expect(written.stdout).toContain('no longer an administrator key');
  });

  test.each(['trace', 'top', 'logs', 'logs -follow', 'health', 'diagnose'])(
    '%s needs an administrator',
    async (line) => {
      expect((await admin(`${line} -json`, otherKeys)).code).toBe(77);
    },
  );

  test.each([
    ['trace -operation putobject', 65, 'such as PutObject'],
    ['trace -status 4x', 65, 'such as 5xx'],
    ['top -interval 1m', 64, 'from 100ms to 20s'],
    ['logs -lines 1.5', 64, 'whole number'],
    ['speedtest -size 256MiB -concurrency 5', 64, 'at most 1GiB'],
  ])('%s is refused', async (line, code, message) => {
    expect(await admin(`${line} -json`)).toMatchObject({
      code,
      stdout: expect.stringContaining(message) as string,
    });
  });

  test('top shows uploads that began before it, in all threads, and counts what finishes', async () => {
    const uploads = Array.from({ length: connections }, (_, at) =>
      begin('PUT', `/photos/slow/${at}`, { node: at % 2, headers: { 'content-length': '2' } }),
    );
    for (const { sending } of uploads) sending.write('a');
    const measure = async (flags: string): Promise<Measurement> =>
      JSON.parse((await admin(`top -json -interval 100ms ${flags} ${both()}`)).stdout) as Measurement;
    await expect.poll(async () => (await measure('-operation PutObject')).running_count).toBe(connections);
    const ages = (await measure('-limit 5')).running.map(({ duration_ms: ms }) => ms);
    expect(ages).toHaveLength(5);
    expect(ages).toEqual(ages.toSorted((a, b) => b - a));
    for (const { sending } of uploads) sending.end('b');
    expect(new Set(await Promise.all(uploads.map(({ status }) => status)))).toEqual(new Set([200]));

    const measured = new AbortController();
    const load = (async () => {
      while (!measured.signal.aborted) await send('GET', '/photos/slow/0');
    })();
    const group = async () => (await measure('-by key')).groups.find(({ name }) => name === 'photos/slow/0');
    const positive = expect.toSatisfy((value: number) => value > 0) as number;
    await expect
      .poll(group)
      .toMatchObject({ errors: 0, requests_per_s: positive, sent_bytes_per_s: positive, p99_ms: positive });
    measured.abort();
    await load;
    await expect.poll(async () => (await measure('-by bucket')).running_count).toBe(0);
  });

  test('logs has the lines of all threads in order, without bodies, and selects by level', async () => {
    await admin('config set logging.requests=bodies');
    await expect
      .poll(async () => {
        await send('GET', '/photos/slow/0');
        return readFile(`${config.basePath}/logs/node-0.log`, 'utf8');
      })
      .toContain('responseBody');
    const { stdout } = await admin('logs -json -lines 10000 -all');
    await admin('config unset logging.requests');
    expect(stdout).toContain('responseHeaders');
    expect(stdout).not.toContain('responseBody');
    const lines = jsonLines(stdout);
    // Each process has its main thread, one for its disk, and two gateways.
    expect(new Set(lines.map(({ thread }) => thread)).size).toBe(4);
    expect(lines.map(({ time }) => time)).toEqual(lines.map(({ time }) => time).sort());
    expect(jsonLines((await admin('logs -json -lines 3')).stdout)).toHaveLength(3);
    const problems = (await admin('logs -level warn')).stdout;
    expect(problems).toContain('warn   admin login failed  audit=login');
    expect(problems).not.toContain(' info ');
  });

  test('speedtest spreads its load over the gateways, and leaves no bucket', async () => {
    const { code, stdout } = await admin(
      `speedtest -json -size 64KiB -max-bytes 1MiB -duration 1m -url ${s3Url(0)} -url ${s3Url(1)}`,
    );
    const phase = { requests: 16, bytes: 1024 ** 2 };
    expect({ code, ...JSON.parse(stdout) }).toMatchObject({ code: 0, put: phase, get: phase });
    expect((await admin(`logs -url https://${adminAt(1)}`)).stdout).toMatch(
      /GetObject .*bucket=s3d-speedtest-/,
    );
    expect((await s3.send(new ListBucketsCommand())).Buckets?.map(({ Name }) => Name)).toEqual(['photos']);
  });

  /** Returns the processes that have sent a span of this name for the trace. */
  const pidsOf = (traceId: string, name: string): Set<unknown> =>
    new Set(
      receiver.spans
        .filter((span) => span.traceId === traceId && span.name === name)
        .map(({ attributes }) => attributes['process.pid']),
    );
  const pids = () => ({
    db: cluster.databases.get(1)?.pid,
    gateway: cluster.nodes.get(0)?.pid,
    other: cluster.nodes.get(1)?.pid,
  });

  test("a PUT continues the client's trace in the gateway, the database and the other node", async () => {
    const [traceId, parentId] = [randomBytes(16).toString('hex'), randomBytes(8).toString('hex')];
    const { sending, status } = begin('PUT', '/photos/traced', {
      headers: { traceparent: `00-${traceId}-${parentId}-01` },
    });
    sending.end(randomBytes(300_000));
    expect(await status).toBe(200);
    const { db, gateway, other } = pids();
    await expect.poll(() => pidsOf(traceId, 'S3.PutObject')).toEqual(new Set([gateway]));
    await expect.poll(() => pidsOf(traceId, 'db.batches')).toEqual(new Set([gateway, db]));
    await expect.poll(() => pidsOf(traceId, 'shard.put')).toEqual(new Set([gateway, other]));
    const roots = (): ReceivedSpan[] => {
      const spans = receiver.spans.filter((span) => span.traceId === traceId);
      return spans.filter((span) => !spans.some(({ spanId }) => spanId === span.parentId));
    };
    await expect
      .poll(roots)
      .toMatchObject([
        { parentId, attributes: { 'aws.s3.key': 'traced', 'http.response.status_code': 200 } },
      ]);
    expect(receiver.requests[0]).toEqual({ path: '/v1/traces', authorization: 'Bearer of-the-collector' });
  });

  test('each of many GETs at once has its own trace with spans of the database and the other node', async () => {
    const keys = Array.from({ length: 12 }, (_, at) => `many/${at}`);
    await Promise.all(
      keys.map((Key) => s3.send(new PutObjectCommand({ Bucket: 'photos', Key, Body: randomBytes(32_768) }))),
    );
    await Promise.all(
      keys.map(async (Key) =>
        (await s3.send(new GetObjectCommand({ Bucket: 'photos', Key }))).Body?.transformToByteArray(),
      ),
    );
    const tracesOf = (name: string): string[] =>
      receiver.spans
        .filter((span) => span.name === name && keys.includes(String(span.attributes['aws.s3.key'])))
        .map(({ traceId }) => traceId);
    const withSpan = (name: string, step: string): number =>
      new Set(tracesOf(name).filter((id) => pidsOf(id, step).has(pids().db))).size;
    await expect.poll(() => withSpan('S3.PutObject', 'db.batches')).toBe(keys.length);
    await expect.poll(() => withSpan('S3.GetObject', 'db.gets')).toBe(keys.length);
    await expect
      .poll(() => tracesOf('S3.GetObject').filter((id) => pidsOf(id, 'shard.get').has(pids().other)).length)
      .toBe(keys.length);
  });

  test('health names what is down, also without the database, and a stream says that its process stops', async () => {
    const stored = await addAdministrator('stored');
    await expect.poll(() => health(`health -json ${both()}`)).toMatchObject({ code: 0, healthy: true });

    const { code, written } = await listening(
      argv(`logs -follow -lines 0 -json -url https://${adminAt(1)}`),
      { env: env() },
    );
    expect(await cluster.nodes.get(1)?.kill('SIGTERM')).toMatchObject({ code: 0 });
    expect(await code).toBe(75);
    expect(jsonLines(written.stdout)).toContainEqual(expect.objectContaining({ msg: 'stopping' }));
    expect(written.stdout).toContain('the process stops');

    const problems = async (...args: Parameters<typeof health>): Promise<string> =>
      (await health(...args)).findings.map(({ problem }) => problem).join('\n');
    await expect
      .poll(() => problems(`health -json ${both()}`))
      .toMatch(
        /can't be reached.*\nrequests fail: .*\nuploads fail: 1 shard nodes.*\nnode 1 on 127.0.0.1 is down/,
      );
    const found = await health(`health -json -config ${config.file}`);
    expect(found).toMatchObject({ code: 1, healthy: false });
    const pasted = await promisify(execFile)('sh', ['-c', found.findings[0]?.commands[0] ?? '']);
    expect(pasted.stdout).toMatch(/^1 .* down /m);

    await cluster.databases.get(1)?.kill('SIGKILL');
    await Promise.all([
      expect
        .poll(() => problems())
        .toMatch(/the metadata database does not answer[^]*database 1 does not answer/),
      expect
        .poll(() => problems('health -json', stored))
        .toMatch(/the metadata database does not answer[^]*no details/),
    ]);
    expect(await admin(`diagnose ${config.directory}/bundle.tar.gz`)).toMatchObject({ code: 0 });
    const bundle = gunzipSync(await readFile(`${config.directory}/bundle.tar.gz`)).toString();
    expect(bundle).toContain('the metadata database does not answer');
    for (const secret of ['test-db-secret-key', 'of-the-collector', stored.secretAccessKey])
      expect(bundle).not.toContain(secret);
  });
});
