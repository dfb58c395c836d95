import { logLevels, type LogEntry, type LogLevel, type LogPart } from '../../../admin/diagnostics/terms.ts';
import { ownText } from '../../../base/files/text_file.ts';

/** Size of each half of a ring. */
const halfBytes = 128 * 1024;
/** Longer lines are kept without their fields. */
const maxLineLength = 16 * 1024;
/** A UTF-16 code unit has at most three bytes in UTF-8. */
const maxBytesPerUnit = 3;

/**
 * Holds the last lines in two buffers; when one is full, the other is emptied. Unlike a list of strings, this gives the
 * garbage collector no work, however many lines pass.
 */
class LineRing {
  #newer = { bytes: Buffer.allocUnsafeSlow(halfBytes), length: 0 };
  #older = { bytes: Buffer.allocUnsafeSlow(halfBytes), length: 0 };

  add(line: string): void {
    if (this.#newer.length + line.length * maxBytesPerUnit > halfBytes) {
      [this.#newer, this.#older] = [this.#older, this.#newer];
      this.#newer.length = 0;
    }
    this.#newer.length += this.#newer.bytes.write(line, this.#newer.length);
  }

  lines(): string[] {
    const text = [this.#older, this.#newer].map(({ bytes, length }) => ownText(bytes.subarray(0, length)));
    return text.join('').split('\n').slice(0, -1);
  }
}

/**
 * The recent log of one thread. Requests, problems and other lines each have their own ring, because a busy gateway's
 * requests would push out a warning within a second.
 */
export class LogHistory {
  readonly #rings = { requests: new LineRing(), problems: new LineRing(), others: new LineRing() };
  readonly #listeners = new Set<(line: string) => void>();

  /** Adds a line as pino writes it: JSON that begins with the level and ends with the message and a line feed. */
  add(written: string): void {
    const line = written.length > maxLineLength ? shortened(written) : written;
    const { requests, problems, others } = this.#rings;
    const ring = isRequest(line) ? requests : isAtLeast(line, 'warn') ? problems : others;
    ring.add(line);
    for (const listener of this.#listeners) listener(line);
  }

  /** Returns the last lines of this level or a higher one, the oldest first. */
  recent(level: LogLevel, limit: number, part?: LogPart): LogEntry[] {
    const lines = Object.values(this.#rings).flatMap((ring) => ring.lines());
    const entries = lines.filter((line) => isAtLeast(line, level) && isIn(line, part)).map(parseLine);
    return entries.sort(byTime).slice(Math.max(0, entries.length - limit));
  }

  /**
   * Calls the listener for each new line.
   * @returns a function that stops this
   */
  listen(listener: (line: string) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

export function isAtLeast(line: string, level: LogLevel): boolean {
  const at = '{"level":"'.length;
  return logLevels.findIndex((name) => line.startsWith(name, at)) >= logLevels.indexOf(level);
}

export function isIn(line: string, part: LogPart = 'all'): boolean {
  if (part === 'all') return true;
  // A request's line can have a header of this name, but no other line has fields that a client names.
  return (
    !isRequest(line) &&
    (part === 'events' || line.includes('"audit":"') || line.includes('"msg":"identity changed"'))
  );
}

function isRequest(line: string): boolean {
  return line.trimEnd().endsWith('"msg":"request"}');
}

/**
 * Returns a line without the samples of bodies. Administrators can switch those on, but must not read the objects of other
 * accounts.
 */
export function parseLine(line: string): LogEntry {
  const { requestBody: _request, responseBody: _response, ...entry } = JSON.parse(line) as LogEntry;
  return entry;
}

export function byTime(a: { readonly time: string }, b: { readonly time: string }): number {
  return Date.parse(a.time) - Date.parse(b.time);
}

function shortened(line: string): string {
  const { level, time, msg } = parseLine(line);
  return `${JSON.stringify({ level, time, omitted_characters: line.length, msg: msg.slice(0, 1024) })}\n`;
}
