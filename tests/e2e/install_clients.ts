import { join, resolve } from 'node:path';
import { unpackSlapd } from '../harness/ldap_server.ts';
import { postgresPrograms } from '../harness/postgres_server.ts';
import { install, installConda, installDebian, isOnPath } from './programs.ts';

/** Folder with the installed Python clients. It is kept between runs. */
export const venv = resolve('artifacts/clients/venv');
/** Programs in the Debian packages of the same names. */
const programs = [
  'rclone',
  's3cmd',
  'restic',
  'docker-registry',
  'nats-server',
  'redis-server',
  'chromium',
  'bindfs',
  'mergerfs',
];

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
  // The copy of the requirements is made last, so it marks a complete installation.
  const script = `cmp -s "$2" "$1/requirements.txt" || {
    python3 -m venv --clear "$1" &&
    "$1/bin/pip" install --quiet --disable-pip-version-check -r "$2" &&
    cp "$2" "$1/requirements.txt"
  }`;
  await install('sh', '-c', script, 'sh', venv, 'tests/e2e/requirements.txt');
}

/** Returns the path of a restic that can make a repository with a key for one folder. Debian's 0.14 can't. */
export function installNewerRestic(): Promise<string> {
  return installConda('restic', 'restic>=0.15', { ignoresPath: true });
}

/** Returns the path of `mosquitto_passwd`. The broker is in `sbin` beside its folder. */
export function installMosquitto(): Promise<string> {
  return installConda('mosquitto_passwd', 'mosquitto', { ignoresPath: true });
}

// `make clients` also installs what single tests and campaigns would install when they start, so that they don't wait.
if (import.meta.main) {
  await installClients();
  await unpackSlapd();
  await installDebian([
    ...['build-essential', 'debhelper', 'systemd', 'curl', 'iproute2', 'procps', 'prometheus', 'shellcheck'],
    ...['nginx-light', 'haproxy', 'caddy', 'pgbouncer', 'patroni', 'python3-etcd', 'etcd-server'],
  ]);
  await installNewerRestic();
  await installMosquitto();
  await installConda('minio', 'minio-server');
  await installConda('mc', 'minio-client');
  await installConda('weed', 'seaweedfs');
  await installConda('helm', 'kubernetes-helm');
  await installConda('vault');
  for (const program of ['actionlint', 'docker-compose', 'garage', 'mdbook', 'traefik'])
    await installConda(program);
}
