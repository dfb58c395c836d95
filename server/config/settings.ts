import { dialects, type Dialect } from '../../base/dialect/dialect.ts';
import { nearest } from '../../base/text/nearest.ts';
import { UsageError } from '../errors.ts';
import type { Config } from './config.ts';
import { checkConsistency } from './consistency.ts';
import { describeIssues } from './issues.ts';
import { runtimeKeys } from './runtime_keys.ts';
import { configSchema } from './schema.ts';

/** The config that is in effect: that of the file, with the values that were set at run time. */
export class Settings {
  readonly fromFile: Config;
  /** Erasure code for new objects: the one that was set for the store, or else `[rs]`. It follows the members row. */
  code: Config['rs'];
  readonly #listeners = new Set<(config: Config) => void>();
  #current: Config;
  #dialect = dialects.aws;
  #ignored: ReadonlyMap<string, string> = new Map();

  constructor(fromFile: Config) {
    this.fromFile = fromFile;
    this.code = fromFile.rs;
    this.#current = fromFile;
  }

  get current(): Config {
    return this.#current;
  }

  /** In a cluster, it is certain only in a client's request, or after a bucket or user was read: see `StoredDialect`. */
  get dialect(): Dialect {
    return this.#dialect;
  }

  /** Reasons why stored values aren't in effect in this process, by their keys. */
  get ignored(): ReadonlyMap<string, string> {
    return this.#ignored;
  }

  /** Registers a function that is called after each change, until the signal aborts. */
  onChange(listener: (config: Config) => void, signal?: AbortSignal): void {
    this.#listeners.add(listener);
    signal?.addEventListener('abort', () => this.#listeners.delete(listener));
  }

  useDialect(dialect: Dialect): void {
    if (dialect === this.#dialect) return;
    this.#dialect = dialect;
    this.use(this.#current);
  }

  use(config: Config, ignored = this.#ignored): void {
    this.#ignored = ignored;
    this.#current = config;
    for (const listener of this.#listeners) listener(config);
  }
}

type Tables = Readonly<Record<string, Readonly<Record<string, unknown>> | undefined>>;

/**
 * Returns the config with another value for a runtime key. The value is written and checked like one in the file.
 * @throws UsageError with the key and what is allowed
 */
export function withValue(config: Config, [key, value]: readonly [string, unknown]): Config {
  requireRuntimeKey(key);
  const [table = '', name = ''] = key.split('.');
  const settings = { version: config.version, [table]: { [name]: value } };
  const parsed = configSchema.safeParse(settings);
  if (!parsed.success) throw new UsageError(describeIssues(parsed.error.issues, settings).join('; '));
  const [before, given] = [config, parsed.data].map((tables) => (tables as unknown as Tables)[table]);
  const changed = { ...config, [table]: { ...before, [name]: given?.[name] } };
  checkConsistency({ ...changed, file: 'config' });
  return changed;
}

/** @throws UsageError unless the key may change while s3d runs */
export function requireRuntimeKey(key: string): void {
  if (Object.hasOwn(runtimeKeys, key)) return;
  const known = Object.keys(runtimeKeys);
  const shown = key.slice(0, 64);
  const near = nearest(shown, known);
  const advice = near === undefined ? `these can: ${known.join(', ')}` : `did you mean '${near}'?`;
  throw new UsageError(`${shown}: not a key that can change while s3d runs; ${advice}`);
}
