import { byteString } from '../../../base/bytes/byte_string.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { ContentId } from '../../data_store.ts';
import { FrequencySketch } from './frequency_sketch.ts';

/** Approximate memory of an entry besides its content. */
const overheadBytes = 512;
const longestSweepPauseMs = 60_000;

export interface CacheLimits {
  readonly sizeBytes: number;
  /** Time after which an entry is dropped, however often it is read. */
  readonly ttlMs: number;
}

interface Entry {
  readonly id: ContentId;
  readonly bytes: Uint8Array;
  readonly storedMs: number;
  /** Neighbours in the order of use. */
  older: Entry | undefined;
  newer: Entry | undefined;
}

/**
 * LRU cache of content with TinyLFU admission: new content only evicts entries that were read less often than it was. So
 * a scan can't evict hot content.
 */
export class MemoryCache {
  readonly #clock: Clock;
  readonly #entries = new Map<string, Entry>();
  /** Created at the first read, so that a cache that is off needs no memory. */
  #sketch: FrequencySketch | undefined;
  #limits: CacheLimits;
  #oldest: Entry | undefined;
  #newest: Entry | undefined;
  #usedBytes = 0;
  #cancelSweep: (() => void) | undefined;

  constructor(limits: CacheLimits, clock: Clock) {
    this.#limits = limits;
    this.#clock = clock;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  get limits(): CacheLimits {
    return this.#limits;
  }

  /** Applies new limits, also to the existing entries. */
  setLimits(limits: CacheLimits): void {
    this.#limits = limits;
    this.#evict();
    this.#sweep();
  }

  /** Counts a read of the content and returns the number of its recent reads. */
  recordRead(id: ContentId): number {
    this.#sketch ??= new FrequencySketch();
    return this.#sketch.record(id, this.#entries.size);
  }

  get(id: ContentId): Uint8Array | undefined {
    const entry = this.#entries.get(byteString(id));
    if (entry === undefined) return undefined;
    if (this.#isExpired(entry)) {
      this.#remove(entry);
      return undefined;
    }
    this.#unlink(entry);
    this.#append(entry);
    return entry.bytes;
  }

  /** Returns whether `offer` would keep this content now. */
  admits(id: ContentId, sizeBytes: number): boolean {
    if (sizeBytes + overheadBytes > this.#limits.sizeBytes) return false;
    const reads = this.#readsOf(id);
    let lackingBytes = this.#usedBytes + sizeBytes + overheadBytes - this.#limits.sizeBytes;
    for (let victim = this.#oldest; victim !== undefined && lackingBytes > 0; victim = victim.newer) {
      if (this.#readsOf(victim.id) >= reads && !this.#isExpired(victim)) return false;
      lackingBytes -= victim.bytes.length + overheadBytes;
    }
    return true;
  }

  /** Keeps the bytes if the content is admitted. They must share their memory with nothing else. */
  offer(id: ContentId, bytes: Uint8Array): void {
    const name = byteString(id);
    if (this.#entries.has(name) || !this.admits(id, bytes.length)) return;
    const storedMs = this.#clock.monotonicMs();
    // The ID is copied, because it can be a view of a large row.
    const entry = { id: new Uint8Array(id), bytes, storedMs, older: undefined, newer: undefined };
    this.#entries.set(name, entry);
    this.#append(entry);
    this.#usedBytes += bytes.length + overheadBytes;
    this.#evict();
    if (this.#cancelSweep === undefined) this.#sweep();
  }

  #readsOf(id: ContentId): number {
    return this.#sketch?.estimate(id) ?? 0;
  }

  #isExpired(entry: Entry): boolean {
    return this.#clock.monotonicMs() - entry.storedMs >= this.#limits.ttlMs;
  }

  #evict(): void {
    while (this.#oldest !== undefined && this.#usedBytes > this.#limits.sizeBytes) this.#remove(this.#oldest);
  }

  /** Frees expired entries, and repeats this until the cache is empty. The map has them in the order of their age. */
  #sweep(): void {
    this.#cancelSweep?.();
    for (const entry of this.#entries.values()) {
      if (!this.#isExpired(entry)) break;
      this.#remove(entry);
    }
    const pauseMs = Math.min(this.#limits.ttlMs, longestSweepPauseMs);
    this.#cancelSweep =
      this.#entries.size === 0 ? undefined : this.#clock.after(pauseMs, () => this.#sweep());
  }

  #remove(entry: Entry): void {
    this.#unlink(entry);
    this.#entries.delete(byteString(entry.id));
    this.#usedBytes -= entry.bytes.length + overheadBytes;
  }

  #unlink({ older, newer }: Entry): void {
    if (older === undefined) this.#oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
  }

  #append(entry: Entry): void {
    entry.older = this.#newest;
    entry.newer = undefined;
    if (this.#newest === undefined) this.#oldest = entry;
    else this.#newest.newer = entry;
    this.#newest = entry;
  }
}
