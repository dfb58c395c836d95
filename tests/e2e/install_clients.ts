import { execFile } from 'node:child_process';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { postgresPrograms } from '../harness/postgres_server.ts';
import { installDebian, isOnPath } from './programs.ts';

const run = promisify(execFile);

/** Folder with the installed Python clients. It is kept between runs. */
export const venv = resolve('artifacts/clients/venv');
/** Programs in the Debian packages of the same names. */
const programs = ['rclone', 's3cmd', 'restic', 'docker-registry', 'nats-server', 'redis-server', 'chromium'];

/**
 * Installs the clients: aws-cli and boto3 from PyPI into a virtual environment (versions are fixed by requirements.txt)
 * with DuckDB and pyarrow, and missing programs from Debian packages. The AWS SDK for JavaScript and minio-js are
 * devDependencies. If a client can't be installed, the run fails here and names it, so that no client is skipped
 * silently.
 */
export default async function installClients(): Promise<void> {
  await installPython();
  await installDebian([
    ...programs.filter((name) => !isOnPath(name)),
    ...(postgresPrograms() === undefined ? ['postgresql'] : []),
  ]);
  process.env['PATH'] = `${join(venv, 'bin')}:${process.env['PATH'] ?? ''}`;
}

export async function installPython(): Promise<void> {
  const wanted = await readFile('tests/e2e/requirements.txt', 'utf8');
  const stamp = join(venv, 'requirements.txt');
  const installed = await readFile(stamp, 'utf8').catch(() => '');
  if (installed === wanted) return;
  await mkdir(resolve('artifacts/clients'), { recursive: true });
  await run('python3', ['-m', 'venv', '--clear', venv]);
  await run(join(venv, 'bin/pip'), [
    'install',
    '--quiet',
    '--disable-pip-version-check',
    '-r',
    'tests/e2e/requirements.txt',
  ]);
  await writeFile(stamp, wanted);
}
