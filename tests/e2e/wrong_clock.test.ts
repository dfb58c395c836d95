import { fileURLToPath } from 'node:url';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Cluster } from '../harness/cluster.ts';
import { runS3d } from '../harness/run_s3d.ts';
import { testKeys, writeTestConfig, type TestConfig } from '../harness/test_config.ts';
import { attemptsUnderFaults, awsSdk } from '../harness/aws_sdk.ts';

const hourMs = 3_600_000;
/** Within what certificates last: a clock that is further off can't talk to anybody. */
const offsetsMs = [240 * hourMs, 0, -0.5 * hourMs];
const preload = fileURLToPath(new URL('../harness/shifted_clock_preload.ts', import.meta.url));

let config: TestConfig;
let cluster: Cluster;
beforeAll(async () => {
  config = await writeTestConfig({ nodes: 2, databases: 1, rs: { data: 1, parity: 1 } });
  cluster = await Cluster.start(config.file);
  await gateway(0).send(new CreateBucketCommand({ Bucket: 'clocks' }));
});
afterAll(async () => {
  await cluster.stop();
  await config.remove();
});

/** The SDK corrects its own clock by the answers of the gateway, and then retries. */
function gateway(id: number): ReturnType<typeof awsSdk> {
  const url = cluster.nodes.get(id)?.url ?? '';
  return awsSdk({ url, caFile: cluster.caFile, keys: testKeys, attempts: attemptsUnderFaults });
}

async function putAndGet(id: number, key: string): Promise<void> {
  await gateway(id).send(new PutObjectCommand({ Bucket: 'clocks', Key: key, Body: key }));
  const { Body } = await gateway(0).send(new GetObjectCommand({ Bucket: 'clocks', Key: key }));
  expect(await Body?.transformToString()).toBe(key);
}

function offBy(offsetMs: number): Readonly<Record<string, string>> {
  return { NODE_OPTIONS: `--import ${preload}`, S3D_TEST_CLOCK_OFFSET_MS: String(offsetMs) };
}

test('a database whose clock is off takes writes, also once the clock is right again', async () => {
  for (const offsetMs of offsetsMs) {
    await cluster.databases.get(1)?.kill('SIGTERM');
    await cluster.startDatabase(1, offBy(offsetMs));
    await putAndGet(0, `database-${offsetMs}`);
  }
});

test('a gateway whose clock is off takes writes', async () => {
  for (const offsetMs of offsetsMs) {
    await cluster.nodes.get(1)?.kill('SIGTERM');
    await cluster.startNode(1, offBy(offsetMs));
    await putAndGet(1, `gateway-${offsetMs}`);
  }
});

test("a host whose clock is ten minutes ahead can't confirm its time", async () => {
  const confirmAt = (id: number): ReturnType<typeof runS3d> => {
    const url = `https://127.0.0.1:${Number(new URL(cluster.nodes.get(id)?.url ?? '').port) + 1000}`;
    return runS3d(['admin', 'clock', 'confirm', '-yes', '-config', config.file, '-url', url]);
  };
  await cluster.nodes.get(1)?.kill('SIGTERM');
  await cluster.startNode(1, offBy(hourMs / 6));
  await putAndGet(1, 'ahead');

  const refused = await confirmAt(1);
  expect(refused.stderr).toMatch(/this host's clock is (?:10m|9m 59s) ahead of that of node-0/);
  expect(refused.code).not.toBe(0);
  const confirmed = await confirmAt(0);
  expect(confirmed, confirmed.stderr).toMatchObject({ code: 0 });
});
