import type { CachedRead } from '../../content/cache/object_cache.ts';
import { ContentDamagedError } from '../../data_store.ts';
import { KeyNotFoundError, KeyServiceError } from '../../content/encryption/errors.ts';
import { needsClientKey, type StoredContent } from '../../content/frames/vault.ts';
import type { EngineContext } from '../context.ts';

/**
 * Returns whether the content may be cached. Content under a client's key (SSE-C) never is, because it must not be
 * readable after the request. Inline content is in the location cache already.
 */
export function isCacheable({ cache, data }: EngineContext, content: StoredContent): boolean {
  if (needsClientKey(content)) return false;
  return cache.accepts(content.sizeBytes) && data.isInline?.(content.locator) !== true;
}

/** Reads a range through the cache. Returns undefined if the caller must read from the store. */
export async function readCached(
  context: EngineContext,
  content: StoredContent,
  read: CachedRead,
): Promise<AsyncIterable<Uint8Array> | undefined> {
  const { contentId, sizeBytes } = content;
  try {
    // Each read unwraps the data key, so cached content too needs its master key.
    return await context.cache.read(
      { contentId, sizeBytes, dataKey: await context.vault.dataKeyOf(content) },
      read,
    );
  } catch (error) {
    // A read from the store may still succeed: it finds a rewrapped key, and its range may avoid the damage.
    const isRange = read.range.lengthBytes < sizeBytes;
    const lacksKey = error instanceof KeyNotFoundError || error instanceof KeyServiceError;
    if (lacksKey || (isRange && error instanceof ContentDamagedError)) return undefined;
    throw error;
  }
}
