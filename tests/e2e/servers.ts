import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster } from '../harness/cluster.ts';
import { ServerProcess } from '../harness/server_process.ts';
import { writeTestConfig } from '../harness/test_config.ts';
import type { Endpoint } from '../harness/endpoint.ts';

/** Running store. */
export interface Store {
  readonly name: string;
  /** Endpoints of its gateways. */
  readonly endpoints: readonly [Endpoint, ...Endpoint[]];
  readonly configFile: string;
  stop(): Promise<void>;
}

/** Running store with a temporary directory, and the gateways that a test uses for writing and reading. */
export interface Place {
  readonly store: Store;
  readonly work: string;
  readonly writeTo: Endpoint;
  /** Another gateway than that for writing, if there are several. */
  readonly readFrom: Endpoint;
}

/** Both backends and both metadata engines, for `describe.each`. */
export const backends = [
  { backend: 'filesystem', start: (): Promise<Store> => startFilesystem() },
  { backend: 'distributed', start: (): Promise<Store> => startDistributed() },
  { backend: 'distributed (PostgreSQL)', start: (): Promise<Store> => startDistributed('postgres') },
] as const;

export async function openPlace(start: () => Promise<Store>): Promise<Place> {
  const store = await start();
  const [writeTo] = store.endpoints;
  const work = await mkdtemp(join(tmpdir(), 's3d-e2e-'));
  return { store, work, writeTo, readFrom: store.endpoints[1] ?? writeTo };
}

export async function closePlace({ store, work }: Place): Promise<void> {
  await store.stop();
  await rm(work, { recursive: true, force: true });
}

/** Starts three database processes or PostgreSQL, and five shard nodes with a gateway each. */
export async function startDistributed(
  databases: 3 | 'postgres' = 3,
  extra = '',
): Promise<Store & { readonly cluster: Cluster }> {
  const config = await writeTestConfig({
    nodes: 5,
    databases,
    extra: `[objects]\ninline = "4KiB"\n${extra}`,
  });
  const cluster = await Cluster.start(config.file);
  const endpoints = cluster.config.nodes.map(({ id }) => cluster.endpoint(id));
  const [first, ...rest] = endpoints;
  if (first === undefined) throw new Error('the cluster has no gateway');
  return {
    name: 'distributed',
    configFile: config.file,
    cluster,
    endpoints: [first, ...rest],
    stop: async () => {
      await cluster.stop('SIGTERM');
      await config.remove();
    },
  };
}

/** Starts one process with the filesystem backend. */
export async function startFilesystem(extra = ''): Promise<Store & { readonly basePath: string }> {
  const config = await writeTestConfig({ nodes: 0, databases: 0, extra });
  const server = await ServerProcess.start({
    name: 'filesystem',
    args: ['-config', config.file],
    logFile: join(config.directory, 'server.log'),
  });
  return {
    name: 'filesystem',
    configFile: config.file,
    basePath: config.basePath,
    endpoints: [{ url: server.url, caFile: join(config.basePath, 'certs', 'ca.pem') }],
    stop: async () => {
      await server.kill('SIGTERM');
      await config.remove();
    },
  };
}
