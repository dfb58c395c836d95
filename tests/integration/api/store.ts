import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig, type TestConfig } from '../../harness/test_config.ts';

export interface AdminStore {
  /** URL of the admin listener. */
  readonly endpoint: string;
  readonly config: TestConfig;
  readonly caFile: string;
  readonly ca: string;
  stop(): Promise<void>;
}

/** Keys that a client or a router could change on the way. */
export const oddKeys = [
  'a b+c',
  '100%',
  '%2F%41%25',
  'q?x=1&y#z',
  'a/../b',
  '/lead//trail/',
  'é😀',
  'line\n\r\u2028',
  '<b>"\'\\{key}',
];

/** Starts a whole store in one process. */
export async function startAdminStore(
  backend: 'filesystem' | 'distributed',
  extra = '',
): Promise<AdminStore> {
  const size = backend === 'filesystem' ? { nodes: 0, databases: 0 } : { nodes: 6, databases: 1 };
  const config = await writeTestConfig({ ...size, rs: { data: 2, parity: 1 }, extra });
  const server = await ServerProcess.start({
    name: backend,
    args: ['-backend', backend, '-config', config.file],
    logFile: join(config.directory, 'server.log'),
  });
  const caFile = join(config.basePath, 'certs', 'ca.pem');
  return {
    endpoint: `https://127.0.0.1:${config.port + 1000}`,
    config,
    caFile,
    ca: await readFile(caFile, 'utf8'),
    stop: async () => {
      await server.kill('SIGTERM');
      await config.remove();
    },
  };
}
