import { randomUUID } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessMissing } from '../../../base/system_errors.ts';
import type { Disk } from '../../harness/disks.ts';
import { runS3d, type Finished } from '../../harness/run_s3d.ts';
import { ServerProcess, type Launcher } from '../../harness/server_process.ts';
import { run } from '../network/ip.ts';
import { Bay } from './bay.ts';

export const rootKey = { accessKeyId: 'operator', secretAccessKey: 'the password of the campaign' };

/** The files and settings that all machines share. */
export interface Room {
  /** Folder in which each machine sees its own mount points. */
  readonly view: string;
  readonly hostsFile: string;
  readonly logDirectory: string;
  readonly program: string;
  /** Whether `/etc/fstab` names the disks. */
  readonly hasFstab: boolean;
  clockOffsetMs: number;
  newDisk(): Promise<Disk>;
}

interface Place {
  readonly name: string;
  readonly address: string;
  /** Its folder, on a mount that passes new mounts on to running processes. */
  readonly folder: string;
  /** Words that enter its network. */
  readonly network: readonly string[];
}

/** Gives a process the files by which it can tell one machine, and one boot, from another. */
const enter = `
  mount --rbind "$1/mnt" "$2" && mount --bind "$3" /etc/hosts && mount --bind "$1/fstab" /etc/fstab &&
  mount --bind "$1/boot_id" /proc/sys/kernel/random/boot_id && hostname "$4" && cd "$2/home" && shift 4 && exec "$@"`;
const clockPreload = join(import.meta.dirname, '../../harness/shifted_clock_preload.ts');

/** A host with its own network, mounts and boot ID, on which one s3d serves. */
export class Machine {
  readonly name: string;
  readonly address: string;
  /** Stands for the system disk. Commands run in it. */
  readonly home: Bay;
  readonly bays: Bay[] = [];
  /** Arguments that start its s3d. */
  line: readonly string[] = [];
  variables: Readonly<Record<string, string>> = {};
  isOn = false;
  readonly #room: Room;
  readonly #place: Place;
  #server: ServerProcess | undefined;
  #starts = 0;

  private constructor(room: Room, place: Place, system: Disk) {
    this.name = place.name;
    this.address = place.address;
    this.#room = room;
    this.#place = place;
    this.home = this.#bay('home', system);
  }

  /** Returns a machine that is on, and has no data disk. */
  static async open(room: Room, place: Place): Promise<Machine> {
    const machine = new Machine(room, place, await room.newDisk());
    await machine.powerOn();
    return machine;
  }

  get isRunning(): boolean {
    return this.#server?.running === true;
  }

  get isReady(): boolean {
    return this.isRunning && this.#server?.stdout.some((line) => line.startsWith('s3d ready')) === true;
  }

  /** Mounts a further disk, by default an empty one. */
  async addBay(disk?: Disk): Promise<Bay> {
    const made = disk ?? (await this.#room.newDisk());
    const bay = this.#bay(`disk${this.bays.length + 1}`, made);
    this.bays.push(bay);
    await this.#writeFstab();
    if (disk === undefined) await bay.mount();
    return bay;
  }

  /** Boots without starting s3d. */
  async powerOn(late: readonly Bay[] = []): Promise<void> {
    const { folder } = this.#place;
    await mkdir(join(folder, 'run'), { recursive: true });
    // It covers that of the last boot.
    await run('mount', ['-t', 'tmpfs', 'tmpfs', join(folder, 'run')]);
    await writeFile(join(folder, 'boot_id'), `${randomUUID()}\n`);
    await this.#writeFstab();
    for (const bay of [this.home, ...this.bays]) if (!late.includes(bay)) await bay.mount();
    this.isOn = true;
  }

  async powerOff(how: 'shutdown' | 'power cut'): Promise<void> {
    this.isOn = false;
    await this.stop(how === 'shutdown' ? 'SIGTERM' : 'SIGKILL');
    await Promise.all(
      [this.home, ...this.bays].map(async (bay) => {
        await bay.unmount();
        if (how === 'power cut') await bay.disk.cutPower();
      }),
    );
  }

  /** Starts s3d without waiting for it, unless it runs. */
  start(): void {
    if (this.isRunning) return;
    this.#starts++;
    const options = { name: this.name, args: this.line, logFile: this.#logFile };
    this.#server = ServerProcess.spawn({ ...options, ...this.#launcher });
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    await this.#server?.kill(signal);
    this.#server = undefined;
  }

  /** Returns the exit code or the signal if the last s3d has ended by itself. */
  async ending(): Promise<number | string | undefined> {
    if (this.#server?.running !== false) return undefined;
    const { code, signal } = await this.#server.exit();
    return code ?? String(signal);
  }

  /** Returns the lines that the last s3d has printed, and the warnings and errors of its log. */
  async output(): Promise<string[]> {
    const log = (await unlessMissing(readFile(this.#logFile, 'utf8'))) ?? '';
    const lines = log.split('\n').slice(0, -1);
    return [...(this.#server?.stdout ?? []), ...lines.flatMap(textOfLogLine)];
  }

  /** @throws Error if the command is killed, which happens after `limitMs` */
  run(args: readonly string[], limitMs = 180_000): Promise<Finished> {
    return runS3d(args, { ...this.#launcher, limitMs });
  }

  get #logFile(): string {
    return join(this.#room.logDirectory, `${this.name}-start-${this.#starts}.log`);
  }

  get #launcher(): Launcher {
    const { view, hostsFile, program, clockOffsetMs } = this.#room;
    const { folder, network } = this.#place;
    const namespaces = ['unshare', '--mount', '--uts', '--propagation', 'slave'];
    // With `--import`, the launcher would run the sources, which start much more slowly than the bundle.
    const clock = { NODE_OPTIONS: `--require ${clockPreload}`, S3D_TEST_CLOCK_OFFSET_MS: `${clockOffsetMs}` };
    return {
      command: program,
      prefix: [...network, ...namespaces, 'sh', '-c', enter, 'sh', folder, view, hostsFile, this.name],
      env: {
        HOME: this.home.path,
        XDG_CACHE_HOME: process.env['XDG_CACHE_HOME'] ?? join(process.env['HOME'] ?? folder, '.cache'),
        S3D_RUNTIME_DIR: join(folder, 'run'),
        ...(clockOffsetMs !== 0 && clock),
        ...this.variables,
      },
    };
  }

  #bay(name: string, disk: Disk): Bay {
    const [path, outside] = [join(this.#room.view, name), join(this.#place.folder, 'mnt', name)];
    return new Bay(disk, { path, outside });
  }

  async #writeFstab(): Promise<void> {
    const lines = this.bays.map(({ path }, at) => `LABEL=disk${at + 1} ${path} ext4 nofail 0 2\n`);
    await writeFile(join(this.#place.folder, 'fstab'), this.#room.hasFstab ? lines.join('') : '');
  }
}

function textOfLogLine(line: string): string[] {
  if (!line.startsWith('{"')) return [line];
  const { level, msg } = JSON.parse(line) as { level?: string; msg?: string };
  return ['warn', 'error', 'fatal'].includes(level ?? '') ? [msg ?? ''] : [];
}
