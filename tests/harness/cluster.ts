import { join } from 'node:path';
import type { Config } from '../../server/config/config.ts';
import { loadConfig } from '../../server/config/load.ts';
import { BaseCluster } from './base_cluster.ts';
import type { Endpoint } from './endpoint.ts';
import { binary, type ServerProcess } from './server_process.ts';

/**
 * Cluster of real processes on this machine: one for each `[[db]]`, and a shard node with a gateway for each
 * `[[nodes]]`.
 */
export class Cluster extends BaseCluster {
  readonly config: Config;
  readonly databases = new Map<number, ServerProcess>();
  readonly nodes = new Map<number, ServerProcess>();
  readonly #program: string;

  private constructor(config: Config, program: string) {
    super({ basePath: config.base_path, logDirectory: join(config.base_path, 'logs') });
    this.config = config;
    this.#program = program;
  }

  /**
   * Creates missing certificates and starts all processes. Resolves when all are ready.
   * @param options `program` defaults to `bin/s3d` of this checkout
   */
  static async start(configFile: string, options: { readonly program?: string } = {}): Promise<Cluster> {
    const { program = binary } = options;
    const cluster = new Cluster(await loadConfig(configFile), program);
    await cluster.prepare(configFile, { command: program });
    try {
      await cluster.startAll();
    } catch (error) {
      await cluster.killAll();
      throw error;
    }
    return cluster;
  }

  async startAll(): Promise<void> {
    // A database is ready only when it can reach a majority, so all must start at the same time.
    await Promise.all(this.config.db.map((db) => this.startDatabase(db.id)));
    await Promise.all(this.config.nodes.map((node) => this.startNode(node.id)));
  }

  async startDatabase(id: number, env: Readonly<Record<string, string>> = {}): Promise<ServerProcess> {
    const args = ['-db', '-config', this.config.file, '-db-node', String(id)];
    const server = await this.startProcess(`db-${id}`, { command: this.#program, args, env });
    this.databases.set(id, server);
    return server;
  }

  /** Starts a node. Its gateway listens on the config's port plus the node's position in the config. */
  async startNode(id: number, env: Readonly<Record<string, string>> = {}): Promise<ServerProcess> {
    const role = ['-node', String(id), '-port', String(this.gatewayPort(id))];
    const args = ['-backend', 'distributed', '-config', this.config.file, ...role];
    const server = await this.startProcess(`node-${id}`, { command: this.#program, args, env });
    this.nodes.set(id, server);
    return server;
  }

  gatewayPort(id: number): number {
    return this.config.port + this.config.nodes.findIndex((node) => node.id === id);
  }

  /** Returns the endpoint of a node's gateway. */
  endpoint(id: number): Endpoint {
    const server = this.nodes.get(id);
    if (server === undefined) throw new Error(`node ${id} was never started`);
    return { url: server.url, caFile: this.caFile };
  }

  /** Stops every process that is still running, by its own process ID. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const gateways = [...this.nodes.values()];
    const databases = [...this.databases.values()];
    await Promise.all(gateways.map((server) => server.kill(signal)));
    await Promise.all(databases.map((server) => server.kill(signal)));
  }
}
