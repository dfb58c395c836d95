/** The real MinIO on folders that a test reads afterwards. It listens only on loopback, and reports to nobody. */
import { execFile } from 'node:child_process';
import { createHash, hash } from 'node:crypto';
import { mkdir, mkdtemp, readdir, readFile, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { installConda } from '../../e2e/programs.ts';
import { Disk } from '../disks.ts';
import { ServerProcess } from '../server_process.ts';
import { testRegion } from '../test_config.ts';
import { PlainClient, type Request } from './plain_client.ts';
import { sourceKeys } from './sources.ts';

export interface MinioOptions {
  /** Number of disks, or that of each pool. */
  readonly disks: number | readonly number[];
  /** Makes each disk a real file system of this size, which needs root. */
  readonly diskBytes?: number;
  readonly env?: Readonly<Record<string, string>>;
}

export const minioEnv = {
  MINIO_SITE_REGION: testRegion,
  MINIO_BROWSER: 'off',
  MINIO_UPDATE: 'off',
  MINIO_CALLHOME_ENABLE: 'off',
  // Lets the disks be folders of the system's disk.
  MINIO_CI_CD: 'on',
};

export class MinioOnDisks implements AsyncDisposable {
  readonly keys = sourceKeys;
  /** The disks are `disk1`, `disk2` and so on in this folder. */
  readonly directory: string;
  readonly paths: string[] = [];
  /** Empty without `diskBytes`. */
  readonly mounts: Disk[] = [];
  readonly url: string;
  readonly client: PlainClient;
  readonly #volumes: string[] = [];
  readonly #env: MinioOptions['env'];
  #server: ServerProcess | undefined;

  private constructor(
    { disks, env }: MinioOptions,
    { directory, port }: { directory: string; port: number },
  ) {
    this.directory = directory;
    this.url = `http://127.0.0.1:${port}`;
    this.client = new PlainClient(this);
    this.#env = env;
    for (const count of [disks].flat()) {
      const first = this.paths.length + 1;
      for (let at = 0; at < count; at++) this.paths.push(join(directory, `disk${first + at}`));
      this.#volumes.push(
        join(directory, count === 1 ? `disk${first}` : `disk{${first}...${this.paths.length}}`),
      );
    }
  }

  static async start(options: MinioOptions): Promise<MinioOnDisks> {
    const directory = await mkdtemp(join(tmpdir(), 's3d-minio-disks-'));
    await using stack = new AsyncDisposableStack();
    const minio = stack.use(new MinioOnDisks(options, { directory, port: await freePortBlock() }));
    for (const path of minio.paths) {
      if (options.diskBytes === undefined) await mkdir(path);
      else minio.mounts.push(await Disk.mount(path, options.diskBytes));
    }
    await minio.restart();
    stack.move();
    return minio;
  }

  /** Starts MinIO on the same disks and port. */
  async restart(): Promise<void> {
    await this.stop();
    const server = ServerProcess.spawn({
      name: 'minio',
      command: await installConda('minio', 'minio-server'),
      args: ['server', '--address', new URL(this.url).host, ...this.#volumes],
      env: {
        HOME: this.directory,
        MINIO_ROOT_USER: this.keys.accessKeyId,
        MINIO_ROOT_PASSWORD: this.keys.secretAccessKey,
        ...minioEnv,
        ...this.#env,
      },
      cwd: this.directory,
      logFile: join(this.directory, 'log'),
    });
    this.#server = server;
    const signal = AbortSignal.timeout(120_000);
    // The connection is refused until MinIO listens.
    while ((await this.client.send('GET', { bucket: '' }).catch(() => undefined))?.status !== 200) {
      if (!server.running || signal.aborted)
        throw new Error(`MinIO did not start: ${await readFile(join(this.directory, 'log'), 'utf8')}`);
      await sleep(50);
    }
  }

  /** Returns the telling part of its log if MinIO has ended by itself, or does so within this time. */
  async crash({ withinMs = 0 }: { withinMs?: number } = {}): Promise<string | undefined> {
    await Promise.race([this.#server?.exit(), sleep(withinMs)]);
    if (this.#server?.running !== false) return undefined;
    const log = await readFile(join(this.directory, 'log'), 'utf8');
    return /^(?:panic|fatal error): .{0,1000}/ms.exec(log)?.[0] ?? log.slice(-1000);
  }

  /** Ends MinIO, and keeps its disks. */
  async stop(): Promise<void> {
    await this.#server?.kill('SIGKILL');
    this.#server = undefined;
  }

  /** Runs mc, for which this MinIO is the alias `old`. */
  async mc(...args: string[]): Promise<string> {
    const alias = this.url.replace('//', `//${this.keys.accessKeyId}:${this.keys.secretAccessKey}@`);
    const env = { HOME: this.directory, PATH: process.env['PATH'], MC_HOST_old: alias };
    const command = await installConda('mc', 'minio-client', { ignoresPath: true });
    const options = { env, timeout: 60_000 };
    return (
      await promisify(execFile)(command, ['--config-dir', join(this.directory, 'mc'), ...args], options)
    ).stdout;
  }

  upload(request: Request, parts: readonly Buffer[]): Promise<void> {
    return uploadParts(this.client, { ...request, parts });
  }

  /** Returns a hash of the names, times and bytes of MinIO's files. It leaves out `.s3d.sys`. */
  async fingerprint(): Promise<string> {
    const all = createHash('sha256');
    for (const path of this.paths) {
      for (const name of (await readdir(path, { recursive: true })).sort()) {
        if (name.startsWith('.s3d.sys')) continue;
        const stats = await stat(join(path, name));
        all.update(
          `${name} ${stats.ctimeMs} ${stats.isFile() ? hash('sha1', await readFile(join(path, name))) : ''}`,
        );
      }
    }
    return all.digest('hex');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    await this.client[Symbol.asyncDispose]();
    for (const disk of this.mounts) await disk.close();
    await rm(this.directory, { recursive: true, force: true });
  }
}

/** Writes an object in parts, which have the numbers 1, 3, 5 and so on. */
export async function uploadParts(
  client: PlainClient,
  { headers = {}, parts, ...name }: Request & { readonly parts: readonly Buffer[] },
): Promise<void> {
  const created = await client.ok('POST', { ...name, headers, query: { uploads: '' } });
  const uploadId = /<UploadId>([^<]+)/.exec(created.body.toString())?.[1] ?? '';
  let list = '';
  for (const [at, body] of parts.entries()) {
    const partNumber = String(2 * at + 1);
    const written = await client.ok('PUT', { ...name, body, query: { uploadId, partNumber } });
    list += `<Part><PartNumber>${partNumber}</PartNumber><ETag>${String(written.headers['etag'])}</ETag></Part>`;
  }
  const body = `<CompleteMultipartUpload>${list}</CompleteMultipartUpload>`;
  await client.ok('POST', { ...name, body, query: { uploadId } });
}
