import { readFile, writeFile } from 'node:fs/promises';
import { DatabaseClient } from '../../../s3db/client/client.ts';
import type { Database } from '../../../s3db/database.ts';
import { s3dOutput } from '../../harness/run_s3d.ts';
import type { Place, Tolerance } from './protection.ts';
import { S3Caller, type S3Answer } from '../../harness/s3_caller.ts';
import { CampaignCluster, dbKeys, region, type Replica } from '../campaign_cluster.ts';
import { testGateways } from '../../harness/test_config.ts';

const ofEarlierRelease = ['db-1', 'node-1', 'node-3'];

const keys = {
  accessKeyId: 'AKIACAMPAIGN00000001',
  secretAccessKey: 'campaign-secret-key-of-the-account',
};

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** The processes of a cluster, and the clients for them. Subclasses say which process runs what. */
export abstract class Fleet extends CampaignCluster {
  readonly #callers = new Map<number, S3Caller>();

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

  /** Gateways whose process is running, even if it is paused. */
  get runningGateways(): number[] {
    return this.gateways.filter((id) => this.process(this.nameOf(id))?.running === true);
  }

  caller(gateway: number): S3Caller {
    let caller = this.#callers.get(gateway);
    if (caller === undefined) {
      caller = new S3Caller({ ...this.gatewayOf(gateway), ca: this.ca, region, ...keys });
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
    const caller = new S3Caller({ host, port: port + 1000, ca: this.ca, region, ...keys });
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
      endpoints: this.replicas.map((replica) => ({ id: replica.id, ...this.endpointOf(replica) })),
      ca: this.ca,
      region,
      ...dbKeys,
    });
  }

  async close(): Promise<void> {
    for (const caller of this.#callers.values()) caller.close();
    await this.killAll();
  }

  protected async startOnHost(
    name: string,
    options: {
      readonly host: number;
      readonly args: readonly string[];
      readonly preload?: string | undefined;
    },
  ): Promise<void> {
    const env = await this.tamperedEnvironment(name);
    if (options.preload !== undefined)
      env['NODE_OPTIONS'] = `${env['NODE_OPTIONS'] ?? ''} --import=${options.preload}`;
    const prefix = this.options.network.prefix(options.host, 'shared mounts');
    const launch = (await this.#earlierLaunch(name, options.args)) ?? { args: options.args };
    await this.startProcess(name, { prefix, env, readyMs: 180_000, ...launch });
  }

  /** Returns how a process starts if it runs the earlier release. That may know neither the driver `tls` nor `keep_code`. */
  async #earlierLaunch(
    name: string,
    args: readonly string[],
  ): Promise<{ readonly command: string; readonly args: readonly string[] } | undefined> {
    const { earlierProgram: command } = this.options;
    if (command === undefined || !ofEarlierRelease.includes(name)) return undefined;
    const at = args.indexOf('-config') + 1;
    const config = await readFile(args[at] ?? '', 'utf8');
    const file = this.configFile(`earlier-${name}`);
    await writeFile(
      file,
      config.replace('driver = "tls"', 'driver = "auto"').replace('keep_code = true', ''),
    );
    return { command, args: args.with(at, file) };
  }

  /** Runs a subcommand of s3d on a host. */
  protected async runCommand(host: number, words: readonly string[]): Promise<void> {
    await s3dOutput(words, { prefix: this.options.network.prefix(host, 'shared mounts') });
  }

  /** Resumes a process, and repairs its clock and its simulated disk. */
  protected async healProcess(name: string): Promise<void> {
    this.process(name)?.signal('SIGCONT');
    await this.clockOf(name).set(0);
    await this.diskOf(name).heal();
  }

  /** Returns a config with the given tables of databases and nodes. */
  protected configText(
    own: { readonly host: number; readonly basePath: string },
    tables: readonly string[],
  ): string {
    return `version = "1.0"
${testGateways}
region = "${region}"
backend = "distributed"
host = "${this.options.network.address(own.host)}"
base_path = "${own.basePath}"
[transport]
driver = "${this.transport}"
[rs]
data = ${this.code.data}
parity = ${this.code.parity}
[disks]
keep_code = true
[gc]
delay = "5s"
epoch = "40s"
[lifecycle]
debug_day = "16s"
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
}
