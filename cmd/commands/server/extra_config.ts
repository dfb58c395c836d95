/** The file of `S3D_EXTRA_CONFIG`, which has the keys of the config that no flag or variable sets. */
import { isAbsolute } from 'node:path';
import { isTable } from '../../../base/text/declaration_problems.ts';
import type { Tables } from '../../../provision/plan/config_tables.ts';
import { readText, type Given } from '../../../provision/volumes/given.ts';
import { isUrl } from '../../../server/config/archive.ts';
import type { Config } from '../../../server/config/config.ts';
import { parseToml } from '../../../server/config/load.ts';
import { UsageError } from '../../../server/errors.ts';

/** Keys that say where the store is, or that belong to a flag or variable. */
const reservedKeys = [
  ...['backend', 'base_path', 'host', 'bind', 'port', 'tls', 'auth', 'nodes', 'db', 'sets', 'rs', 'cluster'],
  ...['discovery', 'disks', 'buckets', 'metadata.path', 'metadata.engine', 'admin.port', 'admin.bind'],
  ...['admin.relay_port', 'minio.well_known_keys', 'minio.well_known_in_public'],
];

/** @throws UsageError */
export function readExtraConfig(given: Given | undefined): Tables {
  if (given === undefined) return {};
  const tables = parseToml(`${given.name}: ${given.value}`, readText(given));
  const keys = Object.entries(tables).flatMap(([key, value]) => [
    key,
    ...Object.keys(isTable(value) ? value : {}).map((inner) => `${key}.${inner}`),
  ]);
  const reserved = keys.filter((key) => reservedKeys.includes(key));
  if (reserved.length === 0) return tables;
  throw new UsageError(
    `${given.name}: ${given.value} must not set ${reserved.join(', ')}, which 's3d server' decides`,
  );
}

/**
 * Returns the config of a start. On several disks, relative paths begin at the run folder, which ends with the process.
 * @throws UsageError if the store would keep something there
 */
export function withLastingPaths(config: Config): Config {
  const { file, disks, backup, archive, audit_webhooks: webhooks } = config;
  const paths = [
    ['backup.path', backup?.path],
    ['archive.target', archive.target],
    ...webhooks.map(({ queue_dir: path }) => ['audit_webhooks.queue_dir', path] as const),
  ] as const;
  const problems = paths.flatMap(([key, path]) =>
    !disks.copy_state || path === undefined || isAbsolute(path) || isUrl(path)
      ? []
      : `${file}: ${key}: on several disks, '${path}' would be in a temporary folder; write the path in full. A store in one folder had it below .s3d.sys`,
  );
  if (problems.length > 0) throw new UsageError(problems.join('\n'));
  return config;
}
