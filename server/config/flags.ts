import { isIP } from 'node:net';
import { parseArgs } from 'node:util';
import { argumentsRefusal, withLongFlags } from './arguments.ts';
import { withPastedCharacter } from '../../base/text/pasted_characters.ts';
import { UsageError } from '../errors.ts';
import type { BackendType } from './backend.ts';
import { readEnvironment, type Setting } from './environment.ts';
import { dialectNames, type DialectName } from '../../base/dialect/dialect.ts';

/**
 * Values of the command line and the environment. A value is undefined if neither sets it; then the config file
 * decides.
 */
export interface Flags {
  readonly configFile: string;
  /** Undefined if the config decides. */
  readonly backend: BackendType | undefined;
  /** ID of the shard node to run. -1: one process runs all of them. */
  readonly node: number;
  /** Host of the config whose shard nodes all run in this process. */
  readonly nodeHost?: string | undefined;
  readonly dbOnly: boolean;
  /** Whether a process with shard nodes serves no S3 and runs no database. */
  readonly shardsOnly: boolean;
  /** ID of the database to run. -1: chosen by the rules in `roles.ts`. */
  readonly dbNode: number;
  readonly host: string | undefined;
  /** Address on which all listeners of this process listen, instead of their `host`. */
  readonly bind?: string | undefined;
  readonly port: number | undefined;
  readonly basePath: string | undefined;
  readonly tlsCert: string | undefined;
  readonly tlsKey: string | undefined;
  readonly tlsCa: string | undefined;
  readonly logLevel: LogLevel;
  readonly terminalLog: TerminalLog;
  /** Dialect for a new store. It has no flag, which would seem to change an existing one. */
  readonly dialect?: DialectName | undefined;
  /** Environment variables that have an effect under their old names, without `S3D_`. */
  readonly oldVariables: readonly string[];
}

/** Config that a server reads if none is named. */
export const defaultConfigFile = 'config/server.toml';

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

/** Log format on a terminal. `brief` is text without routine messages, `text` has all messages, and `json` is the format of pipes. */
export type TerminalLog = 'brief' | 'text' | 'json';

/**
 * Flags, their environment variables without `S3D_`, and their descriptions for `s3d help`. They share one table so that
 * none can be forgotten.
 */
export const flagTable = [
  { flag: 'config', env: 'CONFIG', value: 'FILE', help: 'config file (default config/server.toml)' },
  {
    flag: 'backend',
    env: 'BACKEND',
    value: 'TYPE',
    help: 'filesystem or distributed; by default the config decides',
  },
  {
    flag: 'node',
    env: 'NODE',
    value: 'N',
    help: 'shard node id to run; -1 (default): every node of the config in this process',
  },
  {
    flag: 'node-host',
    env: 'NODE_HOST',
    value: 'HOST',
    help: 'instead of -node: run all shard nodes of this host of the config, one for each disk',
  },
  { flag: 'db', env: 'DB_ONLY', value: undefined, help: 'run only the database server' },
  {
    flag: 'shards-only',
    env: 'SHARDS_ONLY',
    value: undefined,
    help: 'with -node or -node-host: serve no S3, and run no database',
  },
  {
    flag: 'db-node',
    env: 'DB_NODE',
    value: 'N',
    help: 'database node id to run; -1 (default): the one on this host',
  },
  { flag: 'host', env: 'HOST', value: 'ADDR', help: 'gateway address (overrides the file)' },
  {
    flag: 'bind',
    env: 'BIND',
    value: 'IP',
    help: 'address that gateway, shard nodes and databases listen on, if it differs from their host',
  },
  {
    flag: 'port',
    env: 'PORT',
    value: 'PORT',
    help: "gateway port (overrides the file); the admin listener is on PORT + 1000; if this process runs all nodes, the databases' ports move as far",
  },
  { flag: 'base-path', env: 'BASE_PATH', value: 'DIR', help: 'root for relative paths (overrides the file)' },
  { flag: 'tls-cert', env: 'TLS_CERT', value: 'FILE', help: "this host's certificate, PEM" },
  { flag: 'tls-key', env: 'TLS_KEY', value: 'FILE', help: "this host's private key, PEM" },
  { flag: 'tls-ca', env: 'TLS_CA', value: 'FILE', help: "the cluster's certificate authority, PEM" },
  { flag: 'log-level', env: 'LOG_LEVEL', value: 'LEVEL', help: 'debug, info (default), warn or error' },
] as const;

type FlagName = (typeof flagTable)[number]['flag'];

/**
 * Reads flags, with one or two dashes. Flags override environment variables, which override defaults.
 * @throws UsageError that names the flag or variable, its value and what is allowed
 */
export function parseFlags(
  argv: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): Flags {
  const given = parseArgv(argv);
  const read = (flag: FlagName): Setting | undefined => {
    const value = given[flag];
    if (value !== undefined) return { name: `-${flag}`, value: String(value) };
    const row = flagTable.find((entry) => entry.flag === flag);
    return row === undefined ? undefined : readEnvironment(env, row.env);
  };
  const port = read('port');
  return {
    configFile: read('config')?.value ?? defaultConfigFile,
    backend: oneOf(read('backend'), ['filesystem', 'distributed']),
    node: integer(read('node'), { least: -1, most: 65_535 }) ?? -1,
    nodeHost: read('node-host')?.value,
    dbOnly: boolean(read('db')),
    shardsOnly: boolean(read('shards-only')),
    dbNode: integer(read('db-node'), { least: -1, most: 65_535 }) ?? -1,
    host: read('host')?.value,
    bind: ipAddress(read('bind')),
    port: integer(port, { least: 1, most: 64_535 }),
    basePath: read('base-path')?.value,
    tlsCert: read('tls-cert')?.value,
    tlsKey: read('tls-key')?.value,
    tlsCa: read('tls-ca')?.value,
    logLevel: oneOf(read('log-level'), ['debug', 'info', 'warn', 'error']) ?? 'info',
    terminalLog: read('log-level') === undefined ? 'brief' : 'text',
    dialect: oneOf(readEnvironment(env, 'DIALECT'), dialectNames),
    oldVariables: flagTable.filter((row) => read(row.flag)?.name === row.env).map((row) => row.env),
  };
}

function parseArgv(argv: readonly string[]): Partial<Record<string, string | boolean>> {
  const args = withLongFlags(argv);
  const options = Object.fromEntries(
    flagTable.map((row) => [
      row.flag,
      { type: row.value === undefined ? ('boolean' as const) : ('string' as const) },
    ]),
  );
  // `parseArgs` accepts a value that begins with a dash only as `--node=-1`, not as `--node -1`.
  const joined: string[] = [];
  for (let i = 0; i < args.length; i++) {
    const arg = args[i] ?? '';
    const next = args[i + 1];
    const takesValue = flagTable.some((row) => `--${row.flag}` === arg && row.value !== undefined);
    if (takesValue && next !== undefined && /^-\d/.test(next)) {
      joined.push(`${arg}=${next}`);
      i++;
    } else joined.push(arg);
  }
  try {
    const { values } = parseArgs({ args: joined, options, strict: true, allowPositionals: false });
    return values;
  } catch (error) {
    throw new UsageError(`${withPastedCharacter(argumentsRefusal(error))}; 's3d help' lists the flags`);
  }
}

function oneOf<T extends string>(source: Setting | undefined, values: readonly T[]): T | undefined {
  if (source === undefined) return undefined;
  const found = values.find((value) => value === source.value);
  if (found === undefined)
    throw new UsageError(`${source.name}: '${source.value}' is not one of ${values.join(', ')}`);
  return found;
}

function integer(source: Setting | undefined, bounds: { least: number; most: number }): number | undefined {
  if (source === undefined) return undefined;
  const value = Number(source.value);
  if (!/^-?\d+$/.test(source.value) || value < bounds.least || value > bounds.most) {
    throw new UsageError(
      `${source.name}: '${source.value}' is not a whole number from ${bounds.least} to ${bounds.most}`,
    );
  }
  return value;
}

function ipAddress(source: Setting | undefined): string | undefined {
  if (source === undefined || isIP(source.value) !== 0) return source?.value;
  throw new UsageError(`${source.name}: '${source.value}' is not an IP address such as 0.0.0.0 or ::`);
}

function boolean(source: Setting | undefined): boolean {
  if (source === undefined) return false;
  if (source.value === 'true' || source.value === '1') return true;
  if (source.value === 'false' || source.value === '0') return false;
  throw new UsageError(`${source.name}: '${source.value}' is neither true nor false`);
}
