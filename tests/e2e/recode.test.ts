import { randomBytes } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { expect, onTestFinished, test } from 'vitest';
import { awsSdk } from '../harness/aws_sdk.ts';
import { askAdmin } from '../harness/cluster_status.ts';
import { runS3d } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { writeTestConfig } from '../harness/test_config.ts';

const Bucket = 'recode';

test('a store with 2+1 gets 3+2 under load, and then all its objects survive two lost disks', async () => {
  const config = await writeTestConfig({
    ...{ nodes: 5, databases: 1, rs: { data: 2, parity: 1 } },
    top: 'gateways = 2',
    extra: '[gc]\nepoch = "4s"',
  });
  onTestFinished(() => config.remove());
  const start = async () => {
    const args = ['-backend', 'distributed', '-config', config.file];
    const started = await ServerProcess.start({
      name: 'store',
      args,
      logFile: join(config.directory, 'log'),
    });
    onTestFinished(async () => {
      await started.kill('SIGKILL');
    });
    return started;
  };
  const server = await start();
  const gateway = { url: server.url, caFile: join(config.basePath, 'certs', 'ca.pem') };
  const admin = (line: string) => runS3d(['admin', ...line.split(' '), '-config', config.file]);
  let s3 = awsSdk(gateway);
  const objects: Buffer[] = [];
  const write = async (): Promise<void> => {
    const Body = randomBytes(50_000);
    await s3.send(new PutObjectCommand({ Bucket, Key: String(objects.push(Body) - 1), Body }));
  };
  const check = async (at: number): Promise<void> => {
    const { Body } = await s3.send(new GetObjectCommand({ Bucket, Key: String(at) }));
    expect(objects[at]?.equals(await Body!.transformToByteArray())).toBe(true);
  };
  await s3.send(new CreateBucketCommand({ Bucket }));
  await Promise.all(Array.from({ length: 6 }, write));
  expect((await admin('health')).stdout).toContain('s3d admin code set 3+2');
  expect((await admin('code set 4+1')).stderr).toMatch(/writes stop when one disk fails.*-yes/s);

  const ended = new AbortController();
  const load = async (): Promise<void> => {
    for (let round = 0; !ended.signal.aborted; round++)
      await Promise.all([check(round % 6), round % 20 === 0 && write()]);
  };
  const change = async (): Promise<void> => {
    expect((await admin('code set 3+2')).stdout).toContain('old objects may have 2+1');
    expect((await admin('code recode -wait')).stdout).toContain('recoding is done');
  };
  await Promise.all([load(), change().finally(() => ended.abort())]);
  await expect
    .poll(async () => (await askAdmin(gateway, { path: '/nodes' })).body, { timeout: 60_000 })
    .toHaveProperty('protection.may_fail.nodes', 2);

  await server.kill('SIGKILL');
  for (const id of [0, 1]) await rm(join(config.basePath, `shards/node-${id}`), { recursive: true });
  await start();
  s3 = awsSdk(gateway);
  for (const at of objects.keys()) await check(at);
  expect((await askAdmin(gateway, { path: '/info' })).body).toHaveProperty('erasure_code', {
    data: 3,
    parity: 2,
  });
});
