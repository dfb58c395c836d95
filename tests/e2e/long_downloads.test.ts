/** Downloads that take longer than `[gc] delay`, in other threads and processes than the garbage collector. */
import { hash, randomBytes } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Cluster } from '../harness/cluster.ts';
import { uploadParts } from '../harness/migration/minio_on_disks.ts';
import { PlainClient } from '../harness/migration/plain_client.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { testKeys, writeTestConfig, type TestConfig } from '../harness/test_config.ts';

const patience = { timeout: 90_000, interval: 250 };
const extra = '[gc]\ndelay = "1s"\ninterval = "1s"';
const bucket = 'data';
/** Together, they are more than the buffers of both sides take. */
const parts = Array.from({ length: 4 }, () => randomBytes(12 * 1024 ** 2));
const content = Buffer.concat(parts);

/** Replaces and deletes objects while each of three ports serves one of them. */
async function outlastDelay(config: TestConfig, ports: readonly number[]): Promise<void> {
  const ca = await readFile(join(config.basePath, 'certs/ca.pem'), 'utf8');
  await using clients = new AsyncDisposableStack();
  const connect = (port: number): PlainClient =>
    clients.use(new PlainClient({ url: `https://127.0.0.1:${port}`, keys: testKeys, ca }));
  const [client, admin] = [connect(config.port), connect(config.port + 1000)];
  const garbage = async (): Promise<number> => {
    const { body } = await admin.ok('GET', { bucket: 'metrics' });
    return Number(/^s3d_gc_pending_objects\S* (\d+)/m.exec(String(body))?.[1]);
  };
  await client.ok('PUT', { bucket });
  await client.ok('PUT', { bucket, key: 'unread', body: parts[0]! });
  const downloads = [];
  for (const [at, port] of ports.entries()) {
    const object = { bucket, key: String(at) };
    if (at === 0) await client.ok('PUT', { ...object, body: content });
    else await uploadParts(client, { ...object, parts });
    downloads.push(
      await connect(port).open('GET', { ...object, headers: { range: `bytes=${at}-` }, isLast: true }),
    );
  }
  for (const key of ['0', '1']) await client.ok('PUT', { bucket, key, body: 'new' });
  await client.ok('DELETE', { bucket, key: '2' });
  // This one is deleted last, so when it is gone, the collector has decided about the others.
  await client.ok('DELETE', { bucket, key: 'unread' });
  await expect.poll(garbage, patience).toBeLessThanOrEqual(ports.length);
  const digests = await Promise.all(downloads.map(async ({ body }) => hash('md5', await body.bytes())));
  expect(digests).toEqual(ports.map((_, at) => hash('md5', content.subarray(at))));
  await expect.poll(garbage, patience).toBe(0);
}

test('end whole on the filesystem backend with several threads', async () => {
  const config = await writeTestConfig({ nodes: 0, databases: 0, top: 'gateways = 2', extra });
  onTestFinished(() => config.remove());
  const logFile = join(config.directory, 'log');
  const server = await ServerProcess.start({ name: 's3d', args: ['-config', config.file], logFile });
  onTestFinished(async () => {
    await server.kill('SIGKILL');
  });
  await outlastDelay(config, [config.port, config.port, config.port]);
});

test('end whole in a cluster, which reports no lost shards', async () => {
  const config = await writeTestConfig({ nodes: 2, databases: 1, rs: { data: 1, parity: 1 }, extra });
  onTestFinished(() => config.remove());
  const cluster = await Cluster.start(config.file);
  onTestFinished(() => cluster.killAll());
  await outlastDelay(
    config,
    [0, 1, 0].map((id) => cluster.gatewayPort(id)),
  );
  const logs = join(config.basePath, 'logs');
  for (const name of await readdir(logs))
    expect(await readFile(join(logs, name), 'utf8')).not.toContain('missing or damaged');
});
