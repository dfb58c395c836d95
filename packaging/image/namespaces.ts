import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';

/** Private mounts, and optionally a private network. Both disappear when they are closed or this process ends. */
export interface Namespaces {
  readonly pid: number;
  /** Words that run a command in the namespaces if they are put before it. */
  readonly prefix: readonly string[];
  /** Runs a shell script in the namespaces, with arguments. */
  shell(script: string, ...args: readonly string[]): Promise<string>;
  close(): Promise<void>;
}

/** Creates the namespaces, which needs root. A private network has only a loopback address. */
export async function openNamespaces({ network }: { readonly network: boolean }): Promise<Namespaces> {
  const kinds = ['--mount', ...(network ? ['--net'] : [])];
  const script = `${network ? 'ip link set lo up && ' : ''}echo up && exec cat`;
  const holder = spawn('unshare', [...kinds, 'sh', '-c', script], { stdio: ['pipe', 'pipe', 'inherit'] });
  const ended = once(holder, 'exit');
  const isUp = await Promise.race([once(holder.stdout, 'data').then(() => true), ended.then(() => false)]);
  if (!isUp || holder.pid === undefined) throw new Error("can't create namespaces; run this as root");
  const prefix = ['nsenter', `--target=${holder.pid}`, ...kinds, '--'];
  return {
    pid: holder.pid,
    prefix,
    shell: async (text, ...args) => {
      const words = [...prefix.slice(1), 'sh', '-ec', text, 'sh', ...args];
      const options = { env: { PATH: process.env['PATH'] }, timeout: 600_000, maxBuffer: 64 << 20 };
      return (await promisify(execFile)('nsenter', words, options)).stdout;
    },
    close: async () => {
      holder.stdin.end();
      await ended;
    },
  };
}

/** Mounts `/proc` and the harmless devices below the folder `$root`. */
export const mountSystem = `
  mount -t proc proc "$root/proc"
  mount -t tmpfs -o mode=755 dev "$root/dev"
  for device in null zero random urandom; do cp -a /dev/$device "$root/dev/"; done
  ln -s fd/0 "$root/dev/stdin"
  ln -s /proc/self/fd "$root/dev/fd"`;

/**
 * Mounts a copy of this machine's root file system below an empty folder, and returns its path in the namespaces.
 * Changes stay in memory. Its `/run` is empty, so that nothing in it finds the services of the machine.
 */
export async function mountMachineCopy(namespaces: Namespaces, folder: string): Promise<string> {
  await namespaces.shell(
    `mount -t tmpfs changes "$1"
     root=$1/root
     mkdir "$1/upper" "$1/work" "$root"
     mount -t overlay -o "lowerdir=/,upperdir=$1/upper,workdir=$1/work" machine "$root"
     mount -t tmpfs -o mode=755 run "$root/run"
     for file in /etc/hosts /etc/resolv.conf; do cp --remove-destination $file "$root$file"; done
     ${mountSystem}`,
    folder,
  );
  return `${folder}/root`;
}
