import { nearest } from './nearest.ts';
import { pastedCharacter } from './pasted_characters.ts';

const maxShown = 20;

export interface Problem {
  readonly place: string;
  readonly message: string;
  /** Error code of the API. Default: InvalidArgument. */
  readonly code?: string;
}

/** A declaration is refused, and nothing was changed. The message has a line for each problem. */
export class DeclarationError extends Error {
  override readonly name = 'DeclarationError';
  readonly code: string;
  readonly problems: readonly Problem[];

  constructor(problems: readonly Problem[], options?: ErrorOptions) {
    const lines = problems
      .slice(0, maxShown)
      .map(({ place, message }) => (place === '' ? message : `${place}: ${message}`));
    if (problems.length > maxShown) lines.push(`and ${problems.length - maxShown} more`);
    super(lines.join('\n'), options);
    this.code = problems[0]?.code ?? 'InvalidArgument';
    this.problems = problems;
  }
}

/** @throws DeclarationError always */
export function refuse(place: string, message: string): never {
  throw new DeclarationError([{ place, message }]);
}

/** Returns a place below another as TOML writes it, such as `buckets."a.b".cors` or `users.ann.keys[0]`. */
export function below(place: string, ...parts: readonly PropertyKey[]): string {
  return parts.reduce<string>((path, part) => {
    if (typeof part === 'number') return `${path}[${part}]`;
    const key = String(part).slice(0, 256);
    return `${path}${path === '' ? '' : '.'}${/^[\w-]+$/.test(key) ? key : JSON.stringify(key)}`;
  }, place);
}

/** Returns a message about the file, with its name before each line. */
export function inFile(file: string, message: string): string {
  return message.replace(/^/gm, () => `${file}: `);
}

export function unknownKey(key: string, known: readonly string[]): string {
  const pasted = pastedCharacter(key);
  if (pasted !== undefined) return `unknown key; it has ${pasted}`;
  const near = nearest(key.slice(0, 64), known);
  return `unknown key; ${near === undefined ? `the keys here are ${known.join(', ')}` : `did you mean '${near}'?`}`;
}

export type Table = Record<string, unknown>;

export function isTable(value: unknown): value is Table {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
