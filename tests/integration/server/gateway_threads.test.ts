import { readFile, writeFile } from 'node:fs/promises';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { CreateBucketCommand, ListObjectsV2Command, type S3Client } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { runS3d } from '../../harness/run_s3d.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { type TestConfig, testKeys, writeTestConfig } from '../../harness/test_config.ts';
import { attemptsUnderFaults, awsSdk } from '../../harness/aws_sdk.ts';
import { putRandom, sha256OfObject } from '../../e2e/clients/objects.ts';
import { logLines } from '../../harness/log_lines.ts';

const preload = fileURLToPath(new URL('../../harness/broken_thread_preload.ts', import.meta.url));
/** So many connections that, with three threads, each of them gets some. */
const connections = 40;

describe('a process with `gateways = 3`', { timeout: 240_000 }, () => {
  let config: TestConfig;
  let server: ServerProcess;
  const clients: S3Client[] = [];

  const start = async (): Promise<void> => {
    server = await ServerProcess.start({
      name: 'server',
      args: ['-config', config.file],
      logFile: join(config.directory, 'log'),
      env: {
        NODE_OPTIONS: `--import ${preload}`,
        S3D_TEST_THREAD_FILE: join(config.directory, 'thread'),
      },
    });
  };
  /** Returns a client with connections of its own. */
  const client = (keys = testKeys, attempts = 1): S3Client => {
    const caFile = join(config.basePath, 'certs/ca.pem');
    const s3 = awsSdk({ url: server.url, caFile, keys, attempts });
    clients.push(s3);
    return s3;
  };
  const log = () => logLines(join(config.directory, 'log'));

  const metrics = async (): Promise<string> => {
    const ca = await readFile(join(config.basePath, 'certs/ca.pem'));
    const auth = `${testKeys.accessKeyId}:${testKeys.secretAccessKey}`;
    return new Promise((resolve, reject) => {
      get(`https://127.0.0.1:${config.port + 1000}/metrics`, { ca, auth, agent: false }, (answer) => {
        text(answer).then(resolve, reject);
      }).on('error', reject);
    });
  };

  beforeAll(async () => {
    config = await writeTestConfig({
      nodes: 3,
      databases: 1,
      rs: { data: 2, parity: 1 },
      top: 'gateways = 3',
    });
    await start();
    await client().send(new CreateBucketCommand({ Bucket: 'threads' }));
  }, 240_000);
  afterAll(async () => {
    await server.kill('SIGTERM');
    await config.remove();
  });

  test('serves all connections, some in each thread, and counts all requests', async () => {
    const target = (i: number) => ({ bucket: 'threads', key: `spread-${i}` });
    const written = await Promise.all(
      Array.from({ length: connections }, (_, i) =>
        putRandom(client(), { ...target(i), sizeBytes: 300_000 }),
      ),
    );
    const read = await Promise.all(written.map((_, i) => sha256OfObject(client(), target(i))));
    expect(read).toEqual(written);
    const threads = async (): Promise<Set<unknown>> =>
      new Set((await log()).filter(({ operation }) => operation === 'PutObject').map(({ thread }) => thread));
    await expect.poll(threads, { timeout: 60_000 }).toHaveProperty('size', 3);
    const counted = async (): Promise<string | undefined> =>
      /s3d_s3_requests_total\{operation="PutObject",status="200"\} (\d+)/.exec(await metrics())?.[1];
    await expect.poll(counted, { timeout: 60_000 }).toBe(String(connections));
  });

  test("answers MinIO's health checks in each thread", async () => {
    const ca = await readFile(join(config.basePath, 'certs/ca.pem'));
    const probe = (): Promise<number | undefined> =>
      new Promise((resolve, reject) => {
        get(`${server.url}/minio/health/cluster`, { ca, agent: false }, (answer) => {
          resolve(answer.resume().statusCode);
        }).on('error', reject);
      });
    expect(new Set(await Promise.all(Array.from({ length: connections }, probe)))).toEqual(new Set([200]));
  });

  test('knows new and removed keys at once in each thread', async () => {
    const added = await runS3d([
      'admin',
      'user',
      'add',
      'ann',
      '-account',
      '111111111111',
      '-config',
      config.file,
    ]);
    const [, accessKeyId = '', secretAccessKey = ''] = /"(.+)"\n.*"(.+)"/.exec(added.stdout) ?? [];
    const keys = { accessKeyId, secretAccessKey };
    const askAll = (): Promise<string[]> =>
      Promise.all(
        Array.from({ length: connections }, () =>
          client(keys)
            .send(new ListObjectsV2Command({ Bucket: 'threads' }))
            .then(
              () => 'answered',
              (error: unknown) => (error as Error).name,
            ),
        ),
      );
    expect(new Set(await askAll())).toEqual(new Set(['answered']));
    await runS3d(['admin', 'user', 'remove', 'ann', '-config', config.file]);
    await expect.poll(async () => new Set(await askAll())).toEqual(new Set(['InvalidAccessKeyId']));
  });

  test.each(['crash', 'hang'])(
    'ends when a thread should %s, and keeps what was acknowledged',
    async (word) => {
      const written = new Map<string, string>();
      let isHanging = false;
      const writing = Array.from({ length: connections }, async (_, worker) => {
        const s3 = client();
        for (let i = 0; ; i += 1) {
          const key = `${word}-${worker}-${i}`;
          try {
            written.set(key, await putRandom(s3, { bucket: 'threads', key, sizeBytes: 50_000 }));
          } catch {
            return;
          }
          // A hang is noticed after half a minute. Thousands of objects in that time would prove no more than a few.
          if (isHanging) await Promise.race([sleep(3000), server.exit()]);
        }
      });
      await expect.poll(() => written.size, { timeout: 60_000 }).toBeGreaterThan(100);
      await writeFile(join(config.directory, 'thread'), word);
      isHanging = word === 'hang';
      expect(await server.exit()).toEqual({ code: 1, signal: null });
      await Promise.all(writing);
      await start();
      const s3 = client(testKeys, attemptsUnderFaults);
      for (const [key, sha256] of written)
        expect(await sha256OfObject(s3, { bucket: 'threads', key }), key).toBe(sha256);
    },
  );
});
