import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { Agent, get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { ServerProcess } from '../harness/server_process.ts';
import { writeTestConfig } from '../harness/test_config.ts';

test.each([1, 2])(
  'behind a load balancer, %i threads ask their clients to leave before they close connections',
  async (gateways) => {
    const config = await writeTestConfig({ nodes: 0, databases: 0, top: `gateways = ${gateways}` });
    onTestFinished(() => config.remove());
    const logFile = join(config.directory, 'log');
    const server = await ServerProcess.start({ name: 's3d', args: ['-config', config.file], logFile });
    onTestFinished(async () => {
      await server.kill('SIGKILL');
    });
    const agent = new Agent({
      ca: await readFile(join(config.basePath, 'certs', 'ca.pem')),
      keepAlive: true,
    });
    onTestFinished(() => agent.destroy());
    const ask = async (port: number, path: string): Promise<IncomingMessage> => {
      const [answer] = (await once(get({ host: '127.0.0.1', port, path, agent }), 'response')) as [
        IncomingMessage,
      ];
      await text(answer);
      return answer;
    };
    const health = async () => (await ask(config.port + 1000, '/health/ready')).statusCode;
    const connection = async () => (await ask(config.port, '/')).headers.connection;
    expect(await connection()).toBe('keep-alive');
    expect(await health()).toBe(200);

    const ended = server.kill('SIGTERM');
    await expect.poll(health, { timeout: 60_000, interval: 10 }).toBe(503);
    expect(await connection()).toBe('close');
    expect((await ended).code).toBe(0);
  },
);
