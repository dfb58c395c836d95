import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { UsageError } from '../errors.ts';
import type { ConfigFile } from './schema.ts';

export type BackendType = 'filesystem' | 'distributed';

interface Choice {
  /** Path of the config file, for messages. */
  readonly file: string;
  readonly settings: Pick<ConfigFile, 'backend' | 'nodes'>;
  readonly basePath: string;
  readonly metadataPath?: string;
  /** Value of `-backend`. Undefined if it isn't given. */
  readonly backend: BackendType | undefined;
  /** Value of `-node`. -1 if it isn't given. */
  readonly node: number;
}

/**
 * Returns the backend that flags and config select. Without `-backend` and `backend`, a config with `[[nodes]]` is for
 * the distributed backend. Earlier versions started the filesystem backend then, so a store that they made is still
 * served by it.
 * @throws UsageError if the flag and the config file contradict each other
 */
export function chooseBackend({
  file,
  settings,
  basePath,
  metadataPath = basePath,
  backend,
  node,
}: Choice): BackendType {
  if (backend !== undefined && settings.backend !== undefined && backend !== settings.backend) {
    throw new UsageError(
      `-backend ${backend}: ${file} has backend = "${settings.backend}"; leave out the flag, or name another config`,
    );
  }
  const named = backend ?? settings.backend;
  if (named !== undefined) return named;
  if (node !== -1) return 'distributed';
  return settings.nodes.length > 0 && ![basePath, metadataPath].some(hasFilesystemStore)
    ? 'distributed'
    : 'filesystem';
}

/** Returns whether the filesystem backend has stored its metadata in this directory. */
export function hasFilesystemStore(directory: string): boolean {
  return existsSync(join(directory, 'state'));
}
