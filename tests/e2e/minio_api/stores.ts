import { join } from 'node:path';
import { ServerProcess } from '../../harness/server_process.ts';
import { testKeys, writeTestConfig } from '../../harness/test_config.ts';
import type { Side } from './script.ts';

/** Starts s3d in one process with MinIO's API, on plain HTTP. The distributed backend gets two gateway threads. */
export async function startS3d(
  backend: 'filesystem' | 'distributed',
  stack: AsyncDisposableStack,
  extra = '',
): Promise<Side & { readonly logFile: string; readonly configFile: string }> {
  const isDistributed = backend === 'distributed';
  const config = await writeTestConfig({
    ...(isDistributed ? { nodes: 3, databases: 1, rs: { data: 2, parity: 1 } } : { nodes: 0, databases: 0 }),
    top: `tls = false\ngateways = ${isDistributed ? 2 : 1}`,
    extra: `[minio]\napi = true\n${extra}`,
  });
  stack.defer(() => config.remove());
  const logFile = join(config.directory, 'server.log');
  const server = await ServerProcess.start({ name: backend, args: ['-config', config.file], logFile });
  stack.defer(async () => {
    await server.kill('SIGKILL');
  });
  return {
    url: server.url,
    keys: testKeys,
    home: join(config.directory, 'home'),
    logFile,
    configFile: config.file,
  };
}
