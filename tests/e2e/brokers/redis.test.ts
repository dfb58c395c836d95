import { createClient } from '@redis/client';
import { expect, test } from 'vitest';
import { freePorts } from '../../../base/testing/free_ports.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { brokerTests, password, recordOf } from './scenario.ts';

const { broker, send } = brokerTests(
  async (folder) => {
    const [port = 0, tlsPort] = await freePorts(2);
    const settings = `--bind 127.0.0.1 --port ${port} --tls-port ${tlsPort} --appendonly yes --appendfsync always
      --tls-cert-file server.pem --tls-key-file server.key --tls-ca-cert-file ca.pem --user s3d on ~* +@all`;
    const ask = async <Reply>(...command: string[]): Promise<Reply> => {
      const client = await createClient({ url: `redis://127.0.0.1:${port}/2`, RESP: 2 }).connect();
      return client.sendCommand<Reply>(command).finally(() => client.destroy());
    };
    let server: ServerProcess | undefined;
    return {
      secure: { type: 'redis', url: `rediss://127.0.0.1:${tlsPort}`, database: 2, key: 'events' },
      plain: { url: `redis://127.0.0.1:${port}` },
      refusal: /WRONGPASS/,
      ask,
      async start() {
        server = await ServerProcess.start({
          name: 'redis',
          command: 'redis-server',
          args: [...settings.split(/\s+/), `>${password}`],
          cwd: folder.directory,
          readyLine: /(Ready to accept connections)/,
          logFile: folder.path('log'),
        });
      },
      kill: async () => server?.kill('SIGKILL'),
      async received() {
        const entries = await ask<[string, string[]][]>('XRANGE', 'events', '-', '+');
        return entries.map(([, fields]) => recordOf(fields[5]!));
      },
    };
  },
  { nodes: 0, databases: 0, top: 'gateways = 2' },
);

test("a stream has the event's ID and key, and the list and the hash are those of MinIO", async () => {
  const { ask } = broker();
  for (const format of ['stream', 'access', 'namespace']) {
    for (const key of ['a b', 'gone']) await send({ format, key: format }, { key });
    await send({ format, key: format }, { key: 'gone', event: 'LifecycleExpiration:Delete' });
  }
  const [[, fields]] = await ask<[[string, string[]]]>('XRANGE', 'stream', '-', '+');
  expect(fields.slice(0, 5)).toEqual(['id', 'id-1', 'key', 'photos/a b', 'event']);
  const record = recordOf(fields[5]!);
  expect(JSON.parse(await ask('LINDEX', 'access', '0'))).toEqual([
    { Event: [record], EventTime: '1970-01-01T00:00:00.000Z' },
  ]);
  expect(await ask('HGETALL', 'namespace')).toEqual(['photos/a b', JSON.stringify({ Records: [record] })]);
  await expect(send({ key: 'access' })).rejects.toThrow('WRONGTYPE');
});
