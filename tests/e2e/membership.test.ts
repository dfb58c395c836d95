import { cp, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { runInProcess } from '../../cmd/commands/testing/run_in_process.ts';
import { Cluster } from '../harness/cluster.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { testRegion, writeTestConfig, type TestConfig } from '../harness/test_config.ts';
import { attemptsUnderFaults, awsSdk } from '../harness/aws_sdk.ts';
import { clusterStatus } from '../harness/cluster_status.ts';
import { s3dOutput } from '../harness/run_s3d.ts';
import { putRandom, sha256OfObject } from './clients/objects.ts';

const objects = 150;
const bucket = 'members';
const patience = { timeout: 200_000, interval: 250 };

describe('shard nodes that come and go, as real processes', () => {
  let config: TestConfig;
  let cluster: Cluster;
  let elsewhere: string;
  let sixth: ServerProcess | undefined;
  const acknowledged = new Map<string, string>();

  const s3 = (id: number) => awsSdk({ ...cluster.endpoint(id), attempts: attemptsUnderFaults });
  const admin = async (...args: string[]): Promise<string> => {
    const { code, stdout, output } = await runInProcess(['admin', ...args, '-config', config.file]);
    if (code !== 0) throw new Error(output);
    return stdout;
  };
  const settled = (): Promise<string> =>
    vi.waitFor(async () => {
      const status = await admin('node', 'status');
      expect(status).toContain('every object is whole');
      expect(status).toContain('is where it belongs');
      return status;
    }, patience);
  const shardsOf = (status: string, node: number): number => {
    const row = new RegExp(`^${node} .*$`, 'm').exec(status)?.[0].split(/\s{2,}/);
    return Number(row?.[5]);
  };
  const expectAllRight = async (id: number): Promise<void> => {
    const client = s3(id);
    for (const [key, sha256] of acknowledged) {
      expect(await sha256OfObject(client, { bucket, key }), key).toBe(sha256);
    }
  };

  beforeAll(async () => {
    config = await writeTestConfig({
      nodes: 5,
      databases: 3,
      extra: '[gc]\ndelay = "1s"\nepoch = "8s"',
    });
    cluster = await Cluster.start(config.file);
    elsewhere = await mkdtemp(join(tmpdir(), 's3d-joining-'));
    await s3(0).send(new CreateBucketCommand({ Bucket: bucket }));
    const clients = [0, 1, 2, 3, 4].map(s3);
    for (let i = 0; i < objects; i += 1) {
      const key = `k${i}`;
      acknowledged.set(key, await putRandom(clients[i % 5]!, { bucket, key, sizeBytes: 5000 + i * 300 }));
    }
  });
  afterAll(async () => {
    await sixth?.kill('SIGKILL');
    await cluster.killAll();
    await config.remove();
    await rm(elsewhere, { recursive: true });
  });

  test('a disk that was wiped is filled again by nothing but starting its node', async () => {
    await cluster.nodes.get(3)?.kill('SIGKILL');
    await rm(join(config.basePath, 'shards', 'node-3'), { recursive: true });
    await cluster.startNode(3);
    await expect
      .poll(async () => shardsOf(await admin('node', 'status'), 3), patience)
      .toBeGreaterThanOrEqual(objects);
    await settled();
    await expectAllRight(3);
  });

  test('a sixth node needs an address and its credentials; a sixth of the shards moves to it', async () => {
    // What an operator copies to the new host.
    const certs = join(config.basePath, 'certs');
    await s3dOutput(['certs', '-config', config.file, '-node', '5', '-host', '127.0.0.1']);
    await mkdir(join(elsewhere, 'certs'));
    for (const name of ['ca.pem', '127.0.0.1.pem', '127.0.0.1.key']) {
      await cp(join(certs, name), join(elsewhere, 'certs', name));
    }
    await cp(join(config.basePath, 'cluster.secret'), join(elsewhere, 'cluster.secret'));
    const joined = join(elsewhere, 'cluster.toml');
    const join5 = [
      'join',
      `https://127.0.0.1:${config.port + 1000}`,
      '-node',
      '5',
      '-address',
      `127.0.0.1:${config.port + 45}`,
      '-config',
      joined,
      '-base-path',
      elsewhere,
      '-region',
      testRegion,
    ];
    await s3dOutput(join5);
    await expect(s3dOutput(join5)).rejects.toThrow('is there already');
    const before = await settled();
    sixth = await ServerProcess.start({
      name: 'node-5',
      args: ['-backend', 'distributed', '-config', joined, '-node', '5', '-port', String(config.port + 5)],
      logFile: join(elsewhere, 'node-5.log'),
    });
    // It takes a moment until others know it.
    await expect.poll(() => admin('node', 'status'), { timeout: 60_000 }).toMatch(/^5 .*up +active/m);
    // Until the ring includes the node, every object is where it belongs without having moved.
    const holders = async () =>
      (await clusterStatus(cluster.endpoint(0))).ring?.partitions.flatMap((part) => part.holders);
    await expect.poll(holders, patience).toContain(5);
    await expect
      .poll(async () => shardsOf(await settled(), 5) / (objects * 5), patience)
      .toBeGreaterThan(1 / 6 - 0.03);
    const after = await settled();
    expect(shardsOf(before, 0)).toBe(objects);
    expect(shardsOf(after, 5) / (objects * 5)).toBeLessThan(1 / 6 + 0.03);
    await expectAllRight(1);
  });

  test('a node is removed once all it had lies elsewhere; then it may be switched off', async () => {
    await admin('node', 'remove', '1', '-wait');
    await cluster.nodes.get(1)?.kill('SIGKILL');
    await expectAllRight(2);
    await expect(admin('node', 'remove', '2')).rejects.toThrow('each object needs 5');
    await expect(cluster.startNode(1)).rejects.toThrow('before it was ready');
  });

  test('who does not know the secret gets no config', async () => {
    const stranger = await mkdtemp(join(tmpdir(), 's3d-stranger-'));
    try {
      await mkdir(join(stranger, 'certs'));
      await cp(join(config.basePath, 'certs', 'ca.pem'), join(stranger, 'certs', 'ca.pem'));
      const other = await writeTestConfig({ nodes: 5, databases: 1 });
      await s3dOutput(['certs', '-config', other.file]);
      await cp(join(other.basePath, 'cluster.secret'), join(stranger, 'cluster.secret'));
      await other.remove();
      const url = `https://127.0.0.1:${config.port + 1000}`;
      const args = ['join', url, '-node', '6', '-address', '127.0.0.1:1', '-base-path', stranger];
      const refused = s3dOutput([...args, '-region', testRegion, '-config', join(stranger, 'c.toml')]);
      await expect(refused).rejects.toThrow('401');
    } finally {
      await rm(stranger, { recursive: true });
    }
  });
});
