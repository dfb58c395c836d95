import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { Agent } from 'node:https';
import { join } from 'node:path';
import * as aws from '@aws-sdk/client-s3';
import { GetSessionTokenCommand, STSClient } from '@aws-sdk/client-sts';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { runInProcess } from '../../cmd/commands/testing/run_in_process.ts';
import { awsSdk } from '../harness/aws_sdk.ts';
import { rawRequest } from '../harness/raw_request.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { otherKeys, testKeys, testRegion, writeTestConfig, type TestConfig } from '../harness/test_config.ts';

const patience = { timeout: 60_000 };
const Bucket = 'limited';
const account = '111111111111';

describe.each([
  ['filesystem', 0],
  ['distributed', 1],
  ['distributed', 'postgres'],
] as const)('rate limits on the %s backend (database: %s) with two threads', (backend, databases) => {
  let config: TestConfig;
  let server: ServerProcess;
  let ca: string;
  const caFile = (): string => join(config.basePath, 'certs/ca.pem');
  const client = (keys = testKeys): aws.S3Client => awsSdk({ url: server.url, caFile: caFile(), keys });
  const start = async (): Promise<void> => {
    const args = ['-backend', backend, '-config', config.file];
    server = await ServerProcess.start({ name: backend, args, logFile: join(config.directory, 'log') });
  };
  const run = (line: string) => runInProcess(['admin', ...line.split(' '), '-config', config.file]);
  const admin = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await run(line);
    expect(code, stderr).toBe(0);
    return stdout;
  };
  /** Returns the different outcomes of many calls at once. */
  const outcomes = async (call: () => Promise<unknown>): Promise<string[]> => {
    const all = await Promise.allSettled(Array.from({ length: 24 }, call));
    return [...new Set(all.map((one) => (one.status === 'fulfilled' ? 'ok' : (one.reason as Error).name)))];
  };
  const list = (s3: aws.S3Client) => () => s3.send(new aws.ListBucketsCommand());

  beforeAll(async () => {
    const nodes = backend === 'filesystem' ? 0 : 3;
    config = await writeTestConfig({ nodes, databases, rs: { data: 2, parity: 1 }, top: 'gateways = 2' });
    await start();
    ca = await readFile(caFile(), 'utf8');
    await vi.waitFor(() => client().send(new aws.CreateBucketCommand({ Bucket })), patience);
  });
  afterAll(async () => {
    const { code } = await server.kill('SIGTERM');
    await config.remove();
    expect(code).toBe(0);
  });

  test('an account is limited, also after kill -9, until its own administrator lifts the limit', async () => {
    await admin(`limit set account ${account} -requests 1`);
    await expect.poll(() => outcomes(list(client())), patience).toContain('SlowDown');
    expect(await outcomes(list(client(otherKeys)))).toEqual(['ok']);
    await server.kill('SIGKILL');
    await start();
    await expect.poll(() => outcomes(list(client())), patience).toContain('SlowDown');
    const metrics = async (): Promise<string> =>
      (await rawRequest({ port: config.port + 1000, ca }, { target: '/metrics' })).text;
    await expect
      .poll(metrics, patience)
      .toContain(`s3d_s3_rate_limited_total{kind="account",name="${account}",rate="requests"}`);
    await admin(`limit remove account ${account}`);
    await expect.poll(() => outcomes(list(client())), patience).toEqual(['ok']);
  });

  test("a user's limit holds for its service-account keys and tokens, and outlasts it", async () => {
    const keysOf = async (line: string): Promise<typeof testKeys> => {
      const key = JSON.parse(await admin(`${line} -json`)) as Record<string, string>;
      return { accessKeyId: key['access_key_id']!, secretAccessKey: key['secret_access_key']! };
    };
    const own = await keysOf(`user add ann -account ${account}`);
    const service = await keysOf('key add ann -description backups');
    const requestHandler = { httpsAgent: new Agent({ ca }) };
    const settings = { endpoint: server.url, region: testRegion, maxAttempts: 1, requestHandler };
    const sts = new STSClient({ ...settings, credentials: own });
    const { Credentials: token } = await sts.send(new GetSessionTokenCommand());
    const credentials = {
      accessKeyId: token!.AccessKeyId!,
      secretAccessKey: token!.SecretAccessKey!,
      sessionToken: token!.SessionToken!,
    };
    await admin('limit set user ann -requests 1');
    for (const s3 of [client(own), client(service), new aws.S3Client({ ...settings, credentials })])
      await expect.poll(() => outcomes(list(s3)), patience).toContain('SlowDown');
    expect(await outcomes(() => sts.send(new GetSessionTokenCommand()))).toContain('Throttling');
    expect(await outcomes(list(client()))).toEqual(['ok']);
    await admin('user remove ann');
    expect(await admin('limit list')).toMatch(/user +ann \(gone\) +1{12} +1\/s +no limit/);
    await admin('limit remove user ann');
  });

  test('objects larger than the bytes of a second go in, are copied and come out unchanged', async () => {
    await admin(`limit set bucket ${Bucket} -requests 1`);
    const s3 = client();
    const head = () => s3.send(new aws.ListObjectsV2Command({ Bucket }));
    await expect.poll(() => outcomes(head), patience).toContain('SlowDown');
    await admin(`limit set bucket ${Bucket} -bytes 2MiB/s`);
    await expect.poll(() => outcomes(head), patience).toEqual(['ok']);
    const Body = randomBytes(3 * 1024 ** 2);
    await s3.send(new aws.PutObjectCommand({ Bucket, Key: 'a', Body }));
    await s3.send(new aws.CopyObjectCommand({ Bucket, Key: 'b', CopySource: `${Bucket}/a` }));
    for (const Key of ['a', 'b']) {
      const read = await s3.send(new aws.GetObjectCommand({ Bucket, Key }));
      expect(Body.equals(await read.Body!.transformToByteArray())).toBe(true);
    }
  });

  test.each([
    ['limit set bucket missing -requests 1', "there is no bucket 'missing'"],
    ['limit set account 7 -requests 1', "there is no account '7'"],
    ['limit set user 222222222222:main -requests 1', 'there is no user'],
    ['limit set group staff -requests 1', 'KIND must be'],
    ['limit set user main', 'give -requests, -bytes or both'],
    ['limit set user main -requests 0', 'from 1 to'],
    ['limit set user main -bytes 5', 'from 16384 to'],
    ['limit set user main -bytes fast', 'a rate such as'],
    ['limit remove user main', 'has no rate limit'],
  ])('%s is refused', async (line, message) => {
    const { code, stderr } = await run(line);
    expect([code === 0, stderr]).toEqual([false, expect.stringContaining(message)]);
  });
});
