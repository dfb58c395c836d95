import { execFile } from 'node:child_process';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { loadClusterSecret } from '../../../server/certificates/cluster_secret.ts';
import { DatabaseClient } from '../../../s3db/client/client.ts';
import type { Database } from '../../../s3db/database.ts';
import { certificateName } from '../../../transport/peer_name.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import type { TestNetwork } from '../network/test_network.ts';
import { SlowDisk } from '../slow_disk.ts';
import { withSmallMemory } from '../small_memory.ts';
import { SteppedClock } from '../stepped_clock.ts';
import type { Place, Tolerance } from './protection.ts';
import { S3Caller, type S3Answer } from '../../harness/s3_caller.ts';

const run = promisify(execFile);
const binary = fileURLToPath(new URL('../../../bin/s3d', import.meta.url));
const keys = {
  accessKeyId: 'AKIACAMPAIGN00000001',
  secretAccessKey: 'campaign-secret-key-of-the-account',
};
const dbKeys = { accessKeyId: 'campaign-db-key', secretAccessKey: 'campaign-db-secret-key' };
const region = 'campaign-1';

export interface FleetOptions {
  readonly network: TestNetwork;
  /** Directory for config, certificates and data. */
  readonly directory: string;
  readonly logDirectory: string;
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Replica of s3db. `host` is the number of its host in the network. */
export interface Replica {
  readonly id: number;
  readonly host: number;
  readonly zone?: string | undefined;
  readonly port: number;
}

/** The processes of a cluster, and the clients for them. Subclasses say which process runs what. */
export abstract class Fleet {
  protected readonly options: FleetOptions;
  readonly #processes = new Map<string, ServerProcess>();
  readonly #callers = new Map<number, S3Caller>();
  /** Processes that ended unexpectedly. */
  readonly unexpected: string[] = [];
  readonly #asked = new Set<ServerProcess>();
  #ca = '';
  #clusterId = '';
  #secret: Uint8Array = new Uint8Array();

  protected constructor(options: FleetOptions) {
    this.options = options;
  }

  abstract readonly code: { readonly data: number; readonly parity: number };
  /** What may fail when all shards are where they belong. */
  abstract readonly allowed: Tolerance;
  /** How often each gateway gets a small write during a fault, and for how long it may complete none. */
  abstract readonly writeProbe: { readonly betweenMs: number; readonly maxPauseMs: number };
  abstract readonly replicas: readonly Replica[];
  /** IDs of the gateways that run when there is no fault. */
  abstract readonly gateways: readonly number[];

  /** Returns the name of the process that runs a gateway. */
  abstract nameOf(gateway: number): string;
  /** Returns the number of a gateway's host in the network. */
  abstract hostOf(gateway: number): number;
  abstract gatewayOf(gateway: number): Address;
  abstract placeOf(node: number): Place;
  /** Starts or resumes all processes, and repairs clocks and disks. */
  abstract heal(): Promise<void>;

  get ca(): string {
    return this.#ca;
  }

  get cluster(): { readonly id: string; readonly secret: Uint8Array } {
    return { id: this.#clusterId, secret: this.#secret };
  }

  /** Gateways whose process is running, even if it is paused. */
  get runningGateways(): number[] {
    return this.gateways.filter((id) => this.process(this.nameOf(id))?.running === true);
  }

  process(name: string): ServerProcess | undefined {
    return this.#processes.get(name);
  }

  async kill(name: string, signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
    const server = this.#processes.get(name);
    if (server === undefined) return;
    this.#asked.add(server);
    server.signal('SIGCONT');
    await server.kill(signal);
  }

  /** Returns the clock of a process, by the same names as `kill`. It stays the same after a restart. */
  clockOf(name: string): SteppedClock {
    return new SteppedClock(join(this.options.directory, `clock-${name}`));
  }

  /** Returns the disk of a process, by the same names as `kill`. */
  diskOf(name: string): SlowDisk {
    return new SlowDisk(join(this.options.directory, `slow-disk-${name}`));
  }

  caller(gateway: number): S3Caller {
    let caller = this.#callers.get(gateway);
    if (caller === undefined) {
      caller = new S3Caller({ ...this.gatewayOf(gateway), ca: this.#ca, region, ...keys });
      this.#callers.set(gateway, caller);
    }
    return caller;
  }

  /** Calls the admin listener of a running gateway. */
  async admin(method: 'GET' | 'POST' | 'DELETE', path: string, body?: object): Promise<unknown> {
    const errors: unknown[] = [];
    for (const gateway of this.runningGateways) {
      try {
        const answer = await this.callAdmin(gateway, { method, path, body });
        if (answer.status < 300) return JSON.parse(answer.body.toString()) as unknown;
        errors.push(new Error(`${method} ${path}: ${answer.status} ${answer.body.toString()}`));
        if (answer.status < 500) break;
      } catch (error) {
        errors.push(error);
      }
    }
    throw new AggregateError(errors, errors.map(String).join('; '));
  }

  /** Calls the admin listener of one gateway, and returns the answer whatever its status. */
  async callAdmin(
    gateway: number,
    call: {
      readonly method: 'GET' | 'POST' | 'DELETE';
      readonly path: string;
      readonly body?: object | undefined;
    },
  ): Promise<S3Answer> {
    const { method, path, body } = call;
    const { host, port } = this.gatewayOf(gateway);
    const caller = new S3Caller({ host, port: port + 1000, ca: this.#ca, region, ...keys });
    try {
      return await caller.call({
        method,
        path,
        timeoutMs: 10_000,
        ...(body === undefined ? {} : { body: Buffer.from(JSON.stringify(body)) }),
      });
    } finally {
      caller.close();
    }
  }

  /** Opens a client of the metadata database, as gateways use it. */
  async database(): Promise<Database> {
    return DatabaseClient.open({
      endpoints: this.replicas.map(({ id, host, port }) => ({
        id,
        host: this.options.network.address(host),
        port,
        servername: certificateName(`db-${id}`, this.#clusterId),
      })),
      ca: this.#ca,
      region,
      ...dbKeys,
    });
  }

  async close(): Promise<void> {
    for (const caller of this.#callers.values()) caller.close();
    await Promise.all([...this.#processes.keys()].map((name) => this.kill(name, 'SIGKILL')));
  }

  protected async startProcess(
    name: string,
    options: {
      readonly host: number;
      readonly args: readonly string[];
      readonly preload?: string | undefined;
    },
  ): Promise<void> {
    const env = withSmallMemory({
      ...(await this.clockOf(name).environment()),
      ...this.diskOf(name).environment,
    });
    if (options.preload !== undefined)
      env['NODE_OPTIONS'] = `${env['NODE_OPTIONS'] ?? ''} --import=${options.preload}`;
    const server = await ServerProcess.start({
      name,
      ...this.#commandOn(options.host, options.args),
      env,
      logFile: join(this.options.logDirectory, `${name}.log`),
      readyMs: 180_000,
    });
    this.#processes.set(name, server);
    void server.exit().then(({ code, signal }) => {
      if (!this.#asked.has(server)) this.unexpected.push(`${name} ended by itself: ${code ?? signal ?? ''}`);
    });
  }

  /** Runs a subcommand of s3d on a host. */
  protected async runCommand(host: number, words: readonly string[]): Promise<void> {
    const { command, args } = this.#commandOn(host, words);
    await run(command, args, { timeout: 300_000 });
  }

  /** Resumes a process, and repairs its clock and its simulated disk. */
  protected async healProcess(name: string): Promise<void> {
    this.process(name)?.signal('SIGCONT');
    await this.clockOf(name).set(0);
    await this.diskOf(name).heal();
  }

  /** The `base_path` that has the secret and all certificates. */
  protected get basePath(): string {
    return join(this.options.directory, 'data');
  }

  /** Creates the secret, and certificates for all processes of the config, in `basePath`. */
  protected async makeCertificates(config: string): Promise<void> {
    await mkdir(this.options.logDirectory, { recursive: true });
    await writeFile(this.configFile('certificates'), config);
    await this.runCommand(0, ['certs', '-config', this.configFile('certificates')]);
    this.#ca = await readFile(join(this.basePath, 'certs', 'ca.pem'), 'utf8');
    const { clusterId, secret } = await loadClusterSecret(join(this.basePath, 'cluster.secret'));
    this.#clusterId = clusterId;
    this.#secret = secret;
  }

  protected configFile(name: string): string {
    return join(this.options.directory, `${name}.toml`);
  }

  /** Returns the table of a replica in the config. */
  protected replicaTable({ id, host, port }: Replica, path: string): string {
    return `[[db]]
id = ${id}
host = "${this.options.network.address(host)}"
port = ${port}
path = "${path}"
access_key_id = "${dbKeys.accessKeyId}"
secret_access_key = "${dbKeys.secretAccessKey}"`;
  }

  /** Returns a config with the given tables of databases and nodes. */
  protected configText(
    own: { readonly host: number; readonly basePath: string },
    tables: readonly string[],
  ): string {
    return `version = "1.0"
region = "${region}"
backend = "distributed"
host = "${this.options.network.address(own.host)}"
base_path = "${own.basePath}"
[rs]
data = ${this.code.data}
parity = ${this.code.parity}
[gc]
delay = "5s"
epoch = "40s"
[repair]
rate = "60MiB/s"
down_after = "45s"
${tables.join('\n')}
[[auth]]
access_key_id = "${keys.accessKeyId}"
secret_access_key = "${keys.secretAccessKey}"
account_id = "111111111111"
name = "campaign"
admin = true
`;
  }

  #commandOn(host: number, words: readonly string[]): { command: string; args: string[] } {
    const [command = binary, ...args] = [
      ...this.options.network.prefix(host, 'shared mounts'),
      binary,
      ...words,
    ];
    return { command, args };
  }
}
