import { once } from 'node:events';
import { readFile, rename } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import aws4 from 'aws4';
import { expect, onTestFinished, test } from 'vitest';
import { runS3d } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { damageBytes, findBytes } from '../harness/stored_bytes.ts';
import { testKeys, testRegion, writeTestConfig, type TestConfigOptions } from '../harness/test_config.ts';
import { patternOf } from '../contract/requests.ts';
import { awsSdk } from '../harness/aws_sdk.ts';
import { prepareRedis } from './redis_server.ts';

const patience = { timeout: 60_000, interval: 200 };
/** Adding its polynomial to a block doesn't change a CRC. This is the one of CRC-32. */
const polynomial = '410671db01';

async function start(options: TestConfigOptions) {
  const config = await writeTestConfig(options);
  onTestFinished(() => config.remove());
  const logFile = join(config.directory, 'log');
  const server = await ServerProcess.start({ name: 's3d', args: ['-config', config.file], logFile });
  onTestFinished(async () => expect((await server.kill('SIGTERM')).code).toBe(0));
  const caFile = join(config.basePath, 'certs', 'ca.pem');
  const s3 = awsSdk({ url: server.url, caFile });
  for (const Bucket of ['plain', 'logs']) await s3.send(new CreateBucketCommand({ Bucket }));
  // Unlike the SDK, this client verifies no checksum. Each request has its own connection, so all threads get some.
  const download = async (request: object): Promise<Buffer> => {
    const outgoing = get({ ...request, host: '127.0.0.1', ca: await readFile(caFile), agent: false });
    const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
    const body = await buffer(response);
    if (response.statusCode !== 200) throw new Error(`status ${response.statusCode ?? 0}`);
    return body;
  };
  const rest = (path: string) =>
    download({ port: config.port + 1000, path, auth: `${testKeys.accessKeyId}:${testKeys.secretAccessKey}` });
  return {
    rest,
    basePath: config.basePath,
    log: () => readFile(logFile, 'utf8'),
    put: (Bucket: string, Key: string, Body: Buffer) =>
      s3.send(new PutObjectCommand({ Bucket, Key, Body, ChecksumAlgorithm: 'SHA256' })),
    read: (path: string) =>
      download(
        aws4.sign(
          { host: '127.0.0.1', port: config.port, path, service: 's3', region: testRegion },
          testKeys,
        ),
      ),
    health: () => runS3d(['admin', 'health', '-config', config.file]),
    metric: async (name: string) =>
      Number(new RegExp(`^s3d_${name} (.*)$`, 'm').exec(String(await rest('/metrics')))?.[1]),
    set: async (...values: string[]) =>
      expect(await runS3d(['admin', 'config', 'set', ...values, '-config', config.file])).toMatchObject({
        code: 0,
      }),
  };
}

/** Changes stored content on the disk so that the CRC of its block stays right. */
async function falsify(basePath: string, folder: string, content: Buffer): Promise<void> {
  await damageBytes(join(basePath, folder), content.subarray(0, 32), Buffer.from(polynomial, 'hex'));
}

test('filesystem backend: compression by bucket, and no complete answer with wrong content', async () => {
  const extra = '[[compression.rules]]\nbucket = "logs"\nalgorithm = "snappy"';
  const { basePath, put, read, rest, set, metric, log, health } = await start({
    nodes: 0,
    databases: 0,
    extra,
  });
  const text = Buffer.alloc(300_000, 'a line\n');
  await put('logs', 'text', text);
  expect(await findBytes(join(basePath, 'fs'), text.subarray(0, 100))).toEqual([]);
  expect(text.equals(await read('/logs/text'))).toBe(true);

  await set('integrity.verify_objects=true');
  for (const size of [100, 100_000, 2_000_000]) {
    const content = patternOf(size, size);
    await put('plain', String(size), content);
    await falsify(basePath, 'fs', content);
    await expect(read(`/plain/${size}`)).rejects.toThrow();
    await expect(rest(`/objects/plain/${size}`)).rejects.toThrow();
  }
  expect(await metric('content_mismatches_total')).toBe(6);
  await expect.poll(log, patience).toMatch(/"key":"100".*upload the object again/);
  expect((await health()).stdout).toContain('damaged or missing content of 3 objects');

  await set('compression.algorithm=zstd');
  await put('plain', 'text', text);
  expect(await findBytes(join(basePath, 'fs'), text.subarray(0, 100))).toEqual([]);
  expect(text.equals(await read('/plain/text'))).toBe(true);
});

test.each([
  { name: 'filesystem backend', folder: 'fs', options: { nodes: 0, databases: 0, top: 'gateways = 2' } },
  {
    name: 'distributed backend',
    folder: 'shards',
    options: { nodes: 3, databases: 1, rs: { data: 2, parity: 1 }, top: 'backend = "distributed"' },
  },
])('$name: health names an object that a read found damaged, until it is replaced', async (store) => {
  const { basePath, put, read, rest, health } = await start(store.options);
  const content = patternOf(200_000);
  const damage = (at: number) => damageBytes(join(basePath, store.folder), content.subarray(at, at + 32));
  await put('plain', 'a "b"', content);
  // These are in both data shards.
  for (const at of [1000, 150_000]) await damage(at);
  await expect(read('/plain/a%20%22b%22')).rejects.toThrow();

  await expect.poll(health, patience).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('"a \\"b\\"" of bucket plain is damaged') as string,
  });
  expect(String(await rest('/health/ready'))).toMatch(/damaged or missing content of 1 object; check/);
  expect(String(await rest('/health/ready'))).not.toContain('plain');
  await put('plain', 'a "b"', patternOf(200_000, 2));
  await expect
    .poll(async () => (await health()).stdout, patience)
    .not.toMatch(/is damaged|damaged or missing/);
});

test('filesystem backend: health is ok again once a damaged file is whole', async () => {
  const { basePath, put, read, health } = await start({ nodes: 0, databases: 0 });
  const content = patternOf(200_000);
  await put('plain', 'key', content);
  const [found] = await findBytes(join(basePath, 'fs'), content.subarray(0, 32));
  await rename(found!.path, `${basePath}/away`);
  await expect(read('/plain/key')).rejects.toThrow();
  expect(await health()).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('"key" of bucket plain') as string,
  });
  await rename(`${basePath}/away`, found!.path);
  await expect.poll(health, patience).toMatchObject({ code: 0 });
});

test('distributed backend with two threads: a wrong shard is replaced, and hot objects are cached', async () => {
  const redis = await prepareRedis();
  await redis.start();
  const { basePath, put, read, set, metric, log } = await start({
    nodes: 3,
    databases: 1,
    rs: { data: 2, parity: 1 },
    top: 'backend = "distributed"\ngateways = 2',
    extra: `[integrity]\nverify_objects = true\n[cache]\nredis_url = "${redis.url}"\nmax_entry_size = "1MiB"`,
  });
  const big = patternOf(2_000_000);
  await put('plain', 'big', big);
  await falsify(basePath, 'shards', big);
  // A hedged request can avoid the wrong shard.
  const readUntilFailure = async (): Promise<void> => {
    for (let i = 0; i < 50; i++) if (!big.equals(await read('/plain/big'))) return;
  };
  await expect(readUntilFailure()).rejects.toThrow();
  await expect
    .poll(log, patience)
    .toMatch(/"shards":\[\{"index":0,"node":\d\}\].*wrong shards were replaced/);
  expect(big.equals(await read('/plain/big'))).toBe(true);

  const hot = patternOf(300_000, 2);
  await put('plain', 'hot', hot);
  const results: boolean[] = [];
  const afterRead = async (name: string): Promise<number> => {
    // Only connections that are open at the same time are sure to reach both threads.
    const copies = await Promise.all(Array.from({ length: 6 }, () => read('/plain/hot')));
    results.push(...copies.map((copy) => hot.equals(copy)));
    return metric(name);
  };
  await expect.poll(() => afterRead('cache_redis_hits_total'), patience).toBeGreaterThan(0);
  expect(await metric('cache_bytes')).toBe(0);
  await set('cache.size=8MiB');
  // Each thread has a copy.
  await expect.poll(() => afterRead('cache_bytes'), patience).toBeGreaterThan(2 * hot.length);
  await expect.poll(() => afterRead('cache_memory_hits_total'), patience).toBeGreaterThan(0);
  await expect.poll(() => afterRead('cache_hit_ratio'), patience).toBeGreaterThan(0.5);
  expect(results).not.toContain(false);
  await set('cache.ttl=1s');
  await expect.poll(() => metric('cache_bytes'), patience).toBe(0);
});
