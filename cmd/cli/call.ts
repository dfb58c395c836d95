import { parseBytes } from '../../base/text/byte_sizes.ts';
import { withPastedCharacter } from '../../base/text/pasted_characters.ts';
import { UsageError } from '../../server/errors.ts';
import { usageLine, type Syntax } from './syntax.ts';
import type { Output } from './output.ts';

export type Environment = Readonly<Record<string, string | undefined>>;

/** A command with the arguments that it was given. */
export interface Parsed {
  readonly command: Syntax;
  /** Positional arguments after the command's name. Their number has been checked. */
  readonly args: readonly string[];
  /** Arguments after `--`, for a command that takes them. */
  readonly trailing: readonly string[];
  /** Values of the flags that were given, in their order. A switch has an empty list. */
  readonly values: ReadonlyMap<string, readonly string[]>;
}

/** Returns the error for a wrong argument. It ends with the usage line of the command. */
export function mistake(command: Syntax, problem: string): UsageError {
  return new UsageError(`${command.name}: ${withPastedCharacter(problem)}\nusage: ${usageLine(command)}`, {
    kind: 'usage',
  });
}

/** One run of a command: its arguments, its environment and its output. Methods that convert a value throw UsageError. */
export class Call {
  readonly args: readonly string[];
  readonly trailing: readonly string[];
  readonly env: Environment;
  readonly output: Output;
  /** All commands of the program, for those that describe it. */
  readonly commands: readonly Syntax[];
  readonly #parsed: Parsed;

  constructor(
    parsed: Parsed,
    context: { readonly env: Environment; readonly output: Output; readonly commands: readonly Syntax[] },
  ) {
    this.#parsed = parsed;
    this.args = parsed.args;
    this.trailing = parsed.trailing;
    this.commands = context.commands;
    this.env = context.env;
    this.output = context.output;
  }

  /** The last word of the command's name. */
  get verb(): string {
    return this.#parsed.command.name.split(' ').at(-1) ?? '';
  }

  /** Returns a required positional argument. */
  arg(index: number): string {
    return this.args[index] ?? '';
  }

  /** Returns the call without a flag, for a command that gives a shared flag's name its own meaning. */
  without(flag: string): Call {
    const values = new Map([...this.#parsed.values].filter(([name]) => name !== flag));
    return new Call({ ...this.#parsed, values }, this);
  }

  /** Returns the call with another value for a flag. */
  with(flag: string, value: string): Call {
    return new Call({ ...this.#parsed, values: new Map([...this.#parsed.values, [flag, [value]]]) }, this);
  }

  has(flag: string): boolean {
    return this.#parsed.values.has(flag);
  }

  text(flag: string): string | undefined {
    return this.list(flag).at(-1);
  }

  list(flag: string): readonly string[] {
    return this.#parsed.values.get(flag) ?? [];
  }

  number(flag: string): number | undefined {
    const text = this.text(flag);
    return text === undefined ? undefined : this.toNumber(text, `-${flag}`);
  }

  /** Converts an argument to a number. `what` names the argument in the error. */
  toNumber(text: string, what: string): number {
    if (text.trim() === '' || !Number.isFinite(Number(text)))
      throw this.mistake(`${what} must be a number, got '${text}'`);
    return Number(text);
  }

  bytes(flag: string): number | undefined {
    const text = this.text(flag);
    if (text === undefined) return undefined;
    const bytes = parseBytes(text);
    if (bytes === undefined) throw this.mistake(`-${flag} expects a size such as 10GiB, got '${text}'`);
    return bytes;
  }

  /** It is asynchronous because the parser of durations loads a large library. */
  async durationMs(flag: string): Promise<number | undefined> {
    const text = this.text(flag);
    if (text === undefined) return undefined;
    const parsed = (await import('../../server/config/units.ts')).duration.safeParse(text);
    if (!parsed.success) throw this.mistake(`-${flag} expects a duration such as 30s, got '${text}'`);
    return Math.round(parsed.data);
  }

  mistake(problem: string): UsageError {
    return mistake(this.#parsed.command, problem);
  }
}
