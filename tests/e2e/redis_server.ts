import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { freePorts } from '../../base/testing/free_ports.ts';
import { ServerProcess } from '../harness/server_process.ts';

/** Prepares a Redis with a password on a free port. Each process that `start` runs ends with the test. */
export async function prepareRedis(): Promise<{
  readonly url: string;
  readonly start: () => Promise<ServerProcess>;
}> {
  const port = String((await freePorts(1))[0]);
  const directory = await mkdtemp(join(tmpdir(), 's3d-redis-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const start = async (): Promise<ServerProcess> => {
    const server = await ServerProcess.start({
      name: 'redis',
      command: 'redis-server',
      args: [
        '--bind',
        '127.0.0.1',
        '--port',
        port,
        '--dir',
        directory,
        '--save',
        '',
        '--requirepass',
        'sesame',
      ],
      readyLine: /(Ready to accept connections)/,
      logFile: join(directory, 'log'),
    });
    onTestFinished(async () => {
      await server.kill('SIGKILL');
    });
    return server;
  };
  return { url: `redis://:sesame@127.0.0.1:${port}`, start };
}
