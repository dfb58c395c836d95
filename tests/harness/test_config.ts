import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePortBlock } from '../../base/testing/free_ports.ts';
import { PostgresServer, postgresTable } from './postgres_server.ts';

export interface TestConfigOptions {
  /** Number of shard nodes. 0: a config for the filesystem backend. */
  readonly nodes: number;
  /** Number of s3db replicas, or a PostgreSQL server that runs until `remove`. */
  readonly databases: number | 'postgres';
  readonly rs?: { readonly data: number; readonly parity: number };
  /** TOML that is appended after the tables. */
  readonly extra?: string;
  /** TOML with top-level keys. */
  readonly top?: string;
  readonly region?: string;
  /** Folder in which the store's own is made. Default: the system's folder for temporary files. */
  readonly parent?: string;
}

export interface TestConfig {
  readonly file: string;
  readonly directory: string;
  readonly basePath: string;
  readonly port: number;
  readonly postgres: PostgresServer | undefined;
  readonly postgresDatabase: { readonly name: string; readonly url: string } | undefined;
  remove(): Promise<void>;
}

export const testKeys = {
  accessKeyId: 'AKIATESTTESTTESTTEST',
  secretAccessKey: 'test-secret-key-of-the-main-account',
};
export const otherKeys = {
  accessKeyId: 'AKIAOTHEROTHEROTHER1',
  secretAccessKey: 'test-secret-key-of-another-account',
};
export const testRegion = 'eu-central-1';
/** Line of a config that makes the threads of a test the same on every machine. */
export const testGateways = `gateways = ${process.env['S3D_TEST_GATEWAYS'] ?? 1}`;

/** Writes a config with two accounts into a temporary directory. Its ports are free loopback ports. */
export async function writeTestConfig(options: TestConfigOptions): Promise<TestConfig> {
  const directory = await mkdtemp(join(options.parent ?? tmpdir(), 's3d-e2e-'));
  const basePath = join(directory, 'data');
  const base = await freePortBlock();
  const rs = options.rs ?? { data: 3, parity: 2 };
  const postgres = options.databases === 'postgres' ? await PostgresServer.create() : undefined;
  const postgresDatabase = await postgres?.createDatabase();
  const databases =
    postgresDatabase === undefined
      ? Array.from({ length: Number(options.databases) }, (_, i) => databaseTable(i + 1, base))
      : [postgresTable(postgresDatabase)];
  const nodes = Array.from({ length: options.nodes }, (_, i) => nodeTable(i, base));
  const lines = [
    'version = "1.0"',
    `region = "${options.region ?? testRegion}"`,
    'host = "127.0.0.1"',
    `port = ${base}`,
    `base_path = "${basePath}"`,
    /^gateways\b|\bpathname\b/m.test(`${options.top ?? ''}\n${options.extra ?? ''}`) ? '' : testGateways,
    options.top ?? '',
    `[rs]\ndata = ${rs.data}\nparity = ${rs.parity}`,
    ...databases,
    ...nodes,
    options.extra ?? '',
    authTable(testKeys, '111111111111', 'main', true),
    authTable(otherKeys, '222222222222', 'other', false),
  ];
  const file = join(directory, 'cluster.toml');
  await writeFile(file, lines.join('\n'), { mode: 0o600 });
  return {
    file,
    directory,
    basePath,
    port: base,
    postgres,
    postgresDatabase,
    remove: async () => {
      await postgres?.remove();
      await rm(directory, { recursive: true, force: true });
    },
  };
}

function databaseTable(id: number, base: number): string {
  return `[[db]]
id = ${id}
host = "127.0.0.1"
port = ${base + 20 + id}
raft_port = ${base + 30 + id}
path = "db/node-${id}/"
access_key_id = "test-db-key"
secret_access_key = "test-db-secret-key"`;
}

function nodeTable(id: number, base: number): string {
  return `[[nodes]]
id = ${id}
host = "127.0.0.1"
port = ${base + 40 + id}
path = "shards/node-${id}/"`;
}

function authTable(keys: typeof testKeys, account: string, name: string, admin: boolean): string {
  return `[[auth]]
access_key_id = "${keys.accessKeyId}"
secret_access_key = "${keys.secretAccessKey}"
account_id = "${account}"
name = "${name}"
email = "${name}@example.com"
admin = ${admin}`;
}
