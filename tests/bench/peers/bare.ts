import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { TestAuthority } from '../../../transport/testing/certificates.ts';
import type { StoreOptions } from '../bare/store.ts';
import { startBareServer } from '../bare_process.ts';
import { configWithCertificates } from './certificates.ts';
import type { Mode } from './modes.ts';
import { type RunningStore, withCleanup } from './store.ts';

/** Starts the bare server with the system calls of a mode. Its figures show what one thread of Node.js in each process can do. */
export async function startBare(mode: Mode): Promise<RunningStore> {
  const { config, cert, key, ca } = await configWithCertificates();
  const start = async (): Promise<RunningStore> => {
    const servers = await Promise.all(
      storesOf(mode, config.port).map(async (options, i) => {
        const directory = join(config.directory, `bare-${i}`);
        const store = `${directory}.json`;
        await writeFile(store, JSON.stringify({ ...options, directory }));
        return startBareServer({ cert, key, store, log: `${directory}.log` });
      }),
    );
    return {
      urls: servers.map(({ url }) => url),
      pids: servers.map(({ pid }) => pid),
      directory: config.directory,
      caFile: ca,
      stop: async () => {
        await Promise.all(servers.map((server) => server.kill('SIGTERM')));
      },
    };
  };
  return withCleanup(start, () => config.remove());
}

/** Returns the options of each process. */
function storesOf(mode: Mode, firstPort: number): Omit<StoreOptions, 'directory'>[] {
  if (mode === 'filesystem') return [{ content: 'files', replicas: 1 }];
  if (mode === 'one' || mode === 'disks') return [{ content: 'logs', replicas: mode === 'one' ? 1 : 3 }];
  const ports = Array.from({ length: 5 }, (_, i) => firstPort + i);
  const tls = new TestAuthority().issue('node.bare.s3d');
  const secretHex = randomBytes(32).toString('hex');
  return ports.map((_, self) => ({ content: { driver: mode, ports, self, tls, secretHex }, replicas: 3 }));
}
