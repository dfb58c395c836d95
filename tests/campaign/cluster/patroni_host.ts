import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { chown, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import pg from 'pg';
import { hasCode } from '../../../base/system_errors.ts';
import { postgresPassword, postgresPrograms } from '../../harness/postgres_server.ts';
import type { TestNetwork } from '../network/test_network.ts';

/** PostgreSQL refuses to run as root. */
const nobody = process.getuid?.() === 0 ? 65_534 : undefined;
const asOwner =
  nobody === undefined ? [] : ['setpriv', `--reuid=${nobody}`, `--regid=${nobody}`, '--clear-groups'];
/** Patroni answers a request for a switchover only when it is done. */
const requestMs = 60_000;

interface Options {
  readonly network: TestNetwork;
  /** Number of the host in the network. */
  readonly host: number;
  /** First of four free ports. */
  readonly port: number;
  readonly directory: string;
  readonly logDirectory: string;
}

/** Host with etcd, Patroni, and the PostgreSQL server that Patroni starts. */
export class PatroniHost {
  readonly host: number;
  readonly name: string;
  readonly ports: Readonly<Record<'postgres' | 'api' | 'etcd' | 'peer', number>>;
  readonly #options: Options;
  readonly #directory: string;
  readonly #children = new Map<string, ChildProcess>();

  constructor(options: Options) {
    const { host, port } = options;
    this.#options = options;
    this.host = host;
    this.name = `db${host}`;
    this.ports = { postgres: port, api: port + 1, etcd: port + 2, peer: port + 3 };
    this.#directory = join(options.directory, this.name);
  }

  address(of: keyof PatroniHost['ports']): string {
    return `${this.#options.network.address(this.host)}:${this.ports[of]}`;
  }

  /** Writes the config: the manual's, and a second file that Patroni merges into it, with what differs on this host. */
  async configure(manual: string, all: readonly PatroniHost[]): Promise<void> {
    const config = join(this.#directory, 'config');
    await mkdir(config, { recursive: true });
    if (nobody !== undefined) await chown(this.#directory, nobody, nobody);
    const password = { password: postgresPassword };
    const own = {
      name: this.name,
      restapi: { listen: this.address('api'), connect_address: this.address('api') },
      etcd3: { hosts: all.map((one) => one.address('etcd')) },
      // A watchdog would restart the machine on which the campaign runs.
      watchdog: { mode: 'off' },
      postgresql: {
        listen: this.address('postgres'),
        connect_address: this.address('postgres'),
        data_dir: this.#data,
        bin_dir: postgresPrograms(),
        pgpass: join(this.#directory, 'pgpass'),
        authentication: { superuser: password, replication: password },
        parameters: { ssl: 'off', unix_socket_directories: this.#directory },
        pg_hba: ['local all all trust', 'host all,replication all all scram-sha-256'],
      },
    };
    await writeFile(join(config, '1-manual.yml'), manual);
    await writeFile(join(config, '2-host.yml'), JSON.stringify(own));
  }

  /** Starts etcd and Patroni, unless they run. */
  start(all: readonly PatroniHost[]): void {
    const [client, peer] = [`http://${this.address('etcd')}`, `http://${this.address('peer')}`];
    this.#spawn('etcd', [
      `--name=${this.name}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=${all.map((one) => `${one.name}=http://${one.address('peer')}`).join(',')}`,
      // With the defaults, a busy machine causes one election after another.
      '--heartbeat-interval=300',
      '--election-timeout=3000',
    ]);
    this.#spawn('patroni', ['config']);
  }

  /** Kills all processes, as a power cut does. The signals are sent before the call returns. */
  async kill(): Promise<void> {
    const children = [...this.#children.values()];
    const exits = children.map((child) => once(child, 'exit'));
    for (const { pid } of children) if (pid !== undefined) send(-pid, 'SIGKILL');
    this.signalPostgres('SIGKILL');
    await Promise.all(exits);
  }

  /** Sends a signal to all processes of PostgreSQL, which aren't in Patroni's process group. */
  signalPostgres(signal: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT'): void {
    const pid = Number.parseInt(readIfThere(join(this.#data, 'postmaster.pid')), 10);
    // A killed server leaves the file behind, and another process may have its ID by now.
    if (!readIfThere(`/proc/${pid}/cmdline`).includes(this.#data)) return;
    // The server must not start another process meanwhile.
    send(pid, 'SIGSTOP');
    const children = readIfThere(`/proc/${pid}/task/${pid}/children`).match(/\d+/g) ?? [];
    for (const one of [...children.map(Number), pid]) send(one, signal);
  }

  /** Returns whether Patroni runs and says that its server has the role. */
  async is(role: 'primary' | 'synchronous'): Promise<boolean> {
    return this.request(role).then(
      ({ status }) => status === 200,
      () => false,
    );
  }

  /** Calls Patroni's REST API: with POST if there is a body. */
  async request(path: string, body?: object): Promise<{ readonly status: number; readonly text: string }> {
    const response = await fetch(`http://${this.address('api')}/${path}`, {
      signal: AbortSignal.timeout(requestMs),
      ...(body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }),
    });
    return { status: response.status, text: await response.text() };
  }

  /** Runs a statement as the superuser. */
  async sql(text: string): Promise<unknown[][]> {
    const client = new pg.Client({
      host: this.#directory,
      port: this.ports.postgres,
      user: 'postgres',
      connectionTimeoutMillis: requestMs,
      query_timeout: requestMs,
    });
    // Queries report the error too.
    client.on('error', () => undefined);
    await client.connect();
    try {
      return (await client.query({ text, rowMode: 'array' })).rows;
    } finally {
      await client.end();
    }
  }

  get #data(): string {
    return join(this.#directory, 'data');
  }

  #spawn(name: string, args: readonly string[]): void {
    if (this.#children.has(name)) return;
    const { network, logDirectory } = this.#options;
    const [program, ...words] = [...network.prefix(this.host), ...asOwner, name];
    const log = openSync(join(logDirectory, `${name}-${this.host}.log`), 'a');
    const child = spawn(program, [...words, ...args], {
      cwd: this.#directory,
      // Variables of the caller, such as PATRONI_* and ETCD_*, would override the settings.
      env: { PATH: process.env['PATH'], HOME: this.#directory },
      stdio: ['ignore', log, log],
      detached: true,
    });
    closeSync(log);
    this.#children.set(name, child);
    child.once('exit', () => this.#children.delete(name));
  }
}

function send(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if (!hasCode(error, 'ESRCH')) throw error;
  }
}

function readIfThere(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    if (hasCode(error, 'ENOENT') || hasCode(error, 'ESRCH')) return '';
    throw error;
  }
}
