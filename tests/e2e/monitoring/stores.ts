import { execFileSync } from 'node:child_process';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Cluster } from '../../harness/cluster.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import { writeTestConfig, type TestConfig, type TestConfigOptions } from '../../harness/test_config.ts';
import type { Job } from './prometheus.ts';

export const token = 'a-token-for-the-metrics';

export interface WatchedStore extends Job {
  readonly config: TestConfig;
  /** URL of the first gateway's S3 listener. */
  readonly url: string;
}

/** Takes a function that undoes something at the end of the test. They run in reverse order. */
type Defer = (undo: () => unknown) => void;

/** Starts three processes with only a database, and three with a shard node and a gateway. */
export async function startCluster(defer: Defer): Promise<WatchedStore & { readonly cluster: Cluster }> {
  const extra = '[archive]\ndisks = true\n[backup]\npath = "."';
  const config = await configure({ nodes: 3, databases: 3, extra }, defer);
  await writeToken(config);
  const cluster = await Cluster.start(config.file);
  defer(() => cluster.stop('SIGKILL'));
  return {
    ...watched('s3d', config),
    gateways: cluster.config.nodes.map(({ id }) => cluster.gatewayPort(id) + 1000),
    databases: cluster.config.db.map(({ port }) => port),
    cluster,
  };
}

/** Starts one process with two gateway threads and the metadata in PostgreSQL. */
export async function startThreads(defer: Defer): Promise<WatchedStore> {
  const config = await configure({ nodes: 3, databases: 'postgres', top: 'gateways = 2' }, defer);
  await startProcess(config, defer);
  return watched('s3d-threads', config);
}

/** Starts the filesystem backend on a disk of its own, which is in memory and whose size can change. */
export async function startFiles(
  defer: Defer,
): Promise<WatchedStore & { readonly server: ServerProcess; readonly resizeDisk: (size: string) => void }> {
  const config = await configure({ nodes: 0, databases: 0 }, defer);
  await mkdir(config.basePath);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=8g,mode=700', 's3d-test', config.basePath]);
  defer(() => execFileSync('umount', [config.basePath]));
  return {
    ...watched('s3d-files', config),
    server: await startProcess(config, defer),
    resizeDisk: (size) => void execFileSync('mount', ['-o', `remount,size=${size}`, config.basePath]),
  };
}

async function configure(options: TestConfigOptions, defer: Defer): Promise<TestConfig> {
  const config = await writeTestConfig({
    ...options,
    // With this code, writes go on while one of the three nodes is down, and repair has no node to go to.
    rs: { data: 1, parity: 2 },
    extra: `[admin]\nmetrics_token_file = "metrics.token"\n[logging]\ninterval = "100ms"\n${options.extra ?? ''}`,
  });
  defer(() => config.remove());
  return config;
}

async function writeToken({ basePath }: TestConfig): Promise<void> {
  await mkdir(basePath, { recursive: true, mode: 0o700 });
  await writeFile(join(basePath, 'metrics.token'), `${token}\n`, { mode: 0o600 });
}

async function startProcess(config: TestConfig, defer: Defer): Promise<ServerProcess> {
  await writeToken(config);
  const logFile = join(config.directory, 'log');
  const server = await ServerProcess.start({ name: logFile, args: ['-config', config.file], logFile });
  defer(() => server.kill('SIGKILL'));
  return server;
}

function watched(name: string, config: TestConfig): WatchedStore {
  return {
    name,
    config,
    url: `https://127.0.0.1:${config.port}`,
    caFile: join(config.basePath, 'certs', 'ca.pem'),
    tokenFile: join(config.basePath, 'metrics.token'),
    gateways: [config.port + 1000],
    databases: [],
  };
}
