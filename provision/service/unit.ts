import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { UsageError } from '../../server/errors.ts';

/** What `packaging/systemd/s3d.service` and the Debian package have settled. */
export const unit = {
  name: 's3d.service',
  user: 's3d',
  config: '/etc/s3d/server.toml',
  basePath: '/var/lib/s3d',
  cache: '/var/cache/s3d',
  variables: '/etc/default/s3d',
} as const;

export function hasSystemd(): boolean {
  return existsSync('/run/systemd/system');
}

/**
 * Runs a program of the system, and returns its output.
 * @throws UsageError with what the program has said
 */
export async function runProgram(program: string, ...args: readonly string[]): Promise<string> {
  try {
    return (await promisify(execFile)(program, args, { timeout: 120_000 })).stdout.trim();
  } catch (cause) {
    throw new UsageError((cause as Error).message.trim(), { kind: 'failure', cause });
  }
}

/** Returns a property of the unit, such as `ActiveState`. */
export function unitProperty(name: string): Promise<string> {
  return runProgram('systemctl', 'show', '--value', `--property=${name}`, unit.name);
}

export async function unitOwner(): Promise<{ readonly uid: number; readonly gid: number }> {
  const id = async (flag: string): Promise<number> => Number(await runProgram('id', flag, unit.user));
  return { uid: await id('-u'), gid: await id('-g') };
}

/** Returns whether the unit's user passes a check of `test`, such as `-w`, for a path. */
export async function userPasses(check: '-w' | '-x', path: string): Promise<boolean> {
  const asUser = [`--reuid=${unit.user}`, `--regid=${unit.user}`, '--init-groups'];
  const script = 'if test "$0" "$1"; then echo yes; fi';
  return (await runProgram('setpriv', ...asUser, 'sh', '-c', script, check, path)) === 'yes';
}

export async function requireUnit(): Promise<void> {
  if (process.getuid?.() !== 0) throw new UsageError('init: -service needs root; run it with sudo');
  if (!hasSystemd()) throw new UsageError("init: -service needs systemd, which doesn't run on this machine");
  const hasFolders = [dirname(unit.config), unit.basePath].every((folder) => existsSync(folder));
  if (!hasFolders || (await unitProperty('LoadState')) !== 'loaded')
    throw new UsageError(`init: -service needs the unit ${unit.name} and the folders of the Debian package`);
}
