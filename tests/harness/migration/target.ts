import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runInProcess } from '../../../cmd/commands/testing/run_in_process.ts';
import type { Endpoint } from '../endpoint.ts';
import { remoteFlags } from '../remote_flags.ts';
import { ServerProcess } from '../server_process.ts';
import { testKeys, testRegion, writeTestConfig, type TestConfig } from '../test_config.ts';
import { PlainClient } from './plain_client.ts';
import { sourceKeys } from './sources.ts';

export const targetKinds = ['filesystem', 'distributed', 'postgres'] as const;
export type TargetKind = (typeof targetKinds)[number];

const layouts = {
  filesystem: { nodes: 0, databases: 0 },
  distributed: { nodes: 5, databases: 1 },
  postgres: { nodes: 5, databases: 'postgres' },
} as const;

interface Life {
  readonly server: ServerProcess;
  readonly client: PlainClient;
}

/** The s3d that is moved into. It is one process, so a kill hits gateway, shard nodes and s3db at once. */
export class Target implements AsyncDisposable {
  readonly endpoint: Endpoint;
  readonly #config: TestConfig;
  #life: Promise<Life>;
  #isUp = false;

  private constructor(config: TestConfig) {
    this.#config = config;
    this.endpoint = {
      url: `https://127.0.0.1:${config.port}`,
      caFile: join(config.basePath, 'certs', 'ca.pem'),
    };
    this.#life = this.#launch();
  }

  /** @param top TOML with top-level keys of the config */
  static async start(kind: TargetKind, top = ''): Promise<Target> {
    const target = new Target(await writeTestConfig({ ...layouts[kind], top }));
    await target.#life;
    return target;
  }

  get configFile(): string {
    return this.#config.file;
  }

  get isUp(): boolean {
    return this.#isUp;
  }

  /** Runs `s3d admin`, which must succeed, and returns what it prints. */
  async admin(...args: string[]): Promise<string> {
    await this.#life;
    const config = ['-config', this.#config.file];
    const { code, stdout, output } = await runInProcess(['admin', ...args, ...config]);
    if (code === 0) return stdout;
    const report = args.includes('verify') ? await this.admin('migrate', 'report') : '';
    assert.fail(`s3d admin ${args.join(' ')} exited with ${code}: ${output}\n${report}`);
  }

  /** Adds a source as a remote. */
  async addRemote(url: string, name = 'old'): Promise<void> {
    const flags = await remoteFlags(this.#config, { url, keys: sourceKeys });
    await this.admin('remote', 'add', name, '-region', testRegion, ...flags);
  }

  /** Returns the result of the work, or undefined if a kill cut it off. */
  async attempt<T>(work: (client: PlainClient) => Promise<T>): Promise<T | undefined> {
    const life = this.#life;
    try {
      return await work((await life).client);
    } catch (error) {
      if (life === this.#life) throw error;
      return undefined;
    }
  }

  /** Repeats work that a kill cut off. */
  async read<T extends object | string>(work: (client: PlainClient) => Promise<T>): Promise<T> {
    return (await this.attempt(work)) ?? this.read(work);
  }

  /** Returns the last warnings and errors of the log, which say why a request got 503. */
  async complaints(): Promise<string> {
    const lines = (await readFile(join(this.#config.directory, 'server.log'), 'utf8')).split('\n');
    return lines
      .filter((line) => /"level":(?:[456]0|"warn|"error|"fatal)|"status":5/.test(line))
      .slice(-5)
      .join('\n');
  }

  /** Kills the process with SIGKILL, and starts it again. Further calls wait for that. */
  kill(): void {
    this.#life = this.#end().then(() => this.#launch());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#end().finally(() => this.#config.remove());
  }

  async #launch(): Promise<Life> {
    const { file, directory } = this.#config;
    const server = await ServerProcess.start({
      name: 's3d',
      args: ['-config', file],
      logFile: join(directory, 'server.log'),
    });
    const ca = await readFile(this.endpoint.caFile, 'utf8');
    this.#isUp = true;
    return { server, client: new PlainClient({ url: server.url, keys: testKeys, ca }) };
  }

  async #end(): Promise<void> {
    this.#isUp = false;
    const { server, client } = await this.#life;
    await server.kill('SIGKILL');
    await client[Symbol.asyncDispose]();
  }
}
