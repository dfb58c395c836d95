import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { alice } from '../../../s3/testing/harness.ts';
import { rawHead } from '../../../s3/testing/raw_client.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, testRegion, writeTestConfig } from '../../harness/test_config.ts';

it('every listener answers a client that closes its sending half after the request', async () => {
  const config = await writeTestConfig({ nodes: 5, databases: 1 });
  onTestFinished(() => config.remove());
  const logFile = join(config.directory, 'log');
  const server = await ServerProcess.start({ name: 's3d', args: ['-config', config.file], logFile });
  onTestFinished(async () => {
    await server.kill('SIGTERM');
  });
  const ca = await readFile(join(config.basePath, 'certs', 'ca.pem'));
  const send = (port: number, request: string) => text(connect({ host: '127.0.0.1', port, ca }).end(request));
  const signer = { as: { ...alice, ...testKeys }, region: testRegion };
  const s3 = (method: string, target: string, body = '', sent = body) =>
    send(config.port, rawHead({ ...signer, method, target, body }) + sent);

  expect(await s3('PUT', '/bkt')).toMatch(/^HTTP\/1.1 200/);
  expect(await s3('PUT', '/bkt/k', 'whole')).toMatch(/^HTTP\/1.1 200/);
  expect(await s3('PUT', '/bkt/k', 'cut short', 'cut')).toMatch(/^HTTP\/1.1 400/);
  expect(await s3('GET', '/bkt/k')).toMatch(/\r\n\r\nwhole$/);
  const health = 'GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n';
  for (const offset of [1000, 21]) expect(await send(config.port + offset, health)).toMatch(/^HTTP\/1.1 200/);
});
