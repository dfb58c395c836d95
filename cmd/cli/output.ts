import { readableShare } from '../../base/text/share.ts';
import { visibleLine, visibleText } from '../../base/text/visible_text.ts';
import type { Reporter } from '../../provision/reporter.ts';
import type { FailureKind } from '../../server/errors.ts';

/** The part of a standard stream that commands use. */
export interface Stream {
  write(text: string): unknown;
  readonly isTTY?: boolean;
  readonly columns?: number;
}

interface OutputOptions {
  readonly stdout: Stream;
  readonly stderr: Stream;
  readonly isJson: boolean;
  /** Completes the commands that a text names, so that users can paste them. */
  readonly complete: (text: string) => string;
  /** The command's arguments, which messages may quote. */
  readonly argv: readonly string[];
}

const barWidths = { min: 8, max: 24 };
/** Columns that the brackets and the percentage take. */
const barFrame = '[] 100%  '.length;
/** The time between two lines of one phase in a log doubles from the first value to the last. */
const logIntervalsMs = { first: 5000, last: 60_000 };
const clearLine = '\r\u001b[K';

/**
 * Output of a command. With `-json`, standard output has nothing but JSON objects, one on each line. Invisible characters
 * are escaped in both forms, because names come from clients.
 */
export class Output implements Reporter {
  readonly isJson: boolean;
  readonly #options: OutputOptions;
  #lastProgress: string | undefined;
  /** It only shrinks while a bar is shown, so that the text doesn't jump back and forth. */
  #barWidth = barWidths.max;
  #logged: { readonly phase: string; readonly atMs: number; readonly intervalMs: number } | undefined;

  constructor(options: OutputOptions) {
    this.#options = options;
    this.isJson = options.isJson;
  }

  /** Whether people watch standard output, so that a command may redraw the screen. */
  get isTerminal(): boolean {
    return !this.isJson && this.#options.stdout.isTTY === true;
  }

  /**
   * Prints a result: `value` with `-json`, otherwise `text`, of which each string is one line. A command that streams calls
   * this for each item. The commands that the text names are completed, so text from users belongs into `listing`.
   */
  result(value: object, text: string | readonly string[]): void {
    this.listing(value, this.isJson ? [] : [text].flat().map(this.complete));
  }

  /** Like `result`, for lines with text from users, such as keys and descriptions. Nothing in them is taken for advice. */
  listing(value: object, text: string | readonly string[]): void {
    const lines = this.isJson ? [JSON.stringify(value, jsonValue)] : [text].flat();
    for (const line of lines) this.#write(this.#options.stdout, visibleLine(line));
  }

  /** Completes the commands in our own advice, for a line of a `listing`. */
  readonly complete = (advice: string): string => this.#options.complete(advice);

  /** Like `result`, for text that must stay exactly as it is, such as a shell script or a terminal's control codes. */
  verbatim(value: object, text: string): void {
    if (this.isJson) this.result(value, []);
    else this.#write(this.#options.stdout, text);
  }

  /** Prints a line for people about the work that is going on. With `-json` it goes to standard error. */
  readonly note = (line: string): void => {
    const { stdout, stderr, complete } = this.#options;
    this.#write(this.isJson ? stderr : stdout, visibleLine(complete(line)));
  };

  /** Prints a line to standard error, for a command whose standard output carries data. */
  report(line: string): void {
    this.#write(this.#options.stderr, visibleLine(line));
  }

  /** Prints a warning to standard error. */
  readonly warn = (text: string): void => {
    // A message may have several lines, but a line feed in an argument that it quotes doesn't begin one.
    const escaped = this.#options.argv
      .filter((word) => word.includes('\n') && word.trim() !== '')
      .reduce((message, word) => message.replaceAll(word, () => visibleLine(word)), this.complete(text));
    for (const line of escaped.split('\n')) this.report(`s3d: ${line}`);
  };

  /** Prints why the command fails: as a result with `-json`, and otherwise to standard error. */
  error(kind: FailureKind, message: string): void {
    if (this.isJson) this.result({ error: kind, message }, []);
    else this.warn(message);
  }

  /**
   * Shows how far long work has come, on standard error: as a bar on a terminal, and otherwise as a line for each change.
   * @param share from 0 to 1; undefined while the total isn't known
   * @param options.phase for a text that changes all the time. Without a terminal, a line with the phase and the share is
   * then printed when the phase changes, and otherwise at growing intervals of up to a minute.
   */
  progress(text: string, share?: number, { phase }: { readonly phase?: string | undefined } = {}): void {
    const { stderr } = this.#options;
    const line = visibleText(text).replaceAll('\n', ' ');
    if (stderr.isTTY === true) {
      // A line that wraps can't be redrawn.
      const width = Math.max((stderr.columns ?? 80) - 1, 40);
      if (share !== undefined) this.#barWidth = Math.min(this.#barWidth, width - barFrame - line.length);
      stderr.write(
        clearLine + `${share === undefined ? '' : bar(share, this.#barWidth)}${line}`.slice(0, width),
      );
    } else if (phase === undefined) {
      if (line !== this.#lastProgress) stderr.write(`${line}\n`);
      this.#logged = undefined;
    } else if (this.#takesLogTurn(phase))
      stderr.write(`${phase}: ${share === undefined ? '' : `${readableShare(share)}, `}${line}\n`);
    this.#lastProgress = line;
  }

  /** Removes the progress bar. Any other output does that too. */
  endProgress(): void {
    const { stderr } = this.#options;
    if (this.#lastProgress !== undefined && stderr.isTTY === true) stderr.write(clearLine);
    this.#lastProgress = undefined;
    this.#barWidth = barWidths.max;
  }

  #takesLogTurn(phase: string): boolean {
    const atMs = performance.now();
    const last = this.#logged?.phase === phase ? this.#logged : undefined;
    if (last !== undefined && atMs - last.atMs < last.intervalMs) return false;
    const intervalMs =
      last === undefined ? logIntervalsMs.first : Math.min(2 * last.intervalMs, logIntervalsMs.last);
    this.#logged = { phase, atMs, intervalMs };
    return true;
  }

  #write(stream: Stream, text: string): void {
    this.endProgress();
    stream.write(text.endsWith('\n') ? text : `${text}\n`);
  }
}

/** Returns only the percentage if there is no room for a bar. */
function bar(share: number, width: number): string {
  const percentage = `${readableShare(share).padStart(4)}  `;
  if (width < barWidths.min) return percentage;
  const filled = Math.floor(Math.min(Math.max(share, 0), 1) * width);
  return `[${'#'.repeat(filled).padEnd(width, '.')}] ${percentage}`;
}

/** A replacer for `JSON.stringify` that writes bytes as hexadecimal digits and big integers as text. */
export function jsonValue(this: Readonly<Record<string, unknown>>, key: string, value: unknown): unknown {
  // A Buffer has been converted by its own `toJSON` before it gets here.
  const original = this[key];
  if (original instanceof Uint8Array) return Buffer.from(original).toString('hex');
  return typeof value === 'bigint' ? String(value) : value;
}
