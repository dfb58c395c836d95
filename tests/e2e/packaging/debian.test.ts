/** The Debian package, installed into a copy of this machine. slow/systemd.slow.ts runs it under systemd. */
import { mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { ServerProcess } from '../../harness/server_process.ts';
import { installDebian } from '../programs.ts';
import { below, mountMachineCopy, openNamespaces, run, type Namespaces } from './namespaces.ts';
import { startServer, storeClient } from './store.ts';

const PATH = '/usr/sbin:/usr/bin:/sbin:/bin';
const units = await readdir('packaging/systemd');
let folder: string;
let namespaces: Namespaces;
let root: string;

/** Runs a shell script as root in the copy of the machine. */
function shell(script: string, ...args: string[]): Promise<string> {
  return run([...namespaces.prefix, ...below(root, { env: { PATH } }), 'sh', '-ec', script, 'sh', ...args]);
}

/** Starts the installed unit `s3d` with its command line, user, folders and variables. */
async function startUnit(): Promise<ServerProcess> {
  const unit = await shell('cat /lib/systemd/system/s3d.service');
  const setting = (key: string): string => new RegExp(`^${key}=(.*)$`, 'm').exec(unit)?.[1] ?? '';
  const user = (await shell('getent passwd "$1" | cut -d: -f3,4', setting('User'))).trim();
  await shell('install -d -o "$1" "/var/cache/$2"', setting('User'), setting('CacheDirectory'));
  const [variable = '', value = ''] = setting('Environment').split('=');
  const env = { PATH, [variable]: value };
  const words = below(root, { user, cwd: setting('WorkingDirectory'), env });
  const script = `umask ${setting('UMask')}; exec ${setting('ExecStart')}`;
  const server = await startServer([...namespaces.prefix, ...words, 'sh', '-c', script], join(folder, 'log'));
  onTestFinished(async () => {
    await server.kill('SIGKILL');
  });
  return server;
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 's3d-debian-'));
  await installDebian(['build-essential', 'debhelper', 'systemd', 'curl', 'iproute2', 'procps']);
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

test('an object and its keys outlast a purge and a new installation', async () => {
  const server = await startUnit();
  const variables = await shell('s3d env -json -config /etc/s3d/server.toml');
  const ca = await shell('cat /var/lib/s3d/certs/ca.pem');
  const client = await storeClient({ network: namespaces, variables, ca, folder });
  await client.store();
  await client.expectStored();
  expect(await server.kill('SIGTERM')).toEqual({ code: 0, signal: null });

  const digests = 'find /etc/s3d /var/lib/s3d -type f -exec md5sum {} + | sort; id s3d';
  const before = await shell(digests);
  await shell('dpkg --no-triggers --purge s3d; test ! -e /usr/lib/s3d; test ! -e /var/cache/s3d');
  expect(await shell(digests)).toBe(before);

  await shell('dpkg --no-triggers --install /run/s3d.deb');
  await startUnit();
  await client.expectStored();
});
