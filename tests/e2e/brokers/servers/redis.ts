import { createClient } from '@redis/client';
import { freePorts } from '../../../../base/testing/free_ports.ts';
import { ServerProcess } from '../../../harness/server_process.ts';
import type { BrokerFolder } from '../certificates.ts';
import { password, recordOf, type ServerOptions } from './broker.ts';

/** Prepares Redis, which syncs each write. */
export async function prepareRedis(folder: BrokerFolder, { reach }: ServerOptions) {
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
    plain: { url: `redis://127.0.0.1:${await reach(port)}` },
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
}
