/** A Docker engine in a box. The machine's own Docker, if it has one, is neither used nor changed. */
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { contextEntries } from '../../../../../packaging/image/dockerfile.ts';
import { installPython, venv } from '../../../install_clients.ts';
import { install, installConda, installDebian } from '../../../programs.ts';
import { openBox, type Box } from '../box.ts';

export interface Engine {
  readonly box: Box;
  /** Runs a script in the box, where `docker`, `docker compose` and `aws` work. It starts in a copy of the checkout. */
  shell(script: string, ...args: readonly string[]): Promise<string>;
}

const programs = resolve('artifacts/clients/docker');

/** Only unpacks the packages, because installing them would start daemons and replace the machine's `docker`. */
async function unpackDocker(): Promise<void> {
  await installDebian(['iptables', 'libdevmapper1.02.1', 'libseccomp2', 'procps']);
  const script = `[ ! -d "$0" ] || exit 0
    rm -rf "$0.new"; mkdir -p "$0.new"; cd "$0.new"
    apt-get update -qq
    apt-get download -qq docker.io containerd runc tini
    for package in *.deb; do dpkg-deb --extract "$package" .; rm "$package"; done
    ln -s /usr/sbin/iptables-legacy usr/sbin/iptables
    mv "$0.new" "$0"`;
  await install('sh', '-ec', script, programs);
}

export async function startEngine(): Promise<Engine> {
  await unpackDocker();
  await installPython();
  const compose = await installConda('docker-compose');
  const box = await openBox();
  const home = join(box.folder, 'home');
  await mkdir(join(home, '.docker/cli-plugins'), { recursive: true });
  await symlink(compose, join(home, '.docker/cli-plugins/docker-compose'));
  const checkout = join(box.folder, 'checkout');
  const files = ['Dockerfile', '.dockerignore', 'compose.yaml', 'compose.cluster.yaml', ...contextEntries()];
  await box.shell('mkdir "$1"; cp -a --target-directory "$@"', checkout, ...files);
  const socket = 'unix:///run/s3d-test-docker.sock';
  const variables = Object.entries({
    PATH: `${programs}/usr/bin:${programs}/usr/sbin:${venv}/bin:/usr/sbin:/usr/bin:/sbin:/bin`,
    HOME: home,
    DOCKER_HOST: socket,
    // A client that gets no endpoint must not look for AWS.
    AWS_ENDPOINT_URL: 'http://127.0.0.1:9',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_MAX_ATTEMPTS: '1',
  }).map(([name, value]) => `${name}=${value}`);
  const shell = (script: string, ...args: readonly string[]): Promise<string> =>
    box.shell(
      'cd "$1"; shift; exec env "$@"',
      ...[checkout, ...variables, 'bash', '-e', '-o', 'pipefail', '-c', script, 'bash', ...args],
    );
  const config = join(box.folder, 'daemon.json');
  const settings = { hosts: [socket], 'data-root': join(box.folder, 'docker'), 'storage-driver': 'overlay2' };
  await writeFile(config, JSON.stringify(settings));
  const log = await box.start('dockerd', ['env', ...variables, 'dockerd', `--config-file=${config}`]);
  const wait = 'until docker version > /dev/null 2>&1; do sleep 0.2; done';
  await shell('timeout 120 sh -c "$1" || { cat "$2" >&2; exit 1; }', wait, log);
  return { box, shell };
}
