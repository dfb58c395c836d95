import { existsSync } from 'node:fs';
import { givenValue } from '../../server/config/arguments.ts';
import { configFlag, s3dCommand } from '../../server/config/command_line.ts';
import { hasFilesystemStore } from '../../server/config/backend.ts';
import type { Config } from '../../server/config/config.ts';
import { UsageError } from '../../server/errors.ts';
import type { Flags } from '../../server/config/flags.ts';
import type { Roles } from '../../server/config/roles.ts';

/** Returns whether the command line or the environment names a config file. */
function isConfigNamed(argv: readonly string[], env: Readonly<Record<string, string | undefined>>): boolean {
  return givenValue(argv, { flag: 'config', variable: 'CONFIG' }, env) !== undefined;
}

/**
 * Checks that there is a config. If s3d is started in a folder without one, the error says how to begin.
 * @throws UsageError if no config file was named and the default one doesn't exist
 */
export function requireConfig(
  flags: Flags,
  argv: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): void {
  if (isConfigNamed(argv, env) || existsSync(flags.configFile)) return;
  const backend = flags.backend === 'distributed' ? ['-backend', 'distributed'] : [];
  // `s3d init -backend distributed` writes this file.
  const other = existsSync('cluster.toml')
    ? `to use cluster.toml: ${s3dCommand('-config', 'cluster.toml')}`
    : 'to use a config that you have: -config FILE';
  throw new UsageError(
    [
      `there is no config in this folder yet (${flags.configFile})`,
      `to make one, with keys of your own: ${s3dCommand('init', ...backend)}`,
      other,
    ].join('\n'),
  );
}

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
