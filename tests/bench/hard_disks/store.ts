import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ServerProcess, type Launcher } from '../../harness/server_process.ts';
import { minioEnvironment } from '../peers/minio.ts';
import { print } from '../print.ts';
import { address, Client } from './client.ts';
import { ModelledDisks, type DiskOptions } from './modelled_disks.ts';

const longestWaitMs = 15 * 60_000;
/** Time after a start in which a store finishes its own work. */
const settleMs = 5000;

export interface StoreOptions {
  /** Name in the output. */
  readonly name: string;
  /** Path of `bin/s3d` or of MinIO. Both get the same line and the same variables. */
  readonly program: string;
  readonly disks: DiskOptions;
  /** Takes the log of all starts. It stays after the run. */
  readonly logFile: string;
}

/** One `server` process on modelled disks. */
export class Store {
  readonly name: string;
  readonly disks: ModelledDisks;
  readonly client = new Client();
  readonly logFile: string;
  readonly launcher: Launcher;
  #server: ServerProcess | undefined;

  private constructor(disks: ModelledDisks, { name, program, logFile }: StoreOptions) {
    this.name = name;
    this.disks = disks;
    this.logFile = logFile;
    this.launcher = {
      command: program,
      // The disks can only be unmounted if the server ends with this process, even after SIGKILL.
      prefix: ['setpriv', '--pdeathsig', 'KILL'],
      cwd: disks.folder,
      env: {
        ...minioEnvironment,
        // The user's own certificates would turn TLS on.
        HOME: disks.folder,
        XDG_CACHE_HOME: process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'),
        S3D_RUNTIME_DIR: join(disks.folder, 'run'),
      },
    };
  }

  /**
   * Returns a store on empty, fast disks that isn't started yet. When `stack` ends, it is removed, and failed requests
   * are printed and set the exit code.
   */
  static async create(stack: AsyncDisposableStack, options: StoreOptions): Promise<Store> {
    const store = new Store(await ModelledDisks.create(stack, options.disks), options);
    await mkdir(join(store.disks.folder, 'run'));
    await writeFile(options.logFile, '');
    stack.defer(async () => {
      await store.stop('SIGKILL');
      if (store.client.failures.length === 0) return;
      print(`FAILED: ${store.client.failures.length} requests to ${store.name}; see ${store.logFile}`);
      printTally(store.client.failures);
      process.exitCode = 1;
    });
    return store;
  }

  get pid(): number {
    return this.#server?.pid ?? assert.fail(`${this.name} is not started`);
  }

  /** Starts the server, and waits until it has the bucket. */
  async start(): Promise<void> {
    this.#server = ServerProcess.spawn({
      ...this.launcher,
      name: this.name,
      args: ['server', '--address', `${address.host}:${address.port}`, ...this.disks.paths],
      logFile: this.logFile,
    });
    await this.until('the start', () => this.client.hasBucket(), 100);
  }

  /** Starts the server on slow disks, and lets it come to rest. */
  async startSlow(): Promise<void> {
    await this.disks.setSpeed('slow');
    await this.start();
    await sleep(settleMs);
  }

  /** Ends the server. The disks are fast afterwards. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.client[Symbol.dispose]();
    await this.disks.setSpeed('fast');
    await this.#server?.kill(signal);
  }

  /**
   * Restarts the server on slow disks, with no content in memory.
   * @param replaced mount point of a disk that comes back empty
   */
  async restartCold(replaced?: string): Promise<void> {
    await this.stop();
    await this.disks.remount(replaced);
    await this.startSlow();
    // The start of s3d reads the newest segments.
    await this.disks.evict('large');
  }

  /** Polls until the condition holds. Throws if the server ends first, or after a quarter of an hour. */
  async until(what: string, isReached: () => Promise<boolean>, pollMs = 1000): Promise<void> {
    const deadlineMs = performance.now() + longestWaitMs;
    while (!(await isReached())) {
      assert(this.#server?.running, `${this.name} has ended during ${what}; see ${this.logFile}`);
      assert(performance.now() < deadlineMs, `${what} does not end; see ${this.logFile}`);
      await sleep(pollMs);
    }
  }
}

/** Prints the most frequent messages with their numbers. Messages that differ only in long numbers count as one. */
export function printTally(messages: readonly string[]): void {
  const groups = [...Map.groupBy(messages, (message) => message.replace(/\d{4,}/g, '')).values()];
  for (const group of groups.sort((a, b) => b.length - a.length).slice(0, 8))
    print(`    ${group.length} times: ${group[0]}`);
}
