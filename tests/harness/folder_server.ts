import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { S3 } from '@aws-sdk/client-s3';
import { freePortBlock } from '../../base/testing/free_ports.ts';
import { runS3d, type Finished } from './run_s3d.ts';
import { ServerProcess } from './server_process.ts';

type Variables = Readonly<Record<string, string>>;

/** As short as MinIO allows. */
export const rootKey = { accessKeyId: 'ann', secretAccessKey: 'k3y/8 ch' };

/** A folder in which `s3d server` and the commands beside it run, apart from those of other tests. */
export class FolderServer implements AsyncDisposable {
  readonly folder: string;
  readonly port: number;
  /** Variables of the server. Other commands don't get them. */
  env: Variables = { MINIO_ROOT_USER: rootKey.accessKeyId, MINIO_ROOT_PASSWORD: rootKey.secretAccessKey };
  /** The program, if it isn't `bin/s3d`. */
  command: string | undefined;
  #process: ServerProcess | undefined;

  private constructor(folder: string, port: number) {
    this.folder = folder;
    this.port = port;
  }

  static async create(): Promise<FolderServer> {
    const made = new FolderServer(await mkdtemp(join(tmpdir(), 's3d-folders-')), await freePortBlock());
    await mkdir(made.path('run'));
    return made;
  }

  path(...names: readonly string[]): string {
    return join(this.folder, ...names);
  }

  /** Starts the server, after it has stopped the last one. Returns what it prints. */
  start(args: readonly string[], env: Variables = {}): Promise<string> {
    return this.#start(this.#line(args), env);
  }

  /** Like `start`, for the store that `s3d init` has made in the folder. */
  startConfig(): Promise<string> {
    return this.#start([], {});
  }

  /** Starts the server without waiting for it. The last one must have stopped. */
  spawn(args: readonly string[]): ServerProcess {
    const options = { name: 's3d server', args: this.#line(args), logFile: this.path('log') };
    return (this.#process = ServerProcess.spawn({ ...options, ...this.#launcher(this.env) }));
  }

  async #start(args: readonly string[], env: Variables): Promise<string> {
    await this.stop();
    const logFile = this.path('log');
    this.#process = await ServerProcess.start({
      name: 's3d server',
      args,
      logFile,
      ...this.#launcher({ ...this.env, ...env }),
    }).catch(async (error: unknown) => {
      throw new Error((await readFile(logFile, 'utf8')).slice(-2000), { cause: error });
    });
    return this.#process.stdout.join('\n');
  }

  /** Runs a server that is expected to end by itself. */
  refused(args: readonly string[], env: Variables = {}, prefix: readonly string[] = []): Promise<Finished> {
    return runS3d(this.#line(args), { ...this.#launcher({ ...this.env, ...env }), prefix, limitMs: 100_000 });
  }

  run(args: readonly string[], env: Variables = {}): Promise<Finished> {
    return runS3d(args, { ...this.#launcher(env), limitMs: 100_000 });
  }

  signal(signal: NodeJS.Signals): void {
    this.#process?.signal(signal);
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    await this.#process?.kill(signal);
    this.#process = undefined;
  }

  client(credentials = rootKey, region = 'us-east-1'): S3 {
    const endpoint = `http://127.0.0.1:${this.port}`;
    return new S3({
      endpoint,
      region,
      credentials: { ...credentials },
      forcePathStyle: true,
      maxAttempts: 1,
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop('SIGKILL');
    await rm(this.folder, { recursive: true, force: true });
  }

  #line(args: readonly string[]): string[] {
    return ['server', '--address', `127.0.0.1:${this.port}`, ...args];
  }

  #launcher(env: Variables): { cwd: string; env: Variables } {
    const cache = process.env['XDG_CACHE_HOME'] ?? join(process.env['HOME'] ?? this.folder, '.cache');
    return {
      ...(this.command !== undefined && { command: this.command }),
      cwd: this.folder,
      env: { HOME: this.folder, XDG_CACHE_HOME: cache, S3D_RUNTIME_DIR: this.path('run'), ...env },
    };
  }
}
