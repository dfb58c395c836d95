import type { Registry } from 'prom-client';
import type { ContentStats } from '../../backend/engine/content/content_control.ts';
import type { Engine, EngineOptions } from '../../backend/engine/engine.ts';
import { given } from '../../base/given.ts';
import type { Config } from '../config/config.ts';
import { readCounter, readGauge } from '../metrics/instruments.ts';
import { sharersOf, type ProcessContext } from '../process/context.ts';

/** Returns the engine's options for the config's tables `[cache]`, `[compression]` and `[integrity]`. */
export function contentOptions(
  context: ProcessContext,
): Pick<EngineOptions, 'cache' | 'compression' | 'verifyObjects'> {
  const config = context.settings.current;
  const { cache, compression } = config;
  const redis = { url: cache.redis_url, timeoutMs: cache.redis_timeout, secret: context.identity.secret };
  return {
    cache: {
      sizeBytes: cacheBytesPerThread(config, context),
      ttlMs: cache.ttl,
      maxEntryBytes: cache.max_entry_size,
      locationBytes: cache.location_size,
      ...given({ locationTtlMs: locationTtlMs(config), redis: redis.url === '' ? undefined : redis }),
    },
    compression: {
      ...compression,
      rules: compression.rules.map(({ storage_class: storageClass, ...rule }) => ({ ...rule, storageClass })),
    },
    verifyObjects: config.integrity.verify_objects,
  };
}

/** Passes runtime settings on to the engine, and registers the metrics of the caches of all gateway threads. */
export function superviseContent(
  context: ProcessContext,
  { backend, registry }: { readonly backend: Engine; readonly registry: Registry },
): void {
  context.settings.onChange((config) =>
    backend.content.configure({
      cacheBytes: cacheBytesPerThread(config, context),
      cacheTtlMs: config.cache.ttl,
      ...given({ locationTtlMs: locationTtlMs(config) }),
      verifyObjects: config.integrity.verify_objects,
      compression: config.compression.algorithm,
    }),
  );
  contentMetrics(registry, (name) => {
    const all = [backend.content.stats(), ...(context.threads?.figures.map(({ content }) => content) ?? [])];
    return all.reduce((sum, stats) => sum + stats[name], 0);
  });
}

/** The old copy of a moved shard is deleted after the garbage collection delay. Cached locators must expire before that. */
function locationTtlMs({ backend, cache, gc }: Config): number | undefined {
  return cache.location_ttl ?? (backend === 'distributed' ? gc.delay / 2 : undefined);
}

function cacheBytesPerThread({ cache }: Config, context: ProcessContext): number {
  return Math.floor(cache.size / sharersOf(context));
}

const counters = [
  ['memoryHits', 's3d_cache_memory_hits_total', 'Reads of content from the cache in memory'],
  ['redisHits', 's3d_cache_redis_hits_total', 'Reads of content from Redis'],
  ['misses', 's3d_cache_misses_total', 'Reads of cacheable content from the store'],
  ['redisErrors', 's3d_cache_redis_errors_total', 'Failed connections, refused commands and invalid entries'],
  [
    'versionHits',
    's3d_cache_version_hits_total',
    "GETs and HEADs that found their metadata in their thread's cache",
  ],
  ['mismatches', 's3d_content_mismatches_total', 'Reads that found wrong content in blocks with right CRCs'],
] as const;

/** Registers the metrics of the caches, and of the checks of content. */
export function contentMetrics(registry: Registry, total: (name: keyof ContentStats) => number): void {
  for (const [field, name, help] of counters)
    readCounter(registry, { name, help, read: () => [[{}, total(field)]] });
  readGauge(registry, {
    name: 's3d_cache_bytes',
    help: 'Memory of the cached content',
    read: () => [[{}, total('cachedBytes')]],
  });
  readGauge(registry, {
    name: 's3d_cache_hit_ratio',
    help: 'Share of the reads of cacheable content that memory or Redis has answered since the start',
    read: () => {
      const hits = total('memoryHits') + total('redisHits');
      return [[{}, hits / Math.max(1, hits + total('misses'))]];
    },
  });
}
