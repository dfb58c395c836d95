import { readFile } from 'node:fs/promises';
import { connect } from 'node:tls';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig } from '../../harness/test_config.ts';

test('without TLS for S3, the admin listener still has it where others can reach it', async () => {
  const config = await writeTestConfig({ nodes: 0, databases: 0, top: 'tls = false' });
  onTestFinished(() => config.remove());
  const logFile = join(config.directory, 'log');
  // This form of the loopback address isn't recognized as one, so it stands for the address of a network here.
  const host = '::ffff:127.0.0.1';
  const server = await ServerProcess.start({
    name: 'server',
    args: ['-config', config.file, '-host', host],
    logFile,
  });
  onTestFinished(async () => {
    await server.kill('SIGTERM');
  });
  expect(server.url).toMatch(/^http:/);
  const speaksTls = (port: number): Promise<boolean> =>
    new Promise((resolve) => {
      const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false }, () => {
        socket.destroy();
        resolve(true);
      });
      socket.on('error', () => resolve(false));
    });
  expect(await speaksTls(config.port + 1000)).toBe(true);
  expect(await speaksTls(config.port)).toBe(false);
  // SIGHUP reads the certificate of the admin listener again, although S3 has none.
  server.signal('SIGHUP');
  const reloaded = (): Promise<string> => readFile(logFile, 'utf8');
  await expect.poll(reloaded).toMatch(/"part":"gateway".*"read again"/);
}, 60_000);
