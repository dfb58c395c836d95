import { runCommand } from '../clients/command.ts';

export {
  mountMachineCopy,
  mountSystem,
  openNamespaces,
  type Namespaces,
} from '../../../packaging/image/namespaces.ts';

export type Environment = Readonly<Record<string, string>>;

/** Runs a command on this machine and returns its output. */
export async function run([file = '', ...args]: readonly string[], env: Environment = {}): Promise<string> {
  return runCommand(file, { args, env: { PATH: process.env['PATH'] ?? '', ...env } });
}

/** Returns the words that run a command below another root, with only the given variables. */
export function below(
  root: string,
  options: { readonly user?: string; readonly cwd?: string; readonly env: Environment },
): string[] {
  const [uid = '0', gid = '0'] = options.user?.split(':') ?? [];
  return [
    ...[
      'setpriv',
      ...(uid === '0' ? [] : ['--no-new-privs', '--bounding-set=-all,+sys_chroot,+setuid,+setgid']),
    ],
    ...['unshare', `--root=${root}`, '--wd=/', `--setuid=${uid}`, `--setgid=${gid}`],
    ...['env', '-i', ...Object.entries(options.env).map(([name, value]) => `${name}=${value}`)],
    // The folder may be open only to this user.
    ...['/bin/sh', '-c', 'cd "$0" && exec "$@"', options.cwd ?? '/'],
  ];
}
