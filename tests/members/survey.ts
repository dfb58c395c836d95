import { Readable } from 'node:stream';
import { expect, onTestFinished, vi } from 'vitest';
import type { S3App } from '../../s3/app.ts';
import { alice, region } from '../../s3/testing/harness.ts';
import { operationsOf, type Member, type OperationSchema } from './schemas.ts';
import { listingOf, matches, rowOf, sortMembers, type SortedMember, type Table } from './table.ts';

export type Fields = Readonly<Record<string, unknown>>;

interface SurveyOptions {
  /** The module of the SDK's client. */
  readonly sdk: object;
  readonly client: { send(command: never): Promise<unknown> };
  readonly table: Table;
  /** Names of the operations that s3d has. */
  readonly served: readonly string[];
  /** Returns a number that grows with each change of what is stored. */
  readonly countChanges: () => number;
  /** What the server has looked up during a call: a place and a name, such as `header range`. */
  readonly lookups: Set<string>;
}

/** Calls operations with the SDK, and collects the evidence for the verdicts of their members. */
export class Survey {
  readonly #options: SurveyOptions;
  readonly #operations: ReadonlyMap<string, OperationSchema>;
  readonly #members = new Map<string, SortedMember[]>();
  readonly #proven = { input: new Set<string>(), output: new Set<string>() };
  readonly #called = new Set<string>();

  constructor(options: SurveyOptions) {
    this.#options = options;
    this.#operations = operationsOf(options.sdk);
    for (const [name, schema] of this.#operations)
      if (options.served.includes(name)) this.#members.set(name, sortMembers(options.table, name, schema));
  }

  /** Operations of the SDK that s3d doesn't have. */
  get missing(): string[] {
    return [...this.#operations.keys()].filter((name) => !this.#members.has(name));
  }

  /**
   * Calls an operation and returns its output. The SDK leaves out the fields of `input` that the operation doesn't have.
   * @param options.outcome `ok`, or a status and an error code; `|` separates alternatives.
   */
  async call(
    operation: string,
    input: Fields,
    { outcome = 'ok', client = this.#options.client } = {},
  ): Promise<Fields> {
    const inputs = this.#members.get(operation)?.filter(({ direction }) => direction === 'input') ?? [];
    if (!this.#called.has(operation)) for (const member of inputs) await this.#tryRefusal(member, input);
    this.#called.add(operation);
    const { lookups } = this.#options;
    lookups.clear();
    const answer = await this.#send(operation, input, client);
    expect.soft(answer.outcome, `${operation}: ${answer.message}`).toMatch(new RegExp(`^(?:${outcome})$`));
    for (const { path, place, wireName, shape } of inputs) {
      const isRead = place === 'whole' || shape !== undefined || lookups.has(`${place} ${wireName}`);
      // Elements in different places share their names, so the call must also have sent this one.
      const isMeant = place === 'header' || place === 'query' || has(input, path.split('.').slice(1));
      if (isRead && isMeant) this.#proven.input.add(path);
    }
    this.#noteOutput(operation, this.#operations.get(operation)?.output ?? [], answer.output);
    return answer.output;
  }

  /** Fails unless each verdict has its evidence, each row of the table has a member, and the listing is unchanged. */
  async check(listingFile: string): Promise<void> {
    const members = [...this.#members.values()].flat();
    const pathsOf = (test: (member: SortedMember) => boolean): string[] => [
      ...new Set(members.filter(test).map(({ direction, path }) => `${direction} ${path}`)),
    ];
    const isProven = ({ direction, path }: SortedMember): boolean => this.#proven[direction].has(path);
    const unproven = pathsOf((one) => one.verdict !== 'harmless' && !isProven(one));
    expect.soft(unproven, 'members without evidence; see tests/members/README.md').toEqual([]);
    const present = pathsOf(
      (one) => one.verdict === 'harmless' && one.direction === 'output' && isProven(one),
    );
    expect.soft(present, 'outputs that the table calls absent').toEqual([]);
    const { refused, ignored, absent, guards } = this.#options.table;
    const patterns = Object.keys({ ...refused, ...ignored, ...absent, ...guards });
    const unused = patterns.filter((pattern) => !members.some(({ path }) => matches(pattern, path)));
    expect.soft(unused, 'rows without a member').toEqual([]);
    const lines = [...listingOf(members).sort(), `missing operations: ${this.missing.sort().join(' ')}`];
    await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot(listingFile);
  }

  /** Adds a refused member or a guard to a valid input. The call without it follows, so the member caused the error. */
  async #tryRefusal({ path, verdict }: SortedMember, input: Fields): Promise<void> {
    const { table, client, countChanges } = this.#options;
    const row = rowOf(table.refused, path) ?? rowOf(table.guards, path);
    if (row === undefined || verdict === 'harmless') return;
    const [value, expected = '501 NotImplemented'] = row;
    const [operation = '', ...steps] = path.split('.');
    const before = countChanges();
    const { outcome } = await this.#send(operation, withValue(input, steps, value), client);
    expect.soft(outcome, path).toContain(expected);
    expect.soft(countChanges(), `changes by ${path}`).toBe(before);
    this.#proven.input.add(path);
  }

  async #send(
    operation: string,
    input: unknown,
    client: SurveyOptions['client'],
  ): Promise<{ outcome: string; message: string; output: Fields }> {
    const Command = Reflect.get(this.#options.sdk, `${operation}Command`) as new (input: unknown) => never;
    try {
      // The SDK adds fields to the input that it gets.
      const output = (await client.send(new Command(structuredClone(input)))) as Fields;
      return { outcome: 'ok', message: '', output };
    } catch (error) {
      const { $metadata, name, message } = error as Error & { $metadata?: { httpStatusCode?: number } };
      return { outcome: `${$metadata?.httpStatusCode} ${name}`, message, output: {} };
    }
  }

  #noteOutput(parent: string, members: readonly Member[], output: Fields): void {
    for (const { name, shape } of members) {
      for (const value of [output[name] ?? []].flat()) {
        this.#proven.output.add(`${parent}.${name}`);
        if (shape !== undefined) this.#noteOutput(shape.name, shape.members, value as Fields);
      }
    }
  }
}

function has(input: unknown, steps: readonly string[]): boolean {
  if (Array.isArray(input)) return input.some((entry) => has(entry, steps));
  const [step, ...rest] = steps;
  return input !== undefined && (step === undefined || has((input as Fields)[step], rest));
}

function withValue(input: unknown, steps: readonly string[], value: unknown): unknown {
  const [step, ...rest] = steps;
  if (step === undefined) return value;
  if (Array.isArray(input)) return input.map((entry) => withValue(entry, steps, value));
  const fields = (input ?? {}) as Fields;
  return { ...fields, [step]: withValue(fields[step], rest, value) };
}

/** Reports the first argument of each call of these methods, until the test ends. */
export function watch<T extends object>(
  prototype: T,
  methods: readonly (keyof T & string)[],
  note: (name: string) => void,
): void {
  type Method = (name: string, ...rest: unknown[]) => unknown;
  for (const method of methods) {
    const original = prototype[method] as Method;
    const spy = vi.spyOn(prototype as Record<string, Method>, method);
    spy.mockImplementation(function (this: T, name, ...rest) {
      note(name);
      return original.call(this, name, ...rest);
    });
    onTestFinished(() => {
      spy.mockRestore();
    });
  }
}

interface SdkRequest {
  readonly method: string;
  readonly path: string;
  readonly query: Record<string, string>;
  readonly headers: Record<string, string>;
  readonly body?: string;
}

/** Returns the options for a client of the SDK that calls the app in process. */
export function clientOptions(app: S3App) {
  async function handle({ method, path, query, headers, body = '' }: SdkRequest) {
    const pairs = Object.entries(query).map(([name, value]) => `${name}=${encodeURIComponent(value)}`);
    const target = pairs.length === 0 ? path : `${path}?${pairs.join('&')}`;
    const init = { method, headers, body: body === '' ? null : Buffer.from(body) };
    const answer = await app.request('https://s3.test/', init, { target });
    const content = Readable.from([Buffer.from(await answer.arrayBuffer())], { objectMode: false });
    return {
      response: { statusCode: answer.status, headers: Object.fromEntries(answer.headers), body: content },
    };
  }
  const credentials = { accessKeyId: alice.accessKeyId, secretAccessKey: alice.secretAccessKey };
  return { endpoint: 'https://s3.test', region, maxAttempts: 1, credentials, requestHandler: { handle } };
}
