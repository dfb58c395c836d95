import { randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { SlowClients } from '../../bench/soak/slow_clients.ts';
import { S3Caller } from '../../harness/s3_caller.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig } from '../../harness/test_config.ts';

const sealed = '[encryption]\nkey_file = "../key"\n[compression]\nalgorithm = "zstd"';

test.runIf(process.platform === 'linux').each([
  { name: 'the filesystem backend', nodes: 0, databases: 0 },
  { name: 'five disks with encryption and compression', nodes: 5, databases: 1, extra: sealed },
])('1,000 slow clients take neither more than 512 MiB nor the service of others: $name', async (store) => {
  const config = await writeTestConfig({ ...store, top: 'memory = "512MiB"\ngateways = 1' });
  onTestFinished(() => config.remove());
  await writeFile(join(config.directory, 'key'), 'a7'.repeat(32), { mode: 0o600 });
  const server = await ServerProcess.start({
    name: 'server',
    args: ['-config', config.file],
    logFile: join(config.directory, 'log'),
  });
  onTestFinished(async () => {
    await server.kill('SIGKILL');
  });
  const caFile = join(config.basePath, 'certs/ca.pem');
  const access = { host: '127.0.0.1', ca: await readFile(caFile, 'utf8'), region: testRegion, ...testKeys };
  const s3 = new S3Caller({ ...access, port: config.port });
  const admin = new S3Caller({ ...access, port: config.port + 1000 });
  const metric = async (name: string): Promise<number> => {
    const { body } = await admin.call({ method: 'GET', path: '/metrics' });
    return Number(new RegExp(`^s3d_transfers_${name} (.+)`, 'm').exec(body.toString())?.[1]);
  };
  await s3.call({ method: 'PUT', path: '/other' });

  const slow = new SlowClients({ urls: [server.url], caFile });
  try {
    await slow.start(1000, { connectPauseMs: 0, repeats: false });
    await expect.poll(() => slow.failures.length).toBeGreaterThan(700);
    expect(await metric('refused_total')).toBeGreaterThan(0);
    for (const body of [1000, 100_000, 3_000_000].map((size) => randomBytes(size))) {
      expect((await s3.call({ method: 'PUT', path: '/other/key', body })).status).toBe(200);
      expect((await s3.call({ method: 'GET', path: '/other/key' })).body.equals(body)).toBe(true);
    }
    expect(slow.failures).toEqual(
      expect.arrayContaining(['Error: PUT answered 503', 'Error: GET answered 503']),
    );
  } finally {
    await slow.stop();
  }
  await expect.poll(() => metric('reserved_bytes')).toBe(0);
  const peakKib = /VmHWM:\s+(\d+)/.exec(await readFile(`/proc/${server.pid}/status`, 'utf8'))?.[1];
  expect(Number(peakKib) / 1024).toBeLessThan(512);
});
