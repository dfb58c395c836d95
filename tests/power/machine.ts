import { readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parse, stringify } from 'smol-toml';
import { freePortBlock } from '../../base/testing/free_ports.ts';
import { runS3d } from '../harness/run_s3d.ts';
import { S3Caller } from '../harness/s3_caller.ts';
import { ServerProcess, type StartOptions } from '../harness/server_process.ts';
import type { VolatileDisks } from './volatile_disks.ts';

interface MachineOptions {
  readonly folder: string;
  /** The first one has the base path. With more, the backend is distributed over the others. */
  readonly disks: VolatileDisks;
  readonly gateways: number;
  /** Path of `bin/s3d`. */
  readonly command: string;
}

/** A machine with one s3d process, all of whose data is on volatile disks. */
export class Machine {
  readonly disks: VolatileDisks;
  readonly basePath: string;
  readonly logFile: string;
  /** Modules that the next starts load first, relative to this file. */
  preloads: readonly string[] = [];
  readonly #options: MachineOptions;
  readonly #configFile: string;
  #port = 0;
  #logStart = 0;
  #keys = { accessKeyId: '', secretAccessKey: '' };
  #server: ServerProcess | undefined;

  constructor(options: MachineOptions) {
    this.#options = options;
    this.disks = options.disks;
    this.basePath = join(options.folder, 'disk-0/data');
    this.logFile = join(options.folder, 's3d.log');
    this.#configFile = join(options.folder, 's3d.toml');
  }

  /** Runs `s3d init`, and cuts the power directly after it. */
  async init(): Promise<void> {
    const others = this.disks.paths.slice(1).join();
    this.#port = await freePortBlock();
    await this.disks.powerOn();
    await this.run(
      'init',
      '-port',
      `${this.#port}`,
      '-base-path',
      this.basePath,
      ...(others === '' ? [] : ['-disks', others]),
    );
    await this.powerOff();
    const config = parse(await readFile(this.#configFile, 'utf8'));
    const [key] = config['auth'] as [{ access_key_id: string; secret_access_key: string }];
    this.#keys = { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
    const gc = { delay: '1s', interval: '1s', ratio: 0.1 };
    await writeFile(this.#configFile, stringify({ ...config, gateways: this.#options.gateways, gc }));
  }

  /** Runs a command that must succeed. */
  async run(...args: string[]): Promise<void> {
    const { code, stdout, stderr } = await runS3d([...args, '-config', this.#configFile], this.#options);
    if (code !== 0) throw new Error(`s3d ${args.join(' ')} ended with ${code}: ${stdout}${stderr}`);
  }

  /** Starts s3d without waiting for it. */
  spawn(): ServerProcess {
    return (this.#server = ServerProcess.spawn(this.#startOptions()));
  }

  /** Starts s3d, and waits until it can read. */
  async start(): Promise<void> {
    await writeFile(this.logFile, '', { flag: 'a' });
    this.#logStart = (await stat(this.logFile)).size;
    this.#server = await ServerProcess.start(this.#startOptions());
    const admin = await this.caller('admin');
    await until('a ready store', async () => {
      // Such a store waits for its operator.
      const refusal = /the disk holds an older copy[^"]*cannot be rebuilt/.exec(
        await this.#logSinceStart(),
      )?.[0];
      if (refusal !== undefined) throw new LostStateError(refusal);
      return (await admin.call({ method: 'GET', path: '/health/ready' })).status === 200;
    });
  }

  /** Checks the log since the last start. A damaged replica or index repairs itself, so no client would notice it. */
  async assertUndamaged(): Promise<void> {
    const lines = (await this.#logSinceStart()).split('\n');
    const damage = lines.find((line) => /(?<!missing or )\bdamaged\b(?!":)|Corruption/.test(line));
    if (damage !== undefined) throw new Error(`a cut was taken for damage: ${damage}`);
  }

  async powerOn(): Promise<void> {
    await this.disks.powerOn();
    await this.start();
  }

  /** Ends s3d, and loses all that isn't flushed. */
  async powerOff(): Promise<void> {
    await this.#server?.kill('SIGKILL');
    await this.disks.powerOff();
  }

  async caller(listener: 's3' | 'admin'): Promise<S3Caller> {
    const ca = await readFile(join(this.basePath, 'certs/ca.pem'), 'utf8');
    const port = this.#port + (listener === 'admin' ? 1000 : 0);
    return new S3Caller({ host: '127.0.0.1', port, ca, region: 'us-east-1', ...this.#keys });
  }

  async #logSinceStart(): Promise<string> {
    return (await readFile(this.logFile)).toString('utf8', this.#logStart);
  }

  #startOptions(): StartOptions {
    const env = {
      NODE_OPTIONS: this.preloads.map((path) => `--import=${import.meta.resolve(path)}`).join(' '),
    };
    return {
      name: 's3d',
      command: this.#options.command,
      args: ['-config', this.#configFile],
      logFile: this.logFile,
      readyMs: 300_000,
      env,
    };
  }
}

/** The replicas have noticed that their disks lack what they had synced. */
export class LostStateError extends Error {}

export async function until(what: string, isReached: () => boolean | Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + 300_000;
  while (!(await isReached())) {
    if (performance.now() > deadlineMs) throw new Error(`waited five minutes for ${what}`);
    await sleep(20);
  }
}
