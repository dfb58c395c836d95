/** The real MinIO on the hosts and folders of a `ServerHosts`, and `s3d server` in its place. */
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { installConda } from '../../e2e/programs.ts';
import { Disk } from '../disks.ts';
import type { S3Answer } from '../s3_caller.ts';
import { ServerHosts } from '../server_hosts.ts';
import type { ServerProcess } from '../server_process.ts';
import { minioEnv, uploadParts } from './minio_on_disks.ts';
import { PlainClient, type Request } from './plain_client.ts';
import { sourceKeys } from './sources.ts';

type Variables = Readonly<Record<string, string>>;

export class MinioOnHosts implements AsyncDisposable {
  /** Starts s3d with MinIO's line and root key. */
  readonly hosts: ServerHosts;
  /** The numbers of MinIO's hosts. */
  readonly all: readonly number[];
  /** The file systems of `paths`, if they are real ones. */
  readonly mounts: Disk[] = [];
  readonly #diskNames: readonly string[];
  readonly #env: Variables;
  readonly #clients = new Map<number, PlainClient>();
  #servers: ServerProcess[] = [];

  private constructor(
    hosts: ServerHosts,
    { count, disks, env }: { count: number; disks: number; env: Variables },
  ) {
    this.hosts = hosts;
    this.all = Array.from({ length: count }, (_, at) => at + 1);
    this.#diskNames = ['data1', 'data2'].slice(0, disks);
    this.#env = env;
    hosts.env = { MINIO_ROOT_USER: sourceKeys.accessKeyId, MINIO_ROOT_PASSWORD: sourceKeys.secretAccessKey };
  }

  /**
   * @param options.spare number of further hosts, which stay empty
   * @param options.disks number of disks on each host
   * @param options.diskBytes with this, each disk is a file system of its own
   * @param options.env variables of MinIO only
   */
  static async start({
    count = 4,
    spare = 0,
    disks = 2,
    diskBytes,
    env = {},
  }: {
    count?: number;
    spare?: number;
    disks?: 1 | 2;
    diskBytes?: number;
    env?: Variables;
  } = {}): Promise<MinioOnHosts> {
    await using stack = new AsyncDisposableStack();
    const minio = stack.use(new MinioOnHosts(await ServerHosts.open(count + spare), { count, disks, env }));
    for (const path of minio.paths) {
      await mkdir(path);
      if (diskBytes !== undefined) minio.mounts.push(await Disk.mount(path, diskBytes));
    }
    await minio.restart();
    stack.move();
    return minio;
  }

  get line(): string {
    return `http://host{1...${this.all.length}}${this.hosts.disks}/data${this.#diskNames.length === 1 ? '1' : '{1...2}'}`;
  }

  /** All disks, as they are seen outside of the hosts. */
  get paths(): string[] {
    return this.all.flatMap((host) => this.pathsOf(host));
  }

  pathsOf(host: number): string[] {
    return this.#diskNames.map((name) => join(this.hosts.disksOf(host), name));
  }

  get client(): PlainClient {
    return this.clientOf(1);
  }

  /** Returns a client for whichever store runs on the host. */
  clientOf(host: number): PlainClient {
    const url = `http://${this.hosts.address(host)}:9000`;
    // Soon after its start, MinIO can give this answer to a whole body, although it calls all its disks online.
    const isPassing = ({ status, body }: S3Answer): boolean =>
      this.#servers.length > 0 && status === 400 && body.includes('<Code>IncompleteBody<');
    const client = this.#clients.get(host) ?? new PlainClient({ url, keys: sourceKeys, isPassing });
    this.#clients.set(host, client);
    return client;
  }

  upload(request: Request, parts: readonly Buffer[]): Promise<void> {
    return uploadParts(this.client, { ...request, parts });
  }

  /** Starts MinIO on all its hosts, and waits until each of them reaches all disks. */
  async restart(): Promise<void> {
    await this.stop();
    const command = await installConda('minio', 'minio-server');
    const logOf = (host: number): string => join(this.hosts.disksOf(host), '../minio.log');
    this.#servers = this.all.map((host) =>
      this.hosts.spawn(host, {
        ...{ name: `minio${host}`, command, args: ['server', this.line], logFile: logOf(host) },
        env: { ...minioEnv, ...this.#env },
      }),
    );
    const signal = AbortSignal.timeout(120_000);
    for (const host of this.all) {
      while (!(await this.#isWhole(host))) {
        if (this.#servers.some(({ running }) => !running) || signal.aborted)
          throw new Error(`MinIO did not start: ${await readFile(logOf(host), 'utf8')}`);
        await sleep(100);
      }
    }
  }

  /** Ends MinIO, and keeps its disks. */
  async stop(): Promise<void> {
    await Promise.all(this.#servers.splice(0).map((server) => server.kill('SIGKILL')));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    for (const client of this.#clients.values()) await client[Symbol.asyncDispose]();
    for (const host of this.all) await this.hosts.kill(host);
    for (const disk of this.mounts) await disk.close();
    await this.hosts.close();
  }

  /** MinIO serves with half of its disks, and would then write objects that lack shards. */
  async #isWhole(host: number): Promise<boolean> {
    const request = { bucket: 'minio', key: 'admin/v3/storageinfo' };
    // The connection is refused until MinIO listens.
    const answer = await this.clientOf(host)
      .send('GET', request)
      .catch(() => undefined);
    return answer?.body.toString().match(/"state":"ok"/g)?.length === this.paths.length;
  }
}
