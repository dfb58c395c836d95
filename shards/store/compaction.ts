import { slicesOf } from '../../base/async/in_slices.ts';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import type { Position, ScanItem, ScanOptions, StoredRecord } from '../../wal/append_log.ts';
import { LogFullError, RecordDamagedError } from '../../wal/errors.ts';
import type { Log } from '../../wal/log.ts';
import { diskRunBytes } from './gathered_runs.ts';
import {
  blockPosition,
  decodeBlockNumber,
  decodePutId,
  encodeClose,
  encodePutKey,
  encodeTombstone,
  RECORD_BLOCK,
  RECORD_CLOSE,
  RECORD_TOMBSTONE,
  SHARD_KEY_BYTES,
  type BlockPlace,
  type LiveEntry,
} from './shard_format.ts';
import type { Hold, ShardIndex } from './shard_index.ts';

/** The parts of a store that compaction uses. */
export interface CompactionSource {
  readonly log: Log;
  readonly index: ShardIndex;
  /** Runs an append together with its update of the index. */
  readonly applied: (action: () => Promise<void>) => Promise<void>;
  /** Returns the first segment that may contain records which are not in the index yet. */
  readonly firstUnsettledSegment: () => number;
  readonly checkpoint: () => Promise<void>;
  /** Whether the disk has room for copies of this size. */
  readonly hasRoomFor: (bytes: number) => Promise<boolean>;
}

/** A segment that may be compacted, with its size and the part of it that is dead. */
interface Candidate {
  readonly segment: number;
  readonly sizeBytes: number;
  readonly liveBytes: number;
  readonly deadFraction: number;
}

export interface CompactedSegment {
  readonly segment: number;
  readonly movedBytes: number;
  readonly freedBytes: number;
  /** Whether the segment was kept, because it contains a damaged live record that must be repaired first. */
  readonly kept: boolean;
}

/**
 * Thrown when the remaining copies of a segment no longer fit, as when several stores compact on one disk. The copies that
 * were made are then dead bytes.
 */
export class CompactionPostponedError extends LogFullError {}

/** Limits for copies that are being written at the same time. */
const MAX_UNDERWAY_BYTES = 8 * 1024 * 1024;
const MAX_UNDERWAY = 256;
/** Number of copied bytes after which the free space is checked again. */
const ROOM_CHECK_BYTES = 4 * 1024 * 1024;

/** Returns the sealed segments whose dead fraction is at least `minDeadFraction`, the highest fraction first. */
export function candidates(source: CompactionSource, minDeadFraction: number): readonly Candidate[] {
  const { log, index } = source;
  const first = source.firstUnsettledSegment();
  return log.segments
    .filter(({ id, sealed }) => sealed && id < first)
    .map(({ id, sizeBytes }) => {
      const liveBytes = index.liveBytesOf(id);
      return { segment: id, sizeBytes, liveBytes, deadFraction: 1 - liveBytes / sizeBytes };
    })
    .filter(({ deadFraction }) => deadFraction >= minDeadFraction)
    .sort((a, b) => b.deadFraction - a.deadFraction);
}

interface CompactionJob {
  readonly segment: number;
  /** Waits until the pace allows so many bytes. */
  readonly spend: (bytes: number) => Promise<void>;
}

interface MovedShard {
  readonly shardKey: Buffer;
  readonly entry: LiveEntry;
  /** Numbers of the blocks that are copied after the scan. */
  readonly later: number[];
  readonly places: Map<number, BlockPlace>;
  copiedBytes: number;
}

/**
 * Copies the live records of a segment to the end of the log and deletes the segment. After a crash at any step, the
 * old records exist, or both old and new ones. Of two close records of the same put, the one with the higher revision
 * counts.
 *
 * 1. Copy the blocks, those of one shard next to each other. Nothing refers to the copies yet, so they need no sync.
 * 2. For each affected shard, write a close record with the next revision that refers to the new positions. Copy the
 *    tombstones that still invalidate records in other segments. Update the index, unless the shard was deleted or
 *    replaced meanwhile.
 * 3. Write the index, and record in it that the segment is about to be deleted. A replay of the log would find the
 *    copies anyway. But this way, the stored index never refers to a deleted segment, and a deleted segment is never
 *    mistaken for a lost one.
 * 4. Delete the segment's file and sync the directory.
 * 5. Only now forget the tombstones that were needed to invalidate close records in this segment.
 *
 * @throws CompactionPostponedError, LogFullError
 */
export async function compactSegment(
  source: CompactionSource,
  job: CompactionJob,
): Promise<CompactedSegment> {
  // The entries of the segment's shards are held to the end, because each step decides by their current state.
  const holds: Hold[] = [];
  const copies = new Underway();
  const prepare: ScanOptions['prepare'] = async (records) => {
    const hold = source.index.hold(records.map(({ key }) => key));
    holds.push(hold);
    await hold.loaded;
  };
  try {
    return await copyAndDrop(source, { ...job, copies, prepare });
  } finally {
    await copies.settled();
    source.log.borrowedBytes = 0;
    for (const hold of holds) hold.release();
  }
}

async function copyAndDrop(
  source: CompactionSource,
  job: CompactionJob & Required<Pick<ScanOptions, 'prepare'>> & { readonly copies: Underway },
): Promise<CompactedSegment> {
  const { log, index } = source;
  const { segment, spend, copies, prepare } = job;
  const moved = new Map<string, MovedShard>();
  const closes = new Set<string>();
  const tombstones: { readonly shardKey: Buffer; readonly position: Position }[] = [];
  let movedBytes = 0;
  let checkedBytes = 0;
  let sizeBytes = 0;
  let damaged = false;

  const admit = async (shard: MovedShard, lengthBytes: number): Promise<void> => {
    if (movedBytes - checkedBytes >= ROOM_CHECK_BYTES) {
      checkedBytes = movedBytes;
      if (!(await source.hasRoomFor(index.liveBytesOf(segment) - stillLiveBytes(index, moved))))
        throw new CompactionPostponedError(`no space left to compact segment ${segment}`);
    }
    movedBytes += lengthBytes;
    shard.copiedBytes += lengthBytes;
    log.borrowedBytes = movedBytes;
    await log.ready(lengthBytes);
  };

  // Without `transient`, each chunk would get new memory, and the pace keeps it until a full garbage collection.
  for await (const item of log.scanSegment(segment, { transient: true, prepare })) {
    if (item.kind === 'damage') {
      damaged = true;
      continue;
    }
    const { position, record } = item;
    sizeBytes += position.lengthBytes;
    const shardKey = Buffer.from(record.key.subarray(0, SHARD_KEY_BYTES));
    const name = shardKey.toString('latin1');
    if (record.type === RECORD_CLOSE) closes.add(name);
    const found = judge(index, { shardKey, item });
    if (found === 'tombstone') {
      tombstones.push({ shardKey, position });
    } else if (found !== undefined) {
      const shard = moved.get(name) ?? {
        shardKey,
        entry: found.entry,
        later: [],
        places: new Map<number, BlockPlace>(),
        copiedBytes: 0,
      };
      moved.set(name, shard);
      const { block } = found;
      if (block !== undefined && shard.entry.blocks.length > 1) {
        shard.later.push(block);
      } else if (block !== undefined) {
        await admit(shard, position.lengthBytes);
        await copies.add(record.payload.length, () =>
          copyBlocks(log, shard, new Map([[block, copyOf(record)]])),
        );
      }
    }
    await spend(position.lengthBytes);
  }
  for (const shard of moved.values()) {
    const perRun = Math.ceil(diskRunBytes / shard.entry.blockSizeBytes);
    for (const numbers of slicesOf(
      shard.later.sort((a, b) => a - b),
      Math.min(perRun, MAX_UNDERWAY),
    )) {
      if (index.get(shard.shardKey)?.order !== shard.entry.order) break;
      const { records, lengthBytes } = await readBlocks(log, shard.entry, numbers);
      if (records.size === 0) continue;
      await admit(shard, lengthBytes);
      await copies.add(lengthBytes, () => copyBlocks(log, shard, records));
      await spend(lengthBytes);
    }
  }
  await copies.done();
  for (const shard of moved.values()) await copies.add(0, () => repoint(source, shard));
  await copies.done();

  // Copy tombstones last: a shard whose close record was copied above may have been deleted meanwhile, and the deletion
  // then needs its tombstone.
  let idleBytes = 0;
  for (const tombstone of tombstones) {
    const { shardKey, position } = tombstone;
    const entry = index.get(shardKey);
    if (entry?.kind !== 'deleted' || !isAt(entry.position, position)) continue;
    if (entry.ghosts.some((ghost) => ghost !== segment)) {
      movedBytes += position.lengthBytes;
      await copies.add(0, () => copyTombstone(source, { shardKey, order: entry.order }));
    } else {
      idleBytes += position.lengthBytes;
    }
  }
  await copies.done();

  // A damaged live record could not be copied. Its shard still points to this segment and must be repaired first.
  if (index.liveBytesOf(segment) > idleBytes) return { segment, movedBytes, freedBytes: 0, kept: true };
  index.noteDrop(segment);
  await source.checkpoint();
  await log.dropSegment(segment);
  for (const name of closes) index.forgetGhost(Buffer.from(name, 'latin1'), segment);
  // An unreadable close record may have belonged to any shard, so update all entries.
  if (damaged) await index.forgetAllGhosts(segment);
  index.forgetDrop(segment);
  return { segment, movedBytes, freedBytes: sizeBytes - movedBytes, kept: false };
}

/** Returns the copied bytes of those shards that haven't been deleted or replaced since. */
function stillLiveBytes(index: ShardIndex, moved: ReadonlyMap<string, MovedShard>): number {
  let bytes = 0;
  for (const { shardKey, entry, copiedBytes } of moved.values())
    if (index.get(shardKey)?.order === entry.order) bytes += copiedBytes;
  return bytes;
}

/**
 * Decides whether a record is live, that is, whether the index refers to exactly this record. Returns undefined if not.
 * For a close record or block, returns the shard's entry, and the number of the block.
 */
function judge(
  index: ShardIndex,
  found: { readonly shardKey: Buffer; readonly item: ScanItem & { readonly kind: 'record' } },
): 'tombstone' | { readonly entry: LiveEntry; readonly block: number | undefined } | undefined {
  const { position, record } = found.item;
  const entry = index.get(found.shardKey);
  if (entry === undefined) return undefined;
  if (record.type === RECORD_TOMBSTONE) {
    return entry.kind === 'deleted' && isAt(entry.position, position) ? 'tombstone' : undefined;
  }
  if (entry.kind !== 'live') return undefined;
  if (record.type === RECORD_CLOSE) {
    return isAt(entry.position, position) ? { entry, block: undefined } : undefined;
  }
  if (record.type !== RECORD_BLOCK || decodePutId(record.key) !== entry.putId) return undefined;
  const block = decodeBlockNumber(record.key);
  const place = entry.blocks[block];
  return place !== undefined && isAt(place, position) ? { entry, block } : undefined;
}

/** Returns the record in memory of the pool, because the scan reuses its own. */
function copyOf({ type, key, payload }: StoredRecord): StoredRecord {
  const copy = bufferPool.take(payload.length);
  copy.set(payload);
  return { type, key: Buffer.from(key), payload: copy };
}

/** Reads blocks that the scan has met, mostly from the page cache. One that is damaged by now stays, and keeps the segment. */
async function readBlocks(
  log: Log,
  entry: LiveEntry,
  numbers: readonly number[],
): Promise<{ readonly records: ReadonlyMap<number, StoredRecord>; readonly lengthBytes: number }> {
  const records = new Map<number, StoredRecord>();
  let lengthBytes = 0;
  for (const number of numbers) {
    const position = blockPosition(entry, number);
    if (position === undefined) throw new TypeError('a block without a place');
    try {
      records.set(number, await log.read(position));
      lengthBytes += position.lengthBytes;
    } catch (error) {
      if (!(error instanceof RecordDamagedError)) throw error;
    }
  }
  return { records, lengthBytes };
}

/** Appends blocks next to each other, and returns their memory to the pool. */
async function copyBlocks(
  log: Log,
  shard: MovedShard,
  records: ReadonlyMap<number, StoredRecord>,
): Promise<void> {
  const copies = [...records].map(async ([number, record]) => {
    const [place] = await log.append([record], { essential: true, defersSync: true });
    if (place === undefined) throw new TypeError('an append without a position');
    bufferPool.give(record.payload.buffer);
    shard.places.set(number, { segment: place.segment, offset: place.offset });
  });
  for (const copy of await Promise.allSettled(copies)) if (copy.status === 'rejected') throw copy.reason;
}

/** Copies a tombstone. The index uses the copy only if the shard is still deleted. */
async function copyTombstone(
  source: CompactionSource,
  tombstone: { readonly shardKey: Buffer; readonly order: number },
): Promise<void> {
  const { shardKey, order } = tombstone;
  await source.applied(async () => {
    const record = { type: RECORD_TOMBSTONE, key: shardKey, payload: encodeTombstone(order) };
    const [position] = await source.log.append([record], { essential: true });
    if (position === undefined) throw new TypeError('an append without a position');
    source.index.apply(shardKey, { kind: 'tombstone', order, position });
  });
}

async function repoint(source: CompactionSource, shard: MovedShard): Promise<void> {
  const { log, index } = source;
  const { shardKey, entry, places } = shard;
  const current = index.get(shardKey);
  if (current?.kind !== 'live' || current.order !== entry.order || current.revision !== entry.revision)
    return;
  const blocks = entry.blocks.map((place, number) => places.get(number) ?? place);
  const { putId, order, epoch, sizeBytes, blockSizeBytes, checksum } = entry;
  const revision = entry.revision + 1;
  const close = { putId, order, revision, epoch, sizeBytes, blockSizeBytes, checksum, blocks };
  await source.applied(async () => {
    const key = encodePutKey(shardKey, putId);
    const record = { type: RECORD_CLOSE, key, payload: encodeClose(close, false) };
    const [position] = await log.append([record], { essential: true });
    if (position === undefined) throw new TypeError('an append without a position');
    index.apply(shardKey, { kind: 'close', close, position });
  });
}

/** Appends that are under way. Their bytes and number are limited, but several can share one group commit. */
class Underway {
  readonly #appends: { readonly bytes: number; readonly done: Promise<void> }[] = [];
  #bytes = 0;

  async add(payloadBytes: number, append: () => Promise<void>): Promise<void> {
    const bytes = Math.max(payloadBytes, MAX_UNDERWAY_BYTES / MAX_UNDERWAY);
    const done = append();
    // The promise is awaited below. Until then, this prevents an unhandled rejection.
    done.catch(() => undefined);
    this.#appends.push({ bytes, done });
    this.#bytes += bytes;
    while (this.#bytes > MAX_UNDERWAY_BYTES) await this.#oldest();
  }

  async done(): Promise<void> {
    while (this.#appends.length > 0) await this.#oldest();
  }

  /** Waits for the appends that an error has left behind. Their own errors would add nothing to it. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#appends.map(({ done }) => done));
  }

  async #oldest(): Promise<void> {
    const oldest = this.#appends.shift();
    if (oldest === undefined) return;
    this.#bytes -= oldest.bytes;
    await oldest.done;
  }
}

function isAt(a: BlockPlace, b: BlockPlace): boolean {
  return a.segment === b.segment && a.offset === b.offset;
}
