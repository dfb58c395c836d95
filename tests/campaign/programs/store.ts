import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Disk } from '../../harness/disks.ts';
import type { Endpoint } from '../../harness/endpoint.ts';
import { InitStore, type InitHost } from '../../harness/init_store.ts';
import { runS3d, s3dOutput } from '../../harness/run_s3d.ts';
import type { S3Caller } from '../../harness/s3_caller.ts';
import type { ServerProcess } from '../../harness/server_process.ts';
import type { Random } from '../../sim/random.ts';
import { eventually } from '../cluster/faults/scene.ts';
import { healthOf, unreadiness } from '../losses/store_checks.ts';
import { Violation } from '../operators/violation.ts';
import type { EventKind } from './plan.ts';

/** Length of a day in lifecycle rules. */
export const dayMs = 20_000;
/** Below 2 GiB of free space, a node would compact more eagerly than usual. */
const diskBytes = 4 * 1024 ** 3;
/** `[gc] delay` is also the window of undo. */
const settings = `
[lifecycle]
debug_day = "${dayMs}ms"
[gc]
delay = "20s"
epoch = "40s"
`;

export interface Setting {
  /** Folder for the store and the programs' files. */
  readonly directory: string;
  readonly logDirectory: string;
  readonly random: Random;
  readonly log: (line: string) => void;
}

/** A store of `s3d init` that begins with four real disks, and the events that happen to it. */
export class Store implements AsyncDisposable {
  readonly disks: Disk[] = [];
  readonly #setting: Setting;
  readonly #store: InitStore;
  readonly #host: InitHost;
  /** Resolves when the last restart has ended. */
  #restarted: Promise<void> = Promise.resolve();
  /** End of the last restart, by `performance.now`. Infinite while one is under way. */
  #upSinceMs = 0;

  constructor(setting: Setting) {
    this.#setting = setting;
    this.#store = new InitStore(setting, { hosts: 1, disks: 4 });
    [this.#host] = this.#store.hosts as [InitHost];
  }

  get endpoint(): Required<Endpoint> {
    return this.#store.endpoint(this.#host);
  }

  get caller(): S3Caller {
    return this.#store.caller(this.#host);
  }

  get configFile(): string {
    return join(this.#host.folder, 'config/server.toml');
  }

  get server(): ServerProcess {
    const server = this.#store.process(this.#host.name);
    if (server === undefined) throw new Error('the store has not started');
    return server;
  }

  async start(): Promise<void> {
    for (const path of this.#host.disks) this.disks.push(await Disk.mount(path, diskBytes));
    await this.#store.init();
    // The default block cache would fill for hours, and so hide a leak of its size.
    const config = (await readFile(this.configFile, 'utf8')).replace(
      /^\[metadata\]$/m,
      '$&\nblock_cache = "2MiB"',
    );
    // The tests' clients sign for another region than that of `s3d init`.
    await writeFile(this.configFile, `any_region = true\n${config}${settings}`);
    await this.#store.start();
    // Some lost disks are replaced before their replica moves, and some afterwards.
    await this.#s3d('admin', 'config', 'set', 'metadata.move_after=15s');
    await this.becomeHealthy();
  }

  async undergo(kind: EventKind): Promise<void> {
    if (kind === 'growth') await this.#grow();
    else if (kind === 'lost disk') await this.#loseDisk();
    else await (this.#restarted = this.#restart(kind === 'restart' ? 'SIGTERM' : 'SIGKILL'));
  }

  /** Returns whether a restart was under way at any time since then. If one still is, it first waits for its end. */
  async hasRestartedSince(atMs: number): Promise<boolean> {
    if (this.#upSinceMs < atMs) return false;
    await this.#restarted;
    return true;
  }

  /** Waits until `s3d admin health` passes and nothing is left to repair or move, or until the signal. */
  async becomeHealthy(signal?: AbortSignal): Promise<void> {
    await eventually(this.#setting, 'the store is healthy', async () => {
      if (signal?.aborted === true) return undefined;
      // This question is cheaper, because it starts no process.
      const objection = await unreadiness(this.#store);
      if (objection !== undefined) return objection;
      const { code, stdout, stderr } = await runS3d(['admin', 'health'], { cwd: this.#host.folder });
      return code === 0 ? undefined : stdout + stderr;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#store.close();
    for (const disk of this.disks) await disk.close();
  }

  async #grow(): Promise<void> {
    const disk = await Disk.mount(join(this.#host.folder, `../disk-${this.disks.length + 1}`), diskBytes);
    this.disks.push(disk);
    await this.#s3d('disk', 'add', disk.path);
  }

  async #loseDisk(): Promise<void> {
    const { random, log } = this.#setting;
    const [disk, seconds] = [random.pick(this.disks), random.between(5, 30)];
    log(`${disk.path} dies, and is replaced ${seconds} s after s3d has noticed`);
    await disk.vanish();
    await eventually(this.#setting, 'health names a failed disk', async () => {
      const { failed_disks: failed = [] } = await healthOf(this.#store);
      return failed.length > 0 ? undefined : 'it names none';
    });
    await sleep(seconds * 1000);
    await disk.replace();
    await this.#s3d('disk', 'replace', disk.path);
  }

  async #restart(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    if (!this.server.running) throw new Violation(this.#store.unexpected.join('; '));
    this.#upSinceMs = Infinity;
    const ending = await this.server.kill(signal);
    if (signal === 'SIGTERM' && ending.code !== 0)
      throw new Violation(`s3d did not stop cleanly: ${ending.code ?? ending.signal}`);
    await this.#store.start();
    this.#upSinceMs = performance.now();
  }

  async #s3d(...args: readonly string[]): Promise<void> {
    await s3dOutput(args, { cwd: this.#host.folder });
  }
}
