/** `s3d server` on the folders of a stopped MinIO, with MinIO's root key. */
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rename, rm, utimes } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { unlessMissing } from '../../../base/system_errors.ts';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { commandLine, ServerProcess } from '../server_process.ts';
import { PlainClient } from './plain_client.ts';
import { sourceKeys } from './sources.ts';

type Variables = Readonly<Record<string, string>>;

interface Outcome {
  readonly code: number;
  /** Both outputs. */
  readonly text: string;
}

export class ServerOnDisks implements AsyncDisposable {
  readonly url: string;
  readonly client: PlainClient;
  /** For logs and other files of a test. */
  readonly directory: string;
  readonly #paths: readonly string[];
  readonly #args: readonly string[];
  readonly #env: Variables;
  #server: ServerProcess | undefined;

  private constructor(
    paths: readonly string[],
    { directory, port, env }: { directory: string; port: number; env: Variables },
  ) {
    this.directory = directory;
    this.url = `http://127.0.0.1:${port}`;
    this.client = new PlainClient({ url: this.url, keys: sourceKeys });
    this.#paths = paths;
    this.#args = ['server', '--address', `127.0.0.1:${port}`, ...paths];
    this.#env = {
      HOME: directory,
      S3D_RUNTIME_DIR: directory,
      MINIO_ROOT_USER: sourceKeys.accessKeyId,
      MINIO_ROOT_PASSWORD: sourceKeys.secretAccessKey,
      ...env,
    };
  }

  /** It doesn't start yet. */
  static async on(paths: readonly string[], env: Variables = {}): Promise<ServerOnDisks> {
    const directory = await mkdtemp(join(tmpdir(), 's3d-on-disks-'));
    return new ServerOnDisks(paths, { directory, port: await freePortBlock(), env });
  }

  get process(): ServerProcess {
    if (this.#server === undefined) throw new Error('s3d is not running');
    return this.#server;
  }

  /** Kills the server if it runs, and starts it. */
  async start(env: Variables = {}): Promise<void> {
    await this.kill();
    const logFile = join(this.directory, 'log');
    // The first start reads the metadata of all objects, of which a benchmark has many.
    const readyMs = 3_600_000;
    const options = { name: 's3d', args: this.#args, env: { ...this.#env, ...env }, logFile, readyMs };
    this.#server = await ServerProcess.start(options).catch(async (cause: unknown) => {
      throw new Error(await readFile(logFile, 'utf8'), { cause });
    });
  }

  /** Runs a start that is expected to end by itself. */
  refusedStart(env: Variables = {}): Promise<Outcome> {
    return this.#run(this.#args, env);
  }

  admin(...args: string[]): Promise<Outcome> {
    return this.#run(['admin', ...args], {});
  }

  replaceDisk(path: string): Promise<Outcome> {
    return this.#run(['disk', 'replace', path], {});
  }

  /** Runs `s3d recover` on the disks. The server must be stopped. */
  recover(...args: string[]): Promise<Outcome> {
    return this.#run(['recover', '-disks', this.#paths.join(','), ...args], {});
  }

  /** Runs `s3d admin migrate`, which must succeed. */
  async migrate(...args: string[]): Promise<string> {
    const { code, text } = await this.admin('migrate', ...args);
    if (code !== 0) throw new Error(`migrate ${args.join(' ')} exited with ${code}: ${text}`);
    return text;
  }

  async kill(): Promise<void> {
    await this.#server?.kill('SIGKILL');
    this.#server = undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await this.client[Symbol.asyncDispose]();
    await rm(this.directory, { recursive: true, force: true });
  }

  #run(args: readonly string[], env: Variables): Promise<Outcome> {
    const { file, words, options } = commandLine(args, {
      cwd: this.directory,
      env: { ...this.#env, ...env },
    });
    return new Promise((resolve) => {
      execFile(file, words, { ...options, timeout: 3_600_000, maxBuffer: 2 ** 26 }, (error, stdout, stderr) =>
        resolve({ code: error === null ? 0 : Number(error.code ?? -1), text: stdout + stderr }),
      );
    });
  }
}

/** Makes it look as if MinIO had stopped an hour ago. */
export async function ageDisks(paths: readonly string[], nowMs = Date.now()): Promise<void> {
  const time = new Date(nowMs - 3_600_000);
  for (const path of paths) await unlessMissing(utimes(join(path, '.minio.sys/tmp'), time, time));
}

/** Makes the store while it can't see MinIO, and pauses the job that would copy. */
export async function foundPaused(s3d: ServerOnDisks, paths: readonly string[]): Promise<void> {
  for (const path of paths) await rename(join(path, '.minio.sys'), join(path, '.hidden'));
  await s3d.start();
  const { code, text } = await s3d.admin('jobs', 'pause', 'migration');
  if (code !== 0) throw new Error(`the job was not paused: ${text}`);
  await s3d.kill();
  for (const path of paths) await rename(join(path, '.hidden'), join(path, '.minio.sys'));
}
