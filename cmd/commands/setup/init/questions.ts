import { resolve } from 'node:path';
import { createInterface, type Interface } from 'node:readline';
import { isGarbled } from '../../../../base/files/text_file.ts';
import { isHost } from '../../../../server/config/consistency.ts';
import { parseFlags, type Flags } from '../../../../server/config/flags.ts';
import { unexpandedPath } from '../../../../server/config/unexpanded_paths.ts';
import { requireMounts } from '../../../../server/disks/mounts/await_mounts.ts';
import { UsageError } from '../../../../server/errors.ts';
import type { Call } from '../../../cli/call.ts';

interface Question<T> {
  /** Value of the flag or variable. If there is one, nothing is asked. */
  readonly given: string | undefined;
  readonly text: string;
  /** The answer for an empty line, and where nobody can be asked. */
  readonly default: string;
  /** @throws UsageError for a wrong answer */
  readonly parse: (answer: string) => T | Promise<T>;
}

const maxAttempts = 5;

/** Gets each setting from its flag, else from the person at the terminal, else from its default. */
export class Questions {
  readonly #call: Call;
  readonly #mayAsk: boolean;
  #input: { readonly reader: Interface; readonly lines: AsyncIterator<string, undefined> } | undefined;

  constructor(call: Call) {
    this.#call = call;
    this.#mayAsk = call.output.isTerminal && !call.has('yes') && process.stdin.isTTY;
  }

  /** @throws UsageError for a wrong flag, at the end of the input, or after several wrong answers */
  async ask<T>(question: Question<T>): Promise<T> {
    const { given, text, parse } = question;
    if (given !== undefined || !this.#mayAsk) return parse(given ?? question.default);
    for (let attempt = 1; ; attempt++) {
      const answer = await this.#readLine(
        `${text}${question.default === '' ? '' : ` [${question.default}]`}: `,
      );
      try {
        return await parse(answer === '' ? question.default : answer);
      } catch (error) {
        if (!(error instanceof UsageError) || attempt === maxAttempts) throw error;
        this.#call.output.report(`  ${error.message.replace(/^-[a-z-]+: /, '')}`);
      }
    }
  }

  close(): void {
    this.#input?.reader.close();
  }

  async #readLine(prompt: string): Promise<string> {
    if (this.#input === undefined) {
      // The terminal edits the line itself, so Ctrl-C works as usual, and lines that were typed ahead are kept.
      const reader = createInterface({ input: process.stdin, terminal: false });
      this.#input = { reader, lines: reader[Symbol.asyncIterator]() };
    }
    process.stdout.write(prompt);
    const { value } = await this.#input.lines.next();
    if (isGarbled(value ?? ''))
      throw new UsageError('init: the answer is not UTF-8; nothing was made. Set the terminal to UTF-8');
    if (value !== undefined) return value.trim();
    process.stdout.write('\n');
    throw new UsageError('init: the input has ended; nothing was made. With -yes, init asks nothing');
  }
}

/** Gets the port for clients. `check` may refuse it with a UsageError. */
export function askPort(
  questions: Questions,
  { flags, check = (port) => port }: { readonly flags: Flags; readonly check?: (port: number) => number },
): Promise<number> {
  return questions.ask({
    given: flags.port?.toString(),
    text: 'Port for clients',
    default: '8443',
    parse: (text) => check(parseFlags([`--port=${text}`], {}).port ?? 8443),
  });
}

/** Gets the address on which one machine serves its clients. */
export function askAddress(questions: Questions, flags: Flags): Promise<string> {
  return questions.ask({
    given: flags.host,
    text: 'Address for clients; 0.0.0.0 serves other machines too',
    default: '127.0.0.1',
    parse: (text) => {
      if (!isHost(text)) throw new UsageError(`-host: '${text}' is neither an IP address nor a host name`);
      return text;
    },
  });
}

/** Gets the absolute base path. `check` may refuse it with a UsageError. */
export async function askBasePath(
  questions: Questions,
  {
    flags,
    text,
    check,
  }: { readonly flags: Flags; readonly text: string; readonly check?: (path: string) => void },
): Promise<string> {
  const basePath = await questions.ask({
    given: flags.basePath,
    text,
    default: 'data',
    parse: (answer) => {
      const problem = unexpandedPath(answer, '.');
      if (problem !== undefined) throw new UsageError(`-base-path: ${problem}`);
      // Use an absolute path. A relative one would select other data if s3d is started in another folder.
      const path = resolve(answer);
      check?.(path);
      return path;
    },
  });
  await requireMounts([basePath]);
  return basePath;
}

/** Where `s3d init` gets its settings. */
export interface Given {
  readonly flags: Flags;
  readonly questions: Questions;
}
