import { access, constants } from 'node:fs/promises';
import { isAbsolute, resolve } from 'node:path';
import { parse, stringify, TomlError } from 'smol-toml';
import { hasCode } from '../../base/system_errors.ts';
import { pastedInLine } from '../../base/text/pasted_characters.ts';
import { UsageError } from '../errors.ts';
import { chooseBackend, type BackendType } from './backend.ts';
import { checkConsistency } from './consistency.ts';
import type { Config } from './config.ts';
import { readConfigText } from './config_text.ts';
import { describeIssues, formatPath } from './issues.ts';
import { tlsSettings, withBindFlag } from './network.ts';
import { expandRanges } from './ranges.ts';
import { configSchema, type ConfigFile } from './schema.ts';
import { unexpandedPath } from './unexpanded_paths.ts';
import { withFittedCaches } from './cache_sizes.ts';
import { databaseKeys, hasSeeds } from './discovery.ts';
import { readDiskEntries, withDiskEntries, type DiskEntry } from './disks_file.ts';
import { movePorts } from './port_shift.ts';
import { convertedFilePath, readConverted, readGrowthOrder } from './converted.ts';
import { mergeTables, type Tables } from './tables.ts';

/** Settings that flags can override. */
export interface Overrides {
  readonly host?: string | undefined;
  readonly bind?: string | undefined;
  readonly port?: number | undefined;
  readonly basePath?: string | undefined;
  readonly backend?: BackendType | undefined;
  readonly node?: number;
  readonly nodeHost?: string | undefined;
  readonly dbOnly?: boolean;
  readonly dbNode?: number;
  /** Stand in for the config file, `converted.toml` and the disks file, if the caller has read them or has yet to write them. */
  readonly text?: string | undefined;
  readonly convertedText?: string | undefined;
  readonly diskEntries?: readonly DiskEntry[] | undefined;
}

/**
 * Reads and checks a config file. Relative paths in it are relative to `base_path`, which is relative to the working
 * directory. The disks file is laid over its `[[nodes]]` and `[[db]]`.
 * @throws UsageError with one line per problem: file, key, what is wrong and what is allowed
 */
export async function loadConfig(file: string, overrides: Overrides = {}): Promise<Config> {
  const tables = parseToml(file, overrides.text ?? (await readConfigText(file)));
  const { settings: raw, pathInFile } = expandRanges(file, tables);
  const result = configSchema.safeParse(raw);
  if (!result.success) {
    const problems = describeIssues(result.error.issues, raw, pathInFile);
    throw new UsageError(problems.map((problem) => `${file}: ${problem}`).join('\n'));
  }
  const data = withFittedCaches(result.data, raw);
  const basePath = resolve(overrides.basePath ?? data.base_path);
  const below = (path: string): string => (isAbsolute(path) ? path : resolve(basePath, path));
  const metadataPath = below(data.metadata.path);
  checkPaths(file, { data, basePath, basePathFlag: overrides.basePath, pathInFile });
  const converted =
    data.nodes.length > 0 ? undefined : (overrides.convertedText ?? (await readConverted(basePath)));
  if (converted !== undefined) {
    const ofStore = parseToml(convertedFilePath(basePath), converted);
    const text = stringify(
      mergeTables(ofStore, tables, {
        backend: 'distributed',
        ...layoutIn(ofStore, basePath),
        disks: { joining: await readGrowthOrder(basePath) },
      }),
    );
    return loadConfig(file, { ...overrides, text, backend: undefined });
  }
  const backend = chooseBackend({
    file,
    settings: data,
    basePath,
    metadataPath,
    backend: overrides.backend,
    node: overrides.node ?? -1,
  });
  const shift = portShift(data.port, {
    ...overrides,
    backend,
    nodeHost: overrides.nodeHost ?? data.node_host,
  });
  const config: Config = {
    ...data,
    ...tlsSettings(data.tls, below),
    file,
    backend,
    host: overrides.host ?? data.host,
    bind: overrides.bind ?? data.bind,
    port: overrides.port ?? data.port,
    base_path: basePath,
    port_shift: shift,
    admin: {
      ...data.admin,
      metrics_token_file: data.admin.metrics_token_file === '' ? '' : below(data.admin.metrics_token_file),
    },
    apply: { ...data.apply, file: data.apply.file === '' ? '' : below(data.apply.file) },
    minio: {
      ...data.minio,
      disks: data.minio.disks.map(below),
      key_file: data.minio.key_file === '' ? '' : below(data.minio.key_file),
    },
    cluster: { secret_file: below(data.cluster.secret_file), certs_dir: below(data.cluster.certs_dir) },
    encryption: {
      ...data.encryption,
      key_file: data.encryption.key_file === '' ? '' : below(data.encryption.key_file),
    },
    // The disks file may release the last `[[db]]`, and the host then still needs its key.
    discovery: { ...(hasSeeds(data) && data.db.length > 0 && databaseKeys(data)), ...data.discovery },
    metadata: { ...data.metadata, path: metadataPath },
    db: data.db.map((db) => ({
      ...withBindFlag(db, overrides.bind),
      path: isAbsolute(db.path) ? db.path : resolve(metadataPath, db.path),
      raft_port: db.raft_port ?? db.port + 1000,
    })),
    nodes: data.nodes.map((node) => ({ ...withBindFlag(node, overrides.bind), path: below(node.path) })),
    buckets: data.buckets.map((bucket) =>
      bucket.pathname === undefined ? bucket : { ...bucket, pathname: below(bucket.pathname) },
    ),
  };
  const laid = withDiskEntries(
    { ...config, port_shift: 0 },
    overrides.diskEntries ?? (await diskEntriesFor(config)),
  );
  checkConsistency(laid);
  return { ...laid, port_shift: shift, db: laid.db.map((db) => movePorts(db, shift)) };
}

/** Returns the tables of `converted.toml` that go before those of the config. */
function layoutIn({ rs, nodes, db }: Tables, basePath: string): Tables {
  if (rs !== undefined && db !== undefined && Array.isArray(nodes) && nodes.length > 0)
    return { rs, nodes, db };
  throw new UsageError(
    `${convertedFilePath(basePath)} is damaged; restore it from your copy, or move it away and run 's3d recover -disks' with the store's disks`,
  );
}

async function diskEntriesFor(config: Config): Promise<DiskEntry[]> {
  // A config for the filesystem backend may share its `base_path` with that of a cluster.
  if (config.nodes.length + config.db.length === 0) return [];
  // A user who may not enter `base_path` can't run the store, but may use the config to reach it.
  const mayEnter = await access(config.base_path, constants.X_OK).then(
    () => true,
    (error: unknown) => !hasCode(error, 'EACCES'),
  );
  return mayEnter ? readDiskEntries(config) : [];
}

/**
 * Returns the number that `-port` adds to the ports of the databases. If one process runs the whole store, they move with
 * the gateway's port, so that two processes can use the same config. Otherwise, other processes find the databases by the
 * ports in the file, so these don't change. The ports of shard nodes never change, because a process that runs all of them
 * doesn't open these.
 */
function portShift(port: number, overrides: Overrides): number {
  const { backend, node = -1, dbOnly = false, dbNode = -1 } = overrides;
  const isWholeStore =
    backend === 'distributed' && node === -1 && !dbOnly && dbNode === -1 && overrides.nodeHost === undefined;
  return isWholeStore && overrides.port !== undefined ? overrides.port - port : 0;
}

/** @throws UsageError for paths that only a shell would understand */
function checkPaths(
  file: string,
  of: {
    readonly data: ConfigFile;
    readonly basePath: string;
    readonly basePathFlag: string | undefined;
    readonly pathInFile: (path: readonly PropertyKey[]) => PropertyKey[];
  },
): void {
  const { data, basePath, basePathFlag } = of;
  const tls = tlsSettings(data.tls, (path) => path);
  const paths: readonly (readonly [string, string])[] = [
    ['admin.metrics_token_file', data.admin.metrics_token_file],
    ['apply.file', data.apply.file],
    ['archive.target', data.archive.target ?? ''],
    ['archive.ca_file', data.archive.ca_file ?? ''],
    ['backup.path', data.backup?.path ?? ''],
    ['cluster.secret_file', data.cluster.secret_file],
    ['cluster.certs_dir', data.cluster.certs_dir],
    ['encryption.key_file', data.encryption.key_file],
    ['metadata.path', data.metadata.path],
    ['minio.key_file', data.minio.key_file],
    ['tls.ca', tls.public_ca ?? ''],
    ...tls.public_certificates.flatMap(
      ({ cert, key }) =>
        [
          ['tls.cert', cert],
          ['tls.key', key],
        ] as const,
    ),
    ...data.minio.disks.map((path, i) => [`minio.disks[${i}]`, path] as const),
    ...data.db.map(({ path }, i) => [formatPath(of.pathInFile(['db', i, 'path'])), path] as const),
    ...data.nodes.map(({ path }, i) => [formatPath(of.pathInFile(['nodes', i, 'path'])), path] as const),
    ...data.buckets.map(({ pathname = '' }, i) => [`buckets[${i}].pathname`, pathname] as const),
  ];
  const problems = paths.map(([key, path]) => [`${file}: ${key}`, unexpandedPath(path, basePath)] as const);
  const baseKey = basePathFlag === undefined ? `${file}: base_path` : '-base-path';
  const base = unexpandedPath(basePathFlag ?? data.base_path, '.');
  const lines = [[baseKey, base] as const, ...problems].flatMap(([key, problem]) =>
    problem === undefined ? [] : [`${key}: ${problem}`],
  );
  if (lines.length > 0) throw new UsageError(lines.join('\n'));
}

/** @throws UsageError that names the line */
export function parseToml(file: string, text: string): Record<string, unknown> {
  try {
    return parse(text);
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    throw new UsageError(
      `${file}:${error.line}:${error.column}: not valid TOML: ${error.message.split('\n')[0] ?? ''}${pastedInLine(text, error.line)}`,
    );
  }
}
