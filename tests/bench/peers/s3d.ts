import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Cluster } from '../../harness/cluster.ts';
import { binary, ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig } from '../../harness/test_config.ts';
import { initConfig } from './init_config.ts';
import { type Mode, modes } from './modes.ts';
import { type RunningStore, withCleanup } from './store.ts';

interface S3dOptions {
  /** Default: `bin/s3d` of this checkout. */
  readonly program?: string;
  /** TOML whose top-level keys and tables replace those of the config. */
  readonly settings?: string;
  /** Flags of `s3d init` in place of the mode's. */
  readonly flags?: readonly string[];
}

/** Starts an empty store with the config that `s3d init` writes. */
export async function startS3d(mode: Mode, options: S3dOptions = {}): Promise<RunningStore> {
  const { program = binary, settings = '', flags = modes[mode].initFlags } = options;
  // With the default, shards travel over HTTP/3 and metadata over TCP.
  const transport = mode === 'http2' || mode === 'tls' ? `[transport]\ndriver = "${mode}"` : '';
  const directory = await mkdtemp(join(tmpdir(), 's3d-bench-'));
  const start = modes[mode].layout === 'five processes' ? startCluster : startOneProcess;
  return withCleanup(
    async () =>
      start(await initConfig(directory, { program, flags, settings: `${settings}\n${transport}` }), program),
    () => rm(directory, { recursive: true, force: true }),
  );
}

/** Starts five nodes as `make cluster` does, with their metadata in PostgreSQL. */
export async function startOnPostgres(): Promise<RunningStore> {
  const config = await writeTestConfig({
    nodes: 5,
    databases: 'postgres',
    extra: '[objects]\ninline = "4KiB"',
  });
  return withCleanup(
    () => startCluster(config.file, binary),
    () => config.remove(),
  );
}

async function startOneProcess(configFile: string, program: string): Promise<RunningStore> {
  const server = await ServerProcess.start({
    name: 's3d',
    command: program,
    args: ['-config', configFile],
    logFile: join(dirname(configFile), 'server.log'),
  });
  return {
    urls: [server.url],
    pids: [server.pid],
    directory: dirname(configFile),
    configFile,
    caFile: join(dirname(configFile), 'data', 'certs', 'ca.pem'),
    stop: async () => {
      await server.kill('SIGTERM');
    },
  };
}

async function startCluster(configFile: string, program: string): Promise<RunningStore> {
  const cluster = await Cluster.start(configFile, { program });
  const nodes = [...cluster.nodes.values()];
  const databasePids = [...cluster.databases.values()].map(({ pid }) => pid);
  return {
    urls: nodes.map(({ url }) => url),
    pids: [...nodes.map(({ pid }) => pid), ...databasePids],
    databasePids,
    directory: dirname(configFile),
    configFile,
    caFile: cluster.caFile,
    stop: () => cluster.stop('SIGTERM'),
  };
}
