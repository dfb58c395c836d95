import { mkdir, mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Disk } from '../../harness/disks.ts';
import { startScript } from '../../harness/waiting_script.ts';
import { NamespaceNetwork } from '../network/namespace_network.ts';
import type { Bay } from './bay.ts';
import { Machine, type Room } from './machine.ts';

const maxMachines = 6;
const diskBytes = 4 * 1024 ** 3;

/** Makes $1/machines a mount that passes new mounts on, and removes all of $1 when the input ends. */
const mountScript = `
  mount --bind "$1/machines" "$1/machines" && mount --make-private "$1/machines" && mount --make-shared "$1/machines" || exit
  echo
  read -r
  umount --lazy "$1/machines" && rm -r --one-file-system "$1"`;

type Settings = Pick<Room, 'logDirectory' | 'program' | 'hasFstab' | 'clockOffsetMs'>;

/** The machines and disks of one seed. */
export class Site implements Room, AsyncDisposable {
  readonly logDirectory: string;
  readonly program: string;
  readonly hasFstab: boolean;
  clockOffsetMs: number;
  /** The machines of the store. */
  readonly machines: Machine[] = [];
  readonly #root: string;
  readonly #network: NamespaceNetwork;
  readonly #unmount: () => Promise<void>;
  readonly #disks: Disk[] = [];
  readonly #opened: Machine[] = [];

  private constructor(
    settings: Settings,
    made: { root: string; network: NamespaceNetwork; unmount: () => Promise<void> },
  ) {
    this.logDirectory = settings.logDirectory;
    this.program = settings.program;
    this.hasFstab = settings.hasFstab;
    this.clockOffsetMs = settings.clockOffsetMs;
    this.#root = made.root;
    this.#network = made.network;
    this.#unmount = made.unmount;
  }

  static async open(settings: Settings): Promise<Site> {
    const root = await mkdtemp(join(tmpdir(), 's3d-site-'));
    for (const name of ['machines', 'mnt']) await mkdir(join(root, name));
    const unmount = await startScript(mountScript, root);
    const network = await NamespaceNetwork.open(maxMachines);
    const site = new Site(settings, { root, network, unmount });
    const names = Array.from(
      { length: maxMachines },
      (_, at) => `${network.address(at + 1)} host${at + 1}\n`,
    );
    await writeFile(site.hostsFile, `127.0.0.1 localhost\n${names.join('')}`);
    return site;
  }

  get view(): string {
    return join(this.#root, 'mnt');
  }

  get hostsFile(): string {
    return join(this.#root, 'hosts');
  }

  get first(): Machine {
    const [first] = this.machines;
    if (first === undefined) throw new Error('the site has no machine yet');
    return first;
  }

  /** The data disks of all machines. */
  get bays(): Bay[] {
    return this.machines.flatMap(({ bays }) => bays);
  }

  async newDisk(): Promise<Disk> {
    const disk = await Disk.mount(await mkdtemp(join(this.#root, 'disk-')), diskBytes);
    this.#disks.push(disk);
    return disk;
  }

  /** Adds a machine with empty disks to `machines`. */
  async addMachine(disks: number): Promise<Machine> {
    const number = this.#opened.length + 1;
    if (number > maxMachines) throw new RangeError(`a site has at most ${maxMachines} machines`);
    const machine = await Machine.open(this, {
      name: `host${number}`,
      address: this.#network.address(number),
      folder: join(this.#root, 'machines', `host${number}`),
      network: this.#network.prefix(number, 'shared mounts'),
    });
    this.#opened.push(machine);
    this.machines.push(machine);
    while (machine.bays.length < disks) await machine.addBay();
    return machine;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const disk of this.#disks) await disk.resume();
    await Promise.all(this.#opened.map((machine) => machine.stop('SIGKILL')));
    await Promise.all([this.#network.close(), ...this.#disks.map((disk) => disk.close())]);
    await this.#unmount();
  }
}
