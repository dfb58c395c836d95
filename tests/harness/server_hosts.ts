import { glob, mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parse } from 'smol-toml';
import { runNames } from '../../provision/volumes/running.ts';
import { NamespaceNetwork } from '../campaign/network/namespace_network.ts';
import { runS3d, type Finished } from './run_s3d.ts';
import { ServerProcess, type Launcher, type StartOptions } from './server_process.ts';

type Variables = Readonly<Record<string, string>>;

/** Hosts `host1`, `host2` and so on for `s3d server`, each with its own network and its own view of `disks`. It needs root. */
export class ServerHosts {
  /** Variables of all hosts. */
  env: Variables = { MINIO_ROOT_USER: 'operator', MINIO_ROOT_PASSWORD: 'the first password' };
  readonly #network: NamespaceNetwork;
  readonly #root: string;
  readonly #count: number;
  readonly #servers = new Map<number, ServerProcess>();

  private constructor(count: number, made: { readonly network: NamespaceNetwork; readonly root: string }) {
    this.#count = count;
    this.#network = made.network;
    this.#root = made.root;
  }

  static async open(count: number): Promise<ServerHosts> {
    const root = await mkdtemp(join(tmpdir(), 's3d-server-hosts-'));
    const hosts = new ServerHosts(count, { network: await NamespaceNetwork.open(count), root });
    let names = '127.0.0.1 localhost\n';
    for (let host = 1; host <= count; host++) {
      names += `${hosts.address(host)} host${host}\n`;
      await hosts.wipe(host);
    }
    // Names for hosts that never start. They resolve, so that nobody asks a name server.
    names += `${hosts.address(count)} absent1 absent2\n`;
    await writeFile(join(root, 'hosts'), names);
    await mkdir(hosts.disks);
    return hosts;
  }

  /** The folder in which each host sees its own disks. */
  get disks(): string {
    return join(this.#root, 'disks');
  }

  get line(): string {
    return `http://host{1...${this.#count}}${this.disks}/data{1...2}`;
  }

  address(host: number): string {
    return this.#network.address(host);
  }

  /** Returns where a host's `disks` are outside of it. */
  disksOf(host: number): string {
    return join(this.#root, `host${host}`, 'disks');
  }

  /** Replaces a stopped host by an empty one. */
  async wipe(host: number): Promise<void> {
    await rm(join(this.#root, `host${host}`), { recursive: true, force: true });
    await mkdir(this.disksOf(host), { recursive: true });
  }

  /** Starts `s3d server` without waiting for it. */
  start(host: number, words: readonly string[] = [this.line]): void {
    const [name, logFile] = [`host${host}`, join(this.#root, `host${host}.log`)];
    this.#servers.set(
      host,
      ServerProcess.spawn({ name, logFile, args: ['server', ...words], ...this.#launcher(host) }),
    );
  }

  /** Starts another program on a host. The caller ends it. */
  spawn(host: number, options: StartOptions): ServerProcess {
    return ServerProcess.spawn({ ...options, ...this.#launcher(host, options.env) });
  }

  /** Returns what the host's last server has printed. */
  printed(host: number): string {
    return this.#servers.get(host)?.stdout.join('\n') ?? '';
  }

  /** Returns the config that the host's running server has generated. */
  async config(host: number): Promise<unknown> {
    const [file = ''] = await Array.fromAsync(glob(join(this.#root, `host${host}`, '*', runNames.config)));
    return parse(await readFile(file, 'utf8'));
  }

  async kill(host: number, signal: NodeJS.Signals = 'SIGKILL'): Promise<number | null | undefined> {
    return (await this.#servers.get(host)?.kill(signal))?.code;
  }

  /** Runs `s3d` on a host to its end. */
  run(host: number, args: readonly string[], env: Variables = {}): Promise<Finished> {
    return runS3d(args, this.#launcher(host, env));
  }

  async close(): Promise<void> {
    for (const host of this.#servers.keys()) await this.kill(host);
    await this.#network.close();
    await rm(this.#root, { recursive: true, maxRetries: 10 });
  }

  #launcher(host: number, env: Variables = {}): Launcher {
    const home = join(this.#root, `host${host}`);
    // `ip netns exec` gives the shell mounts of its own.
    const mount = 'mount --bind ../hosts /etc/hosts && mount --rbind disks ../disks';
    // If a host kept the disks of the others mounted, each of their power cuts would take a copy of the disk's image.
    const release = `grep -o ' ${this.#root}/host[0-9]*/disks/[^ ]*' /proc/mounts | xargs -r umount --lazy`;
    const enter = `${mount} && ${release} && exec "$@"`;
    return {
      prefix: [...this.#network.prefix(host), 'sh', '-c', enter, 'sh'],
      cwd: home,
      env: { HOME: home, S3D_RUNTIME_DIR: home, ...this.env, ...env },
    };
  }
}
