import { spawn, type ChildProcess, type ChildProcessByStdio } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream } from 'node:fs';
import { createInterface, type Interface } from 'node:readline';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';

/** `bin/s3d` of this checkout, unless the run tests the single executable. */
export const binary =
  process.env['S3D_TEST_PROGRAM'] ?? fileURLToPath(new URL('../../bin/s3d', import.meta.url));
/** A server gives up its own shutdown after about half of this. */
const stopMs = 60_000;

/** How a program is started. */
export interface Launcher {
  /** Program to run, `bin/s3d` by default. */
  readonly command?: string;
  /** Words before the program, such as those that enter a namespace. They must replace themselves by it. */
  readonly prefix?: readonly string[];
  /** Variables in addition to those of this process. */
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
}

/** Returns the arguments for `spawn` and `execFile`. */
export function commandLine(
  args: readonly string[],
  { command = binary, prefix = [], env, cwd }: Launcher,
): { file: string; words: string[]; options: { env: NodeJS.ProcessEnv; cwd: string | undefined } } {
  const [file = command, ...words] = [...prefix, command, ...args];
  return { file, words, options: { env: { ...process.env, ...env }, cwd } };
}

export interface StartOptions extends Launcher {
  /** Name for messages. */
  readonly name: string;
  readonly args: readonly string[];
  /**
   * Matches the line that says that another program than s3d is ready, on stdout or stderr. The first group is its URL.
   */
  readonly readyLine?: RegExp;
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
  /** Whether an exit is expected. `kill` sets it. */
  mayEnd = false;
  readonly #child: ChildProcessByStdio<null, Readable, Readable>;
  readonly #exit: Promise<{ code: number | null; signal: NodeJS.Signals | null }>;
  #exited = false;
  #url = '';
  readonly #lines: Interface;
  readonly #stdout: string[] = [];

  private constructor(child: ChildProcessByStdio<null, Readable, Readable>, options: StartOptions) {
    this.name = options.name;
    this.#child = child;
    child.stderr.pipe(createWriteStream(options.logFile, { flags: 'a' }));
    this.#lines = createInterface({ input: child.stdout }).on('line', (line) => this.#stdout.push(line));
    running.add(child);
    this.#exit = once(child, 'exit').then(([code, signal]) => {
      running.delete(child);
      this.#exited = true;
      return { code: code as number | null, signal: signal as NodeJS.Signals | null };
    });
  }

  /** Starts the process without waiting for its ready line. It has no `url`. */
  static spawn(options: StartOptions): ServerProcess {
    const { file, words, options: settings } = commandLine(options.args, options);
    return new ServerProcess(spawn(file, words, { ...settings, stdio: ['ignore', 'pipe', 'pipe'] }), options);
  }

  /**
   * Starts the process and waits for its ready line.
   * @throws Error when it exits first or takes too long
   */
  static async start(options: StartOptions): Promise<ServerProcess> {
    const server = ServerProcess.spawn(options);
    const ready = server.#readUntilReady(options.readyLine);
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

  /** Sends the signal and waits for the exit. A process that doesn't end within a minute gets SIGKILL. */
  async kill(signal: NodeJS.Signals): Promise<{ code: number | null; signal: NodeJS.Signals | null }> {
    this.mayEnd = true;
    this.#child.kill(signal);
    // A paused process receives other signals than SIGKILL only after it is resumed.
    this.#child.kill('SIGCONT');
    const late = setTimeout(() => this.#child.kill('SIGKILL'), stopMs);
    return this.#exit.finally(() => clearTimeout(late));
  }

  /** Resolves when the process has exited, for whatever reason. */
  async exit(): Promise<{ code: number | null; signal: NodeJS.Signals | null }> {
    return this.#exit;
  }

  async #readUntilReady(otherReadyLine?: RegExp): Promise<string> {
    const child = this.#child;
    return new Promise((resolve, reject) => {
      const look = (line: string): void => {
        const match = (otherReadyLine ?? /^s3d ready (\S+)$/).exec(line);
        if (match?.[1] !== undefined) resolve(match[1]);
      };
      this.#lines.on('line', look);
      if (otherReadyLine !== undefined) createInterface({ input: child.stderr }).on('line', look);
      child.once('error', reject);
      child.once('exit', (code, signal) =>
        reject(new Error(`${this.name} exited (${code ?? signal ?? ''}) before it was ready`)),
      );
    });
  }
}
