import { existsSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { isGarbled, ownText } from '../../../base/files/text_file.ts';
import { readBytes, readText, textOf, type Given } from '../../../provision/volumes/given.ts';
import { UsageError } from '../../../server/errors.ts';
import type { Environment } from '../../cli/call.ts';
import { garbledVariable } from '../../cli/garbled_input.ts';

/** Where Docker mounts secrets. */
const secretsFolder = '/run/secrets';

/** A secret that may not be readable. If so, `value` has U+FFFD in place of what can't be read. */
interface RawSecret extends Given {
  /** Why it can't be read. */
  readonly problem?: string;
  /** What releases before 0.17.0 took its file to say. */
  readonly former?: string;
}

/** The variables of `s3d server`. Each has a name with `S3D_`, which goes first, and one with `MINIO_`. */
export class Variables {
  readonly #values: Environment;
  readonly #defaults: Environment;
  readonly #read = new Set<string>();

  private constructor(values: Environment, defaults: Environment = {}) {
    this.#values = values;
    this.#defaults = defaults;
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

  /** Returns these variables, with other values for those that are not set. */
  over(defaults: Environment): Variables {
    const variables = new Variables(this.#values, defaults);
    for (const name of this.#read) variables.#read.add(name);
    return variables;
  }

  /** Takes only the environment. Releases before 0.17.0 overlooked a file whose lines end with CR. */
  static withoutFile(env: Environment): Variables {
    return new Variables(env);
  }

  /**
   * Returns the first of these variables that is set and not empty. The names have no prefix.
   * @throws UsageError if it isn't UTF-8
   */
  get(...names: readonly string[]): Given | undefined {
    return readable(checked(this.#find(names)));
  }

  #find(names: readonly string[]): Given | undefined {
    const all = ['S3D_', 'MINIO_'].flatMap((prefix) => names.map((name) => prefix + name));
    for (const name of all) this.#read.add(name);
    return all.map((name) => this.#given(name)).find(({ value }) => value !== '');
  }

  #given(name: string): Given {
    const own = this.#values[name] ?? '';
    return { name, value: own === '' ? (this.#defaults[name] ?? '') : own };
  }

  /**
   * Like `get`, but `NAME_FILE` may name a file with the value, which then goes before `NAME`.
   * @throws UsageError if the file can't be read or is empty
   */
  secret(...names: readonly string[]): Given | undefined {
    return readable(this.rawSecret(...names));
  }

  /** Like `secret`, but also returns one in an unknown encoding. */
  rawSecret(...names: readonly string[]): RawSecret | undefined {
    const found = this.#find(names.flatMap((name) => [`${name}_FILE`, name]));
    if (found?.name.endsWith('_FILE') !== true) return checked(found);
    const mounted = join(secretsFolder, found.value);
    const path = !isAbsolute(found.value) && existsSync(mounted) ? mounted : found.value;
    // MinIO's image names files that need not exist, and some deployments have copied these names.
    const plain = !isAbsolute(path) && !existsSync(path) ? this.#find(names) : undefined;
    const secret = checked(plain) ?? readSecretFile({ name: found.name, value: path });
    if (secret.value === '') throw new UsageError(`${found.name}: ${path} is empty`);
    return secret;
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
    return Object.keys({ ...this.#defaults, ...this.#values })
      .map((name) => this.#given(name))
      .filter(({ name, value }) => value !== '' && !this.#read.has(name));
  }
}

function checked(given: Given | undefined): RawSecret | undefined {
  return given && isGarbled(given.value) ? { ...given, problem: garbledVariable(given.name) } : given;
}

function readable(found: RawSecret | undefined): Given | undefined {
  if (found?.problem !== undefined) throw new UsageError(found.problem);
  return found && { name: found.name, value: found.value };
}

function readSecretFile(file: Given): RawSecret {
  const { name } = file;
  const bytes = readBytes(file);
  const former = ownText(bytes).trim();
  try {
    const value = textOf(bytes, file).trim();
    // Without its mark, Cyrillic or Greek in UTF-16 is valid UTF-8 with control characters.
    if (!isGarbled(value) && !/[^\P{Cc}\t\r\n]/u.test(value)) return { name, value, former };
    const problem = `${name}: ${file.value} has U+FFFD or a control character; type the text again, and save the file as UTF-8`;
    return { name, value: former, problem };
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return { name, value: former, problem: error.message };
  }
}

export function isOff(value: string): boolean {
  return /^(?:off|false|no|0|f|disabled)$/i.test(value);
}

/** Parses lines such as `export NAME="value"`. Its errors quote nothing, because the file has secrets. */
function parseFile(file: Given): Environment {
  const values = new Map<string, string>();
  // Comments may be in any encoding. A value is checked when it is asked for.
  for (const [at, raw] of readText(file, { hasAsciiValues: true }).split('\n').entries()) {
    const line = raw.trim().replace(/^export\s+/, '');
    if (line === '' || line.startsWith('#')) continue;
    const [, name, value] = /^(\w+)=(.*)$/.exec(line) ?? [];
    if (name === undefined || value === undefined)
      throw new UsageError(`${file.name}: line ${at + 1} of ${file.value} is not NAME=VALUE`);
    values.set(name, /^(["'])(.*)\1$/.exec(value)?.[2] ?? value);
  }
  return Object.fromEntries(values);
}
