import { limits, tagRule } from '../store/checks.ts';
import { QueryError } from './errors.ts';

const maxParameters = 1000;

interface TextRule {
  /** Default: 1. */
  readonly min?: number;
  /** Default: as long as the request may be. */
  readonly max?: number;
  readonly pattern?: RegExp;
}

/**
 * The parameters of a call. Each method throws QueryError ValidationError for a value that breaks its rule. No error
 * repeats a value, because it may be a secret.
 */
export class Parameters {
  readonly #values: ReadonlyMap<string, string>;

  constructor(values: ReadonlyMap<string, string>) {
    this.#values = values;
  }

  /**
   * Parses the query and the form of a request.
   * @throws QueryError MalformedQueryString
   */
  static parse(...encoded: readonly string[]): Parameters {
    const pairs = encoded.flatMap((text) => (text === '' ? [] : text.split('&', maxParameters + 1)));
    if (pairs.length > maxParameters) throw malformed(`A request may have ${maxParameters} parameters.`);
    const values = new Map<string, string>();
    for (const pair of pairs) {
      if (pair === '') continue;
      const at = pair.includes('=') ? pair.indexOf('=') : pair.length;
      const [name, value] = [decode(pair.slice(0, at)), decode(pair.slice(at + 1))];
      if ((values.get(name) ?? value) !== value) throw malformed('A parameter has two different values.');
      values.set(name, value);
    }
    return new Parameters(values);
  }

  /** Returns whether there is a parameter of this name, or a list or structure. */
  has(name: string): boolean {
    return this.#values.has(name) || this.#values.keys().some((key) => key.startsWith(`${name}.`));
  }

  optional(name: string, { min = 1, max = Infinity, pattern }: TextRule = {}): string | undefined {
    const value = this.#values.get(name);
    if (value === undefined) return undefined;
    if (value.length < min) throw invalid(name, `must have a length of at least ${min}`);
    if (value.length > max) throw invalid(name, `must have a length of at most ${max}`);
    if (pattern?.test(value) === false) throw invalid(name, `must match ${pattern.source}`);
    return value;
  }

  required(name: string, rule?: TextRule): string {
    const value = this.optional(name, rule);
    if (value === undefined) throw invalid(name, 'is required');
    return value;
  }

  integer(name: string, { min, max }: { readonly min: number; readonly max: number }): number | undefined {
    const text = this.#values.get(name);
    if (text === undefined) return undefined;
    const value = /^\d{1,15}$/.test(text) ? Number(text) : NaN;
    if (value >= min && value <= max) return value;
    throw invalid(name, `must be a whole number from ${min} to ${max}`);
  }

  boolean(name: string): boolean | undefined {
    const text = this.choice(name, ['true', 'false']);
    return text === undefined ? undefined : text === 'true';
  }

  choice<const T extends string>(name: string, choices: readonly T[]): T | undefined {
    const text = this.#values.get(name);
    const choice = choices.find((one) => one === text);
    if (choice === undefined && text !== undefined)
      throw invalid(name, `must be one of ${choices.join(', ')}`);
    return choice;
  }

  /**
   * Returns the names of a list's members: `Tags.member.1`, `Tags.member.2` and so on. A gap is refused, because a
   * member that is skipped might be a limit.
   */
  members(name: string, maxMembers: number): string[] {
    const prefix = `${name}.member.`;
    const keys = [...this.#values.keys()].filter((key) => key.startsWith(`${name}.`));
    const found = new Set(keys.map((key) => prefix + (key.slice(prefix.length).split('.')[0] ?? '')));
    if (found.size > maxMembers) throw invalid(name, `must have at most ${maxMembers} members`);
    const members = Array.from(found, (_, at) => `${prefix}${at + 1}`);
    const isList =
      members.every((member) => found.has(member)) && keys.every((key) => key.startsWith(prefix));
    if (isList && (this.#values.get(name) ?? '') === '') return members;
    throw invalid(name, `must be a list whose members are numbered from ${prefix}1`);
  }

  /** Returns a list of texts, which is empty if it is absent. */
  list(name: string, rule: TextRule & { readonly maxMembers: number }): string[] {
    return this.members(name, rule.maxMembers).map((member) => this.required(member, rule));
  }

  /** Returns the list `Tags`. Its keys differ in more than case. */
  tags(): { key: string; value: string }[] {
    const { keyLength, valueLength, pattern } = tagRule;
    const tags = this.members('Tags', limits.tags).map((member) => ({
      key: this.required(`${member}.Key`, { max: keyLength, pattern }),
      value: this.optional(`${member}.Value`, { min: 0, max: valueLength, pattern }) ?? '',
    }));
    if (new Set(tags.map(({ key }) => key.toLowerCase())).size === tags.length) return tags;
    throw new QueryError('InvalidInput', 'Two tags have the same key. Keys of tags ignore case.');
  }
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text.replaceAll('+', ' '));
  } catch {
    throw malformed('A parameter is not percent-encoded UTF-8.');
  }
}

function malformed(message: string): QueryError {
  return new QueryError('MalformedQueryString', message);
}

function invalid(name: string, rule: string): QueryError {
  return new QueryError('ValidationError', `The parameter ${name} ${rule}.`);
}
