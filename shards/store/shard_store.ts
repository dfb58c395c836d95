import * as path from 'node:path';
import { crc32 } from '@node-rs/crc32';
import type { LogPoint } from '../../wal/append_log.ts';
import { StoreActivity } from './activity.ts';
import { CachedBlocks } from './cached_blocks.ts';
import { candidates, compactSegment, type CompactedSegment, type CompactionSource } from './compaction.ts';
import { DamagedShards } from './damaged_shards.ts';
import { DiskPace, type SharedThread } from './disk_pace.ts';
import { minDirectBytes } from '../../base/files/direct_io.ts';
import { GatheredRuns } from './gathered_runs.ts';
import type { FileSystem } from '../../base/files/file_system.ts';
import { isOnLocalFileSystem } from '../../base/files/local_file_system.ts';
import { MAX_PAYLOAD_BYTES } from '../../wal/format.ts';
import type { IndexStorage } from '../../base/level/index_storage.ts';
import { isIndexLost, LevelIndex, type CheckedLater } from './level_index.ts';
import { LineageFile } from '../lineage_file.ts';
import { Log } from '../../wal/log.ts';
import type { LogOptions } from '../../wal/log_options.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import { Pace, type Rate } from '../../base/async/pace.ts';
import { abortable } from '../../base/async/waiting.ts';
import type { RecoveryReport } from '../../wal/recovery.ts';
import { scrubLog, type ScrubOptions, type ScrubReport } from '../../wal/scrub.ts';
import { ShardInvalidError, ShardNotFoundError, StoreClosedError, type Stamp } from '../errors.ts';
import {
  decodeShardKey,
  encodeClose,
  encodePutKey,
  encodeShardKey,
  encodeTombstone,
  RECORD_CLOSE,
  RECORD_TOMBSTONE,
  SHARD_KEY_BYTES,
  type LiveEntry,
} from './shard_format.ts';
import { scanLog } from './log_order.ts';
import { getMany, putMany, statMany, type BatchSource } from './shard_batches.ts';
import type { ShardIndex } from './shard_index.ts';
import { liveEntry, ShardReader } from './shard_reader.ts';
import { openIndex, REPLAYED_TYPES, type OnReindex, type ReplayReport } from './shard_replay.ts';
import type {
  BackgroundStorage,
  DeleteOptions,
  ByteRange,
  LineageMark,
  MarkChange,
  PutOptions,
  RecentScan,
  RecentShards,
  ShardKey,
  ShardStat,
  ShardStorage,
  StorageUsage,
} from '../shard_storage.ts';
import { releaseBlock, writeBody } from './shard_writer.ts';
import { claimDirectory, whileStamped } from './stamp.ts';
import { StartCheck } from './start_check.ts';
import { watchedIndex } from './watched_index.ts';

const MIB = 1024 * 1024;

export interface ShardStoreOptions {
  readonly directory: string;
  /** Owner of the directory. Written into an empty directory; a directory of another node is refused. */
  readonly stamp: Stamp;
  /** Whether a directory without a stamp is refused, instead of being created and stamped. Default false. */
  readonly mustExist?: boolean;
  /**
   * Whether the process goes on without this store. The store then gives up on its disk sooner: when a call hangs for
   * 10 s, when reads fail at many places, and when a file of the index can't be read, which is otherwise rebuilt.
   * Default false.
   */
  readonly canFailAlone?: boolean;
  /** Aborts the opening, which takes long if the index must be rebuilt. The next one continues the rebuild. */
  readonly signal?: AbortSignal;
  readonly fileSystem?: FileSystem;
  /** Whether to offer `cachedBlocks`, which go past `fileSystem`, if the directory is on a local one. Default false. */
  readonly offersCachedBlocks?: boolean;
  /** Shared by the stores on this thread. Default: one of its own. */
  readonly thread?: SharedThread;
  /** Opens the index in the store's subdirectory `index`. Default: a Level database. */
  readonly openIndex?: (directory: string) => Promise<IndexStorage>;
  /**
   * Whether `open` leaves the checks that take long in a large store to the background; see `checked`. Default false.
   */
  readonly defersChecks?: boolean;
  /** Whether a lost index is rebuilt from the summaries of the segments. Default true. */
  readonly usesSummaries?: boolean;
  /** Called when the summary of a segment can't be written, read or removed. The store goes on without it. */
  readonly onSummaryError?: (error: unknown) => void;
  /** Called for each segment that is read while the index is rebuilt. */
  readonly onReindex?: OnReindex;
  /** Called once for each shard that is found to be damaged. */
  readonly onDamage?: () => void;
  /** Interval for writing the index. Default 1 s, and longer if the log `seeks`. With 0, it is written only by `checkpoint`. */
  readonly flushIntervalMs?: number;
  /** Maximum bytes of one put that are being written at the same time. Default 8 MiB. */
  readonly maxUnwrittenBytes?: number;
  /** Memory in which simultaneous puts gather long runs, if the log `seeks`. Default 64 MiB. */
  readonly runMemoryBytes?: number;
  /** Number of blocks to read ahead. Default 2. */
  readonly readAheadBlocks?: number;
  /**
   * Options of the log. Defaults as in `LogOptions`, except `reserveBytes` (512 MiB), `maxWaitingBytes` (8 MiB) and
   * `maxGroupBytes` (4 MiB).
   */
  readonly log?: Pick<
    LogOptions,
    | 'segmentSizeBytes'
    | 'reserveBytes'
    | 'maxWaitingBytes'
    | 'maxGroupBytes'
    | 'maxUnsyncedBytes'
    | 'seeks'
    | 'minPaddedBytes'
    | 'stallTimeoutMs'
    | 'maxOpenFiles'
  >;
}

/** What was found when the store was opened. */
export interface StoreRecovery {
  readonly log: RecoveryReport;
  readonly replay: ReplayReport;
}

interface CompactOptions {
  /** Maximum rate at which live records are copied. Default: no limit. */
  readonly bytesPerSecond?: Rate;
  readonly signal?: AbortSignal;
  /** Minimum fraction of dead bytes for a segment to be compacted. Default 0.5. */
  readonly minDeadFraction?: number;
  readonly maxSegments?: number;
  /** Compacts only these segments. */
  readonly segments?: readonly number[];
}

/** Compaction reads in bursts of this length, short enough that requests can use the disk in between. */
const compactionBurstMs = 50;
/** Free space reserved for compaction, which must copy a segment's live records before it can delete the segment. */
export const RESERVE_BYTES = 512 * MIB;
/**
 * Limits for the data that waits for the disk, and for one group commit. Lower than the log's own defaults: waiting
 * data uses memory, and measurements show that larger groups are not faster.
 */
const WAITING_BYTES = 8 * MIB;
const GROUP_BYTES = 4 * MIB;
/** An index up to this size is checked before the store opens, also with `defersChecks`. */
const FOREGROUND_CHECK_BYTES = 4 * MIB;
/** A hard disk needs two seeks for each write of the index, so it gets them this many times less often. */
const SEEKING_FLUSH_FACTOR = 5;
const MAX_BLOCKS = 1 << 20;
/** Limits of the log for `canFailAlone`. */
const FAILING_ALONE = { stallTimeoutMs: 10_000, maxUnreadablePlaces: 16 };
/** Fewer dead bytes are not worth the syncs of a new segment. */
const MIN_SEALED_DEAD_BYTES = 64 * 1024;

/**
 * The shards of one node, stored in a log and found through an index; see shards/SHARDS.md. The directory contains
 * `stamp.json`, `lineage.json`, `log/` and `index/`.
 */
export class ShardStore implements ShardStorage {
  readonly recovery: StoreRecovery;
  readonly activity = new StoreActivity();
  readonly pace: DiskPace;
  /** Tells `usage` whether any loss of this store is known to the metadata. The owner of the store sets it. */
  isChecked: () => Promise<boolean> = () => Promise.resolve(true);
  /** These calls keep to `pace`, which counts the ordinary ones as clients. */
  readonly background: BackgroundStorage = {
    statMany: (shards) => statMany(this.#batchSource(), shards),
    getMany: (shards, signal) => getMany(this.#batchSource(), { shards, signal }),
    putMany: (shards, signal) => putMany(this.#batchSource(), { shards, signal }),
    scanLog: async (scan) => {
      this.#checkOpen();
      return scanLog(this.#batchSource(), scan);
    },
    get: async (shard, range) => {
      const { stat, body } = await this.#get(shard, range);
      return { stat, body: this.pace.paced(body, { isWrite: false }) };
    },
    put: (shard, options, body, signal) =>
      this.#put(shard, { options, body: this.pace.paced(body, { isWrite: true, signal }), signal }),
  };
  /** Free space below which puts are refused. */
  readonly reserveBytes: number;
  /** For other files in the store's directory. Its calls fail with the store, and create nothing once the disk is gone. */
  readonly fileSystem: FileSystem;
  readonly cachedBlocks: CachedBlocks | undefined;
  readonly #log: Log;
  readonly #index: ShardIndex;
  readonly #maxUnwrittenBytes: number;
  readonly #runs: GatheredRuns;
  readonly #timer: NodeJS.Timeout | undefined;
  /** For each append that is not in the index yet: the end of the log when the append began. */
  readonly #unapplied = new Set<LogPoint>();
  /** For each put in progress: the first segment that may contain its blocks, and their size so far. */
  readonly #puts = new Set<{ readonly segment: number; sizeBytes: number }>();
  readonly #damaged: DamagedShards;
  readonly #reader: ShardReader;
  readonly #lineage: LineageFile;
  readonly #sawClient = (): void => this.pace.clients.saw();
  readonly #startCheck: StartCheck;
  #compacting = false;
  /** Segments that compaction kept because of damage, with the live bytes that they had then. */
  readonly #kept = new Map<number, number>();
  #closing: Promise<void> | undefined;

  private constructor(
    options: ShardStoreOptions,
    parts: {
      readonly fileSystem: FileSystem;
      readonly log: Log;
      readonly index: ShardIndex;
      readonly replay: ReplayReport;
      readonly lineage: LineageFile;
      readonly startCheck: StartCheck;
      readonly hasCachedBlocks: boolean;
    },
  ) {
    this.reserveBytes = options.log?.reserveBytes ?? RESERVE_BYTES;
    this.fileSystem = parts.fileSystem;
    this.pace = new DiskPace(options.thread);
    this.#log = parts.log;
    this.#index = parts.index;
    if (parts.hasCachedBlocks) {
      const log = { directory: path.resolve(options.directory, 'log'), logId: parts.log.id };
      this.cachedBlocks = CachedBlocks.create(log, this.#sawClient);
    }
    this.#lineage = parts.lineage;
    this.#startCheck = parts.startCheck;
    this.#damaged = new DamagedShards(options.onDamage);
    this.#maxUnwrittenBytes = options.maxUnwrittenBytes ?? 8 * MIB;
    this.#runs = new GatheredRuns(() => (parts.log.seeks ? (options.runMemoryBytes ?? 64 * MIB) : 0));
    this.#reader = new ShardReader({
      log: parts.log,
      index: parts.index,
      damaged: this.#damaged,
      cachedBlocks: this.cachedBlocks,
      readAheadBlocks: options.readAheadBlocks ?? 2,
      checkOpen: () => this.#checkOpen(),
    });
    this.recovery = { log: parts.log.recovery, replay: parts.replay };
    const intervalMs = options.flushIntervalMs ?? 1000;
    if (intervalMs > 0) {
      let ticks = 0;
      this.#timer = setInterval(() => {
        if (this.#log.seeks && ++ticks % SEEKING_FLUSH_FACTOR !== 0) return;
        // The index and the log remember a failure and refuse all further operations.
        void Promise.allSettled([this.checkpoint(), this.#log.syncIfQuiet()]);
      }, intervalMs);
      this.#timer.unref();
    }
  }

  /**
   * Opens the store in its directory.
   * @throws StampMismatchError, StampMissingError, StampDamagedError, DirectoryLockedError, LogDamagedError, system
   * errors, and the reason of an aborted `signal`. Nothing is open then.
   */
  static async open(options: ShardStoreOptions): Promise<ShardStore> {
    try {
      return await ShardStore.#open(options);
    } catch (error) {
      // The replay has met damage in the index, which the next opening knows of.
      if (isIndexLost(error)) return ShardStore.#open(options);
      throw error;
    }
  }

  static async #open(options: ShardStoreOptions): Promise<ShardStore> {
    const {
      directory,
      stamp: expected,
      mustExist = false,
      canFailAlone = false,
      defersChecks = false,
      usesSummaries = true,
      onSummaryError = () => undefined,
      signal,
      onReindex,
    } = options;
    const disk = options.fileSystem ?? new NodeFileSystem();
    signal?.throwIfAborted();
    if (!mustExist) await disk.makeDirectory(directory);
    await claimDirectory(disk, { directory, expected, mustExist });
    const hasCachedBlocks = options.offersCachedBlocks === true && (await isOnLocalFileSystem(directory));
    const log = await Log.open({
      reserveBytes: RESERVE_BYTES,
      maxWaitingBytes: WAITING_BYTES,
      maxGroupBytes: GROUP_BYTES,
      ...(canFailAlone ? FAILING_ALONE : {}),
      ...options.log,
      summaries: { types: REPLAYED_TYPES, onError: onSummaryError },
      directory: path.join(directory, 'log'),
      fileSystem: disk,
    });
    try {
      const fileSystem = whileStamped(log.disk.fileSystem, directory);
      // Check again with the log's lock held: two nodes may have started in the empty directory at the same time.
      await claimDirectory(fileSystem, { directory, expected, mustExist: true });
      const lineage = await LineageFile.open(fileSystem, directory);
      const place = path.join(directory, 'index');
      const opened: CheckedLater = await (options.openIndex?.(place) ??
        LevelIndex.open(place, {
          keepsUnreadable: canFailAlone,
          wasSeized: log.disk.wasSeized,
          signal,
          ...(defersChecks && { foregroundBytes: FOREGROUND_CHECK_BYTES }),
        }));
      const storage = watchedIndex(opened, log.disk.calls);
      try {
        const { created } = log.recovery;
        const { index, replay } = await openIndex(storage, {
          log,
          created,
          usesSummaries,
          onReindex,
          signal,
        });
        const startCheck = new StartCheck([
          () => index.loadSegments(),
          async (stop) => opened.checked?.(stop),
          (stop) => log.checkSegments(stop),
          (stop) => index.finishDrops(stop),
        ]);
        if (!defersChecks) await startCheck.passed();
        const store = new ShardStore(options, {
          fileSystem,
          log,
          index,
          replay,
          lineage,
          startCheck,
          hasCachedBlocks,
        });
        await store.#damaged.find(index, [...log.recovery.damaged, ...replay.damage]);
        startCheck.start();
        return store;
      } catch (error) {
        await storage.close();
        throw error;
      }
    } catch (error) {
      await log.close().finally(() => log.released());
      throw error;
    }
  }

  /**
   * The error of the disk or the index that stopped the store; undefined while it works. All calls then reject. The
   * store must be closed; opening it again recovers.
   */
  get failure(): Error | undefined {
    return this.#log.failure ?? this.#index.failure ?? this.#startCheck.failure;
  }

  /**
   * Resolves when the files of the index and the segments have been checked after the start. Until then, the store
   * serves, but doesn't compact. If a check fails, so does the store.
   */
  checked(): Promise<void> {
    return this.#startCheck.passed();
  }

  /** The index, for inspection. */
  get index(): ShardIndex {
    return this.#index;
  }

  /** The log that contains the shards, for inspection. */
  get log(): Log {
    return this.#log;
  }

  /**
   * Stores a shard of at most 2^20 blocks. Chunks of `body` must not change until the promise settles. The caller must
   * end a body that stalls: until then, compaction skips all segments written since the put began.
   * @throws ShardInvalidError, LogFullError, LogFailedError, and whatever `body` throws
   */
  put(
    shard: ShardKey,
    options: PutOptions,
    body: AsyncIterable<Uint8Array>,
    signal?: AbortSignal,
  ): Promise<ShardStat> {
    return this.#put(shard, { options, body, signal, onBlock: this.#sawClient });
  }

  async #put(
    shard: ShardKey,
    put: {
      readonly options: PutOptions;
      readonly body: AsyncIterable<Uint8Array>;
      readonly signal: AbortSignal | undefined;
      readonly onBlock?: () => void;
    },
  ): Promise<ShardStat> {
    const { options, body, signal, onBlock } = put;
    onBlock?.();
    this.#checkOpen();
    const shardKey = checkShard(shard);
    const { blockSizeBytes, epoch } = checkPutOptions(options);
    const putId = this.#index.takeId();
    const progress = { segment: this.#log.end.segment, sizeBytes: 0 };
    this.#puts.add(progress);
    const hold = this.#index.hold([shardKey]);
    try {
      const written = await writeBody(this.#log, {
        shardKey,
        putId,
        blockSizeBytes,
        maxUnwrittenBytes: this.#maxUnwrittenBytes,
        runs: this.#runs,
        body,
        onBlock: () => {
          progress.sizeBytes += blockSizeBytes;
          onBlock?.();
        },
      });
      if (written.blocks.length + Number(written.last !== undefined) > MAX_BLOCKS) {
        throw new ShardInvalidError(`body: at most ${MAX_BLOCKS} blocks of ${blockSizeBytes} bytes`);
      }
      const { sizeBytes, checksum, blocks, last } = written;
      await hold.loaded;
      this.#checkOpen();
      signal?.throwIfAborted();
      // Take the order number and queue the append without waiting in between, so that the log is ordered by these
      // numbers.
      const order = this.#index.takeId();
      const close = { putId, order, revision: 0, epoch, sizeBytes, blockSizeBytes, checksum, blocks };
      const record = {
        type: RECORD_CLOSE,
        key: encodePutKey(shardKey, putId),
        payload: encodeClose(close, last !== undefined),
      };
      await this.#applied(async () => {
        const positions = await this.#log.append(last === undefined ? [record] : [last, record]);
        const position = positions.at(-1);
        if (position === undefined) throw new TypeError('an append without a position');
        const lastPlace = last === undefined ? undefined : positions[0];
        const all = lastPlace === undefined ? blocks : [...blocks, placeOf(lastPlace)];
        this.#apply(shardKey, { kind: 'close', close: { ...close, blocks: all }, position });
      });
      if (last !== undefined) releaseBlock(last);
      this.#damaged.forget(shardKey);
      if (this.#index.full) await this.checkpoint();
      return statOf(shardKey, close);
    } finally {
      hold.release();
      this.#puts.delete(progress);
    }
  }

  get(shard: ShardKey, range?: ByteRange): ReturnType<ShardStorage['get']> {
    return this.#get(shard, range, this.#sawClient);
  }

  async #get(shard: ShardKey, range?: ByteRange, onBlock?: () => void): ReturnType<ShardStorage['get']> {
    this.#checkOpen();
    const shardKey = checkShard(shard);
    const entry = await liveEntry(this.#index, shardKey);
    if (entry === undefined) throw new ShardNotFoundError(shard);
    const { offset, lengthBytes, followingBytes } = range ?? { offset: 0, lengthBytes: entry.sizeBytes };
    if (!isCount(offset) || !isCount(lengthBytes) || offset + lengthBytes > entry.sizeBytes) {
      throw new ShardInvalidError(
        `range: within 0 to ${entry.sizeBytes} expected, got ${lengthBytes} bytes from ${offset}`,
      );
    }
    return {
      stat: statOf(shardKey, entry),
      body: this.#reader.read(shardKey, entry, { offset, lengthBytes, followingBytes, onBlock }),
    };
  }

  async stat(shard: ShardKey): Promise<ShardStat | undefined> {
    this.#checkOpen();
    const shardKey = checkShard(shard);
    const entry = await liveEntry(this.#index, shardKey);
    return entry === undefined ? undefined : statOf(shardKey, entry);
  }

  async delete(shard: ShardKey, options: DeleteOptions = {}): Promise<boolean> {
    this.#checkOpen();
    const shardKey = checkShard(shard);
    const hold = this.#index.hold([shardKey]);
    try {
      await hold.loaded;
      return await this.#deleteHeld(shardKey, options);
    } finally {
      hold.release();
    }
  }

  async #deleteHeld(shardKey: Buffer, options: DeleteOptions): Promise<boolean> {
    this.#checkOpen();
    const live = this.#index.get(shardKey);
    if (live?.kind !== 'live') return false;
    // Do not wait before the tombstone has its order number: a put that completes later must get a higher number, and
    // win.
    if (options.epoch !== undefined && live.epoch !== options.epoch) return false;
    const order = this.#index.takeId();
    await this.#applied(async () => {
      const record = { type: RECORD_TOMBSTONE, key: shardKey, payload: encodeTombstone(order) };
      const [position] = await this.#log.append([record], { essential: true });
      if (position === undefined) throw new TypeError('an append without a position');
      this.#apply(shardKey, { kind: 'tombstone', order, position });
    });
    this.#damaged.forget(shardKey);
    if (this.#index.full) await this.checkpoint();
    return true;
  }

  async scan(options: {
    readonly startAfter?: ShardKey;
    readonly limit: number;
  }): Promise<readonly ShardStat[]> {
    this.#checkOpen();
    if (!isCount(options.limit)) throw new ShardInvalidError(`limit: a count expected, got ${options.limit}`);
    const startAfter = options.startAfter === undefined ? undefined : checkShard(options.startAfter);
    const found: ShardStat[] = [];
    if (options.limit === 0) return found;
    for await (const [shardKey, entry] of this.#index.entries(startAfter)) {
      if (entry.kind === 'live') found.push(statOf(shardKey, entry));
      if (found.length >= options.limit) break;
    }
    return found;
  }

  async scanRecent({ since, startAfter }: RecentScan): Promise<RecentShards> {
    this.#checkOpen();
    return this.#index.recent.scan({
      since,
      startAfter: startAfter && checkShard(startAfter),
      index: this.#index,
      checkpoint: () => this.checkpoint(),
    });
  }

  async usage(): Promise<StorageUsage> {
    this.#checkOpen();
    const { shards, liveBytes } = this.#index.totals;
    let usedBytes = 0;
    for (const segment of this.#log.segments) usedBytes += segment.sizeBytes;
    const { borrowedBytes } = this.#log;
    const [unusedBytes, isChecked] = await Promise.all([this.#log.freeBytes(), this.isChecked()]);
    const freeBytes = unusedBytes + borrowedBytes;
    return { shards, liveBytes, usedBytes, freeBytes, ...(!isChecked && { isUnchecked: true }) };
  }

  async mark(change?: MarkChange): Promise<LineageMark | undefined> {
    this.#checkOpen();
    return this.#lineage.mark(change);
  }

  /**
   * Lists shards that failed a check, with the reason, for repair. A new put or a delete removes a shard from the list.
   */
  damaged(): readonly { readonly shard: ShardKey; readonly reason: string }[] {
    return this.#damaged.list();
  }

  /** Number of shards that `damaged` lists. */
  get damagedCount(): number {
    return this.#damaged.size;
  }

  /** Number of times that a shard was found damaged which `damaged` didn't list. */
  get damageFinds(): number {
    return this.#damaged.finds;
  }

  /** Position up to which the stored index covers the log. */
  get checkpointed(): LogPoint | undefined {
    return this.#index.position;
  }

  /** Writes the index, so that the next start has little to replay. Also runs by itself; see `flushIntervalMs`. */
  async checkpoint(): Promise<void> {
    await this.#index.flush(() => {
      let least = this.#log.end;
      for (const point of this.#unapplied) if (before(point, least)) least = point;
      return least;
    });
  }

  /**
   * Frees the dead bytes of sealed segments, one segment at a time, beginning with the highest dead fraction; see
   * compaction.ts. Skips segments whose live records the disk has no room for. Puts, gets and deletes continue
   * meanwhile.
   * @throws LogFullError, and the reason of an aborted `signal`; the interrupted segment is compacted again next time
   */
  async compact(options: CompactOptions = {}): Promise<readonly CompactedSegment[]> {
    this.#checkOpen();
    if (this.#compacting) throw new ShardInvalidError('a compaction is running already');
    this.#compacting = true;
    try {
      // Compaction drops every record that the index doesn't know.
      await abortable(options.signal, () => this.checked());
      return await this.#compact(options);
    } finally {
      this.#compacting = false;
    }
  }

  /**
   * Seals the active segment if `compact` would then take it. Otherwise its dead bytes would stay until puts fill it,
   * which never happens in a store that is idle or refuses them.
   * @returns whether the segment was sealed
   */
  async sealDead(minDeadFraction: number): Promise<boolean> {
    this.#checkOpen();
    const { segment } = this.#log.end;
    const sizeBytes = this.#log.segments.at(-1)?.sizeBytes ?? 0;
    // A put that began in an earlier segment holds up compaction. Sealing would only make small segments until it ends.
    if (this.#firstUnsettledSegment() < segment) return false;
    let liveBytes = this.#index.liveBytesOf(segment);
    for (const put of this.#puts) liveBytes += put.sizeBytes;
    if (sizeBytes - liveBytes < Math.max(MIN_SEALED_DEAD_BYTES, minDeadFraction * sizeBytes)) return false;
    if (!(await this.#hasRoomFor(liveBytes)) || this.#log.end.segment !== segment) return false;
    await this.#log.roll();
    return true;
  }

  /**
   * Reads and checks everything, one segment at a time. `damaged` then lists the affected shards.
   * @throws the reason of an aborted `signal`; to continue, pass the last `next` that `onSegment` received as `from`
   */
  async scrub(options: ScrubOptions = {}): Promise<ScrubReport> {
    this.#checkOpen();
    this.activity.scrubBegan({ from: options.from ?? 0, to: this.#log.end.segment });
    const report = await scrubLog(this.#log, {
      turn: this.pace.upkeepTurn,
      ...options,
      onSegment: async (progress) => {
        await this.#damaged.find(this.#index, progress.damaged);
        this.activity.scrubbed(progress, this.#log.segments);
        await options.onSegment?.(progress);
        this.#checkOpen();
      },
    });
    this.activity.scrubCompleted();
    return report;
  }

  /**
   * Reads a whole shard and compares it with the checksum in its close record.
   * @throws ShardNotFoundError, ShardDamagedError
   */
  async check(shard: ShardKey): Promise<void> {
    this.#checkOpen();
    const shardKey = checkShard(shard);
    const entry = await liveEntry(this.#index, shardKey);
    if (entry === undefined) throw new ShardNotFoundError(shard);
    let checksum = 0;
    for await (const piece of this.#reader.read(shardKey, entry, {
      offset: 0,
      lengthBytes: entry.sizeBytes,
    })) {
      checksum = crc32(piece, checksum);
    }
    if (checksum !== entry.checksum) throw this.#damaged.add(shardKey, 'the checksum of the whole is wrong');
  }

  /**
   * Releases every file and lock, also after a failure. Settles only when that is done, so on a disk that hangs, not
   * before the disk answers. The directory can then be opened again.
   */
  async close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #close(): Promise<void> {
    clearInterval(this.#timer);
    // The check needs the open log to tell the next start that it was stopped, and has not failed.
    await this.#startCheck.stop();
    try {
      // Close the log first: the last checkpoint must include everything that the log still acknowledges.
      await this.#log.close();
      if (this.failure === undefined) await this.checkpoint();
    } finally {
      await this.#index.close().finally(() => this.#log.released());
    }
  }

  async #compact(options: CompactOptions): Promise<CompactedSegment[]> {
    const source: CompactionSource = {
      log: this.#log,
      index: this.#index,
      applied: (action) => this.#applied(action),
      firstUnsettledSegment: () => this.#firstUnsettledSegment(),
      checkpoint: () => this.checkpoint(),
      hasRoomFor: (bytes) => this.#hasRoomFor(bytes),
    };
    // Without a rate, space is scarce, and clients need it at once.
    const turn = options.bytesPerSecond === undefined ? undefined : this.pace.upkeepTurn;
    const pace = new Pace({
      perSecond: options.bytesPerSecond ?? Infinity,
      burstMs: compactionBurstMs,
      turn,
    });
    const spend = (bytes: number): Promise<void> => pace.take(bytes, options.signal);
    const done: CompactedSegment[] = [];
    for (const { segment, liveBytes } of candidates(source, options.minDeadFraction ?? 0.5)) {
      if (done.length >= (options.maxSegments ?? Infinity)) break;
      if (options.segments?.includes(segment) === false) continue;
      // Skip a segment that was kept because of damage if nothing has been repaired since.
      if (this.#kept.get(segment) === this.#index.liveBytesOf(segment)) continue;
      if (!(await this.#hasRoomFor(liveBytes))) continue;
      this.#checkOpen();
      const compacted = await compactSegment(source, { segment, spend });
      done.push(compacted);
      this.activity.compacted(compacted);
      if (compacted.kept) this.#kept.set(segment, this.#index.liveBytesOf(segment));
      else this.#kept.delete(segment);
    }
    if (done.length > 0) await this.checkpoint();
    return done;
  }

  #batchSource(): BatchSource {
    return {
      log: this.#log,
      index: this.#index,
      pace: this.pace,
      get: (shard, range) => this.#get(shard, range),
      put: (shard, options, body, signal) => this.#put(shard, { options, body, signal }),
      stat: (shard) => this.stat(shard),
      keyOf: (shard) => {
        this.#checkOpen();
        return checkShard(shard);
      },
    };
  }

  #firstUnsettledSegment(): number {
    return Math.min(
      this.#log.end.segment,
      ...[...this.#puts, ...this.#unapplied].map(({ segment }) => segment),
    );
  }

  /**
   * Whether compaction may copy so many bytes. It leaves a part of the reserve to tombstones and the index, so that
   * deletions go on. A segment with few live bytes needs less, because it gives the space back at once.
   */
  async #hasRoomFor(bytes: number): Promise<boolean> {
    return (await this.#log.freeBytes()) >= bytes + Math.min(bytes, this.reserveBytes / 4);
  }

  /** Applies a put or a deletion to the index and to the places of cached blocks. The shard must be held. */
  #apply(shardKey: Uint8Array, event: Parameters<ShardIndex['apply']>[1]): void {
    const before = this.#index.get(shardKey);
    this.#index.apply(shardKey, event);
    if (before?.kind === 'live') this.cachedBlocks?.forget(statOf(shardKey, before));
    const now = this.#index.get(shardKey);
    // Larger shards are written past the page cache.
    if (now?.kind === 'live' && now.sizeBytes < minDirectBytes && now.blocks[0] !== undefined)
      this.cachedBlocks?.note(statOf(shardKey, now), { number: 0, place: now.blocks[0] });
  }

  /** Runs an append and its index update. Until both are done, no checkpoint covers the append. */
  async #applied(action: () => Promise<void>): Promise<void> {
    const { segment, offset } = this.#log.end;
    const point = { segment, offset };
    this.#unapplied.add(point);
    try {
      await action();
    } finally {
      this.#unapplied.delete(point);
    }
  }

  #checkOpen(): void {
    const { failure } = this;
    if (failure !== undefined) throw failure;
    if (this.#closing !== undefined) throw new StoreClosedError();
  }
}

function checkShard(shard: ShardKey): Buffer {
  if (shard.contentId.length !== SHARD_KEY_BYTES - 1) {
    throw new ShardInvalidError(`contentId: 32 bytes expected, got ${shard.contentId.length}`);
  }
  if (!isCount(shard.index) || shard.index > 255) {
    throw new ShardInvalidError(`index: an integer from 0 to 255 expected, got ${shard.index}`);
  }
  return encodeShardKey(shard);
}

function checkPutOptions(options: PutOptions): PutOptions {
  const { blockSizeBytes, epoch } = options;
  if (!isCount(blockSizeBytes) || blockSizeBytes < 1 || blockSizeBytes > MAX_PAYLOAD_BYTES) {
    throw new ShardInvalidError(
      `blockSizeBytes: from 1 to ${MAX_PAYLOAD_BYTES} expected, got ${blockSizeBytes}`,
    );
  }
  if (epoch < 0n || epoch >= 1n << 64n) {
    throw new ShardInvalidError(`epoch: an unsigned 64-bit number expected, got ${epoch.toString()}`);
  }
  return options;
}

function statOf(
  shardKey: Uint8Array,
  close: Pick<LiveEntry, 'sizeBytes' | 'blockSizeBytes' | 'epoch'>,
): ShardStat {
  const { sizeBytes, blockSizeBytes, epoch } = close;
  return { ...decodeShardKey(shardKey), sizeBytes, blockSizeBytes, epoch };
}

function placeOf({ segment, offset }: LogPoint): LogPoint {
  return { segment, offset };
}

function before(a: LogPoint, b: LogPoint): boolean {
  return a.segment < b.segment || (a.segment === b.segment && a.offset < b.offset);
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}
