import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { freePortBlock } from '../../base/testing/free_ports.ts';
import { BaseCluster } from './base_cluster.ts';
import type { Endpoint } from './endpoint.ts';
import { runS3d, s3dOutput, type Finished } from './run_s3d.ts';
import { S3Caller } from './s3_caller.ts';
import type { ServerProcess } from './server_process.ts';
import { testGateways } from './test_config.ts';

export interface InitHost {
  /** Its loopback address. */
  readonly name: string;
  /** Stands for the system disk. Commands run in it. */
  readonly folder: string;
  readonly disks: readonly string[];
}

export interface UserKey {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

interface Places {
  readonly directory: string;
  readonly logDirectory: string;
}

/** A store as `s3d init` makes it, on one host or several, with the commands that its operator would type. */
export class InitStore extends BaseCluster {
  readonly hosts: readonly InitHost[];
  readonly #directory: string;
  readonly #callers = new Map<string, S3Caller>();
  #port = 0;
  #access = { ca: '', accessKeyId: '', secretAccessKey: '' };

  /** Only chooses the paths, so that disks can be mounted before `init`. */
  constructor({ directory, logDirectory }: Places, size: { readonly hosts: number; readonly disks: number }) {
    super({ basePath: join(directory, size.hosts === 1 ? 'host-1/system/data' : 'data'), logDirectory });
    this.#directory = directory;
    this.hosts = Array.from({ length: size.hosts }, (_, at) => ({
      name: `127.0.0.${at + 1}`,
      folder: join(directory, `host-${at + 1}`, 'system'),
      disks: Array.from({ length: size.disks }, (_, disk) =>
        join(directory, `host-${at + 1}`, `disk-${disk + 1}`),
      ),
    }));
  }

  get isCluster(): boolean {
    return this.hosts.length > 1;
  }

  /** With `isPlain`, the store is in one folder. */
  async init({ isPlain = false } = {}): Promise<void> {
    const [first] = this.hosts as [InitHost];
    this.#port = await freePortBlock();
    for (const path of this.hosts.flatMap(({ folder, disks }) => [folder, ...disks]))
      await mkdir(path, { recursive: true });
    const hosts = this.isCluster ? ['-hosts', this.hosts.map(({ name }) => name).join()] : [];
    const printed = await s3dOutput(
      [
        'init',
        ...hosts,
        ...(isPlain ? [] : ['-disks', first.disks.join()]),
        '-port',
        String(this.#port),
        '-yes',
        '-json',
      ],
      { cwd: this.isCluster ? this.#directory : first.folder },
    );
    const made = JSON.parse(printed) as { config: string; recovery_key?: string };
    // A plain store would make its authority only at the first start.
    if (isPlain) await s3dOutput(['certs'], { cwd: first.folder });
    await writeFile(this.#keyFile, made.recovery_key ?? '', { mode: 0o600 });
    const [, accessKeyId = '', secretAccessKey = ''] =
      /\[\[auth\]\]\naccess_key_id = "(.+)"\nsecret_access_key = "(.+)"/.exec(
        await readFile(made.config, 'utf8'),
      ) ?? [];
    this.#access = { ca: await readFile(this.caFile, 'utf8'), accessKeyId, secretAccessKey };
    if (this.isCluster) for (const host of this.hosts) await this.#install(host);
  }

  async start(hosts: readonly InitHost[] = this.hosts): Promise<void> {
    await Promise.all(hosts.map((host) => this.startProcess(host.name, this.#launch(host))));
  }

  /** Makes the only host a cluster with as many more hosts, each with two disks, and returns those. */
  async addHosts(count: number): Promise<InitHost[]> {
    const [first] = this.hosts as [InitHost];
    // The machine gets another address than the one that its nodes had.
    const names = Array.from({ length: count + 1 }, (_, at) => `127.0.0.${at + 2}`);
    const disksOf = (name: string): string[] => ['a', 'b'].map((disk) => join(this.#directory, name, disk));
    await s3dOutput(['init', '-grow', '-hosts', names.join(), '-disks', disksOf('HOST').join()], {
      cwd: first.folder,
    });
    const added = names
      .slice(1)
      .map((name) => ({ name, folder: join(this.#directory, name, 'system'), disks: disksOf(name) }));
    for (const { name, folder, disks } of added) {
      for (const disk of disks) await mkdir(disk, { recursive: true });
      await rename(join(first.folder, 'hosts', name), folder);
      const file = join(folder, 'cluster.toml');
      await writeFile(file, (await readFile(file, 'utf8')).replaceAll('/HOST/', `/${name}/`));
    }
    return added;
  }

  /** Starts a host that may never become ready. */
  spawn(host: InitHost): ServerProcess {
    return this.spawnProcess(host.name, this.#launch(host));
  }

  /** Runs `s3d recover` with the recovery key. */
  recover({ folder, disks }: InitHost, ...flags: readonly string[]): Promise<Finished> {
    return runS3d(['recover', '-disks', disks.join(), '-secret-file', this.#keyFile, ...flags], {
      cwd: folder,
      // A benchmark recovers a million objects.
      limitMs: 1_800_000,
    });
  }

  async loseSystemDisk({ folder }: InitHost): Promise<void> {
    await rm(folder, { recursive: true });
    await mkdir(folder);
  }

  /** Returns the host's S3 endpoint with the administrator's key, for real clients. */
  endpoint({ name }: InitHost): Required<Endpoint> {
    const { accessKeyId, secretAccessKey } = this.#access;
    return {
      url: `https://${name}:${this.#port}`,
      caFile: this.caFile,
      keys: { accessKeyId, secretAccessKey },
    };
  }

  /** @param user signs in place of the administrator */
  caller({ name }: InitHost, listener: 's3' | 'admin' = 's3', user?: UserKey): S3Caller {
    const port = this.#port + (listener === 's3' ? 0 : 1000);
    const key = `${name}:${port}:${user?.accessKeyId}`;
    const caller =
      this.#callers.get(key) ??
      new S3Caller({ host: name, port, region: 'us-east-1', ...this.#access, ...user });
    this.#callers.set(key, caller);
    return caller;
  }

  async close(): Promise<void> {
    for (const caller of this.#callers.values()) caller.close();
    await this.killAll();
  }

  get #keyFile(): string {
    return join(this.#directory, 'recovery-key');
  }

  #launch({ name, folder }: InitHost): { args: string[]; cwd: string } {
    const isHost = this.isCluster || name !== this.hosts[0]?.name;
    return { args: isHost ? ['-config', 'cluster.toml', '-node-host', name] : [], cwd: folder };
  }

  /** Gives the host its folder, with free ports. As on real hosts, its config has the same paths for all of them. */
  async #install({ name, folder }: InitHost): Promise<void> {
    await rename(join(this.#directory, 'hosts', name), folder);
    const file = join(folder, 'cluster.toml');
    const text = (await readFile(file, 'utf8'))
      .replaceAll(join(this.#directory, 'host-1'), join(folder, '..'))
      .replaceAll('port = 6660', `port = ${this.#port + 21}`)
      .replaceAll('port = 7660', `port = ${this.#port + 31}`)
      .replaceAll(/port = 999(\d)/g, (_, disk: string) => `port = ${this.#port + 40 + Number(disk)}`);
    await writeFile(file, `${testGateways}\n${text}`);
  }
}
