import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { copyFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Block } from '../docs/markdown.ts';
import { CommandError, ShellSession } from '../docs/shell_session.ts';
import { fileNameOf } from './page.ts';

const waitMs = 300_000;
const pollMs = 500;

export interface TerminalOptions {
  /** Working directory. The terminal keeps its own files there too, with names that begin with a dot. */
  readonly folder: string;
  readonly blocks: readonly Block[];
  /** Words that run a command in the private network, and as the right user. */
  readonly prefix: readonly string[];
  readonly env: NodeJS.ProcessEnv;
}

interface Server {
  readonly child: ChildProcess;
  readonly log: string;
  readonly ended: Promise<unknown>;
}

/** Shell in which a recipe runs the blocks of its page in their order, with its own preparations and checks between. */
export class Terminal {
  readonly #options: TerminalOptions;
  readonly #blocks: Block[];
  readonly #session: ShellSession;
  readonly #servers: Server[] = [];
  #started = 0;

  constructor(options: TerminalOptions) {
    this.#options = options;
    this.#blocks = [...options.blocks];
    this.#session = new ShellSession({ ...options, stateFile: this.path('.state') });
  }

  /** Blocks that have not been run yet. */
  get remaining(): readonly Block[] {
    return this.#blocks;
  }

  path(name: string): string {
    return join(this.#options.folder, name);
  }

  /**
   * Returns the next block of commands without running it. Blocks before it that are files are saved. The mount points
   * that the block is marked with become paths below the terminal's folder.
   */
  async take(): Promise<string> {
    for (;;) {
      const block = this.#blocks.shift();
      if (block === undefined) throw new Error('the page has fewer blocks than the recipe runs');
      const name = fileNameOf(block);
      if (name === undefined) {
        return (block.disks ?? []).reduce((text, disk) => text.replaceAll(disk, this.path(disk)), block.text);
      }
      await writeFile(this.path(name), `${block.text}\n`);
    }
  }

  /** Runs the next block of commands, and returns its standard output. */
  async next(): Promise<string> {
    return this.shell(await this.take());
  }

  /**
   * Runs commands until the first one fails, and returns their standard output. Variables and functions are kept.
   * @throws CommandError
   */
  async shell(commands: string): Promise<string> {
    const [output, functions] = [this.path('.output'), this.path('.functions')];
    const script = `touch '${functions}'; . '${functions}'\n{\n${commands}\n} > '${output}'\ndeclare -f > '${functions}'`;
    try {
      await this.#session.run(script);
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      const printed = (await readFile(output, 'utf8')).slice(-3000);
      throw new CommandError(`these commands failed:\n${commands}`, printed + error.output);
    }
    return (await readFile(output, 'utf8')).trim();
  }

  /**
   * Starts commands that keep running, as in a second terminal, and waits until the command `ready` succeeds.
   * @returns a function that kills them
   */
  async serve(commands: string, ready: string): Promise<() => Promise<void>> {
    const { prefix, env } = this.#options;
    const log = this.path(`.server-${this.#started++}.log`);
    // The next command replaces the state file, possibly before the server has read it.
    await copyFile(this.path('.state'), `${log}.state`);
    const [program, ...args] = [...prefix, 'bash', '-ec', `. '${log}.state'\n${commands}`];
    const file = openSync(log, 'w');
    const child = spawn(program, args, { env, detached: true, stdio: ['ignore', file, file] });
    closeSync(file);
    const kill = (): void => killGroup(child);
    process.once('exit', kill);
    const server = { child, log, ended: once(child, 'exit').finally(() => process.off('exit', kill)) };
    this.#servers.push(server);
    await this.until(ready, () => child.exitCode === null && child.signalCode === null);
    return () => stop(server);
  }

  /**
   * Repeats a command until it succeeds.
   * @throws CommandError of the last attempt, after five minutes or when there is no more hope
   */
  async until(command: string, hasHope = (): boolean => true): Promise<string> {
    const deadline = Date.now() + waitMs;
    for (;;) {
      try {
        return await this.shell(command);
      } catch (error) {
        if (!(error instanceof CommandError) || Date.now() > deadline || !hasHope()) throw error;
      }
      await delay(pollMs);
    }
  }

  /** Returns the last lines that each server has printed. */
  async serverLogs(): Promise<string> {
    const logs = await Promise.all(this.#servers.map(({ log }) => readFile(log, 'utf8')));
    return logs.map((text, i) => `server ${i}:\n${text.slice(-2000)}`).join('\n');
  }

  async close(): Promise<void> {
    for (const server of this.#servers.toReversed()) await stop(server);
  }
}

async function stop(server: Server): Promise<void> {
  killGroup(server.child);
  await server.ended;
}

function killGroup(child: ChildProcess): void {
  const isRunning = child.exitCode === null && child.signalCode === null;
  if (isRunning && child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
}
