import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { s3dOutput } from './run_s3d.ts';
import { ServerProcess, type Launcher, type StartOptions } from './server_process.ts';

export type ProcessOptions = Omit<StartOptions, 'name' | 'logFile'>;

/** The processes of one cluster by their names, with their logs and their CA. Subclasses say which process runs what. */
export abstract class BaseCluster {
  /** Messages about processes that ended although nobody asked them to. */
  readonly unexpected: string[] = [];
  /** The `base_path` that has the secret and all certificates. */
  protected readonly basePath: string;
  readonly #logDirectory: string;
  readonly #processes = new Map<string, ServerProcess>();
  #ca = '';

  protected constructor(places: { readonly basePath: string; readonly logDirectory: string }) {
    this.basePath = places.basePath;
    this.#logDirectory = places.logDirectory;
  }

  get caFile(): string {
    return join(this.basePath, 'certs', 'ca.pem');
  }

  /** Content of `caFile`. */
  get ca(): string {
    return this.#ca;
  }

  /** Returns the process that was last started with this name, also if it has ended. */
  process(name: string): ServerProcess | undefined {
    return this.#processes.get(name);
  }

  /** Returns the path of a process's log. A restart appends to it. */
  logFileOf(name: string): string {
    return join(this.#logDirectory, `${name}.log`);
  }

  /** Ends a process, if it runs, and waits for its exit. */
  async kill(name: string, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    await this.#processes.get(name)?.kill(signal);
  }

  /** Kills all processes at the same time, so that none continues without the others. */
  async killAll(): Promise<void> {
    await Promise.all([...this.#processes.keys()].map((name) => this.kill(name)));
  }

  /** Creates what is missing of the secret and the certificates. It must precede the first start. */
  protected async prepare(configFile: string, launcher: Launcher = {}): Promise<void> {
    await mkdir(this.#logDirectory, { recursive: true });
    await s3dOutput(['certs', '-config', configFile], launcher);
    this.#ca = await readFile(this.caFile, 'utf8');
  }

  /** Starts a process, which belongs to the cluster once it is ready. */
  protected async startProcess(name: string, options: ProcessOptions): Promise<ServerProcess> {
    return this.#adopt(await ServerProcess.start({ ...options, name, logFile: this.logFileOf(name) }));
  }

  /** Starts a process without waiting until it is ready, which it may never be during a fault. */
  protected spawnProcess(name: string, options: ProcessOptions): ServerProcess {
    return this.#adopt(ServerProcess.spawn({ ...options, name, logFile: this.logFileOf(name) }));
  }

  #adopt(server: ServerProcess): ServerProcess {
    this.#processes.set(server.name, server);
    void server.exit().then(({ code, signal }) => {
      if (!server.mayEnd) this.unexpected.push(`${server.name} ended by itself: ${code ?? signal ?? ''}`);
    });
    return server;
  }
}
