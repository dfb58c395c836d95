import { readFile, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand } from '@aws-sdk/client-s3';
import { expect, onTestFinished, test, vi } from 'vitest';
import { makeCertificates } from '../../cmd/commands/setup/certs.ts';
import { parseFlags } from '../../server/config/flags.ts';
import { Cluster } from '../harness/cluster.ts';
import { s3dOutput } from '../harness/run_s3d.ts';
import { testKeys, writeTestConfig } from '../harness/test_config.ts';
import { attemptsUnderFaults, awsSdk } from '../harness/aws_sdk.ts';
import { putRandom, sha256OfObject } from './clients/objects.ts';

const bucket = 'objects';
const patiently = { timeout: 120_000, interval: 500 };

test('a cluster over WebTransport stores and returns objects, also after restarts and with new certificates', async () => {
  const config = await writeTestConfig({
    nodes: 3,
    databases: 3,
    rs: { data: 2, parity: 1 },
    extra: '[transport]\ndriver = "webtransport"',
  });
  onTestFinished(() => config.remove());
  const cluster = await Cluster.start(config.file);
  onTestFinished(() => cluster.stop('SIGKILL'));
  const processes = () => [...cluster.nodes.values(), ...cluster.databases.values()];
  const logOf = (name: string) => readFile(join(config.basePath, 'logs', `${name}.log`), 'utf8');
  const gateway = (id: number) =>
    awsSdk({
      url: cluster.nodes.get(id)!.url,
      caFile: cluster.caFile,
      keys: testKeys,
      attempts: attemptsUnderFaults,
    });
  const acknowledged = new Map<string, string>();

  async function storeAndReadAll(key: string): Promise<void> {
    // Writes are refused until the gateway has reconnected to a restarted node.
    const put = () => putRandom(gateway(0), { bucket, key, sizeBytes: 12_000_000 });
    acknowledged.set(key, await vi.waitFor(put, patiently));
    for (const [stored, sha256] of acknowledged) {
      expect(await sha256OfObject(gateway(1), { bucket, key: stored }), stored).toBe(sha256);
    }
  }

  await gateway(0).send(new CreateBucketCommand({ Bucket: bucket }));
  await storeAndReadAll('first');
  const status = () => s3dOutput(['admin', 'node', 'status', '-config', config.file]);
  await expect.poll(async () => (await status()).match(/webtransport\/http3/g), patiently).toHaveLength(2);

  await Promise.all([cluster.nodes.get(2)!.kill('SIGKILL'), cluster.databases.get(1)!.kill('SIGKILL')]);
  await Promise.all([cluster.startNode(2), cluster.startDatabase(1)]);
  await storeAndReadAll('after a restart');

  const certs = join(config.basePath, 'certs');
  for (const file of await readdir(certs))
    if (!file.startsWith('ca.')) await rm(join(certs, file), { recursive: true });
  await makeCertificates(parseFlags(['-config', config.file], {}));
  for (const server of processes()) server.signal('SIGHUP');
  for (const { name } of processes()) {
    await vi.waitFor(
      async () => expect(await logOf(name)).toMatch(/"port":\d+,"msg":"certificates reloaded"/),
      patiently,
    );
  }
  // A new process must connect, and so verify the new certificates.
  expect(await cluster.nodes.get(1)!.kill('SIGTERM')).toMatchObject({ code: 0 });
  await cluster.startNode(1);
  await storeAndReadAll('with new certificates');

  for (const server of processes()) {
    expect(server.running).toBe(true);
    expect(await logOf(server.name)).toContain('"via":"webtransport/');
    expect(await logOf(server.name)).not.toContain('"via":"http');
  }
});
