import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { shellQuote } from '../../server/config/command_line.ts';
import { run } from '../campaign/network/ip.ts';
import { NamespaceNetwork } from '../campaign/network/namespace_network.ts';
import { runCommand } from '../e2e/clients/command.ts';

const commandMs = 230_000;

/**
 * Named hosts and an administrator's machine, each in a network namespace, for commands that documentation prints. `ssh` and
 * `scp` are stand-ins that enter a host's namespace and home folder. It needs root.
 */
export class SshHosts {
  readonly #names: readonly string[];
  readonly #network: NamespaceNetwork;
  readonly #root: string;

  private constructor(
    names: readonly string[],
    made: { readonly network: NamespaceNetwork; readonly root: string },
  ) {
    this.#names = names;
    this.#network = made.network;
    this.#root = made.root;
  }

  static async open(names: readonly string[]): Promise<SshHosts> {
    const network = await NamespaceNetwork.open(names.length + 1);
    const hosts = new SshHosts(names, { network, root: await mkdtemp(join(tmpdir(), 's3d-hosts-')) });
    await hosts.#writeFiles();
    return hosts;
  }

  /** Working directory on the administrator's machine. */
  get folder(): string {
    return join(this.#root, 'administrator');
  }

  homeOf(name: string): string {
    return join(this.#root, 'homes', name);
  }

  /**
   * Runs shell commands on the administrator's machine, up to the first that fails.
   * @returns their output
   */
  async run(commands: string): Promise<string> {
    const [program = '', ...prefix] = this.#network.prefix(this.#names.length + 1);
    // `ip netns exec` gives the shell mounts of its own, so only it and its children see these names.
    const enter = 'mount --bind "$1/hosts" /etc/hosts && cd "$2" && exec bash -eo pipefail -c "$3"';
    const env = {
      HOME: process.env['HOME'] ?? this.#root,
      PATH: [join(this.#root, 'bin'), process.env['PATH']].join(delimiter),
      AWS_CONFIG_FILE: join(this.#root, 'none'),
      AWS_MAX_ATTEMPTS: '1',
      AWS_EC2_METADATA_DISABLED: 'true',
    };
    const args = [...prefix, 'sh', '-c', enter, 'sh', this.#root, this.folder, commands];
    return runCommand(program, { args, env, timeoutMs: commandMs });
  }

  /** Like a loss of power: the hosts' processes end, and no packet tells the others of it. */
  async switchOff(names: readonly string[]): Promise<void> {
    const lost = names.map((name) => this.#numberOf(name));
    const all = Array.from({ length: this.#names.length + 1 }, (_, at) => at + 1);
    await this.#network.cut(lost.flatMap((from) => all.map((to) => [from, to] as const)));
    for (const host of lost) await this.#killProcesses(host);
  }

  async close(): Promise<void> {
    for (let host = this.#names.length + 1; host > 0; host--) await this.#killProcesses(host);
    await this.#network.close();
    await rm(this.#root, { recursive: true, maxRetries: 10 });
  }

  #numberOf(name: string): number {
    return this.#names.indexOf(name) + 1;
  }

  async #killProcesses(host: number): Promise<void> {
    const pids = await run('ip', ['netns', 'pids', this.#network.prefix(host).at(-1) ?? '']);
    for (const pid of pids.split('\n').filter((line) => line !== '')) {
      try {
        process.kill(Number(pid), 'SIGKILL');
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
      }
    }
  }

  async #writeFiles(): Promise<void> {
    const bin = join(this.#root, 'bin');
    const homes = shellQuote(join(this.#root, 'homes'));
    for (const folder of [bin, this.folder, ...this.#names.map((name) => this.homeOf(name))])
      await mkdir(folder, { recursive: true });
    await symlink(resolve(import.meta.dirname, '../../bin/s3d'), join(bin, 's3d'));
    const addresses = this.#names.map((name) => `${this.#network.address(this.#numberOf(name))} ${name}\n`);
    await writeFile(join(this.#root, 'hosts'), `127.0.0.1 localhost\n${addresses.join('')}`);
    const cases = this.#names.map(
      (name) => `${name}) shift; exec ${this.#network.prefix(this.#numberOf(name)).join(' ')} sh -c "$*" ;;`,
    );
    const scripts = {
      ssh: `[ "$1" = -n ] && shift\ncd ${homes}/"$1" || exit 255\ncase $1 in\n${cases.join('\n')}\nesac\nexit 255`,
      scp: `[ "$1" = -r ] && exec cp -r "$2" ${homes}/"\${3%%:*}/\${3#*:}"`,
    };
    for (const [name, script] of Object.entries(scripts))
      await writeFile(join(bin, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }
}
