import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream, type WriteStream } from 'node:fs';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

const binary = fileURLToPath(new URL('../../bin/s3d', import.meta.url));

export interface StartOptions {
  /** Name for messages. */
  readonly name: string;
  readonly args: readonly string[];
  /** Program to run, `bin/s3d` by default. */
  readonly command?: string;
  /**
   * Matches the line that says that another program than s3d is ready, on stdout or stderr. The first group is its URL.
   */
  readonly readyLine?: RegExp;
  readonly env?: Readonly<Record<string, string>>;
  /** File for stderr, which contains the log. */
  readonly logFile: string;
  /** Maximum time until the ready line. */
  readonly readyMs?: number;
}

/** Running processes. They must all be ended when this process ends, even if it fails. */
const running = new Set<ChildProcess>();
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

/** Running `bin/s3d`. The launcher replaces itself by the server, so they have the same process ID. */
export class ServerProcess {
  readonly name: string;
  readonly #child: ChildProcess;
  readonly #log: WriteStream;
  readonly #exit: Promise<{ code: number | null; signal: NodeJS.Signals | null }>;
  #exited = false;
  #url = '';
  readonly #stdout: string[] = [];

  private constructor(child: ChildProcess, options: StartOptions) {
    this.name = options.name;
    this.#child = child;
    this.#log = createWriteStream(options.logFile, { flags: 'a' });
    child.stderr?.pipe(this.#log);
    running.add(child);
    this.#exit = once(child, 'exit').then(([code, signal]) => {
      running.delete(child);
      this.#exited = true;
      return { code: code as number | null, signal: signal as NodeJS.Signals | null };
    });
  }

  /**
   * Starts the process and waits for its ready line.
   * @throws Error when it exits first or takes too long
   */
  static async start(options: StartOptions): Promise<ServerProcess> {
    const child = spawn(options.command ?? binary, options.args, {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: { ...process.env, ...options.env },
    });
    const server = new ServerProcess(child, options);
    const ready = server.#readUntilReady(child, options.readyLine);
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<never>((_resolve, reject) => {
      const ms = options.readyMs ?? 120_000;
      timer = setTimeout(
        () => reject(new Error(`${options.name} was not ready within ${ms} ms; see ${options.logFile}`)),
        ms,
      );
    });
    try {
      server.#url = await Promise.race([ready, timeout]);
    } catch (error) {
      await server.kill('SIGKILL');
      throw error;
    } finally {
      clearTimeout(timer);
    }
    return server;
  }

  /** URL in the ready line. */
  get url(): string {
    return this.#url;
  }

  get pid(): number {
    if (this.#child.pid === undefined) throw new Error(`${this.name} has no process id`);
    return this.#child.pid;
  }

  get running(): boolean {
    return !this.#exited;
  }

  /** Lines that the process has printed on stdout. */
  get stdout(): readonly string[] {
    return this.#stdout;
  }

  /** Sends a signal without waiting. */
  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Sends the signal and waits for the exit. */
  async kill(signal: NodeJS.Signals): Promise<{ code: number | null; signal: NodeJS.Signals | null }> {
    if (!this.#exited) this.#child.kill(signal);
    return this.exit();
  }

  /** Resolves when the process has exited, for whatever reason. */
  async exit(): Promise<{ code: number | null; signal: NodeJS.Signals | null }> {
    return this.#exit;
  }

  async #readUntilReady(child: ChildProcess, otherReadyLine?: RegExp): Promise<string> {
    if (child.stdout === null || child.stderr === null) throw new Error('its output is not piped');
    const { stderr } = child;
    const lines = createInterface({ input: child.stdout });
    return new Promise((resolve, reject) => {
      const look = (line: string): void => {
        const match = (otherReadyLine ?? /^s3d ready (\S+)$/).exec(line);
        if (match?.[1] !== undefined) resolve(match[1]);
      };
      lines.on('line', (line) => {
        this.#stdout.push(line);
        look(line);
      });
      if (otherReadyLine !== undefined) createInterface({ input: stderr }).on('line', look);
      child.once('error', reject);
      child.once('exit', (code, signal) =>
        reject(new Error(`${this.name} exited (${code ?? signal ?? ''}) before it was ready`)),
      );
    });
  }
}
