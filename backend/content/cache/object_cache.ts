import { bufferPool } from '../../../base/bytes/buffer_pool.ts';
import { byteString } from '../../../base/bytes/byte_string.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { Logger } from '../../../base/logger.ts';
import { OwnedStream } from '../../../base/async/owned_stream.ts';
import { abortable } from '../../../base/async/waiting.ts';
import type { ContentRange } from '../../data_store.ts';
import type { CacheItem } from './entry_cipher.ts';
import { MemoryCache, type CacheLimits } from './memory_cache.ts';
import { cacheDefaults, cacheRanges, type CacheOptions } from './options.ts';
import type { RedisCache } from './redis_cache.ts';

/** Content is cached from its second recent read on, so a scan fills neither memory nor Redis. */
const hotReads = 2;
const chunkBytes = 256 * 1024;

export interface CachedRead {
  readonly range: ContentRange;
  /** Reads and verifies the whole content. Other reads may share the result, so it must not depend on `signal`. */
  readonly load: () => Promise<AsyncIterable<Uint8Array>>;
  readonly signal?: AbortSignal | undefined;
}

/** Counts of reads of cacheable content since the start, and the memory in use. */
export interface CacheStats {
  readonly memoryHits: number;
  readonly redisHits: number;
  readonly misses: number;
  readonly redisErrors: number;
  readonly cachedBytes: number;
}

type Outcome = 'memoryHits' | 'redisHits' | 'misses';

interface Found {
  readonly bytes: Uint8Array;
  readonly outcome: Outcome;
}

/** Content that reads are waiting for or sending. It needs memory even if it is evicted meanwhile. */
interface Pin {
  readonly found: Promise<Found | undefined>;
  users: number;
}

/**
 * Cache for hot content, in memory and optionally in Redis. The key is the content ID. Content never changes and its ID
 * is never used again, so an entry can't be stale and is never invalidated.
 */
export class ObjectCache {
  readonly #options: CacheOptions;
  readonly #ports: { readonly logger: Logger; readonly clock: Clock };
  readonly #memory: MemoryCache;
  readonly #pins = new Map<string, Pin>();
  readonly #counts: Record<Outcome, number> = { memoryHits: 0, redisHits: 0, misses: 0 };
  #pinnedBytes = 0;
  #redis: RedisCache | undefined;

  constructor(options: CacheOptions, ports: { readonly logger: Logger; readonly clock: Clock }) {
    const { sizeBytes = 0, ttlMs = cacheDefaults.ttlMs } = options;
    this.#options = options;
    this.#ports = ports;
    this.#memory = new MemoryCache({ sizeBytes, ttlMs }, ports.clock);
  }

  /** Loads the client of Redis and connects, if Redis is configured. */
  async connect(): Promise<void> {
    const { redis } = this.#options;
    if (redis === undefined) return;
    this.#redis = await import('./redis_cache.ts').then((module) =>
      module.RedisCache.open(redis, this.#ports),
    );
  }

  get stats(): CacheStats {
    return { ...this.#counts, redisErrors: this.#redis?.errors ?? 0, cachedBytes: this.#memory.usedBytes };
  }

  setLimits(limits: Partial<CacheLimits>): void {
    this.#memory.setLimits({ ...this.#memory.limits, ...limits });
  }

  /** Returns whether content of this size can be cached at all. */
  accepts(sizeBytes: number): boolean {
    const isOn = this.#memory.limits.sizeBytes > 0 || this.#redis !== undefined;
    return isOn && sizeBytes <= (this.#options.maxEntryBytes ?? cacheDefaults.maxEntryBytes);
  }

  /**
   * Returns a range of content that is cached or worth caching. Undefined if the caller must read from the store.
   * Simultaneous reads of the same content share one load.
   * @throws errors of `load`, and the reason of the signal
   */
  async read(item: CacheItem, read: CachedRead): Promise<AsyncIterable<Uint8Array> | undefined> {
    const isHot = this.#memory.recordRead(item.contentId) >= hotReads;
    const cached = this.#memory.get(item.contentId);
    const running = this.#pins.get(byteString(item.contentId));
    const pin =
      running ??
      this.#pin(item, async () =>
        cached === undefined
          ? this.#fetch(item, { ...read, isHot })
          : { bytes: cached, outcome: 'memoryHits' },
      );
    if (pin === undefined) {
      this.#counts.misses++;
      return undefined;
    }
    const release = this.#use(item, pin);
    let found: Found | undefined;
    try {
      found = await abortable(read.signal, () => pin.found);
    } finally {
      if (found === undefined) release();
    }
    this.#counts[found === undefined ? 'misses' : running === undefined ? found.outcome : 'memoryHits']++;
    return found && new OwnedStream(copiesOf(found.bytes, read), async () => release());
  }

  close(): void {
    this.setLimits({ sizeBytes: 0 });
    this.#redis?.close();
  }

  /** Starts `find`, unless running reads hold too much memory already. */
  #pin(item: CacheItem, find: () => Promise<Found | undefined>): Pin | undefined {
    const limitBytes = Math.max(this.#memory.limits.sizeBytes, cacheRanges.maxEntryBytes[1]);
    if (this.#pinnedBytes + item.sizeBytes > limitBytes) return undefined;
    const pin = { found: find(), users: 0 };
    this.#pins.set(byteString(item.contentId), pin);
    this.#pinnedBytes += item.sizeBytes;
    // A load needs its memory even if all its readers give up. Those that wait get its error.
    const release = this.#use(item, pin);
    pin.found.then(release, release);
    return pin;
  }

  /** Adds a user to the pin, and returns the function that removes it. */
  #use(item: CacheItem, pin: Pin): () => void {
    pin.users++;
    return () => {
      if (--pin.users > 0) return;
      this.#pins.delete(byteString(item.contentId));
      this.#pinnedBytes -= item.sizeBytes;
    };
  }

  /** Gets content that isn't in memory from Redis, or from the store if one of the levels will keep it. */
  async #fetch(item: CacheItem, read: CachedRead & { readonly isHot: boolean }): Promise<Found | undefined> {
    const { contentId, sizeBytes } = item;
    const isAdmitted = read.isHot && this.#memory.admits(contentId, sizeBytes);
    // For a range, fetching everything only pays if the next read finds it in memory.
    const usesRedis = (isAdmitted || read.range.lengthBytes === sizeBytes) && this.#redis?.poll() === true;
    const shared = usesRedis ? await this.#redis?.get(item) : undefined;
    if (shared === undefined && !isAdmitted && !(read.isHot && usesRedis)) return undefined;
    const bytes = shared ?? (await collect(await read.load(), sizeBytes));
    if (isAdmitted) this.#memory.offer(contentId, bytes);
    if (shared === undefined) this.#redis?.offer(item, { bytes, ttlMs: this.#memory.limits.ttlMs });
    return { bytes, outcome: shared === undefined ? 'misses' : 'redisHits' };
  }
}

/** Copies a stream into memory of its own, because its chunks may belong to the buffer pool. */
async function collect(stream: AsyncIterable<Uint8Array>, sizeBytes: number): Promise<Uint8Array> {
  const bytes = Buffer.allocUnsafeSlow(sizeBytes);
  let filled = 0;
  for await (const chunk of stream) {
    bytes.set(chunk, filled);
    filled += chunk.length;
    bufferPool.sent(chunk);
  }
  if (filled !== sizeBytes) throw new Error(`content of ${sizeBytes} bytes ended after ${filled}`);
  return bytes;
}

/** Yields copies, because a reader owns its chunks and may change them. */
async function* copiesOf(bytes: Uint8Array, { range, signal }: CachedRead): AsyncGenerator<Uint8Array> {
  const end = range.offset + range.lengthBytes;
  for (let at = range.offset; at < end; at += chunkBytes) {
    signal?.throwIfAborted();
    const chunk = bufferPool.take(Math.min(chunkBytes, end - at));
    chunk.set(bytes.subarray(at, at + chunk.length));
    yield bufferPool.lend(chunk);
  }
}
