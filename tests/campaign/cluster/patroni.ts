import { chmod, mkdir, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePortBlock } from '../../../base/testing/free_ports.ts';
import { postgresPassword, postgresPrograms } from '../../harness/postgres_server.ts';
import { findBlocks } from '../../docs/markdown.ts';
import { installDebian } from '../../e2e/programs.ts';
import { wholeMs } from './faults/scene.ts';
import type { CampaignOptions } from '../campaign_cluster.ts';
import { PatroniHost } from './patroni_host.ts';
import type { PostgresEngine } from './postgres_engine.ts';

/** PostgreSQL on several hosts under Patroni and etcd, with the settings that the manual prints. */
export class Patroni implements PostgresEngine {
  readonly #hosts: readonly PatroniHost[];
  readonly #directory: string;
  readonly #onExit = (): void => void this.kill();

  private constructor(hosts: readonly PatroniHost[], directory: string) {
    this.#hosts = hosts;
    this.#directory = directory;
    process.once('exit', this.#onExit);
  }

  /** Installs the programs if they are missing, starts them on these hosts, and creates a database. */
  static async create({ network, logDirectory }: CampaignOptions, on: readonly number[]): Promise<Patroni> {
    const server = postgresPrograms() === undefined ? ['postgresql'] : [];
    await installDebian(['patroni', 'python3-etcd', 'etcd-server', ...server]);
    const manual = await settingsOfManual();
    const directory = await mkdtemp(join(tmpdir(), 's3d-patroni-'));
    await chmod(directory, 0o755);
    await mkdir(logDirectory, { recursive: true });
    const port = await freePortBlock();
    const hosts = on.map(
      (host) => new PatroniHost({ network, host, port: port + 10 * host, directory, logDirectory }),
    );
    for (const host of hosts) await host.configure(manual, hosts);
    const patroni = new Patroni(hosts, directory);
    await patroni.start();
    const primary = await patroni.hostThatIs('primary');
    await primary.sql(`create user s3d password '${postgresPassword}'`);
    await primary.sql('create database s3d owner s3d');
    return patroni;
  }

  get url(): string {
    const addresses = this.#hosts.map((host) => host.address('postgres'));
    return `postgres://s3d:${postgresPassword}@${addresses.join(',')}/s3d?sslmode=disable`;
  }

  get listeners(): PostgresEngine['listeners'] {
    return this.#hosts.flatMap(({ host, ports }) => Object.values(ports).map((port) => ({ host, port })));
  }

  /** Waits until a host's server has the role, and returns that host. */
  hostThatIs(role: 'primary' | 'synchronous'): Promise<PatroniHost> {
    return until(`Patroni has no ${role} server`, () => this.#find(role));
  }

  async start(): Promise<void> {
    await until('not all standbys follow the primary', async () => {
      for (const host of this.#hosts) host.start(this.#hosts);
      const primary = await this.#find('primary');
      const standbys = await primary?.sql("select from pg_stat_replication where state = 'streaming'");
      return standbys?.length === this.#hosts.length - 1 ? this.#find('synchronous') : undefined;
    });
  }

  async interrupt(signal: 'SIGKILL' | 'SIGSTOP', wait: () => Promise<void>): Promise<void> {
    const primary = await this.hostThatIs('primary');
    primary.signalPostgres(signal);
    await wait();
    primary.signalPostgres('SIGCONT');
  }

  async kill(): Promise<void> {
    await Promise.all(this.#hosts.map((host) => host.kill()));
  }

  async remove(): Promise<void> {
    await this.kill();
    process.off('exit', this.#onExit);
    await rm(this.#directory, { recursive: true, force: true, maxRetries: 3 });
  }

  async #find(role: 'primary' | 'synchronous'): Promise<PatroniHost | undefined> {
    for (const host of this.#hosts) if (await host.is(role)) return host;
    return undefined;
  }
}

async function settingsOfManual(): Promise<string> {
  const manual = await readFile(new URL('../../../docs/reference/postgres.md', import.meta.url), 'utf8');
  const block = findBlocks(manual).find(({ text }) => text.startsWith('scope:'));
  if (block === undefined) throw new Error('docs/reference/postgres.md has no settings for Patroni');
  return block.text;
}

/** Repeats a search until it finds something. It may fail meanwhile, because servers start and stop. */
async function until<T>(problem: string, search: () => Promise<T | undefined>): Promise<T> {
  const endMs = performance.now() + wholeMs;
  let cause: unknown;
  while (performance.now() < endMs) {
    const found = await search().catch((error: unknown) => void (cause = error));
    if (found !== undefined) return found;
    await sleep(1000);
  }
  throw new Error(`${problem} after ${wholeMs / 1000} s; see the logs of Patroni`, { cause });
}
