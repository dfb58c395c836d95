import type { AppendLog, AppendOptions, LogRecord } from '../../wal/append_log.ts';
import { ByteReader, ByteWriter } from '../../base/bytes/byte_codec.ts';
import { readEntryHead, readSnapshotMeta, writeEntryHead, writeSnapshotMeta } from './log_record_codec.ts';
import type { RaftStorage, StoredEntriesRead, StoredRange } from './driver_ports.ts';
import { StoredEntries } from './stored_entries.ts';
import type { Entry, HardState, LogIndex, SnapshotMeta } from '../raft/types.ts';

/** Hard state and log that were found on disk. */
export interface RecoveredLog {
  readonly hardState: HardState;
  /** Position just before the first entry; undefined if the log was never started. */
  readonly snapshot: SnapshotMeta | undefined;
  readonly entries: readonly Entry[];
}

/** Thrown when the log was written by a newer version of s3d. */
class UnknownFormatError extends Error {
  override readonly name = 'UnknownFormatError';
}

/** Thrown when the log is invalid: damaged in its middle, or with records that contradict each other. */
export class RaftLogDamagedError extends Error {
  override readonly name = 'RaftLogDamagedError';
}

/**
 * Stores the Raft log in an append-only log. A record is an entry, the hard state, or one of two markers. Both markers
 * repeat the hard state and say where the log begins: *compacted* (entries up to its index are not needed any more,
 * later ones stay) and *restarted* (a snapshot was installed; everything before the marker is invalid). The order of
 * the records implies truncation: an entry replaces all entries from its index on. Whole segments are dropped, the
 * oldest first, after a marker was written to a later segment.
 */
export class WalRaftStorage implements RaftStorage {
  readonly #log: AppendLog;
  /** Highest entry index that was ever written to each segment. */
  readonly #highest: Map<number, number>;
  /** The entries that were written since the start. */
  readonly #stored = new StoredEntries();
  /** Resolves when the segments that are being dropped are gone. */
  #dropping: Promise<void> = Promise.resolve();
  /** For each append under way: the oldest segment that may contain its records. */
  readonly #underWay = new Set<{ readonly segment: number }>();
  #hardState: HardState;

  private constructor(log: AppendLog, recovery: LogRecovery) {
    this.#log = log;
    this.#highest = recovery.highest;
    this.#hardState = recovery.hardState;
  }

  /**
   * Reads the whole log. The storage then owns `log` and closes it.
   * @throws RaftLogDamagedError if the log cannot be trusted; the replica must then be rebuilt with a new ID
   */
  static async open(
    log: AppendLog,
  ): Promise<{ readonly storage: WalRaftStorage; readonly recovered: RecoveredLog }> {
    try {
      const recovery = new LogRecovery();
      for await (const item of log.scan()) {
        if (item.kind === 'damage') {
          const { segment, from, to, reason } = item;
          throw new RaftLogDamagedError(`segment ${segment}, bytes ${from} to ${to}: ${reason}`);
        }
        recovery.take(item.record.type, item.record.payload, item.position.segment);
      }
      return { recovered: recovery.result(), storage: new WalRaftStorage(log, recovery) };
    } catch (error) {
      await log.close();
      throw error;
    }
  }

  get seeks(): boolean {
    return this.#log.seeks;
  }

  async append(batch: { readonly hardState?: HardState; readonly entries: readonly Entry[] }): Promise<void> {
    const records: LogRecord[] = [];
    if (batch.hardState !== undefined) {
      this.#hardState = batch.hardState;
      records.push(hardStateRecord(batch.hardState));
    }
    for (const entry of batch.entries) records.push(entryRecord(entry));
    if (records.length === 0) return;
    const mark = { segment: this.#activeSegment() };
    this.#underWay.add(mark);
    // The calls do not wait for each other. The log keeps their order and can still sync them together.
    const groups = await Promise.all(groupsOf(records).map((group) => this.#log.append(group, accepted)));
    const positions = groups.flat();
    const offset = records.length - batch.entries.length;
    for (const [i, entry] of batch.entries.entries()) {
      const position = positions[offset + i];
      if (position === undefined) throw new Error('an append gives a position for each record');
      this.#stored.added(entry, position);
      const { segment } = position;
      if (entry.index > (this.#highest.get(segment) ?? 0)) this.#highest.set(segment, entry.index);
    }
    this.#underWay.delete(mark);
  }

  async noteCommit(commit: LogIndex): Promise<void> {
    if (commit <= this.#hardState.commit) return;
    this.#hardState = { ...this.#hardState, commit };
    await this.#log.append([hardStateRecord(this.#hardState)], { ...accepted, defersSync: true });
  }

  async restart(snapshot: SnapshotMeta, hardState?: HardState): Promise<void> {
    if (hardState !== undefined) this.#hardState = hardState;
    this.#stored.clear();
    const first = await this.#writeMark(restartedType, snapshot);
    await this.#drop(this.#droppable(Infinity).filter((id) => id < first));
  }

  async compact(upTo: SnapshotMeta, needed: LogIndex = upTo.index): Promise<void> {
    const obsolete = this.#droppable(upTo.index);
    if (obsolete.length === 0) return;
    const first = await this.#writeMark(compactedType, upTo);
    const hasRoom = (await this.#log.freeBytes()) > this.size().bytes;
    // To send the entries after `needed`, the term of that one must be known too.
    const droppable = hasRoom ? this.#droppable(Math.min(upTo.index, needed - 1)) : obsolete;
    await this.#drop(droppable.filter((id) => id < first));
  }

  /** Ends the active segment unless it is small, so that a compaction can drop it without waiting for more entries. */
  async seal(): Promise<void> {
    if ((this.#log.segments.at(-1)?.sizeBytes ?? 0) >= minSealedBytes) await this.#log.roll();
  }

  async read({ after, to, maxBytes }: StoredRange): Promise<StoredEntriesRead | undefined> {
    const prevTerm = this.#stored.termOf(after);
    const place = this.#stored.placeBefore(after + 1);
    if (prevTerm === undefined || place === undefined || to <= after) return undefined;
    const entries: Entry[] = [];
    let bytes = 0;
    for await (const item of this.#log.scan(place)) {
      if (item.kind === 'damage') return undefined;
      if (item.record.type !== entryType) continue;
      const entry = decodeEntry(item.record.payload);
      // An entry that was replaced by a later one with the same index has another term.
      if (entry.index !== after + entries.length + 1 || entry.term !== this.#stored.termOf(entry.index))
        continue;
      entries.push(entry);
      bytes += entry.data.length;
      if (entry.index >= to || bytes >= maxBytes || entries.length >= maxEntriesRead) break;
    }
    return entries.length === 0 ? undefined : { prevTerm, entries };
  }

  /** Returns the size of the log on disk. */
  size(): { readonly segments: number; readonly bytes: number; readonly syncs: number } {
    const { segments, syncs } = this.#log;
    return {
      syncs,
      segments: segments.length,
      bytes: segments.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    };
  }

  async close(): Promise<void> {
    await this.#log.close();
  }

  /**
   * Writes a marker. Resolves with its segment once it is durable. The marker repeats the hard state, so the hard state
   * in earlier segments is then not needed any more.
   */
  async #writeMark(type: number, snapshot: SnapshotMeta): Promise<number> {
    const [mark] = await this.#log.append([markRecord(type, snapshot, this.#hardState)], accepted);
    if (mark === undefined) throw new Error('an append gives a position for each record');
    return mark.segment;
  }

  /** Returns the oldest segments that contain no entry after `index`. */
  #droppable(index: number): number[] {
    const oldestUnderWay = Math.min(...[...this.#underWay].map((mark) => mark.segment), Infinity);
    const droppable: number[] = [];
    for (const segment of this.#log.segments) {
      if (!segment.sealed || segment.id >= oldestUnderWay || (this.#highest.get(segment.id) ?? 0) > index)
        break;
      droppable.push(segment.id);
    }
    return droppable;
  }

  /**
   * Drops segments, one call after the other, and each segment only once: a compaction and the installation of a
   * snapshot may try to drop the same segments at the same time.
   */
  async #drop(segments: readonly number[]): Promise<void> {
    const before = this.#dropping;
    const dropping = (async () => {
      await before;
      for (const id of segments) {
        if (!this.#log.segments.some((segment) => segment.id === id)) continue;
        await this.#log.dropSegment(id);
        this.#highest.delete(id);
      }
      this.#stored.dropped(this.#log.segments[0]?.id ?? 0);
    })();
    // The caller of this method handles the error. The next call only waits for the end.
    this.#dropping = dropping.catch(() => undefined);
    await dropping;
  }

  #activeSegment(): number {
    return this.#log.segments.at(-1)?.id ?? 0;
  }
}

/**
 * Lets appends use the log's reserve of free space: the free space is checked before Raft accepts a write, and what Raft
 * has accepted must be stored. If the disk is full all the same, nothing may follow what is missing, or the next start
 * would find a gap.
 */
const accepted: AppendOptions = { essential: true, inOrder: true };
const entryType = 1;
const hardStateType = 2;
const compactedType = 3;
const restartedType = 4;
const recordFormat = 1;
const noKey = new Uint8Array(0);
const maxAppendBytes = 16 * 1024 * 1024;
const recordOverheadBytes = 64;
const minSealedBytes = 1024 * 1024;
const maxEntriesRead = 4096;

/** Splits records into groups that are small enough for one append. */
function groupsOf(records: readonly LogRecord[]): readonly (readonly LogRecord[])[] {
  let bytes = 0;
  const groups: LogRecord[][] = [[]];
  for (const record of records) {
    const size = record.payload instanceof Uint8Array ? record.payload.length : bytesOf(record.payload);
    if (bytes > 0 && bytes + size > maxAppendBytes) {
      groups.push([]);
      bytes = 0;
    }
    groups.at(-1)?.push(record);
    bytes += size + recordOverheadBytes;
  }
  return groups;
}

function bytesOf(pieces: readonly Uint8Array[]): number {
  return pieces.reduce((sum, piece) => sum + piece.length, 0);
}

function entryRecord(entry: Entry): LogRecord {
  const out = new ByteWriter(24);
  out.u8(recordFormat);
  writeEntryHead(out, entry);
  return { type: entryType, key: noKey, payload: [out.finish(), entry.data] };
}

function hardStateRecord(hardState: HardState): LogRecord {
  const out = new ByteWriter(32);
  out.u8(recordFormat);
  writeHardState(out, hardState);
  return { type: hardStateType, key: noKey, payload: out.finish() };
}

function decodeEntry(payload: Uint8Array): Entry {
  const input = openRecord(payload);
  const head = readEntryHead(input);
  return { ...head, data: input.raw(input.remaining) };
}

/** @throws UnknownFormatError */
function openRecord(payload: Uint8Array): ByteReader {
  const input = new ByteReader(payload);
  const format = input.u8();
  if (format !== recordFormat)
    throw new UnknownFormatError(`the log has a record of the unsupported format ${format}`);
  return input;
}

/**
 * Encodes a marker with the hard state. If they were two records, a crash between them could leave a commit index
 * beyond the end of the log.
 */
function markRecord(type: number, snapshot: SnapshotMeta, hardState: HardState): LogRecord {
  const out = new ByteWriter(96);
  out.u8(recordFormat);
  writeHardState(out, hardState);
  writeSnapshotMeta(out, snapshot);
  return { type, key: noKey, payload: out.finish() };
}

function writeHardState(out: ByteWriter, hardState: HardState): void {
  out.varint(hardState.term);
  out.u64(hardState.vote);
  out.varint(hardState.commit);
}

function readHardState(input: ByteReader): HardState {
  const term = input.varint();
  const vote = input.u64();
  return { term, vote, commit: input.varint() };
}

/** Rebuilds the Raft log from the records, oldest first. */
class LogRecovery {
  readonly highest = new Map<number, number>();
  hardState: HardState = { term: 0, vote: 0n, commit: 0 };
  #base: SnapshotMeta | undefined;
  #entries: Entry[] = [];

  take(type: number, payload: Uint8Array, segment: number): void {
    if (type === entryType) {
      const entry = decodeEntry(payload);
      this.#takeEntry(entry);
      this.highest.set(segment, Math.max(entry.index, this.highest.get(segment) ?? 0));
      return;
    }
    const input = openRecord(payload);
    switch (type) {
      case hardStateType:
        this.hardState = readHardState(input);
        break;
      case compactedType:
        this.hardState = readHardState(input);
        this.#takeCompacted(readSnapshotMeta(input));
        break;
      case restartedType:
        this.hardState = readHardState(input);
        this.#base = readSnapshotMeta(input);
        this.#entries = [];
        break;
      default:
        throw new UnknownFormatError(`the log has a record of the unknown type ${type}`);
    }
    input.end();
  }

  result(): RecoveredLog {
    const [first] = this.#entries;
    const base = this.#base;
    if (first !== undefined && (base === undefined || first.index > base.index + 1)) {
      throw new RaftLogDamagedError(`the entries before ${first.index} are missing`);
    }
    const last = this.#entries.at(-1)?.index ?? base?.index ?? 0;
    if (this.hardState.commit > last) {
      throw new RaftLogDamagedError(`the log ends at ${last}, before commit ${this.hardState.commit}`);
    }
    return { hardState: this.hardState, snapshot: base, entries: this.#entries };
  }

  #takeEntry(entry: Entry): void {
    if (this.#base !== undefined && entry.index <= this.#base.index) {
      throw new RaftLogDamagedError(
        `entry ${entry.index} lies before the log's beginning at ${this.#base.index}`,
      );
    }
    const first = this.#entries[0]?.index ?? entry.index;
    const at = entry.index - first;
    // If there is a gap before an entry, the missing entries were in dropped segments. A later *compacted* marker must
    // confirm that.
    this.#entries.length = at > this.#entries.length ? 0 : Math.max(at, 0);
    this.#entries.push(entry);
  }

  #takeCompacted(mark: SnapshotMeta): void {
    if (this.#base !== undefined && mark.index < this.#base.index) {
      throw new RaftLogDamagedError(`compacted to ${mark.index} after ${this.#base.index}`);
    }
    const first = this.#entries[0]?.index ?? mark.index + 1;
    const last = this.#entries[mark.index - first];
    if (last !== undefined && last.term !== mark.term) {
      throw new RaftLogDamagedError(
        `entry ${mark.index} has term ${last.term}, was compacted with ${mark.term}`,
      );
    }
    this.#base = mark;
    if (first <= mark.index) this.#entries = this.#entries.slice(mark.index + 1 - first);
  }
}
