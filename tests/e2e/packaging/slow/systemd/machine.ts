import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, vi } from 'vitest';
import { venv } from '../../../install_clients.ts';
import { installDebian } from '../../../programs.ts';
import { run } from '../../namespaces.ts';
import { storeClient, type StoreClient } from '../../store.ts';
import { openBox, type Box } from '../box.ts';
import { debianRoot } from './packages.ts';

/**
 * A minimal Debian with systemd as process 1. It runs in a box, and has that box's network and control groups. Its disks
 * are file systems in memory, which are kept over a reboot but not mounted by it.
 */
export class Machine {
  readonly box: Box;
  /** Words that run a command in the machine, in the folder that it shares with the test. */
  #enter: readonly string[] = [];

  private constructor(box: Box) {
    this.box = box;
  }

  /** Boots a new machine, in which `./artifacts` has the files of a folder. */
  static async open(packages: string): Promise<Machine> {
    await installDebian(['systemd-container', 'curl', 'procps']);
    const root = await debianRoot();
    const machine = new Machine(await openBox());
    await machine.offer(packages);
    await machine.box.shell(
      `cd "$2"; mkdir upper work /run/machine /run/disks
       mount -t overlay -o "lowerdir=$1,upperdir=upper,workdir=work,volatile" debian /run/machine
       echo '127.0.0.1 localhost machine' > /run/machine/etc/hosts
       echo machine > /run/machine/etc/hostname
       chmod 755 "$2"
       for disk in a b c d e f; do mkdir /run/disks/$disk; mount -t tmpfs -o size=4g,mode=755 $disk /run/disks/$disk; done`,
      root,
      machine.box.folder,
    );
    await machine.#boot();
    return machine;
  }

  /** Puts the files of a folder into `./artifacts`, in the place of those that are there. */
  async offer(packages: string): Promise<void> {
    const folder = join(this.box.folder, 'artifacts');
    await run(['sh', '-ec', 'rm -rf "$0"; cp -r "$1" "$0"; chmod -R a+rX "$0"', folder, packages]);
  }

  async #boot(): Promise<void> {
    const { box } = this;
    const log = await box.start('nspawn', [
      ...['systemd-nspawn', '--directory=/run/machine', '--machine=machine', '--register=no'],
      ...['--keep-unit', '--link-journal=no', '--resolv-conf=off', '--console=pipe'],
      ...[`--bind=${box.folder}:/srv/test`, '--bind=/run/disks:/srv/disks'],
      // systemd-nspawn mounts the controllers read-only, and systemd would then ignore MemoryMax=.
      ...['/bin/sh', '-ec', 'mount -o remount,bind,rw /sys/fs/cgroup/memory; exec /lib/systemd/systemd'],
    ]);
    const patience = { timeout: 120_000, interval: 200 };
    const find = () => box.shell('pgrep --oldest --exact systemd || { cat "$1" >&2; exit 1; }', log);
    const pid = (await vi.waitFor(find, patience)).trim();
    this.#enter = ['nsenter', `--target=${pid}`, '--all', '--wdns=/srv/test', '--'];
    await vi.waitFor(() => this.shell('systemctl is-active multi-user.target'), patience);
  }

  async reboot(): Promise<void> {
    await this.box.shell('kill -s RTMIN+4 "$(pgrep --oldest --exact systemd)"');
    await expect.poll(() => this.box.shell('pgrep --count systemd-nspawn || :')).toBe('0\n');
    await this.#boot();
  }

  /** Runs a shell script as root. */
  async shell(script: string, ...args: readonly string[]): Promise<string> {
    const env = ['env', '-i', 'PATH=/usr/sbin:/usr/bin:/sbin:/bin', 'HOME=/root'];
    return run([...this.box.prefix, ...this.#enter, ...env, 'sh', '-ec', script, 'sh', ...args]);
  }

  /** Runs commands of the manual. Those with `sudo` run in the machine, and all others beside it, where aws-cli is. */
  async type(commands: string): Promise<string> {
    const script = `sudo() { ${this.#enter.join(' ')} sudo "$@"; }; cd "$HOME"; ${commands}`;
    return run([...this.box.prefix, 'bash', '-ec', script], {
      PATH: `${join(venv, 'bin')}:/usr/sbin:/usr/bin:/sbin:/bin`,
      HOME: this.box.folder,
      AWS_EC2_METADATA_DISABLED: 'true',
      AWS_MAX_ATTEMPTS: '1',
    });
  }

  /** Mounts one of the disks `a` to `f`. */
  async mount(disk: string, mountPoint: string): Promise<void> {
    await this.shell('mkdir -p "$2"; mount --bind "/srv/disks/$1" "$2"', disk, mountPoint);
  }

  async property(unit: string, name: string): Promise<string> {
    return (await this.shell('systemctl show --value --property="$2" "$1"', unit, name)).trim();
  }

  /** Returns what the unit has logged since its last start. */
  async log(unit: string): Promise<string> {
    const id = await this.property(unit, 'InvocationID');
    return this.shell('journalctl --output=cat "_SYSTEMD_INVOCATION_ID=$1"', id);
  }

  async waitUntilReady(unit = 's3d'): Promise<void> {
    await expect.poll(() => this.log(unit), { timeout: 300_000 }).toContain('s3d ready');
  }

  async client(config = '/etc/s3d/server.toml'): Promise<StoreClient> {
    const variables = await this.shell('s3d env -json -config "$1"', config);
    const ca = await this.shell('cat /var/lib/s3d/certs/ca.pem');
    const folder = join(this.box.folder, 'client');
    await mkdir(folder, { recursive: true });
    return storeClient({ network: this.box, variables, ca, folder });
  }
}
