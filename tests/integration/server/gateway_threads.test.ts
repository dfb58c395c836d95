import { watch, type FSWatcher } from 'node:fs';
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { IAM } from '@aws-sdk/client-iam';
import { CreateBucketCommand, ListObjectsV2Command, type S3Client } from '@aws-sdk/client-s3';
import { Agent, request } from 'undici';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { type TestConfig, testKeys, writeTestConfig } from '../../harness/test_config.ts';
import { attemptsUnderFaults, awsSdk } from '../../harness/aws_sdk.ts';
import { putRandom, sha256OfObject } from '../../e2e/clients/objects.ts';
import { logLines } from '../../harness/log_lines.ts';

const preload = fileURLToPath(new URL('../../harness/broken_thread_preload.ts', import.meta.url));
const connections = 40;

// On a busy machine, s3d waits several times as long before it concludes that a thread hangs.
describe('a process with `gateways = 3`', { timeout: 600_000 }, () => {
  let config: TestConfig;
  let server: ServerProcess;
  let watcher: FSWatcher;
  const temporaryFiles: string[] = [];
  const clients: S3Client[] = [];

  const start = async (): Promise<void> => {
    server = await ServerProcess.start({
      name: 'server',
      args: ['-config', config.file],
      logFile: join(config.directory, 'log'),
      env: {
        NODE_OPTIONS: `--require ${preload}`,
        TMPDIR: join(config.directory, 'tmp'),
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
  const admin = async (...words: string[]): Promise<string> => {
    const result = await runInProcess(['admin', ...words, '-config', config.file]);
    expect(result.code, result.stderr).toBe(0);
    return result.stdout;
  };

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
    await mkdir(join(config.directory, 'tmp'));
    watcher = watch(join(config.directory, 'tmp'), (_, name) => temporaryFiles.push(String(name)));
    await start();
    await client().send(new CreateBucketCommand({ Bucket: 'threads' }));
  }, 240_000);
  afterAll(async () => {
    await server.kill('SIGTERM');
    watcher.close();
    await config.remove();
  });

  test("keeps the private key of a thread's listener out of the temporary folder", () => {
    expect(temporaryFiles.filter((name) => !name.startsWith('s3d-addon-'))).toEqual([]);
  });

  test('serves all connections, as many in each thread, and counts all requests', async () => {
    const target = (i: number) => ({ bucket: 'threads', key: `spread-${i}` });
    const written = await Promise.all(
      Array.from({ length: connections }, (_, i) =>
        putRandom(client(), { ...target(i), sizeBytes: 300_000 }),
      ),
    );
    const read = await Promise.all(written.map((_, i) => sha256OfObject(client(), target(i))));
    expect(read).toEqual(written);
    const puts = async () => (await log()).filter(({ operation }) => operation === 'PutObject');
    await expect.poll(puts, { timeout: 60_000 }).toHaveLength(connections);
    const counts = [...Map.groupBy(await puts(), ({ thread }) => thread).values()].map(
      ({ length }) => length,
    );
    expect(counts).toHaveLength(3);
    expect(Math.min(...counts)).toBeGreaterThanOrEqual(11);
    const counted = async (): Promise<string | undefined> =>
      /s3d_s3_requests_total\{operation="PutObject",status="200"\} (\d+)/.exec(await metrics())?.[1];
    await expect.poll(counted, { timeout: 60_000 }).toBe(String(connections));
  });

  test("reads cached blocks in each thread without their nodes, from a store's first start on", async () => {
    const target = { bucket: 'threads', key: 'cached' };
    const written = await putRandom(client(), { ...target, sizeBytes: 1_000_000 });
    const readsOfDisks = async (): Promise<number> =>
      [
        ...(await metrics()).matchAll(/^s3d_disk_operation_seconds_count\{.*node-.*"read".*\} (\d+)$/gm),
      ].reduce((sum, [, count]) => sum + Number(count), 0);
    const readers = Array.from({ length: 6 }, () => client());
    const readsOfOneRound = async (): Promise<number> => {
      const before = await readsOfDisks();
      for (const reader of readers) expect(await sha256OfObject(reader, target)).toBe(written);
      return (await readsOfDisks()) - before;
    };
    expect(await readsOfOneRound()).toBeGreaterThan(0);
    // Without this path, a round reads 24 blocks. Background jobs may read a few.
    await expect.poll(readsOfOneRound).toBeLessThan(13);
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
    const added = await admin('user', 'add', 'ann', '-account', '111111111111');
    const [, accessKeyId = '', secretAccessKey = ''] = /"(.+)"\n.*"(.+)"/.exec(added) ?? [];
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
    await admin('user', 'remove', 'ann');
    expect(new Set(await askAll())).toEqual(new Set(['InvalidAccessKeyId']));
  });

  test('has a new setting at once in each thread', async () => {
    const putAll = (): Promise<string[]> =>
      Promise.all(
        Array.from({ length: 9 }, (_, i) =>
          putRandom(client(), { bucket: 'threads', key: `limited-${i}`, sizeBytes: 2000 }).then(
            () => 'stored',
            (error: unknown) => (error as Error).name,
          ),
        ),
      );
    await admin('config', 'set', 'objects.max_object_size', '1KiB');
    expect(new Set(await putAll())).toEqual(new Set(['EntityTooLarge']));
    await admin('config', 'set', 'objects.max_object_size', '1GiB');
    expect(new Set(await putAll())).toEqual(new Set(['stored']));
  });

  test('shows and steers the jobs and metrics of the storage threads', async () => {
    await admin('jobs', 'pause', 'compaction');
    expect((await admin('jobs')).match(/^compaction.*paused/gm)).toHaveLength(3);
    await admin('jobs', 'resume', 'compaction');
    const scraped = await metrics();
    expect(scraped.match(/^s3d_compaction_dead_bytes\{/gm)).toHaveLength(3);
    expect(scraped).toMatch(/^s3d_disk_operation_seconds_count\{disk="db-1"/m);
  });

  test('reads without a disk, and uses it again in each thread when it returns', async () => {
    const hasLogged = (text: string) =>
      expect
        .poll(async () => (await log()).some(({ msg }) => String(msg).includes(text)), { timeout: 60_000 })
        .toBe(true);
    const targets = Array.from({ length: 9 }, (_, i) => ({ bucket: 'threads', key: `disk-${i}` }));
    const written = await Promise.all(
      targets.map((one) => putRandom(client(), { ...one, sizeBytes: 300_000 })),
    );
    const stores = (await log()).filter(({ msg }) => msg === 'shard store is open').slice(0, 2);
    // Without the second disk, each read needs the first one.
    for (const { node, path } of stores) {
      await rename(String(path), `${String(path)}.away`);
      await hasLogged(`node ${String(node)} is out of service`);
      expect(await Promise.all(targets.map((one) => sha256OfObject(client(), one)))).toEqual(written);
      await rename(`${String(path)}.away`, String(path));
      await hasLogged(`node ${String(node)} is in service again`);
    }
    expect(stores).toHaveLength(2);
  });

  test("counts wrong passwords of IAM's ChangePassword and of the console together, in all threads", async () => {
    const ca = await readFile(join(config.basePath, 'certs/ca.pem'));
    // An address of its own keeps the other tests' commands from waiting.
    const connect = { ca, localAddress: '127.0.0.2' };
    await using stack = new AsyncDisposableStack();
    const iam = (credentials = testKeys): IAM => {
      const settings = { endpoint: server.url, region: 'us-east-1', credentials, maxAttempts: 1 };
      return stack.adopt(new IAM({ ...settings, requestHandler: { httpsAgent: connect } }), (one) =>
        one.destroy(),
      );
    };
    const [root, UserName] = [iam(), 'guesser'];
    await root.createUser({ UserName });
    await root.attachUserPolicy({ UserName, PolicyArn: 'arn:aws:iam::aws:policy/IAMUserChangePassword' });
    await root.createLoginProfile({ UserName, Password: 'the right one' });
    const { AccessKeyId, SecretAccessKey } = (await root.createAccessKey({ UserName })).AccessKey!;
    const dispatcher = stack.adopt(new Agent({ connect, localAddress: connect.localAddress }), (one) =>
      one.close(),
    );
    const atConsole = async (): Promise<boolean> => {
      const body = JSON.stringify({ user_name: UserName, password: 'a guess' });
      const url = `https://127.0.0.1:${config.port + 1000}/console/session`;
      return (await (await request(url, { method: 'POST', body, dispatcher })).body.text()).includes(
        'wrong secrets',
      );
    };
    const atIam = (): Promise<boolean> =>
      iam({ accessKeyId: AccessKeyId!, secretAccessKey: SecretAccessKey! })
        .changePassword({ OldPassword: 'a guess', NewPassword: 'another one' })
        .then(
          () => false,
          (error: unknown) => String(error).includes('wrong passwords'),
        );
    // Neither API gets more than five. The wait doubles with each guess, so a slow machine meets it too.
    const hadToWait: boolean[] = [];
    for (let round = 0; round < 5; round++) hadToWait.push(await atConsole(), await atIam());
    expect(hadToWait.indexOf(true)).toBeGreaterThanOrEqual(5);
    // IAM's guesses arrive at several threads, and some must be throttled too.
    expect(hadToWait.filter((waits, at) => waits && at % 2 === 1)).not.toEqual([]);
  });

  test('stops cleanly', async () => {
    expect(await server.kill('SIGTERM')).toEqual({ code: 0, signal: null });
    expect(await readFile(join(config.directory, 'log'), 'utf8')).not.toMatch(
      /did not close|could not record where|would keep/,
    );
    await start();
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
