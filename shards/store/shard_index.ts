import { BoundedCache } from '../../base/bounded_cache.ts';
import type { LogPoint, Position, SegmentInfo } from '../../wal/append_log.ts';
import { readUInt64, writeUInt64 } from '../../wal/format.ts';
import type { IndexOperation, IndexStorage } from '../../base/level/index_storage.ts';
import { RecentShardList } from './recent_shards.ts';
import { IndexDamagedError, IndexLostError } from '../errors.ts';
import {
  blockPosition,
  decodeEntry,
  encodeEntry,
  SHARD_KEY_BYTES,
  sealValue,
  unsealValue,
  type Close,
  type Entry,
} from './shard_format.ts';

/** An event in the log that changes one shard: the close record that completes a put, or a deletion. */
type ShardEvent =
  | { readonly kind: 'close'; readonly close: Close; readonly position: Position }
  | { readonly kind: 'tombstone'; readonly order: number; readonly position: Position };

/** The log that the index belongs to. */
export interface IndexedLog {
  readonly id: Uint8Array;
  readonly segments: readonly SegmentInfo[];
  has(segment: number): boolean;
}

/** Keeps entries in memory until it is released. */
export interface Hold {
  /** Resolves when the entries have been read. Rejects with IndexDamagedError. */
  readonly loaded: Promise<unknown>;
  readonly release: () => void;
}

interface HeldEntry {
  holders: number;
  /** Set until the entry has been read. */
  loading: Promise<void> | undefined;
  entry: Entry | undefined;
}

interface IndexTotals {
  readonly shards: number;
  readonly liveBytes: number;
}

const ENTRY_PREFIX = 0x65; // e
const SEGMENT_PREFIX = 0x73; // s
const BATCH_PREFIX = 0x62; // b
const DROP_PREFIX = 0x64; // d
/**
 * Number that no real segment has. In the list of segments about to be deleted, it means that the index is being
 * rebuilt from the whole log.
 */
const NO_SEGMENT = 0;
const META_KEY = Buffer.from('m');

/**
 * Number of batch markers to keep. Each batch contains a numbered marker, because LevelDB can lose one batch of its
 * write-ahead log but keep later ones; a gap in the numbers reveals that. A batch has at least 100 bytes and the
 * write-ahead log at most 4 MiB, so 65,536 markers are enough.
 */
const BATCH_MARKERS = 65_536;
/**
 * Number of IDs that a start skips, because those taken since the last flush may be in use. Must be more than can be
 * taken between two flushes, which happen every second.
 */
const ID_STEP = 1_048_576;
const FLUSH_ENTRIES = 4096;
const FLUSH_BYTES = 16 * 1024 * 1024;
/** Memory for recently used entries. A hit saves a call on another thread. */
const CACHE_BYTES = 4 * 1024 * 1024;

/**
 * Maps shards to positions in the log. The index is a cache: updates are collected in memory and written as one durable
 * batch, together with the log position that they cover. After a restart, the log is replayed from that position.
 * Applying the same or older events again changes nothing.
 *
 * Entries are read from the disk asynchronously, but changed synchronously, so that nothing can come between reading an
 * entry and replacing it. Whoever changes an entry therefore has it in memory by `hold`.
 */
export class ShardIndex {
  readonly recent: RecentShardList;
  readonly #storage: IndexStorage;
  readonly #log: IndexedLog;
  #dirty = new Map<string, Entry | undefined>();
  #flushing: ReadonlyMap<string, Entry | undefined> = new Map();
  #dirtyBytes = 0;
  readonly #held = new Map<string, HeldEntry>();
  /** Null means that the shard has no entry. */
  readonly #cache = new BoundedCache<Entry | null>(CACHE_BYTES, (entry) =>
    entry?.kind === 'live' ? 512 + entry.blocks.length * 48 : 256,
  );
  /** Calls of `forgetGhost` that wait for their entry. */
  readonly #forgetting = new Set<Promise<void>>();
  /** Bytes of live records per segment. Until `loadSegments` is done, only their changes since the start. */
  readonly #segments = new Map<number, number>();
  #segmentsLoaded: Promise<void> | undefined;
  #hasSegments = false;
  readonly #dirtySegments = new Set<number>();
  /**
   * Segments about to be deleted, which the stored index lists. True: the list contains the segment, or will after the
   * next flush. False: the next flush removes it from the list.
   */
  readonly #drops = new Map<number, boolean>();
  #shards = 0;
  #liveBytes = 0;
  #nextId = 1;
  #batch = 0;
  #position: LogPoint | undefined;
  #changed = false;
  #flush: Promise<void> | undefined;
  #failure: Error | undefined;

  private constructor(storage: IndexStorage, log: IndexedLog) {
    this.#storage = storage;
    this.#log = log;
    this.recent = new RecentShardList(storage);
  }

  /**
   * Opens the stored index. Returns undefined if it cannot be trusted or belongs to another log: clear the storage
   * then, and open it again.
   */
  static async open(storage: IndexStorage, log: IndexedLog): Promise<ShardIndex | undefined> {
    const index = new ShardIndex(storage, log);
    try {
      return (await index.#load()) ? index : undefined;
    } catch (error) {
      if (error instanceof IndexDamagedError) return undefined;
      throw error;
    }
  }

  /** Position from which the log must be replayed; undefined means from its beginning. */
  get position(): LogPoint | undefined {
    return this.#position;
  }

  get failure(): Error | undefined {
    return this.#failure;
  }

  get totals(): IndexTotals {
    return { shards: this.#shards, liveBytes: this.#liveBytes };
  }

  /** Whether so many updates are in memory that they should be written now. */
  get full(): boolean {
    return this.#dirty.size >= FLUSH_ENTRIES || this.#dirtyBytes >= FLUSH_BYTES;
  }

  /** Returns an ID above all used ones, for a put or for the order of events. */
  takeId(): number {
    this.#changed = true;
    return this.#nextId++;
  }

  /**
   * Reads the live bytes of all segments. `open` leaves that out, because a large disk has many.
   * @throws IndexDamagedError
   */
  loadSegments(): Promise<void> {
    return (this.#segmentsLoaded ??= this.#loadSegments());
  }

  /** Returns the live bytes in a segment. The result is right only after `loadSegments`. */
  liveBytesOf(segment: number): number {
    return this.#segments.get(segment) ?? 0;
  }

  /**
   * Returns the entry of a shard, from the disk if necessary.
   * @throws IndexDamagedError
   */
  async lookUp(shardKey: Uint8Array): Promise<Entry | undefined> {
    const known = this.#inMemory(nameOf(shardKey));
    if (known !== undefined) return known ?? undefined;
    const hold = this.hold([shardKey]);
    try {
      await hold.loaded;
      return this.get(shardKey);
    } finally {
      hold.release();
    }
  }

  /** Reads the entries of these shards and keeps them in memory, for `get` and `apply`. */
  hold(shardKeys: readonly Uint8Array[]): Hold {
    const loading: Promise<void>[] = [];
    const holds = shardKeys.map((shardKey) => {
      const name = nameOf(shardKey);
      const held = this.#held.get(name) ?? this.#beginHolding(name, shardKey);
      held.holders += 1;
      if (held.loading !== undefined) loading.push(held.loading);
      return { name, held };
    });
    const loaded = Promise.all(loading);
    // The holder may fail before it awaits this. The index remembers the error.
    loaded.catch(() => undefined);
    const release = (): void => {
      for (const { name, held } of holds.splice(0)) if (--held.holders === 0) this.#held.delete(name);
    };
    return { loaded, release };
  }

  #beginHolding(name: string, shardKey: Uint8Array): HeldEntry {
    const known = this.#inMemory(name);
    const held: HeldEntry = { holders: 0, loading: undefined, entry: known ?? undefined };
    this.#held.set(name, held);
    if (known === undefined) held.loading = this.#read(name, { key: entryKey(shardKey), held });
    return held;
  }

  async #read(
    name: string,
    { key, held }: { readonly key: Buffer; readonly held: HeldEntry },
  ): Promise<void> {
    let value: Uint8Array | undefined;
    try {
      value = await this.#storage.get(key);
    } catch (error) {
      throw this.#fail('a read failed', error);
    }
    held.entry = value === undefined ? undefined : this.#decode(key, value);
    held.loading = undefined;
    // If the hold was released meanwhile, the entry may have been changed since it was read.
    if (held.holders > 0) this.#cache.set(name, held.entry ?? null);
  }

  /** Returns null if the shard has no entry, and undefined if only the disk knows. */
  #inMemory(name: string): Entry | null | undefined {
    const held = this.#held.get(name);
    if (held !== undefined && held.loading === undefined) return held.entry ?? null;
    if (this.#dirty.has(name)) return this.#dirty.get(name) ?? null;
    if (this.#flushing.has(name)) return this.#flushing.get(name) ?? null;
    return this.#cache.get(name);
  }

  /** Returns whether this put is the shard's current one, and false if only the disk knows. */
  isKnownAsLive(shardKey: Uint8Array, putId: number): boolean {
    const entry = this.#inMemory(nameOf(shardKey));
    return entry?.kind === 'live' && entry.putId === putId;
  }

  /** Returns the entry of a shard that is held. */
  get(shardKey: Uint8Array): Entry | undefined {
    const known = this.#inMemory(nameOf(shardKey));
    if (known === undefined) throw new TypeError('an entry of the index is used without a hold');
    return known ?? undefined;
  }

  /**
   * Applies an event from the log to a shard that is held. The newest event by `(order, revision)` wins, whatever the
   * order of the calls.
   */
  apply(shardKey: Uint8Array, event: ShardEvent): void {
    const order = event.kind === 'close' ? event.close.order : event.order;
    this.#nextId = Math.max(this.#nextId, order + 1);
    if (event.kind === 'close') this.#nextId = Math.max(this.#nextId, event.close.putId + 1);
    this.#changed = true;
    const current = this.get(shardKey);
    const ghosts = current?.ghosts ?? [];
    const difference = current === undefined ? 1 : compare(event, current);
    if (difference > 0) {
      // The replaced close record remains in its segment, so remember that segment.
      const left = current?.kind === 'live' ? withGhost(ghosts, current.position.segment) : ghosts;
      const next: Entry =
        event.kind === 'close'
          ? { kind: 'live', ...event.close, position: event.position, ghosts: left }
          : { kind: 'deleted', order: event.order, position: event.position, ghosts: left };
      this.#replace(shardKey, current, next);
    } else if (difference < 0 && event.kind === 'close' && current !== undefined) {
      const left = withGhost(ghosts, event.position.segment);
      if (left !== ghosts) this.#replace(shardKey, current, { ...current, ghosts: left });
    }
  }

  /**
   * Removes a deleted segment from the list of segments that contain outdated close records of this shard. If the shard
   * is deleted and the list is now empty, removes the shard's index entry. If the entry is not in memory, this happens
   * when it has been read, and before the next flush.
   */
  forgetGhost(shardKey: Uint8Array, segment: number): void {
    if (this.#inMemory(nameOf(shardKey)) === undefined) {
      const hold = this.hold([shardKey]);
      const forgetting = hold.loaded
        // After a failed read, the index refuses the flush.
        .then(
          () => this.forgetGhost(shardKey, segment),
          () => undefined,
        )
        .finally(() => {
          hold.release();
          this.#forgetting.delete(forgetting);
        });
      this.#forgetting.add(forgetting);
      return;
    }
    const current = this.get(shardKey);
    if (current?.ghosts.includes(segment)) this.#forgetGhosts(shardKey, current, [segment]);
  }

  /**
   * Marks the segment as about to be deleted. If it is missing at the next start, the index forgets the outdated close
   * records in it.
   */
  noteDrop(segment: number): void {
    this.#drops.set(segment, true);
    this.#changed = true;
  }

  /** Undoes `noteDrop`. If the segment is gone, `forgetGhost` must have been called for every close record in it. */
  forgetDrop(segment: number): void {
    this.#drops.set(segment, false);
    this.#changed = true;
  }

  /** Marks the index as being rebuilt from the beginning of the log, until `settle`. The mark outlasts a restart. */
  noteRebuild(): void {
    this.noteDrop(NO_SEGMENT);
  }

  get isRebuilding(): boolean {
    return this.#drops.get(NO_SEGMENT) === true;
  }

  /**
   * Cleans up after a replay: removes the entries of deleted shards that have no outdated close record left.
   * @param shardKeys the shards that may be such; undefined to check all entries
   */
  async settle(shardKeys: readonly Uint8Array[] | undefined): Promise<void> {
    const tombstones = shardKeys ?? [];
    for (let first = 0; first < tombstones.length; first += FLUSH_ENTRIES) {
      await Promise.all(
        tombstones.slice(first, first + FLUSH_ENTRIES).map(async (shardKey) => {
          const entry = await this.lookUp(shardKey);
          if (entry !== undefined) this.#forgetGhosts(shardKey, entry, []);
        }),
      );
    }
    if (shardKeys === undefined) {
      // Nothing else changes the index meanwhile, so the iterated entries are current.
      for await (const [shardKey, entry] of this.entries()) this.#forgetGhosts(shardKey, entry, []);
    }
    if (this.isRebuilding) this.forgetDrop(NO_SEGMENT);
  }

  /** Makes the next flush write its position, because the stored one lies behind the end of the log. */
  noteLostTail(): void {
    this.#changed = true;
  }

  /**
   * Finishes the deletions of segments that a crash interrupted. That may read all entries, so puts and deletes can go
   * on meanwhile. Compaction must not.
   */
  async finishDrops(signal: AbortSignal): Promise<void> {
    const noted = [...this.#drops].flatMap(([segment, isPending]) => (isPending ? [segment] : []));
    for (const segment of noted) {
      if (!this.#log.has(segment)) await this.forgetAllGhosts(segment, signal);
      this.forgetDrop(segment);
    }
  }

  /** Calls `forgetGhost` for every shard with an outdated close record in a deleted segment. Reads all entries. */
  async forgetAllGhosts(segment: number, signal?: AbortSignal): Promise<void> {
    for await (const [shardKey, { ghosts }] of this.entries()) {
      signal?.throwIfAborted();
      if (ghosts.includes(segment)) this.forgetGhost(shardKey, segment);
    }
  }

  /**
   * Forgets outdated close records in the segments `gone`. `entry` must be the current entry. Removes the entry of a
   * deleted shard if no outdated close record is left.
   */
  #forgetGhosts(shardKey: Uint8Array, entry: Entry, gone: readonly number[]): void {
    const ghosts = entry.ghosts.filter((ghost) => !gone.includes(ghost));
    if (entry.kind === 'deleted' && ghosts.length === 0) this.#replace(shardKey, entry, undefined);
    else if (ghosts.length < entry.ghosts.length) this.#replace(shardKey, entry, { ...entry, ghosts });
  }

  /** Yields the entries after `startAfter` in order of their keys, including those that are only in memory. */
  async *entries(startAfter?: Uint8Array): AsyncGenerator<readonly [Buffer, Entry]> {
    const after = startAfter === undefined ? undefined : nameOf(startAfter);
    const overlay = new Map([...this.#flushing, ...this.#dirty]);
    const names = [...overlay.keys()].filter((name) => after === undefined || name > after).sort(byBytes);
    let next = 0;
    const from = startAfter === undefined ? Buffer.from([ENTRY_PREFIX]) : nextKey(entryKey(startAfter));
    for await (const [key, value] of this.#storage.entries({ from, to: Buffer.from([ENTRY_PREFIX + 1]) })) {
      const shardKey = Buffer.from(key.subarray(1));
      const name = nameOf(shardKey);
      for (; next < names.length; next += 1) {
        const earlier = names[next];
        if (earlier === undefined || earlier >= name) break;
        const entry = overlay.get(earlier);
        if (entry !== undefined) yield [Buffer.from(earlier, 'latin1'), entry];
      }
      if (names[next] === name) next += 1;
      const entry = overlay.has(name) ? overlay.get(name) : this.#decode(key, value);
      if (entry !== undefined) yield [shardKey, entry];
    }
    for (const name of names.slice(next)) {
      const entry = overlay.get(name);
      if (entry !== undefined) yield [Buffer.from(name, 'latin1'), entry];
    }
  }

  /**
   * Writes the updates that are in memory. Calls `position` at the start of the write: it returns the log position that
   * the written index covers. Everything before this position must have been applied.
   * @throws IndexDamagedError; the index is then unusable, but the log is not affected.
   */
  async flush(position: () => LogPoint): Promise<void> {
    if (!this.#hasSegments) await this.loadSegments();
    while (this.#flush !== undefined || this.#forgetting.size > 0)
      await (this.#flush ?? Promise.all(this.#forgetting));
    if (!this.#changed && !this.recent.hasChanges) return;
    this.#flush = this.#write(position());
    try {
      await this.#flush;
    } finally {
      this.#flush = undefined;
    }
  }

  close(): Promise<void> {
    return this.#storage.close();
  }

  async #write(position: LogPoint): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    const taken = this.#dirty;
    this.#flushing = taken;
    this.#dirty = new Map();
    this.#dirtyBytes = 0;
    this.#changed = false;
    this.#position = position;
    this.#batch += 1;
    const operations: IndexOperation[] = [];
    const put = (key: Buffer, body: Buffer | undefined): void => {
      operations.push({ key, value: body === undefined ? undefined : sealValue(key, body) });
    };
    for (const [name, entry] of taken) {
      put(entryKey(Buffer.from(name, 'latin1')), entry === undefined ? undefined : encodeEntry(entry));
    }
    for (const [key, isListed] of this.recent.takeChanges()) put(key, isListed ? Buffer.alloc(0) : undefined);
    for (const segment of this.#dirtySegments) {
      const bytes = this.#segments.get(segment);
      put(segmentKey(segment), bytes === undefined ? undefined : numbers(bytes));
    }
    this.#dirtySegments.clear();
    for (const [segment, pending] of this.#drops) {
      put(dropKey(segment), pending ? Buffer.alloc(0) : undefined);
      if (!pending) this.#drops.delete(segment);
    }
    const { segment, offset } = position;
    const meta = numbers(segment, offset, this.#nextId, this.#shards, this.#liveBytes, this.#batch);
    const { completeFrom } = this.recent;
    const tail = numbers(this.#droppedBefore(segment), ...(completeFrom === undefined ? [] : [completeFrom]));
    put(META_KEY, Buffer.concat([meta, this.#log.id, tail]));
    put(batchKey(this.#batch), Buffer.alloc(0));
    if (this.#batch > BATCH_MARKERS) put(batchKey(this.#batch - BATCH_MARKERS), undefined);
    try {
      await this.#storage.write(operations);
    } catch (error) {
      throw this.#fail('a write failed', error);
    }
    this.#flushing = new Map();
  }

  async #load(): Promise<boolean> {
    const meta = await this.#storage.get(META_KEY);
    let markers = 0;
    let newest = 0;
    for await (const [key] of this.#storage.entries(prefixRange(BATCH_PREFIX))) {
      markers += 1;
      newest = Number(Buffer.from(key).readBigUInt64BE(1));
    }
    if (meta === undefined) {
      for await (const _entry of this.#storage.entries({ from: Buffer.alloc(0), to: Buffer.from([0xff]) }))
        return false;
      return true;
    }
    const body = unsealValue(META_KEY, meta);
    if (body === undefined || !body.subarray(48, 64).equals(this.#log.id)) return false;
    const at = (place: number): number => readUInt64(body, place * 8);
    this.#position = { segment: at(0), offset: at(1) };
    this.#nextId = at(2) + ID_STEP;
    this.#shards = at(3);
    this.#liveBytes = at(4);
    this.#batch = at(5);
    if (body.length >= 80) this.recent.trustFrom(at(9));
    if (newest !== this.#batch || markers !== Math.min(this.#batch, BATCH_MARKERS)) return false;
    for await (const [key] of this.#storage.entries(prefixRange(DROP_PREFIX))) {
      this.#drops.set(Buffer.from(key).readUInt32BE(1), true);
    }
    return body.length < 72 || !this.#isBehindDrops(readUInt64(body, 64));
  }

  async #loadSegments(): Promise<void> {
    try {
      for await (const [key, value] of this.#storage.entries(prefixRange(SEGMENT_PREFIX))) {
        const bytes = unsealValue(key, value);
        if (bytes?.length !== 8) throw this.#lose('the size of a segment fails its checksum');
        this.#addLiveBytes(Buffer.from(key).readUInt32BE(1), readUInt64(bytes, 0));
      }
    } catch (error) {
      throw this.#fail('a read failed', error);
    }
    this.#hasSegments = true;
  }

  /**
   * Whether the newest batches of the stored index were lost. The index is always written before a segment is deleted.
   * So if more segments are missing than the stored index knows of, later batches are missing too.
   */
  #isBehindDrops(droppedThen: number): boolean {
    const dropped = this.#droppedBefore(this.#position?.segment ?? 0) - droppedThen;
    return dropped > [...this.#drops.keys()].filter((segment) => segment !== NO_SEGMENT).length;
  }

  /** Returns how many segments up to `segment` have been deleted. */
  #droppedBefore(segment: number): number {
    return segment - (this.#log.segments.findLastIndex(({ id }) => id <= segment) + 1);
  }

  /**
   * Replaces an entry. `before` must be the current entry. The caller passes it, because reading it again would cost
   * one disk read per record during a rebuild.
   */
  #replace(shardKey: Uint8Array, before: Entry | undefined, entry: Entry | undefined): void {
    if (before !== undefined) this.#count(before, -1);
    if (entry !== undefined) this.#count(entry, 1);
    this.recent.replaced(shardKey, { before, now: entry });
    const name = nameOf(shardKey);
    this.#dirty.set(name, entry);
    this.#cache.set(name, entry ?? null);
    const held = this.#held.get(name);
    if (held !== undefined) held.entry = entry;
    this.#dirtyBytes += 128 + (entry?.kind === 'live' ? entry.blocks.length * 4 : 0);
    this.#changed = true;
  }

  #count(entry: Entry, sign: 1 | -1): void {
    this.#countRecord(entry.position, sign);
    if (entry.kind !== 'live') return;
    this.#shards += sign;
    this.#liveBytes += sign * entry.sizeBytes;
    for (let number = 0; number < entry.blocks.length; number += 1) {
      const position = blockPosition(entry, number);
      if (position !== undefined) this.#countRecord(position, sign);
    }
  }

  #countRecord(position: Position, sign: 1 | -1): void {
    this.#addLiveBytes(position.segment, sign * position.lengthBytes);
    this.#dirtySegments.add(position.segment);
  }

  #addLiveBytes(segment: number, change: number): void {
    const bytes = this.liveBytesOf(segment) + change;
    if (bytes === 0) this.#segments.delete(segment);
    else this.#segments.set(segment, bytes);
  }

  #decode(key: Uint8Array, value: Uint8Array): Entry {
    const body = unsealValue(key, value);
    const entry = body === undefined ? undefined : decodeEntry(body);
    if (entry !== undefined) return entry;
    throw this.#lose('an entry fails its checksum');
  }

  #lose(reason: string): Error {
    // Remove the meta record, so that the next start rebuilds the index. If this write fails too, the same value fails
    // its checksum again.
    this.#storage.write([{ key: META_KEY, value: undefined }]).catch(() => undefined);
    this.#failure ??= new IndexLostError(reason);
    return this.#failure;
  }

  #fail(reason: string, cause: unknown): Error {
    this.#failure ??= new IndexDamagedError(reason, { cause });
    return this.#failure;
  }
}

/**
 * Compares an event with a shard's index entry. Positive: the event is newer. Negative: it is older. Zero: the entry
 * already reflects it.
 */
function compare(event: ShardEvent, entry: Entry): number {
  const order = event.kind === 'close' ? event.close.order : event.order;
  if (order !== entry.order) return order - entry.order;
  if (event.kind === 'close' && entry.kind === 'live' && event.close.revision !== entry.revision) {
    return event.close.revision - entry.revision;
  }
  const { position } = entry;
  return event.position.segment - position.segment || event.position.offset - position.offset;
}

function withGhost(ghosts: readonly number[], segment: number): readonly number[] {
  return ghosts.includes(segment) ? ghosts : [...ghosts, segment].sort((a, b) => a - b);
}

function nameOf(shardKey: Uint8Array): string {
  return Buffer.from(shardKey.buffer, shardKey.byteOffset, SHARD_KEY_BYTES).toString('latin1');
}

/** Compares Latin-1 names, whose order is that of their bytes. */
function byBytes(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

function entryKey(shardKey: Uint8Array): Buffer {
  const key = Buffer.allocUnsafe(1 + SHARD_KEY_BYTES);
  key[0] = ENTRY_PREFIX;
  key.set(shardKey.subarray(0, SHARD_KEY_BYTES), 1);
  return key;
}

function segmentKey(segment: number): Buffer {
  const key = Buffer.from([SEGMENT_PREFIX, 0, 0, 0, 0]);
  key.writeUInt32BE(segment, 1);
  return key;
}

function dropKey(segment: number): Buffer {
  const key = segmentKey(segment);
  key[0] = DROP_PREFIX;
  return key;
}

function batchKey(batch: number): Buffer {
  const key = Buffer.alloc(9, BATCH_PREFIX);
  key.writeBigUInt64BE(BigInt(batch), 1);
  return key;
}

function prefixRange(prefix: number): { from: Buffer; to: Buffer } {
  return { from: Buffer.from([prefix]), to: Buffer.from([prefix + 1]) };
}

/** Returns the smallest key after `key`. */
function nextKey(key: Buffer): Buffer {
  return Buffer.concat([key, Buffer.from([0])]);
}

function numbers(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(values.length * 8);
  for (const [place, value] of values.entries()) writeUInt64(bytes, value, place * 8);
  return bytes;
}
