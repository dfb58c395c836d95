import { join } from 'node:path';
import { Cluster } from '../../harness/cluster.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig } from '../../harness/test_config.ts';
import type { Mode } from './comparison.ts';
import type { RunningStore } from './store.ts';

/** Number of threads that serve S3 in each process. */
const top = `gateways = ${process.env['GATEWAYS'] ?? 1}`;
/** As in the configs of `make run`, `make cluster` and `s3d init`. */
const objects = '[objects]\ninline = "4KiB"';

/** Starts s3d as `make run` or `make cluster` does, with an empty store. `tables` are added to its config. */
export function startS3d(mode: Mode, tables = ''): Promise<RunningStore> {
  const extra = `${objects}\n${tables}`;
  return mode === 'one' ? startOneProcess(extra) : startCluster(mode, extra);
}

async function startOneProcess(extra: string): Promise<RunningStore> {
  // The database runs in the same process. It is in the config only to get a free port.
  const config = await writeTestConfig({ nodes: 5, databases: 1, top, extra });
  try {
    const server = await ServerProcess.start({
      name: 's3d',
      args: ['-backend', 'distributed', '-config', config.file],
      logFile: join(config.directory, 'server.log'),
    });
    return {
      urls: [server.url],
      pids: [server.pid],
      caFile: join(config.basePath, 'certs', 'ca.pem'),
      stop: async () => {
        await server.kill('SIGTERM');
        await config.remove();
      },
    };
  } catch (error) {
    await config.remove();
    throw error;
  }
}

/** Starts five nodes as `make cluster` does, with their metadata in PostgreSQL. */
export function startOnPostgres(): Promise<RunningStore> {
  return startCluster('http3', objects, 'postgres');
}

async function startCluster(
  mode: 'http3' | 'http2',
  extra: string,
  databases: 3 | 'postgres' = 3,
): Promise<RunningStore> {
  // With the default, shards travel over HTTP/3 and metadata over HTTP/2.
  const driver = mode === 'http3' ? 'auto' : mode;
  const config = await writeTestConfig({
    nodes: 5,
    databases,
    top,
    extra: `${extra}\n[transport]\ndriver = "${driver}"`,
  });
  try {
    const cluster = await Cluster.start(config.file);
    const nodes = [...cluster.nodes.values()];
    return {
      urls: nodes.map(({ url }) => url),
      pids: [...nodes, ...cluster.databases.values()].map(({ pid }) => pid),
      caFile: cluster.caFile,
      stop: async () => {
        await cluster.stop('SIGTERM');
        await config.remove();
      },
    };
  } catch (error) {
    await config.remove();
    throw error;
  }
}
