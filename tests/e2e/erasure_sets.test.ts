import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { Cluster } from '../harness/cluster.ts';
import { runS3d } from '../harness/run_s3d.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { testKeys, writeTestConfig, type TestConfig } from '../harness/test_config.ts';
import { attemptsUnderFaults, awsSdk } from '../harness/aws_sdk.ts';
import { putRandom, sha256OfObject } from './clients/objects.ts';
import { clusterStatus } from '../harness/cluster_status.ts';

const bucket = 'sets';
const objects = 60;
const patiently = { timeout: 200_000, interval: 500 };

// RS(1,1) has the smallest sets that survive a loss, so three of them take only six processes.
describe('erasure sets, as real processes', () => {
  let config: TestConfig;
  let cluster: Cluster;
  let s3: ReturnType<typeof awsSdk>;
  const added = new Map<number, ServerProcess>();
  const acknowledged = new Map<string, string>();

  const gateway = () => ({ url: cluster.nodes.get(0)!.url, caFile: cluster.caFile, keys: testKeys });
  const status = () => clusterStatus(gateway());
  const s3d = (...args: string[]) => runS3d([...args, '-config', config.file]);
  const nodeArgs = (id: number, file: string) => [
    '-config',
    file,
    '-node',
    `${id}`,
    '-port',
    `${config.port + id}`,
  ];
  const expectAllRight = async (): Promise<void> => {
    for (const [key, sha256] of acknowledged)
      expect(await sha256OfObject(s3, { bucket, key }), key).toBe(sha256);
  };

  beforeAll(async () => {
    const extra = '[sets]\nsize = 2\n[gc]\ndelay = "1s"\nepoch = "8s"';
    config = await writeTestConfig({ nodes: 6, databases: 1, rs: { data: 1, parity: 1 }, extra });
    const text = await readFile(config.file, 'utf8');
    await writeFile(`${config.file}.four`, text.replaceAll(/\[\[nodes\]\]\nid = [45][^[]*/g, ''), {
      mode: 0o600,
    });
    await writeFile(`${config.file}.ring`, text.replace('[sets]\nsize = 2', ''), { mode: 0o600 });
    // The host's certificate must also name the nodes that join later.
    expect((await s3d('certs')).code).toBe(0);
    cluster = await Cluster.start(`${config.file}.four`);
    s3 = awsSdk({ ...gateway(), attempts: attemptsUnderFaults });
    await vi.waitFor(
      async () => expect(await status()).toMatchObject({ sets: [{ up: 2 }, { up: 2 }] }),
      patiently,
    );
    await s3.send(new CreateBucketCommand({ Bucket: bucket }));
    for (let i = 0; i < objects; i += 1) {
      acknowledged.set(`k${i}`, await putRandom(s3, { bucket, key: `k${i}`, sizeBytes: 5000 + i }));
    }
  });
  afterAll(async () => {
    await Promise.all([...added.values()].map((server) => server.kill('SIGKILL')));
    await cluster.stop('SIGKILL');
    await config.remove();
  });

  test('a node whose config lacks the sets is refused, and can be formatted for them', async () => {
    const refused = await runS3d(nodeArgs(4, `${config.file}.ring`));
    expect(refused.stderr).toContain('the cluster was formatted for erasure sets of 2 nodes');
    expect(refused.code).toBe(78);
    expect((await s3d('format', '-node', '4')).stdout).toContain('formatted for erasure sets of 2 nodes');
  });

  test('two more nodes form a third set, which gets a third of the ring and its objects', async () => {
    for (const id of [4, 5]) {
      const logFile = join(config.directory, `node-${id}.log`);
      added.set(
        id,
        await ServerProcess.start({ name: `node-${id}`, args: nodeArgs(id, config.file), logFile }),
      );
    }
    expect(added.get(5)!.stdout.join('\n')).toContain('RS(1,1) in 3 erasure sets of 2 nodes');
    const isFilled = async (): Promise<boolean> => {
      const { nodes, ring } = await status();
      const shards = nodes.map((node) => node.shards ?? 0);
      const areEven = [0, 2, 4].every((id) => shards[id]! > 0 && shards[id] === shards[id + 1]);
      return ring!.moving === null && areEven && shards.reduce((a, b) => a + b) === 2 * objects;
    };
    await expect.poll(isFilled, patiently).toBe(true);
    const third = (await status()).ring!.partitions.find(({ set }) => set === 2)!;
    expect(third.holders).toEqual([4, 5]);
    expect(third.share).toBeCloseTo(1 / 3, 1);
  });

  test('a set is removed as a whole, and not node by node', async () => {
    expect((await s3d('admin', 'node', 'remove', '2')).stderr).toContain('set 1 has 1 active nodes');
    expect((await s3d('admin', 'set', 'drain', '7')).stderr).toContain('there is no set 7');
    expect((await s3d('admin', 'set', 'remove', '1')).code).toBe(0);
    await expect.poll(status, patiently).toMatchObject({ sets: [{ id: 0 }, { id: 2 }] });
    await Promise.all([2, 3].map((id) => cluster.nodes.get(id)!.kill('SIGKILL')));
    await expectAllRight();
  });

  test('every set loses a node at once, and all objects are readable', async () => {
    await Promise.all([cluster.nodes.get(1)!.kill('SIGKILL'), added.get(4)!.kill('SIGKILL')]);
    await expectAllRight();
    const add = ['admin', 'node', 'add', '6', '-address', `127.0.0.1:${config.port + 46}`, '-set'];
    expect((await s3d(...add, '1.5')).stderr).toContain('set: Invalid input');
    expect((await s3d(...add, '2')).code).toBe(0);
    await expect.poll(status, patiently).toMatchObject({ sets: [{ up: 1 }, { up: 1 }] });
    await expect
      .poll(async () => (await s3d('admin', 'node', 'status')).stdout, patiently)
      .toMatch(/^set 2 +4,5,6 +1\/3 +read_only +active +1$/m);
  });
});
