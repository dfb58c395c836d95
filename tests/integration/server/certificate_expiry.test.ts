import { readFile, writeFile } from 'node:fs/promises';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig } from '../../harness/test_config.ts';
import { issueCertificate } from '../../../server/certificates/authority.ts';
import { makeIdentity } from '../../../server/certificates/cluster_identity.ts';
import { loadConfig } from '../../../server/config/load.ts';

test('health and the log warn of a certificate that ends soon', async () => {
  const config = await writeTestConfig({ nodes: 0, databases: 0 });
  onTestFinished(() => config.remove());
  await makeIdentity(await loadConfig(config.file));
  const read = (name: string): Promise<string> => readFile(join(config.basePath, 'certs', name), 'utf8');
  const ca = await read('ca.pem');
  const old = await issueCertificate(
    { certificatePem: ca, privateKeyPem: await read('ca.key') },
    { names: ['127.0.0.1'], nowMs: Date.now() - 690 * 24 * 60 * 60 * 1000 },
  );
  const files = { cert: join(config.directory, 'old.pem'), key: join(config.directory, 'old.key') };
  await writeFile(files.cert, old.certificatePem);
  await writeFile(files.key, old.privateKeyPem, { mode: 0o600 });
  const logFile = join(config.directory, 'log');
  const server = await ServerProcess.start({
    name: 'server',
    args: ['-config', config.file, '-tls-cert', files.cert, '-tls-key', files.key],
    logFile,
  });
  onTestFinished(async () => {
    await server.kill('SIGTERM');
  });
  const answer = await new Promise<string>((resolve, reject) => {
    const url = `https://127.0.0.1:${config.port + 1000}/health`;
    request(url, { ca, agent: false }, (response) => void text(response).then(resolve, reject))
      .on('error', reject)
      .end();
  });
  const warning = expect.stringMatching(/old\.pem expires on .*, in 39 days/) as string;
  expect(JSON.parse(answer)).toEqual({ status: 'ok', warnings: [warning] });
  await expect.poll(() => readFile(logFile, 'utf8')).toEqual(warning);
}, 60_000);
