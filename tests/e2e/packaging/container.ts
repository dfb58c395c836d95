import { existsSync } from 'node:fs';
import { mkdtemp, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { hasCode } from '../../../base/system_errors.ts';
import { ServerProcess } from '../../harness/server_process.ts';
import type { Image } from './dockerfile.ts';
import { below, mountSystem, openNamespaces, run, type Environment, type Namespaces } from './namespaces.ts';
import { startServer } from './store.ts';

export interface Mount {
  readonly source: string;
  readonly target: string;
  readonly readOnly?: boolean;
}

interface ContainerOptions {
  readonly mounts: readonly Mount[];
  readonly env?: Environment;
  readonly user?: string;
  /** Lines for `/etc/hosts`. */
  readonly hosts?: readonly string[];
  /** Whether `/dev/shm` exists, with the limits that runtimes give it. The distributed backend and `s3d server` use it. */
  readonly hasSharedMemory?: boolean;
  /** Whether the root can be written to. */
  readonly isWritable?: boolean;
}

/** The image as a runtime presents it: a read-only root with mounts, a network of its own, and no privileges. */
export class Container {
  readonly namespaces: Namespaces;
  readonly #prefix: readonly string[];
  readonly #folder: string;
  readonly #servers: ServerProcess[] = [];
  #booted: ServerProcess | undefined;

  private constructor(namespaces: Namespaces, at: { readonly folder: string; readonly prefix: string[] }) {
    this.namespaces = namespaces;
    this.#folder = at.folder;
    this.#prefix = [...namespaces.prefix, ...at.prefix];
  }

  static async create(image: Image, options: ContainerOptions): Promise<Container> {
    const folder = await mkdtemp(join(dirname(image.root), 'container-'));
    const root = join(folder, 'root');
    const namespaces = await openNamespaces({ network: true });
    await namespaces.shell(
      `root=$1/root
       mkdir "$1/upper" "$1/work" "$root"
       mount -t overlay -o "lowerdir=$2,upperdir=$1/upper,workdir=$1/work" image "$root"
       echo "$3" > "$root/etc/hosts"
       ${mountSystem}`,
      folder,
      image.root,
      ['127.0.0.1 localhost', ...(options.hosts ?? [])].join('\n'),
    );
    for (const { source, target, readOnly } of options.mounts) {
      await namespaces.shell(
        'if [ -d "$1" ]; then mkdir -p "$2"; else install -D /dev/null "$2"; fi; mount --bind -o "$3" "$1" "$2"',
        ...[source, root + target, readOnly === true ? 'ro' : 'rw'],
      );
    }
    if (options.hasSharedMemory === true)
      await namespaces.shell('mount --mkdir -t tmpfs -o size=64m,noexec shm "$1/dev/shm"', root);
    if (options.isWritable !== true) await namespaces.shell('mount -o remount,bind,ro "$1"', root);
    const env = { ...image.env, HOME: '/nonexistent', ...options.env };
    const prefix = below(root, { user: options.user ?? image.user, cwd: image.cwd, env });
    return new Container(namespaces, { folder, prefix });
  }

  /** Runs a command to its end, and returns its output. */
  async exec(...command: readonly string[]): Promise<string> {
    return run([...this.#prefix, ...command]);
  }

  /** Starts s3d by the command, and waits until it is ready. */
  async start(...command: readonly string[]): Promise<ServerProcess> {
    const server = await startServer([...this.#prefix, ...command], this.logFile);
    this.#servers.push(server);
    return server;
  }

  /** Starts another program, without waiting for it. */
  spawn(...words: readonly string[]): ServerProcess {
    return this.#spawn([...this.#prefix, ...words]);
  }

  /** Starts a program as process 1, without waiting for it. All that it starts ends with it. */
  boot(...words: readonly string[]): ServerProcess {
    const isolation = ['unshare', '--pid', '--kill-child', `--mount-proc=${this.#folder}/root/proc`];
    this.#booted = this.#spawn([
      ...this.#prefix.toSpliced(this.namespaces.prefix.length, 0, ...isolation),
      ...words,
    ]);
    return this.#booted;
  }

  /** Sends a signal to the process of `boot`, and returns its exit code. */
  async stop(signal: NodeJS.Signals): Promise<number | null | undefined> {
    const outer = this.#booted;
    try {
      if (outer?.running === true) {
        const first = Number(await readFile(`/proc/${outer.pid}/task/${outer.pid}/children`, 'utf8'));
        process.kill(first || outer.pid, signal);
      }
    } catch (error) {
      if (!hasCode(error, 'ENOENT', 'ESRCH')) throw error;
    }
    return (await outer?.exit())?.code;
  }

  #spawn([command = '', ...args]: readonly string[]): ServerProcess {
    const server = ServerProcess.spawn({ name: args.join(' '), command, args, logFile: this.logFile });
    this.#servers.push(server);
    return server;
  }

  get logFile(): string {
    return join(this.#folder, 'log');
  }

  async close(): Promise<void> {
    await this.stop('SIGKILL');
    for (const server of this.#servers) await server.kill('SIGKILL');
    await this.namespaces.close();
  }
}

/** Returns the mount of a named volume. A new one is a copy of the image's folder, with its owner, as in Docker. */
export async function namedVolume(
  image: Image,
  { name, target }: { readonly name: string; readonly target: string },
): Promise<Mount> {
  const source = join(dirname(image.root), `volume-${name}`);
  if (!existsSync(source)) await run(['cp', '-a', image.root + target, source]);
  return { source, target };
}

/** Returns the address that `connect` gives to a container. */
export function addressOf(index: number): string {
  return `10.0.0.${index + 2}`;
}

/** Connects containers by a bridge in a new network that leads nowhere else, and returns that network. */
export async function connect(containers: readonly Container[]): Promise<Namespaces> {
  const network = await openNamespaces({ network: true });
  await network.shell('ip link add hub up type bridge; ip address add 10.0.0.1/24 dev hub');
  for (const [index, { namespaces }] of containers.entries()) {
    await network.shell(
      `ip link add port${index} up master hub type veth peer name eth0 netns ${namespaces.pid}`,
    );
    await namespaces.shell(`ip address add ${addressOf(index)}/24 dev eth0; ip link set eth0 up`);
  }
  return network;
}
