/** Finds the run folders of this user's `s3d server` processes. Commands load it, so it imports little. */
import { lstatSync, readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { ownText } from '../../base/files/text_file.ts';
import { hasCode } from '../../base/system_errors.ts';
import { shellQuote } from '../../base/text/shell_quote.ts';
import type { Environment } from '../../server/config/environment.ts';
import { UsageError } from '../../server/errors.ts';

export const runPrefix = 's3d-server-';
export const runNames = { config: 'server.toml', process: 'process' } as const;

/** Returns the folders that may hold run folders, the best first. `TMPDIR` is none, because it may be on a data disk. */
export function runRoots(env: Environment): string[] {
  const named = env['S3D_RUNTIME_DIR'] ?? '';
  if (named !== '') return [resolve(named)];
  const ofUser = env['XDG_RUNTIME_DIR'] ?? '';
  return [...new Set(['/dev/shm', ...(ofUser === '' ? [] : [resolve(ofUser)]), '/tmp'])];
}

/** Returns whether the path is a folder that only this user can enter. Anybody can make one of the same name in `/tmp`. */
export function isPrivateFolder(path: string): boolean {
  const stats = lstatSync(path, { throwIfNoEntry: false });
  return stats?.isDirectory() === true && stats.uid === process.getuid?.() && (stats.mode & 0o077) === 0;
}

/** Returns this user's run folders, also those of processes that were killed. */
export function runFolders(env: Environment): string[] {
  return runRoots(env).flatMap((root) =>
    (unlessClosed(() => readdirSync(root)) ?? [])
      .filter((name) => name.startsWith(runPrefix))
      .map((name) => join(root, name))
      .filter(isPrivateFolder),
  );
}

/** Returns a text that tells a process from later ones with its ID, or undefined if it has ended. */
export function processMark(pid: number): string | undefined {
  try {
    process.kill(pid, 0);
  } catch (error) {
    if (hasCode(error, 'ESRCH', 'EPERM')) return undefined;
    throw error;
  }
  const fields = unlessClosed(() => ownText(readFileSync(`/proc/${pid}/stat`)))
    ?.split(') ')
    .at(-1)
    ?.split(' ');
  return fields?.[0] === 'Z' ? undefined : `${pid} ${fields?.[19] ?? ''}`;
}

/**
 * Returns the config of the `s3d server` that this user runs here, or undefined if there is none.
 * @throws UsageError if there are several
 */
export function runningConfig(env: Environment): string | undefined {
  const configs = runningConfigs(env);
  if (configs.length <= 1) return configs[0];
  const choices = configs.map((file) => {
    const [title = ''] = ownText(readFileSync(file)).split('\n');
    return `  -config ${shellQuote(file)}    ${title}`;
  });
  throw new UsageError(["several 's3d server' run here; choose one:", ...choices].join('\n'));
}

/** Returns the configs of all `s3d server` that this user runs here. */
export function runningConfigs(env: Environment): string[] {
  return runFolders(env)
    .filter((folder) => {
      const mark = unlessClosed(() => ownText(readFileSync(join(folder, runNames.process)))) ?? '';
      const pid = Number.parseInt(mark, 10);
      return pid > 0 && processMark(pid) === mark;
    })
    .map((folder) => join(folder, runNames.config));
}

function unlessClosed<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (hasCode(error, 'ENOENT', 'ENOTDIR', 'EACCES', 'ESRCH')) return undefined;
    throw error;
  }
}
