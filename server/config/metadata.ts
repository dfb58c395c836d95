import { existsSync, readdirSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { TablesMemory } from '../../s3db/tables/level_tables.ts';
import { UsageError } from '../errors.ts';
import type { Config } from './config.ts';
import type { Roles } from './roles.ts';

/** Returns the sizes of the metadata's caches. */
export function metadataMemory({ metadata }: Config): TablesMemory {
  return { cacheBytes: metadata.block_cache, rowCacheBytes: metadata.row_cache };
}

/**
 * Checks that `[metadata] path` wasn't added to an existing store without moving its metadata. The store would seem to be
 * empty then.
 * @throws UsageError that says what to move
 */
export function requireMovedMetadata(config: Config, roles: Roles): void {
  const { path } = config.metadata;
  const ofFilesystem = roles.gateway && config.backend === 'filesystem' ? ['state', 'users'] : [];
  const problems = [...ofFilesystem, ...roles.dbs.map((db) => relative(path, db.path))]
    .filter((name) => !name.startsWith('..'))
    .map((name) => ({ from: join(config.base_path, name), to: join(path, name) }))
    .filter(({ from, to }) => from !== to && hasFiles(from) && !hasFiles(to))
    .map(
      ({ from, to }) => `${config.file}: metadata.path: the metadata is still in ${from}; move it to ${to}`,
    );
  if (problems.length > 0) throw new UsageError(problems.join('\n'));
}

function hasFiles(directory: string): boolean {
  return existsSync(directory) && readdirSync(directory).length > 0;
}
