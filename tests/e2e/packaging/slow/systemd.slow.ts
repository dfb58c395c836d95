/** The Debian package and its units, on a Debian with systemd as process 1. The tests of a group build on each other. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { findBlocks } from '../../../docs/markdown.ts';
import { readReleases } from '../../../upgrade/releases.ts';
import { installPython } from '../../install_clients.ts';
import type { StoreClient } from '../store.ts';
import { Machine } from './systemd/machine.ts';
import { buildPackage, debianRoot, previousPackage } from './systemd/packages.ts';

const config = '/etc/s3d/server.toml';
const install = 'sudo apt install ./artifacts/s3d_*.deb';
let current: string;
let previous: string;
let machine: Machine;
let client: StoreClient;

beforeAll(async () => {
  current = await mkdtemp(join(tmpdir(), 's3d-systemd-'));
  [previous] = await Promise.all([previousPackage(), debianRoot(), buildPackage(current), installPython()]);
}, 1_800_000);

afterAll(() => rm(current, { recursive: true }));

function useMachine(packages: () => string): void {
  beforeAll(async () => {
    machine = await Machine.open(packages());
  });
  afterAll(() => machine.box.close());
}

/** Returns a block of commands from the manual, from the first line that has a text. */
async function printed(page: string, text: string): Promise<string> {
  const blocks = findBlocks(await readFile(join('docs', page), 'utf8'));
  const lines = blocks.find((block) => block.text.includes(text))?.text.split('\n');
  if (lines === undefined) throw new Error(`${page} has no command with '${text}'`);
  return lines.slice(lines.findIndex((line) => line.includes(text))).join('\n');
}

const mainPid = (unit = 's3d'): Promise<string> => machine.property(unit, 'MainPID');

async function restart(): Promise<void> {
  await machine.shell('systemctl restart s3d');
  await machine.waitUntilReady();
}

async function expectHealthy(disks: number): Promise<void> {
  const health = () => machine.shell('s3d admin health -config "$1"', config);
  await expect.poll(health).toContain(`${disks} of ${disks} disks online`);
}

describe('a store in one folder', () => {
  useMachine(() => current);

  test('the commands of the manual install and start it, and aws-cli uses it', async () => {
    await machine.type(install);
    expect(await machine.property('s3d', 'ActiveState')).toBe('inactive');
    await machine.type(await printed('deploy/install.md', 'sudo systemctl enable --now s3d'));
    await machine.waitUntilReady();
    const first = await printed('deploy/install.md', 'eval "$(sudo s3d env');
    const use = 'echo hello | aws s3 cp - s3://first/hello.txt; aws s3 cp s3://first/hello.txt -';
    expect(await machine.type(`${first}\n${use}`)).toMatch(/^hello$/m);
    client = await machine.client();
    await client.store();
    await client.expectStored();
  });

  test('the sandbox is in force', async () => {
    const pid = await mainPid();
    const status = await machine.shell('cat /proc/$1/status', pid);
    expect(status).toMatch(/^NoNewPrivs:\t1$/m);
    expect(status).toMatch(/^CapBnd:\t0+$/m);
    // The machine itself has filters too.
    const filters = (text: string): number => Number(/^Seccomp_filters:\t(\d+)$/m.exec(text)?.[1]);
    expect(filters(status)).toBeGreaterThan(filters(await machine.shell('cat /proc/1/status')));
    await machine.shell('install -d -o s3d /opt/own; touch /home/file /tmp/file');
    const inside = (command: string) =>
      machine.shell(`nsenter --target=$1 --mount sudo -u s3d ${command}`, pid);
    await expect(inside('touch /opt/own/file')).rejects.toThrow('Read-only file system');
    await expect(inside('ls /home')).rejects.toThrow('Permission denied');
    await expect(inside('ls /tmp/file')).rejects.toThrow('No such file');
  });

  test('a reload takes a new certificate, also one that root has made', async () => {
    const served = 'curl -sS --cacert client/ca.pem -o /dev/null -w "%{certs}" https://127.0.0.1:8443';
    const [pid, before] = [await mainPid(), await machine.type(served)];
    await machine.shell(
      `find /var/lib/s3d/certs -type f ! -name 'ca.*' -delete; s3d certs -config "$1"; systemctl reload s3d`,
      config,
    );
    await expect.poll(() => machine.type(served), { timeout: 30_000 }).not.toBe(before);
    expect(await mainPid()).toBe(pid);
    await client.expectStored();
  });

  test('a reload in the first moment of a start does not leave it stopped', async () => {
    await machine.shell('systemctl restart s3d; systemctl reload s3d');
    await machine.waitUntilReady();
  });

  test('it is started again after a crash and after a reboot', async () => {
    const pid = await mainPid();
    await machine.shell('test "$1" != 0; kill -KILL "$1"', pid);
    await expect.poll(() => mainPid()).not.toBeOneOf([pid, '0']);
    await client.expectStored();
    await machine.reboot();
    await client.expectStored();
  });

  test('a wrong config stops it without a loop', async () => {
    await machine.shell('cp -p "$1" /root/good; echo "nonsense" >> "$1"; systemctl restart s3d', config);
    // A unit that waits for its restart is "activating".
    await expect.poll(() => machine.property('s3d', 'ActiveState')).toBe('failed');
    expect(await machine.property('s3d', 'ExecMainStatus')).toBe('78');
    await machine.shell('mv /root/good "$1"', config);
    await restart();
  });

  test('it plans by MemoryMax, and takes an object that is larger', async () => {
    await machine.shell('systemctl set-property s3d MemoryMax=512M');
    await restart();
    const pid = await mainPid();
    const output = await machine.type(`eval "$(sudo s3d env -config ${config})"
      ask() {
        curl -fsS --cacert client/ca.pem --header 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \\
          --aws-sigv4 aws:amz:us-east-1:s3 --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" "$@"
      }
      ask https://127.0.0.1:9443/metrics
      truncate --size=600M large; ask --upload-file large "$AWS_ENDPOINT_URL/first/"; ask --head "$AWS_ENDPOINT_URL/first/large"`);
    expect(output).toContain(`s3d_memory_budget_bytes ${512 * 2 ** 20}\n`);
    expect(output.toLowerCase()).toContain(`content-length: ${600 * 2 ** 20}`);
    expect(await mainPid()).toBe(pid);
  });

  test('init -service leaves a store that was started as it is', async () => {
    await machine.shell('systemctl stop s3d; mkdir /mnt/a');
    expect(await machine.property('s3d', 'Result')).toBe('success');
    const attempt = () => machine.shell('s3d init -service -disks /mnt/a');
    await expect(attempt()).rejects.toThrow('there may be a store already');
    // Its folder may be on a disk that isn't mounted.
    await machine.shell('mount -t tmpfs empty /var/lib/s3d');
    await expect(attempt()).rejects.toThrow('there may be a store already');
    await machine.shell('umount /var/lib/s3d');
    await restart();
    await client.expectStored();
  });

  test.each(['remove', 'purge'])('apt %s stops it, and a new installation opens its data', async (verb) => {
    await machine.type(`sudo apt ${verb} -y s3d`);
    expect(await machine.shell('pgrep --count -u s3d || :')).toBe('0\n');
    await machine.shell('test ! -e /usr/bin/s3d; test ! -e /usr/lib/s3d');
    await machine.type(`${install}; sudo systemctl enable --now s3d`);
    await client.expectStored();
  });
});

describe('the release before this one', () => {
  useMachine(() => previous);

  test('an upgrade restarts it with its data, and leaves none of its files', async () => {
    await machine.type(`${install}; sudo systemctl enable --now s3d`);
    await machine.waitUntilReady();
    client = await machine.client();
    await client.store();
    const [now, before] = readReleases().map(({ version }) => version);
    const version = () => machine.shell('s3d admin info -json -config "$1"', config);
    expect(await version()).toContain(`"${before}"`);
    await machine.offer(current);
    await machine.type(install);
    await client.expectStored();
    expect(await version()).toContain(`"${now}"`);
    expect(await machine.property('s3d', 'NRestarts')).toBe('0');
    const files = (await machine.shell('dpkg --verify s3d; dpkg --listfiles s3d')).split('\n');
    const found = (await machine.shell('find /usr/lib/s3d')).split('\n');
    expect(found.filter((path) => !files.includes(path))).toEqual([]);
    expect(await machine.shell('/usr/lib/s3d/bin/s3d version')).toContain(now);
  });
});

describe('four disks', () => {
  const disks = '/mnt/a,/mnt/b,/mnt/c,/mnt/d';
  const everything = () =>
    machine.shell(
      `find /etc/s3d /etc/systemd/system /var/lib/s3d /srv/disks /home -printf '%p %u %m %s\n' | sort; md5sum "$1"`,
      config,
    );
  const mountAll = async (...names: string[]): Promise<void> => {
    for (const name of names) await machine.mount(name, `/mnt/${name}`);
  };
  let recoveryKey: string;
  useMachine(() => current);
  beforeAll(async () => {
    await machine.type(install);
    await mountAll('a', 'b', 'c', 'd');
    await machine.shell(
      'mkdir -p /home/disk /opt/closed/disk /opt/used; chmod 700 /opt/closed; touch /opt/used/photo; ln -s /home/disk /mnt/link',
    );
  });

  test.each([
    [`sudo -u s3d s3d init -service -disks ${disks}`, 'needs root'],
    ['s3d init -service', '-service needs -disks'],
    [`s3d init -service -disks ${disks} -base-path /opt`, 'either -service or -base-path'],
    [`s3d init -service -disks ${disks} -code 4+2`, 'needs 6 disks'],
    [`s3d init -service -disks ${disks},/home/disk`, "the service can't see"],
    [`s3d init -service -disks ${disks} -db-disks /mnt/link`, "the service can't see"],
    [`s3d init -service -disks ${disks},/opt/closed/disk`, "can't enter /opt/closed"],
    [`s3d init -service -disks ${disks},/opt/used`, 'has other files'],
  ])('%s is refused, and changes nothing', async (command, reason) => {
    const before = await everything();
    await expect(machine.shell(command)).rejects.toThrow(reason);
    expect(await everything()).toBe(before);
  });

  test('a config that was edited is not replaced', async () => {
    await machine.shell('sed -i.good "s#/var/lib/s3d#/opt/store#" "$1"', config);
    await expect(machine.shell(`s3d init -service -disks ${disks}`)).rejects.toThrow("isn't the config that");
    await machine.shell('mv "$1.good" "$1"', config);
  });

  test('what a killed run has left is kept if a store may have used it', async () => {
    await machine.shell(
      `s3d init -service -disks ${disks} & pid=$!
       timeout 120 sh -c 'until [ -e /mnt/a/shards ]; do :; done'
       kill -KILL $pid; wait $pid || :; test -e "$1.unfinished"`,
      config,
    );
    for (const file of ['/mnt/a/shards/data', '/var/lib/s3d/data']) {
      await machine.shell('touch "$1"', file);
      const before = await everything();
      await expect(machine.shell(`s3d init -service -disks ${disks}`)).rejects.toThrow(`${file} exists`);
      expect(await everything()).toBe(before);
      await machine.shell('rm "$1"', file);
    }
  });

  test('one command makes and starts the store', async () => {
    const output = await machine.type(await printed('deploy/machine.md', 'init -service'));
    recoveryKey = /^Recovery key: (.*)$/m.exec(output)?.[1] ?? '';
    const steps = output.slice(output.indexOf('Try it:')).split('\n').slice(1).join('\n');
    expect(await machine.type(steps)).toContain('4 of 4 disks online');
    expect(await machine.shell('stat -c "%U:%G %a" "$1"; ls /etc/s3d', config)).toBe(
      'root:s3d 640\nserver.toml\n',
    );
    expect(await machine.shell('find /var/lib/s3d /mnt/[a-d] ! -user s3d')).toBe('');
    client = await machine.client();
    await client.store();
    await client.expectStored();
  });

  test('a second run keeps the store, and other disks are refused', async () => {
    const state = async () => [await mainPid(), await machine.shell('md5sum "$1"', config)];
    const before = await state();
    expect(await machine.shell(`s3d init -service -disks ${disks}`)).toContain('stay as they are');
    await expect(machine.shell('s3d init -service -disks /srv/disks/e')).rejects.toThrow('a store already');
    expect(await state()).toEqual(before);
  });

  test('it fails if the service does not start', async () => {
    await machine.shell('systemctl stop s3d; echo S3D_LOG_LEVEL=nonsense > /etc/default/s3d');
    await expect(machine.shell(`s3d init -service -disks ${disks}`)).rejects.toThrow('the service has ended');
    await machine.shell('rm /etc/default/s3d');
  });

  test('it waits for disks that are mounted late, and serves without one', async () => {
    await machine.reboot();
    await expect.poll(() => machine.property('s3d', 'SubState')).toBe('auto-restart');
    await mountAll('a', 'c', 'd');
    await client.expectStored({ isAfterFault: true });
    expect(await machine.shell('ls -A /mnt/b')).toBe('');
  });

  test('root replaces that disk while it runs', async () => {
    await machine.mount('e', '/mnt/b');
    await machine.shell('s3d disk replace /mnt/b -config "$1"', config);
    await expectHealthy(4);
    expect(await machine.shell('find /mnt/b ! -user s3d')).toBe('');
  });

  test('a disk that is added below / can be mounted late, and stays writable after a restart', async () => {
    const disk = '/disk "5" at 100%';
    await machine.mount('f', disk);
    const add = (user: string) =>
      machine.shell('sudo -u $1 s3d disk add "$2" -config "$3"', user, disk, config);
    await expect(add('s3d')).rejects.toThrow('run this as root');
    await add('root');
    await machine.shell('systemctl stop s3d; umount "$1"; systemctl start s3d', disk);
    await machine.waitUntilReady();
    await machine.mount('f', disk);
    await expectHealthy(5);
    await restart();
    await expectHealthy(5);
    expect(await machine.property('s3d', 'ReadWritePaths')).toContain('/disk');
    await client.expectStored();
  });

  test('the commands of the manual recover it on a new system disk', async () => {
    await machine.type('sudo apt purge -y s3d');
    await machine.shell('rm -r /etc/s3d /var/lib/s3d /etc/systemd/system/s3d.service.d');
    await machine.type(install);
    const commands = await printed('operate/backup.md', 'sudo -u s3d s3d recover');
    const answered = commands.replace(/s3d recover .*/, `$& -yes <<< ${recoveryKey}`);
    await machine.type(answered);
    await client.expectStored({ isAfterFault: true });
  });
});

describe('a cluster', () => {
  const file = '/etc/s3d/cluster.toml';
  const units = ['s3d-db@1', 's3d-node@0', 's3d-host@127.0.0.2'];
  useMachine(() => current);

  test('the template units serve it over HTTP/3, with threads', async () => {
    await machine.type(install);
    const node = (id: number, host: string): string =>
      `[[nodes]]\nid = ${id}\nhost = "${host}"\nport = ${9990 + id}\npath = "shards/${id}"`;
    const text = [
      'version = "1.0"\nbase_path = "/var/lib/s3d"\ngateways = 2\n[rs]\ndata = 2\nparity = 1',
      '[transport]\ndriver = "http3"',
      '[encryption]\nat_rest = true\nkey_file = "/etc/s3d/key"',
      '[admin]\nmetrics_token_file = "/etc/s3d/token"',
      '[[db]]\nid = 1\nhost = "127.0.0.3"\nport = 6660\npath = "db"',
      'access_key_id = "database"\nsecret_access_key = "secret of the test database"',
      ...[node(0, '127.0.0.1'), node(1, '127.0.0.2'), node(2, '127.0.0.2')],
    ].join('\n');
    await machine.shell(
      `{ echo "$1"; sed -n '/^\\[\\[auth/,$p' "$2"; } > cluster.toml
       for name in key token; do head -c 32 /dev/urandom | base64 > $name; done
       install -g s3d -m 640 cluster.toml key token /etc/s3d/
       cd /root; sudo -u s3d s3d certs -config "$3"
       printf '[Service]\nEnvironment=S3D_PORT=8444\n' | install -D -m 644 /dev/stdin /etc/systemd/system/s3d-host@.service.d/port.conf
       systemctl enable --now ${units.join(' ')}`,
      ...[text, config, file],
    );
    for (const unit of units) await machine.waitUntilReady(unit);
    client = await machine.client(file);
    await client.store();
    await client.expectStored({ url: 'https://127.0.0.1:8444' });
    const metrics = await machine.type(
      'curl -fsS --cacert client/ca.pem -H "Authorization: Bearer $(cat token)" https://127.0.0.1:9443/metrics',
    );
    expect(metrics).toMatch(/^s3d_transport_connections\{.*protocol="http3".*\} [1-9]/m);
    expect(metrics).toContain('thread="gateway-');
  });

  test('an upgrade restarts all of them, and a purge ends and disables them', async () => {
    const before = await Promise.all(units.map(mainPid));
    await machine.type(`${install} --reinstall`);
    for (const unit of units) {
      expect(before).not.toContain(await mainPid(unit));
      await machine.waitUntilReady(unit);
    }
    await client.expectStored({ isAfterFault: true });
    await machine.type('sudo apt purge -y s3d');
    expect(await machine.shell('pgrep --count -u s3d || :')).toBe('0\n');
    expect(await machine.shell('find /etc/systemd/system -type l -name "s3d*"')).toBe('');
  });
});
