import { readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import {
  CreateBucketCommand,
  DeleteBucketPolicyCommand,
  PutBucketLoggingCommand,
  PutBucketPolicyCommand,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { putRandom, sha256OfObject } from '../../e2e/clients/objects.ts';
import { awsSdk } from '../../harness/aws_sdk.ts';
import { logLines } from '../../harness/log_lines.ts';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';
import { runS3d } from '../../harness/run_s3d.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, writeTestConfig, type TestConfig } from '../../harness/test_config.ts';

const store = { nodes: 0, databases: 0, top: 'gateways = 2' };
const bucket = 'threads';
/** Inline, in one buffer, and by direct I/O. */
const sizes = [1000, 100_000, 1_500_000];
const patience = { timeout: 60_000 };

/** Runs so many calls at once that each thread gets some of their connections. */
function inAllThreads<T>(call: (i: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: 18 }, (_, i) => call(i)));
}

describe('the filesystem backend with `gateways = 2`', { timeout: 120_000 }, () => {
  let config: TestConfig;
  let server: ServerProcess;
  const logFile = (): string => join(config.directory, 'log');
  const caFile = (): string => join(config.basePath, 'certs/ca.pem');
  const client = (keys = testKeys): S3Client => awsSdk({ url: server.url, caFile: caFile(), keys });
  const start = async (): Promise<void> => {
    server = await ServerProcess.start({
      name: 'server',
      args: ['-config', config.file],
      logFile: logFile(),
    });
  };
  const ask = async (url: string): Promise<IncomingMessage> => {
    const ca = await readFile(caFile());
    return new Promise((resolve, reject) => get(url, { ca, agent: false }, resolve).on('error', reject));
  };
  const anonymousStatuses = async (path: string): Promise<unknown[]> => [
    ...new Set(await inAllThreads(async () => (await ask(server.url + path)).resume().statusCode)),
  ];
  const outcome = (call: Promise<unknown>): Promise<string> =>
    call.then(
      () => 'done',
      (error: unknown) => (error as Error).name,
    );

  beforeAll(async () => {
    const extra =
      '[logging]\ninterval = "1s"\n[objects]\ninline = "4KiB"\n[[buckets]]\nname = "open"\npublic = true';
    config = await writeTestConfig({ ...store, extra });
    await start();
    await client().send(new CreateBucketCommand({ Bucket: bucket }));
    await putRandom(client(), { bucket, key: 'first', sizeBytes: 10 });
  }, 120_000);
  afterAll(async () => {
    const { code } = await server.kill('SIGTERM');
    await config.remove();
    expect(code).toBe(0);
  });

  test('writes in each thread, and counts the syncs of all', async () => {
    const written = await inAllThreads((i) =>
      putRandom(client(), { bucket, key: `${i}`, sizeBytes: sizes[i % 3]! }),
    );
    expect(await inAllThreads((i) => sha256OfObject(client(), { bucket, key: `${i}` }))).toEqual(written);
    const threads = async (): Promise<number> => {
      const puts = (await logLines(logFile())).filter(({ operation }) => operation === 'PutObject');
      return new Set(puts.map(({ thread }) => thread)).size;
    };
    await expect.poll(threads, patience).toBe(2);
    const login = `${testKeys.accessKeyId}:${encodeURIComponent(testKeys.secretAccessKey)}`;
    // Six objects of each size: no call, two syncs, and two syncs after a rename.
    expect(await text(await ask(`https://${login}@127.0.0.1:${config.port + 1000}/metrics`))).toContain(
      's3d_disk_operation_seconds_count{disk="content",operation="sync"} 30\n',
    );
  });

  test('lets one of many conditional writes win', async () => {
    const put = { Bucket: bucket, Key: 'once', Body: 'text', IfNoneMatch: '*' };
    const outcomes = await inAllThreads(() => outcome(client().send(new PutObjectCommand(put))));
    expect(outcomes.filter((name) => name === 'done')).toHaveLength(1);
  });

  test('keeps a bucket of the config public', async () => {
    await putRandom(client(), { bucket: 'open', key: 'k', sizeBytes: 10 });
    expect(await anonymousStatuses('/open/k')).toEqual([200]);
  });

  test('follows a policy at once in each thread', async () => {
    const Statement = [
      { Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::open/*' },
    ];
    const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
    await putRandom(client(), { bucket: 'open', key: 'k', sizeBytes: 10 });
    await client().send(new PutBucketPolicyCommand({ Bucket: 'open', Policy }));
    expect(await anonymousStatuses('/open/k')).toEqual([403]);
    await client().send(new DeleteBucketPolicyCommand({ Bucket: 'open' }));
    expect(await anonymousStatuses('/open/k')).toEqual([200]);
  });

  test('counts the access records of all threads for their job', async () => {
    const [s3, Bucket] = [client(), 'logged'];
    await s3.send(new CreateBucketCommand({ Bucket }));
    const Principal = { Service: 'logging.s3.amazonaws.com' };
    const Statement = [
      { Effect: 'Allow', Principal, Action: 's3:PutObject', Resource: `arn:aws:s3:::${bucket}/*` },
    ];
    const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
    await s3.send(new PutBucketPolicyCommand({ Bucket: bucket, Policy }));
    const BucketLoggingStatus = { LoggingEnabled: { TargetBucket: bucket, TargetPrefix: 'logs/' } };
    await s3.send(new PutBucketLoggingCommand({ Bucket, BucketLoggingStatus }));
    const records = async () => {
      await anonymousStatuses('/logged/k');
      const { stdout } = await runInProcess(['admin', 'jobs', '-json', '-config', config.file]);
      const { jobs } = JSON.parse(stdout) as { jobs: { name: string; done: number }[] };
      return jobs.find(({ name }) => name === 'access-log')?.done;
    };
    await expect.poll(records, patience).toBeGreaterThanOrEqual(18);
  });

  test('knows new and removed keys at once in each thread', async () => {
    const user = (...args: string[]) => runInProcess(['admin', 'user', ...args, '-config', config.file]);
    const { stdout } = await user('add', 'ann', '-account', '111111111111');
    const [, accessKeyId = '', secretAccessKey = ''] = /"(.+)"\n.*"(.+)"/.exec(stdout) ?? [];
    const read = () =>
      outcome(sha256OfObject(client({ accessKeyId, secretAccessKey }), { bucket, key: 'first' }));
    expect(new Set(await inAllThreads(read))).toEqual(new Set(['done']));
    await user('remove', 'ann');
    expect(new Set(await inAllThreads(read))).toEqual(new Set(['InvalidAccessKeyId']));
  });

  test('keeps what was acknowledged before kill -9', async () => {
    const written = new Map<string, string>();
    const writeOn = async (i: number): Promise<void> => {
      const s3 = client();
      for (let n = 0; ; n++) {
        const key = `killed-${i}-${n}`;
        written.set(key, await putRandom(s3, { bucket, key, sizeBytes: sizes[(i + n) % 3]! }));
      }
    };
    const writers = inAllThreads((i) => outcome(writeOn(i)));
    await expect.poll(() => written.size, patience).toBeGreaterThan(60);
    await server.kill('SIGKILL');
    await writers;
    await start();
    const s3 = client();
    for (const [key, sha256] of written) expect(await sha256OfObject(s3, { bucket, key }), key).toBe(sha256);
  });
});

test('threads are refused if a bucket serves a directory', async () => {
  const config = await writeTestConfig({
    ...store,
    extra: '[[buckets]]\nname = "served"\npathname = "served"',
  });
  onTestFinished(() => config.remove());
  const { code, stderr } = await runS3d(['-config', config.file]);
  expect(stderr).toContain("gateways: bucket 'served' has a pathname");
  expect(code).toBe(78);
});
