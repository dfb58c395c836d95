import { existsSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { readText, type Given } from '../../../provision/volumes/given.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Environment } from '../../cli/call.ts';

/** Where Docker mounts secrets. */
const secretsFolder = '/run/secrets';

/** The variables of `s3d server`. Each has a name with `S3D_`, which goes first, and one with `MINIO_`. */
export class Variables {
  readonly #values: Environment;
  readonly #read = new Set<string>();

  private constructor(values: Environment) {
    this.#values = values;
  }

  /**
   * Takes the environment, and over it the file that `CONFIG_ENV_FILE` names.
   * @throws UsageError
   */
  static of(env: Environment): Variables {
    const file = new Variables(env).get('CONFIG_ENV_FILE');
    // MinIO's image sets this name, whether there is such a file or not.
    const isAbsent = file === undefined || (file.value === 'config.env' && !existsSync(file.value));
    const variables = new Variables(isAbsent ? env : { ...env, ...parseFile(file) });
    variables.get('CONFIG_ENV_FILE');
    return variables;
  }

  /** Returns the first of these variables that is set and not empty. The names have no prefix. */
  get(...names: readonly string[]): Given | undefined {
    const all = ['S3D_', 'MINIO_'].flatMap((prefix) => names.map((name) => prefix + name));
    for (const name of all) this.#read.add(name);
    return all.map((name) => ({ name, value: this.#values[name] ?? '' })).find(({ value }) => value !== '');
  }

  /**
   * Like `get`, but `NAME_FILE` may name a file with the value, which then goes before `NAME`.
   * @throws UsageError if the file can't be read or is empty
   */
  secret(...names: readonly string[]): Given | undefined {
    const found = this.get(...names.flatMap((name) => [`${name}_FILE`, name]));
    if (found?.name.endsWith('_FILE') !== true) return found;
    const mounted = join(secretsFolder, found.value);
    const path = !isAbsolute(found.value) && existsSync(mounted) ? mounted : found.value;
    // MinIO's image names files that need not exist, and some deployments have copied these names.
    const plain = !isAbsolute(path) && !existsSync(path) ? this.get(...names) : undefined;
    if (plain !== undefined) return plain;
    const value = readText({ name: found.name, value: path }).trim();
    if (value === '') throw new UsageError(`${found.name}: ${path} is empty`);
    return { name: found.name, value };
  }

  /** @throws UsageError for a value that is neither on nor off */
  isOn(name: string, byDefault = false): boolean {
    const given = this.get(name);
    if (given === undefined) return byDefault;
    if (isOff(given.value)) return false;
    if (/^(?:on|true|yes|1|t|enabled)$/i.test(given.value)) return true;
    throw new UsageError(`${given.name}: '${given.value}' is neither on nor off`);
  }

  /** Variables that are set, and that nobody has asked for. */
  get unread(): Given[] {
    return Object.entries(this.#values).flatMap(([name, value = '']) =>
      value === '' || this.#read.has(name) ? [] : { name, value },
    );
  }
}

export function isOff(value: string): boolean {
  return /^(?:off|false|no|0|f|disabled)$/i.test(value);
}

/** Parses lines such as `export NAME="value"`. Its errors quote nothing, because the file has secrets. */
function parseFile(file: Given): Environment {
  const values = new Map<string, string>();
  for (const [at, raw] of readText(file).split('\n').entries()) {
    const line = raw.trim().replace(/^export\s+/, '');
    if (line === '' || line.startsWith('#')) continue;
    const [, name, value] = /^(\w+)=(.*)$/.exec(line) ?? [];
    if (name === undefined || value === undefined)
      throw new UsageError(`${file.name}: line ${at + 1} of ${file.value} is not NAME=VALUE`);
    values.set(name, /^(["'])(.*)\1$/.exec(value)?.[2] ?? value);
  }
  return Object.fromEntries(values);
}
