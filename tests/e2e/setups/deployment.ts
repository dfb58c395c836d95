import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { unlessMissing } from '../../../base/system_errors.ts';
import { messageOf } from '../../../base/text/error_causes.ts';
import type { ServerProcess } from '../../harness/server_process.ts';
import { addressOf, connect, Container, type Mount } from '../packaging/container.ts';
import { buildImage, type Image } from '../packaging/dockerfile.ts';
import { run } from '../packaging/namespaces.ts';
import { installConda, installDebian } from '../programs.ts';
import { deadlineSeconds, type Setup } from './setup.ts';

/** Our image, and the paths of MinIO's programs. */
export interface Programs {
  readonly image: Image;
  readonly minio: string;
  readonly mc: string;
}

export async function preparePrograms(folder: string): Promise<Programs> {
  await installDebian(['iproute2']);
  return {
    minio: await installConda('minio', 'minio-server'),
    mc: await installConda('mc', 'minio-client'),
    image: await buildImage(folder, 'minio'),
  };
}

interface Options extends Programs {
  /** Whether MinIO's programs replace ours, so that our image stands in for the original one. */
  readonly isMinio?: boolean;
  /** The `volumes` of an earlier deployment. Default: new ones. */
  readonly volumes?: string;
}

/** The containers of a setup, in a network that leads nowhere else. */
export class Deployment implements AsyncDisposable {
  readonly setup: Setup;
  /** Folder with all volumes. */
  readonly volumes: string;
  /** The container with MinIO's mc. */
  client!: Container;
  readonly servers: Container[] = [];
  #init: Container | undefined;
  readonly #options: Options;
  readonly #processes: ServerProcess[] = [];
  readonly #parts = new AsyncDisposableStack();

  private constructor(setup: Setup, options: Options & { readonly volumes: string }) {
    this.setup = setup;
    this.volumes = options.volumes;
    this.#options = options;
  }

  static async create(setup: Setup, options: Options): Promise<Deployment> {
    const volumes = options.volumes ?? (await mkdtemp(join(dirname(options.image.root), 'volumes-')));
    const made = new Deployment(setup, { ...options, volumes });
    const [first = ''] = setup.hosts;
    for (const host of setup.hosts) made.servers.push(await made.#container(host, 'server'));
    made.client = await made.#container(first, 'client');
    if (setup.init !== undefined) made.#init = await made.#container(first, 'server');
    const network = await connect([...made.servers, made.client, ...(made.#init ? [made.#init] : [])]);
    made.#parts.defer(() => network.close());
    return made;
  }

  get address(): string {
    return `${this.setup.hosts[0]}:${this.setup.port}`;
  }

  /**
   * Starts the servers, waits as the setup does, and runs its scripts.
   * @returns the seconds until it was healthy
   */
  async start(): Promise<number> {
    const { setup, client } = this;
    const { image, isMinio = false } = this.#options;
    const entrypoint =
      setup.executable === undefined ? (setup.entrypoint ?? image.entrypoint) : [setup.executable];
    const script = async (container: Container | undefined, text: string | undefined): Promise<void> => {
      if (text !== undefined) await container?.exec('timeout', '90', 'sh', '-ec', text);
    };
    const runJobs = (): Promise<unknown> =>
      Promise.all([script(this.#init, setup.init), script(client, setup.sidecar)]);
    const startMs = performance.now();
    for (const server of this.servers) this.#processes.push(server.boot(...entrypoint, ...setup.command));
    await script(this.servers[0], setup.post_start);
    const jobsWait = isMinio || (setup.health ?? setup.wait) !== undefined;
    const [seconds] = await Promise.all([
      this.until(() => (isMinio ? this.#get('/minio/health/cluster') : this.#check())).then(
        () => (performance.now() - startMs) / 1000,
      ),
      jobsWait || runJobs(),
    ]);
    if (!isMinio && seconds > deadlineSeconds(setup))
      throw new Error(
        `healthy after ${seconds.toFixed(1)} s, but the deadline is ${deadlineSeconds(setup)} s`,
      );
    if (isMinio) await script(client, this.#workOfBitnami());
    await script(this.servers[0], setup.inside);
    if (jobsWait) await runJobs();
    return seconds;
  }

  /** Repeats a check until it passes. Fails with the log if a server ends, or after two minutes. */
  async until(check: () => Promise<unknown>): Promise<void> {
    const ended = Promise.race(this.#processes.map((one) => one.exit())).then(
      ({ code }) => `exit code ${code}`,
    );
    const endMs = performance.now() + 120_000;
    for (;;) {
      const problem = await Promise.race([ended, check().then(() => undefined, messageOf)]);
      if (problem === undefined) return;
      if (performance.now() > endMs || this.#processes.some((one) => !one.running))
        throw new Error(`${problem}\n${(await this.log()).slice(-4000)}`);
      await sleep(200);
    }
  }

  async log(stream?: 'stdout' | 'stderr'): Promise<string> {
    const stdout = this.#processes.flatMap((one) => one.stdout);
    const stderr = await Promise.all(
      this.servers.map(({ logFile }) => unlessMissing(readFile(logFile, 'utf8'))),
    );
    return [...(stream === 'stderr' ? [] : stdout), ...(stream === 'stdout' ? [] : stderr)].join('\n');
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#parts.disposeAsync();
  }

  #get(path: string): Promise<string> {
    return this.client.exec('curl', '-fsS', '--max-time', '5', `http://${this.address}${path}`);
  }

  async #check(): Promise<void> {
    const { health, wait } = this.setup;
    if (health !== undefined) {
      // A child of the check would hold its output open beyond the timeout.
      const script = `exec > /dev/null 2>&1; ${health.test}`;
      await Promise.all(
        this.servers.map((one) => one.exec('timeout', String(health.timeout), 'sh', '-c', script)),
      );
    } else if (wait?.log !== undefined) {
      if (!(await this.log(wait.stream)).includes(wait.log)) throw new Error(`the log lacks '${wait.log}'`);
    } else if (wait?.path !== undefined) await this.#get(wait.path);
    else await this.client.exec('bash', '-c', `: > /dev/tcp/${this.address.replace(':', '/')}`);
  }

  /** Returns a script for what Bitnami's image does beside MinIO. */
  #workOfBitnami(): string | undefined {
    const { image, image_folder: folder, env, app } = this.setup;
    if (!image.includes('bitnami')) return undefined;
    const buckets = env['MINIO_DEFAULT_BUCKETS']?.split(/[,; ]+/).map((item) => item.split(':')) ?? [];
    return [
      `cd ${env['MINIO_DATA_DIR'] ?? folder}; touch .root_user .root_password`,
      `export MC_HOST_own='http://${app.key}@${this.address}'`,
      ...buckets.map(([name, word = 'none']) => `mc mb own/${name}; mc anonymous set ${word} own/${name}`),
    ].join('\n');
  }

  async #container(host: string, role: 'server' | 'client'): Promise<Container> {
    const { setup } = this;
    const { image, minio, mc, isMinio = false } = this.#options;
    const isClient = role === 'client';
    const user = isClient ? '0:0' : (setup.user ?? (isMinio ? setup.image_user : image.user));
    const mounts = await this.#mounts(host);
    const replace = (target: string, source: string): void =>
      void mounts.push({ source, target, readOnly: true });
    if (isClient || isMinio) replace('/usr/bin/mc', mc);
    if (isMinio) replace('/usr/lib/s3d/bin/minio', minio);
    if (setup.executable !== undefined)
      replace(setup.executable, isMinio ? minio : `${image.root}/usr/bin/s3d`);
    const ofMinio = {
      MINIO_UPDATE: 'off',
      MINIO_BROWSER: 'off',
      MINIO_CI_CD: 'on',
      MINIO_DATA_DIR: setup.image_folder,
    };
    const container = await Container.create(
      setup.executable === undefined ? image : { ...image, env: { PATH: '/usr/bin' } },
      {
        mounts,
        user,
        env: { HOME: /^0\b/.test(user) ? '/root' : '/', ...(isMinio && ofMinio), ...setup.env },
        hosts: [
          '::1 localhost',
          ...setup.hosts.map((name, at) => `${addressOf(at)} ${name} ${setup.app.bucket ?? 'app'}.${name}`),
        ],
        hasSharedMemory: true,
        isWritable: isClient || !setup.read_only,
      },
    );
    this.#parts.defer(() => container.close());
    return container;
  }

  /** Returns the mounts of a host, and makes what is missing as Docker does. */
  async #mounts(host: string): Promise<Mount[]> {
    const { image, isMinio = false } = this.#options;
    const kinds = {
      ...Object.fromEntries(image.volumes.map((path) => [path, 'unnamed'])),
      ...this.setup.volumes,
    };
    const place = (target: string): string => join(this.volumes, host + target.replaceAll('/', '-'));
    const mounts: Mount[] = [];
    for (const [target, kind] of Object.entries(kinds).toSorted(([a], [b]) => a.length - b.length)) {
      const source = join(place(target), kind === 'unnamed' ? '0'.repeat(64) : '', '_data');
      mounts.push({ source, target });
      if (existsSync(source)) continue;
      await mkdir(source, { recursive: true, mode: 0o755 });
      const like = `--reference=${image.root}${target}`;
      const ofImage = isMinio
        ? [this.setup.user ?? this.setup.image_user, '755']
        : existsSync(image.root + target)
          ? [like, like]
          : ['0:0', '755'];
      await run([
        'sh',
        '-ec',
        'chown "$1" "$0"; chmod "$2" "$0"',
        source,
        ...(kind.endsWith('named') ? ofImage : kind.split(' ')),
      ]);
    }
    for (const [target, text] of Object.entries(this.setup.files)) {
      await writeFile(place(target), text, { mode: 0o755 });
      mounts.push({ source: place(target), target, readOnly: true });
    }
    return mounts;
  }
}
