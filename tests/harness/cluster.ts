import { execFile } from 'node:child_process';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Config } from '../../server/config/config.ts';
import { loadConfig } from '../../server/config/load.ts';
import { ServerProcess } from './server_process.ts';

const binary = fileURLToPath(new URL('../../bin/s3d', import.meta.url));

/**
 * Cluster of real processes on this machine: one for each `[[db]]`, and a shard node with a gateway for each
 * `[[nodes]]`.
 */
export class Cluster {
  readonly config: Config;
  readonly databases = new Map<number, ServerProcess>();
  readonly nodes = new Map<number, ServerProcess>();
  readonly #program: string;
  readonly #logDirectory: string;

  private constructor(config: Config, program: string) {
    this.config = config;
    this.#program = program;
    this.#logDirectory = join(config.base_path, 'logs');
  }

  /**
   * Creates missing certificates and starts all processes. Resolves when all are ready.
   * @param options `program` defaults to `bin/s3d` of this checkout
   */
  static async start(configFile: string, options: { readonly program?: string } = {}): Promise<Cluster> {
    const { program = binary } = options;
    const cluster = new Cluster(await loadConfig(configFile), program);
    await mkdir(cluster.#logDirectory, { recursive: true });
    await promisify(execFile)(program, ['certs', '-config', configFile]);
    try {
      await cluster.startAll();
    } catch (error) {
      await cluster.stop('SIGKILL');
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
    const server = await ServerProcess.start({
      env,
      name: `db-${id}`,
      args: ['-db', '-config', this.config.file, '-db-node', String(id)],
      command: this.#program,
      logFile: join(this.#logDirectory, `db-${id}.log`),
    });
    this.databases.set(id, server);
    return server;
  }

  /** Starts a node. Its gateway listens on the config's port plus the node's position in the config. */
  async startNode(id: number, env: Readonly<Record<string, string>> = {}): Promise<ServerProcess> {
    const server = await ServerProcess.start({
      env,
      name: `node-${id}`,
      args: [
        '-backend',
        'distributed',
        '-config',
        this.config.file,
        '-node',
        String(id),
        '-port',
        String(this.gatewayPort(id)),
      ],
      command: this.#program,
      logFile: join(this.#logDirectory, `node-${id}.log`),
    });
    this.nodes.set(id, server);
    return server;
  }

  gatewayPort(id: number): number {
    return this.config.port + this.config.nodes.findIndex((node) => node.id === id);
  }

  get caFile(): string {
    return join(this.config.base_path, 'certs', 'ca.pem');
  }

  /** Stops every process that is still running, by its own process ID. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    const gateways = [...this.nodes.values()];
    const databases = [...this.databases.values()];
    await Promise.all(gateways.map((server) => server.kill(signal)));
    await Promise.all(databases.map((server) => server.kill(signal)));
  }
}
