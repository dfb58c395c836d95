/** The Debian package, installed into a copy of this machine and started by the command lines of its units. */
import { mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { ServerProcess } from '../../harness/server_process.ts';
import { packOnce } from '../packed.ts';
import { installDebian } from '../programs.ts';
import {
  below,
  mountMachineCopy,
  openNamespaces,
  run,
  type Environment,
  type Namespaces,
} from './namespaces.ts';
import { startServer, storeClient, type StoreClient } from './store.ts';

const PATH = '/usr/sbin:/usr/bin:/sbin:/bin';
const units = await readdir('packaging/systemd');
let folder: string;
let namespaces: Namespaces;
let root: string;

/** Runs a shell script as root in the copy of the machine. */
function shell(script: string, ...args: string[]): Promise<string> {
  return run([...namespaces.prefix, ...below(root, { env: { PATH } }), 'sh', '-ec', script, 'sh', ...args]);
}

/** Starts an installed unit with its command line, user, folders and variables. */
async function startUnit(name: string, more: Environment = {}): Promise<ServerProcess> {
  const [prefix = '', instance] = name.split('@');
  const unit = await shell(
    'cat "$1"',
    `/lib/systemd/system/${prefix}${instance === undefined ? '' : '@'}.service`,
  );
  const setting = (key: string): string => new RegExp(`^${key}=(.*)$`, 'm').exec(unit)?.[1] ?? '';
  const user = (await shell('getent passwd "$1" | cut -d: -f3,4', setting('User'))).trim();
  await shell('install -d -o "$1" "/var/cache/$2"', setting('User'), setting('CacheDirectory'));
  const [variable = '', value = ''] = setting('Environment').split('=');
  const env = { PATH, [variable]: value, ...more };
  const command = setting('ExecStart').replaceAll('%i', instance ?? '');
  const words = below(root, { user, cwd: setting('WorkingDirectory'), env });
  const script = `umask ${setting('UMask')}; exec ${command}`;
  const server = await startServer([...namespaces.prefix, ...words, 'sh', '-c', script], join(folder, name));
  onTestFinished(async () => {
    await server.kill('SIGKILL');
  });
  return server;
}

async function clientOf(config: string, basePath: string): Promise<StoreClient> {
  const variables = await shell('s3d env -json -config "$1"', config);
  const ca = await shell('cat "$1/certs/ca.pem"', basePath);
  return storeClient({ network: namespaces, variables, ca, folder });
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 's3d-debian-'));
  await installDebian(['build-essential', 'debhelper', 'systemd', 'curl', 'iproute2', 'procps']);
  await packOnce();
  const env = { DPKG_DEB_COMPRESSOR_TYPE: 'none' };
  const file = (await run([process.execPath, 'packaging/deb/run.ts', folder], env)).trim();
  await mkdir(join(folder, 'machine'));
  namespaces = await openNamespaces({ network: true });
  root = await mountMachineCopy(namespaces, join(folder, 'machine'));
  await namespaces.shell('mv "$1" "$2/run/s3d.deb"', file, root);
  await shell('dpkg --no-triggers --install /run/s3d.deb');
}, 600_000);

afterAll(async () => {
  await namespaces.close();
  await rm(folder, { recursive: true, force: true });
});

test('the package has its folders, the man page and the completions', async () => {
  expect(await shell('stat -c "%U:%G %a" /etc/s3d /etc/s3d/server.toml /var/lib/s3d')).toBe(
    'root:s3d 750\nroot:s3d 640\ns3d:s3d 750\n',
  );
  const files = (await shell('dpkg --listfiles s3d')).split('\n');
  expect(files).toContain('/usr/share/man/man1/s3d.1.gz');
  expect(files).toContain('/usr/share/zsh/vendor-completions/_s3d');
  expect(files).toContain('/usr/share/fish/vendor_completions.d/s3d.fish');
  const complete =
    '. /usr/share/bash-completion/completions/s3d; COMP_WORDS=(s3d vers) COMP_CWORD=1; _s3d; echo $COMPREPLY';
  expect(await shell('bash -c "$1"', complete)).toBe('version\n');
});

test('systemd accepts the units, and rates their exposure below 2 of 10', async () => {
  const names = units.map((unit) => unit.replace('@', '@1'));
  expect(await shell('systemd-analyze verify --man=no --recursive-errors=no "$@" 2>&1', ...names)).toBe('');
  const rating = await shell('systemd-analyze security --offline=yes --threshold=19 "$@"', ...names);
  expect(rating.match(/Overall exposure level/g)).toHaveLength(units.length);
});

test('all units have the same hardening', async () => {
  const texts = await Promise.all(units.map((unit) => readFile(join('packaging/systemd', unit), 'utf8')));
  expect(new Set(texts.map((text) => text.slice(text.indexOf('ProtectSystem=')))).size).toBe(1);
});

test('the units of a cluster serve it', async () => {
  const node = (id: number, host: string): string =>
    `[[nodes]]\nid = ${id}\nhost = "${host}"\nport = ${9990 + id}\npath = "shards/${id}"`;
  const config = [
    'version = "1.0"\nbase_path = "/var/lib/s3d/cluster"\n[rs]\ndata = 2\nparity = 1',
    '[encryption]\nat_rest = true\nkey_file = "/etc/s3d/key"',
    '[admin]\nmetrics_token_file = "/etc/s3d/token"',
    '[[db]]\nid = 1\nhost = "127.0.0.3"\nport = 6660\npath = "db"',
    'access_key_id = "database"\nsecret_access_key = "secret of the test database"',
    ...[node(0, '127.0.0.1'), node(1, '127.0.0.2'), node(2, '127.0.0.2')],
  ].join('\n');
  await shell(
    `{ echo "$1"; sed -n '/^\\[\\[auth/,$p' /etc/s3d/server.toml; } | install -g s3d -m 640 /dev/fd/0 /etc/s3d/cluster.toml
     for name in key token; do head -c 32 /dev/urandom | base64 | install -g s3d -m 640 /dev/fd/0 /etc/s3d/$name; done
     setpriv --reuid=s3d --regid=s3d --init-groups s3d certs -config /etc/s3d/cluster.toml`,
    config,
  );
  await Promise.all([
    startUnit('s3d-db@1'),
    startUnit('s3d-node@0'),
    startUnit('s3d-host@127.0.0.2', { S3D_PORT: '8444' }),
  ]);
  const client = await clientOf('/etc/s3d/cluster.toml', '/var/lib/s3d/cluster');
  await client.store();
  await client.expectStored({ url: 'https://127.0.0.1:8444' });
});

test('an object and its keys outlast a purge and a new installation', async () => {
  const server = await startUnit('s3d');
  const client = await clientOf('/etc/s3d/server.toml', '/var/lib/s3d');
  await client.store();
  await client.expectStored();
  expect(await server.kill('SIGTERM')).toEqual({ code: 0, signal: null });

  const digests = 'find /etc/s3d /var/lib/s3d -type f -exec md5sum {} + | sort; id s3d';
  const before = await shell(digests);
  await shell('dpkg --no-triggers --purge s3d; test ! -e /usr/lib/s3d; test ! -e /var/cache/s3d');
  expect(await shell(digests)).toBe(before);

  await shell('dpkg --no-triggers --install /run/s3d.deb');
  await startUnit('s3d');
  await client.expectStored();
});
