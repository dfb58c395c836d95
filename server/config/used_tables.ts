import { existsSync } from 'node:fs';
import { UsageError } from '../errors.ts';
import { hasFilesystemStore } from './backend.ts';
import { configFlag, s3dCommand } from './command_line.ts';
import type { Config } from './config.ts';
import type { Roles } from './roles.ts';

/**
 * Checks that the backend uses all tables of the config. A new store is refused, because it would lack something that
 * its operator asked for. A store that an earlier version made with this config continues to work.
 * @returns a warning about tables that are ignored, for an existing store
 * @throws UsageError for a new store
 */
export function requireUsedTables(config: Config, roles: Roles): string | undefined {
  if (!roles.gateway) return undefined;
  const { backend, file } = config;
  const isFilesystem = backend === 'filesystem';
  const candidates = isFilesystem ? (['nodes', 'db'] as const) : (['buckets'] as const);
  const ignored = candidates.filter((key) => config[key].length > 0).map((key) => `[[${key}]]`);
  if (ignored.length === 0) return undefined;
  const problem = `${file} has ${ignored.join(' and ')}, which the ${backend} backend doesn't use`;
  const isExisting = isFilesystem
    ? hasFilesystemStore(config.metadata.path)
    : [...roles.nodes, ...roles.dbs].some(({ path }) => existsSync(path));
  if (isExisting) return `${problem}; it serves the store that exists already`;
  const other = isFilesystem
    ? `to start the distributed backend: ${s3dCommand('-backend', 'distributed', ...configFlag(file))}`
    : 'only the filesystem backend serves a directory as a bucket';
  throw new UsageError(
    [problem, other, `to use the ${backend} backend: remove them from the config`].join('\n'),
  );
}
