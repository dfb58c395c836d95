import { execFile, spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';

const run = promisify(execFile);

/** Runs a package manager, one at a time, because test files may ask for programs at the same moment. */
export async function install(...command: string[]): Promise<void> {
  await run('flock', [join(tmpdir(), 's3d-test-programs.lock'), ...command], {
    env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' },
  });
}

function findOnPath(name: string): string | undefined {
  return (process.env['PATH'] ?? '')
    .split(':')
    .map((directory) => join(directory, name))
    .find((path) => existsSync(path));
}

export function isOnPath(name: string): boolean {
  return findOnPath(name) !== undefined;
}

/** Installs those of the Debian packages that are missing. */
export async function installDebian(packages: readonly string[]): Promise<void> {
  const missing = packages.filter(
    (name) => String(spawnSync('dpkg-query', ['-Wf', '${db:Status-Status}', name]).stdout) !== 'installed',
  );
  if (missing.length === 0) return;
  if (process.getuid?.() !== 0)
    throw new Error(`not installed, and only root can 'apt-get install' it: ${missing.join(', ')}`);
  await install('apt-get', 'update', '-qq');
  await install('apt-get', 'install', '-y', '-qq', '--no-install-recommends', ...missing);
}

/**
 * Returns the path of a program that Debian lacks. If it isn't on the PATH, its package is installed from conda-forge
 * into a folder that is kept between runs.
 * @param options.ignoresPath for a program of which Debian has a version that won't do
 */
export async function installConda(
  program: string,
  condaPackage = program,
  { ignoresPath = false } = {},
): Promise<string> {
  const prefix = resolve('artifacts/clients/conda', program);
  const path = (ignoresPath ? undefined : findOnPath(program)) ?? join(prefix, 'bin', program);
  if (existsSync(path)) return path;
  if (!isOnPath('micromamba'))
    throw new Error(`put ${program} on the PATH, or micromamba, which installs it`);
  await mkdir(dirname(prefix), { recursive: true });
  await install('micromamba', 'create', '-qy', '-p', prefix, '-c', 'conda-forge', ...condaPackage.split(' '));
  return path;
}
