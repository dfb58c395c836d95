import { thisMachine } from './machine.ts';
import type { ConfigFile } from './schema.ts';

/** Memory from which the caches have the sizes that the schema gives as defaults. */
const fullSizeBytes = 1024 ** 3;

/**
 * Shrinks the caches in proportion if memory is short, except those whose size the file names.
 * @param written the file's tables, without defaults
 */
export function withFittedCaches(
  settings: ConfigFile,
  written: { readonly metadata?: object; readonly cache?: object },
): ConfigFile {
  const scale = Math.min(1, (settings.memory || thisMachine().limitBytes) / fullSizeBytes);
  const metadata = { ...settings.metadata };
  const cache = { ...settings.cache };
  for (const key of ['block_cache', 'row_cache'] as const) {
    if (!(key in (written.metadata ?? {}))) metadata[key] = Math.floor(scale * metadata[key]);
  }
  if (!('location_size' in (written.cache ?? {})))
    cache.location_size = Math.floor(scale * cache.location_size);
  return { ...settings, metadata, cache };
}
