import { execFile } from 'node:child_process';
import { appendFile, mkdir, symlink, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { binary } from '../harness/server_process.ts';
import { writeTestConfig, type TestConfig } from '../harness/test_config.ts';
import { noise } from '../compatibility/contents.ts';
import { owner, type StoreClient } from '../compatibility/store.ts';
import { BaseCluster } from '../harness/base_cluster.ts';
import { RetryingClient } from './retrying_client.ts';

export type Version = 'old' | 'new';

/** A process of the cluster. One with a shard node also has a gateway. */
export interface Member {
  readonly name: string;
  readonly node?: number;
  readonly db?: number;
}

/** Processes of all three kinds: a database alone, a shard node alone, and both together. */
export const members: readonly Member[] = [
  { name: 'node-0', node: 0, db: 1 },
  { name: 'node-1', node: 1 },
  { name: 'node-2', node: 2, db: 2 },
  { name: 'db-3', db: 3 },
  { name: 'node-3', node: 3 },
];

/** Tables that `fillPlain` and `fillSealed` need. All versions must know their keys. */
const tables = `[objects]
inline = "4KiB"
[encryption]
key_file = "keys.toml"
at_rest = false
[[storage_classes]]
name = "REDUCED_REDUNDANCY"
data = 2
parity = 1
[[auth]]
access_key_id = "${owner.accessKeyId}"
secret_access_key = "${owner.secretAccessKey}"
account_id = "333333333333"
name = "owner"
admin = true`;

const keyring = `active = "first"
kms_default = "team"
${['first', 'team'].map((id) => `[[keys]]\nid = "${id}"\nkey = "${noise(id, 32).toString('base64')}"\n`).join('')}`;

const commandMs = 600_000;

/** Cluster on loopback ports in which each process runs one of two versions. */
export class MixedCluster extends BaseCluster {
  readonly config: TestConfig;
  readonly #programs: Readonly<Record<Version, string>>;
  /** Versions of the processes that are meant to run. */
  readonly #versions = new Map<Member, Version>();
  readonly #ended = new AbortController();

  private constructor(config: TestConfig, oldProgram: string) {
    super({ basePath: config.basePath, logDirectory: config.directory });
    this.config = config;
    this.#programs = { old: oldProgram, new: binary };
  }

  /** Makes config and certificates with the earlier version. Starts nothing. */
  static async create(oldProgram: string, transport: string): Promise<MixedCluster> {
    const config = await writeTestConfig({
      nodes: 4,
      rs: { data: 2, parity: 2 },
      databases: 3,
      extra: `${tables}\n[transport]\ndriver = "${transport}"`,
      top: 'backend = "distributed"',
    });
    // No object matches the rule for this destination, so nothing has to listen on its port.
    const hook = `[[notifications]]\nname = "hook"\ntype = "webhook"\nurl = "http://127.0.0.1:${config.port + 50}/"`;
    await appendFile(config.file, `\n${hook}\n`);
    const cluster = new MixedCluster(config, oldProgram);
    for (const [version, program] of Object.entries(cluster.#programs)) {
      await mkdir(join(config.directory, version));
      await symlink(program, join(config.directory, version, 's3d'));
    }
    await cluster.prepare(config.file, { command: oldProgram });
    await writeFile(join(config.basePath, 'keys.toml'), keyring, { mode: 0o600 });
    return cluster;
  }

  async start(member: Member, version: Version, configFile = this.config.file): Promise<void> {
    const { name, node, db } = member;
    await this.startProcess(name, {
      command: this.#programs[version],
      args: [
        ...['-config', configFile],
        ...(node === undefined ? ['-db'] : ['-node', String(node), '-port', String(this.portOf(member))]),
        ...(db === undefined ? [] : ['-db-node', String(db)]),
      ],
    });
    this.#versions.set(member, version);
  }

  /** @throws Error if the process doesn't end with exit code 0, or has ended by itself */
  async stop(member: Member): Promise<void> {
    const server = this.process(member.name);
    if (server === undefined || !this.#versions.delete(member)) return;
    if (!server.running) throw new Error(`${server.name} has ended by itself`);
    const { code, signal } = await server.kill('SIGTERM');
    if (code !== 0) throw new Error(`${server.name} ended with ${code ?? signal ?? 'nothing'}`);
  }

  /** Ends all processes, and the shells that may be waiting for them. */
  override async killAll(): Promise<void> {
    this.#ended.abort();
    await super.killAll();
  }

  /**
   * Returns the running processes that have a gateway. One that is being stopped isn't among them.
   * @throws Error if any process has ended by itself
   */
  gateways(version?: Version): Member[] {
    if (this.unexpected.length > 0) throw new Error(this.unexpected.join('; '));
    return members.filter((member) => {
      const running = this.#versions.get(member);
      return member.node !== undefined && running !== undefined && (version ?? running) === running;
    });
  }

  portOf({ node = 0 }: Member): number {
    return this.config.port + node;
  }

  /** Calls `use` with a client for the gateway of a process. */
  async through<T>(member: Member, use: (client: StoreClient) => Promise<T>): Promise<T> {
    const client = new RetryingClient(this.portOf(member), this.ca);
    try {
      return await use(client);
    } finally {
      client.close();
    }
  }

  /**
   * Runs shell commands in the folder of the config, with this version as `s3d`.
   * @returns their output
   */
  async shell(version: Version, commands: string): Promise<string> {
    const { directory } = this.config;
    const env = { ...process.env, PATH: [join(directory, version), process.env['PATH']].join(delimiter) };
    try {
      const options = {
        cwd: directory,
        env,
        timeout: commandMs,
        signal: this.#ended.signal,
        maxBuffer: 16 << 20,
      };
      return (await promisify(execFile)('sh', ['-ec', commands], options)).stdout;
    } catch (error) {
      const { stdout = '', stderr = '' } = error as { readonly stdout?: string; readonly stderr?: string };
      throw new Error(`${commands} (${version}) failed:\n${(stdout + stderr).slice(-2000)}`, {
        cause: error,
      });
    }
  }
}
