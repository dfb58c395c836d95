import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { appendFile, chown, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import pg from 'pg';
import { hasCode } from '../../base/system_errors.ts';
import { freePortBlock } from '../../base/testing/free_ports.ts';

const run = promisify(execFile);
/** PostgreSQL refuses to run as root. */
const nobody = process.getuid?.() === 0 ? 65_534 : undefined;
/** Start of a command line that runs a program as the owner of the server's files. */
export const asOwner =
  nobody === undefined ? [] : ['setpriv', `--reuid=${nobody}`, `--regid=${nobody}`, '--clear-groups'];
const startMs = 120_000;
export const postgresPassword = 'test-password-of-postgres';

/** Returns the folder with the programs of the server: that of Debian's package, or one on the PATH. */
export function postgresPrograms(): string | undefined {
  const root = '/usr/lib/postgresql';
  const packaged = existsSync(root) ? readdirSync(root).map((version) => join(root, version, 'bin')) : [];
  return [...packaged.reverse(), ...(process.env['PATH'] ?? '').split(':')].find((folder) =>
    existsSync(join(folder, 'initdb')),
  );
}

interface Options {
  /** Lines for postgresql.conf. */
  readonly settings?: readonly string[];
  /** Further files in the data directory, by name. */
  readonly files?: Readonly<Record<string, string | Buffer>>;
  readonly standbyOf?: PostgresServer;
  readonly host?: string;
  /** Command that runs the server on that host. */
  readonly prefix?: readonly string[];
}

/** PostgreSQL as a process of the test, with a temporary directory. The user `s3d` owns the databases for s3d. */
export class PostgresServer {
  readonly directory: string;
  readonly host: string;
  readonly port: number;
  readonly #prefix: readonly string[];
  #child: ChildProcess | undefined;
  #databases = 0;

  private constructor(place: { readonly directory: string; readonly port: number }, options: Options) {
    this.directory = place.directory;
    this.port = place.port;
    this.host = options.host ?? '127.0.0.1';
    this.#prefix = options.prefix ?? [];
  }

  static async create(options: Options = {}): Promise<PostgresServer> {
    const directory = await mkdtemp(join(tmpdir(), 's3d-postgres-'));
    const server = new PostgresServer({ directory, port: await freePortBlock() }, options);
    await server.own(directory);
    const { standbyOf, settings = [], files } = options;
    const [program = '', ...args] = [
      ...asOwner,
      ...(standbyOf === undefined
        ? [programPath('initdb'), '--locale=C']
        : [
            programPath('pg_basebackup'),
            '-R',
            '-c',
            'fast',
            '-h',
            standbyOf.directory,
            '-p',
            String(standbyOf.port),
          ]),
    ];
    await run(program, [...args, '--no-sync', '-U', 'postgres', '-D', server.#data], { cwd: directory });
    const access = 'local all all trust\nlocal replication all trust\nhost all all all scram-sha-256\n';
    for (const [name, text] of Object.entries({ 'pg_hba.conf': access, ...files })) {
      await writeFile(join(server.#data, name), text, { mode: 0o600 });
      await server.own(join(server.#data, name));
    }
    await appendFile(
      join(server.#data, 'postgresql.conf'),
      `password_encryption = 'scram-sha-256'\n${settings.join('\n')}\n`,
    );
    await server.start();
    if (standbyOf === undefined) await server.sql(`create user s3d password '${postgresPassword}'`);
    return server;
  }

  get #data(): string {
    return join(this.directory, 'data');
  }

  /** Gives a file to the user that the server runs as. */
  async own(path: string): Promise<void> {
    if (nobody !== undefined) await chown(path, nobody, nobody);
  }

  async createDatabase(clauses = 'owner s3d'): Promise<{ readonly name: string; readonly url: string }> {
    const name = `store${++this.#databases}`;
    await this.sql(`create database ${name} ${clauses}`);
    return {
      name,
      url: `postgres://s3d:${postgresPassword}@${this.host}:${this.port}/${name}?sslmode=disable`,
    };
  }

  /** Opens a session of the superuser. */
  async connect(database = 'postgres'): Promise<pg.Client> {
    const client = new pg.Client({ host: this.directory, port: this.port, user: 'postgres', database });
    // Queries report the error too.
    client.on('error', () => undefined);
    await client.connect();
    return client;
  }

  async sql(text: string, database?: string): Promise<unknown[][]> {
    const client = await this.connect(database);
    try {
      return (await client.query({ text, rowMode: 'array' })).rows;
    } finally {
      await client.end();
    }
  }

  /** Changes a setting by a reload, or resets it. Resolves when the server has passed it on to its sessions. */
  async reload(name: string, value?: string): Promise<void> {
    const loadTime = async (): Promise<string> => String(await this.sql('select pg_conf_load_time()::text'));
    const before = await loadTime();
    await this.sql(`alter system set ${name} = ${value === undefined ? 'default' : `'${value}'`}`);
    await this.sql('select pg_reload_conf()');
    const endMs = performance.now() + startMs;
    while ((await loadTime()) === before) {
      if (performance.now() > endMs) throw new Error('PostgreSQL did not reload its config');
      await sleep(20);
    }
  }

  /** Starts the server unless it runs, and waits until it answers. */
  async start(): Promise<void> {
    let log = '';
    const endMs = performance.now() + startMs;
    for (;;) {
      // A new server ends at once while processes of a killed one still hold its shared memory.
      this.#child ??= this.#spawn((text) => (log = (log + text).slice(-2000)));
      try {
        await this.sql('select');
        return;
      } catch (cause) {
        if (performance.now() > endMs) throw new Error(`PostgreSQL did not start: ${log}`, { cause });
      }
      await sleep(50);
    }
  }

  /** IDs of the server's processes. The last one has started the others. */
  get pids(): number[] {
    const pid = this.#child?.pid;
    if (pid === undefined) return [];
    return `${readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')}${pid}`.split(' ').map(Number);
  }

  /** Sends a signal to all processes of the server. */
  signal(signal: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT'): void {
    // The server must not start another process meanwhile.
    this.#child?.kill('SIGSTOP');
    for (const one of this.pids) {
      try {
        process.kill(one, signal);
      } catch (error) {
        if (!hasCode(error, 'ESRCH')) throw error;
      }
    }
  }

  async kill(): Promise<void> {
    const exit = this.#child && once(this.#child, 'exit');
    this.signal('SIGKILL');
    await exit;
  }

  async remove(): Promise<void> {
    const exit = this.#child && once(this.#child, 'exit');
    this.signal('SIGCONT');
    this.#child?.kill('SIGQUIT');
    await exit;
    await rm(this.directory, { recursive: true, force: true });
  }

  #spawn(onLog: (text: string) => void): ChildProcess {
    const [program, ...args] = [...this.#prefix, ...asOwner, programPath('postgres')];
    const place = ['-D', this.#data, '-k', this.directory, '-h', this.host, '-p', String(this.port)];
    const child = spawn(program, [...args, ...place], {
      cwd: this.directory,
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    child.stderr.setEncoding('utf8').on('data', onLog);
    const end = (): void => this.signal('SIGKILL');
    process.once('exit', end);
    child.once('exit', () => {
      this.#child = undefined;
      process.off('exit', end);
    });
    return child;
  }
}

/** Returns the lines of a config that keep its metadata in this database. */
export function postgresTable({ url }: { readonly url: string }): string {
  return `[metadata]\nengine = "postgres"\nurl = "${url}"`;
}

function programPath(name: string): string {
  const folder = postgresPrograms();
  if (folder === undefined) throw new Error('PostgreSQL is not installed (Debian: postgresql)');
  return join(folder, name);
}
