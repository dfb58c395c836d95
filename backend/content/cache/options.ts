/** Settings of the cache for hot objects and of the location cache. */
export interface CacheOptions {
  /** Memory for hot objects. Default: 0, so none are kept in memory. */
  readonly sizeBytes?: number;
  /** Lifetime of an entry, in memory and in Redis. Default: ten minutes. */
  readonly ttlMs?: number;
  /** Size of the largest object, or part of a multipart object, that is cached. Default: 8 MiB. */
  readonly maxEntryBytes?: number;
  /** Second level, which gateways share. */
  readonly redis?: RedisOptions;
  /** Memory for the rows that say where content is. Default: 16 MiB. */
  readonly locationBytes?: number;
  /** Lifetime of these rows. Default: no limit, which is right if content never moves. */
  readonly locationTtlMs?: number;
}

export interface RedisOptions {
  /** Address of Redis or Valkey: `redis[s]://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]`. */
  readonly url: string;
  /** At least 32 bytes from which the names and keys of entries are derived. The same in all gateways of a store. */
  readonly secret: Uint8Array;
  /** Time for which a read waits for Redis. Default: 250 ms. */
  readonly timeoutMs?: number;
}

export const cacheDefaults = {
  ttlMs: 600_000,
  maxEntryBytes: 8 * 1024 ** 2,
  locationBytes: 16 * 1024 ** 2,
  redisTimeoutMs: 250,
} as const;

/** Lowest and highest value of each setting. */
export const cacheRanges = {
  sizeBytes: [0, 1024 ** 4],
  ttlMs: [1000, 30 * 86_400_000],
  maxEntryBytes: [0, 64 * 1024 ** 2],
  locationBytes: [0, 1024 ** 3],
  redisTimeoutMs: [1, 10_000],
} as const;

/** Returns whether the text is an address of Redis with a host. */
export function isRedisUrl(text: string): boolean {
  const url = URL.parse(text);
  if (url === null || url.hostname === '' || url.search !== '' || url.hash !== '') return false;
  try {
    decodeURIComponent(`${url.username}:${url.password}`);
  } catch {
    return false;
  }
  return /^rediss?:$/.test(url.protocol) && /^(?:\/\d{0,5})?$/.test(url.pathname);
}
