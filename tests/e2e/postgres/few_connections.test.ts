import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { fakeCores } from '../../harness/fake_cores.ts';
import { S3Caller } from '../../harness/s3_caller.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testGateways, testKeys, testRegion, writeTestConfig } from '../../harness/test_config.ts';

test('the threads that max_connections leaves get all memory for transfers', async () => {
  const config = await writeTestConfig({
    nodes: 2,
    rs: { data: 1, parity: 1 },
    databases: 'postgres',
    top: 'memory = "8GiB"',
  });
  onTestFinished(() => config.remove());
  await writeFile(config.file, (await readFile(config.file, 'utf8')).replace(testGateways, ''));
  await config.postgres!.sql('alter system set max_connections = 20');
  await config.postgres!.kill();
  await config.postgres!.start();
  const logFile = join(config.directory, 'log');
  const env = await fakeCores(64, config.directory);
  const server = await ServerProcess.start({ name: 's3d', args: ['-config', config.file], logFile, env });
  onTestFinished(async () => {
    await server.kill('SIGKILL');
  });
  await expect.poll(() => readFile(logFile, 'utf8')).toContain('"gateways":1,"maxConnections":20');

  const ca = await readFile(join(config.basePath, 'certs/ca.pem'), 'utf8');
  const admin = new S3Caller({
    host: '127.0.0.1',
    port: config.port + 1000,
    ca,
    region: testRegion,
    ...testKeys,
  });
  const { body } = await admin.call({ method: 'GET', path: '/metrics' });
  expect(Number(/^s3d_transfers_limit_bytes\S* (\d+)/m.exec(body.toString())?.[1])).toBeGreaterThan(
    2 * 2 ** 30,
  );
});
