import { inPlaceBytes } from '../base/files/direct_io.ts';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createSegment, preallocate, trim, type ActiveSegment } from './active_segment.ts';
import type {
  AppendLog,
  AppendOptions,
  LogPoint,
  LogRecord,
  Position,
  ScanItem,
  ScanOptions,
  SegmentInfo,
  StoredRecord,
} from './append_log.ts';
import {
  LogBusyError,
  LogClosedError,
  LogFailedError,
  LogFullError,
  RecordInvalidError,
  SegmentActiveError,
} from './errors.ts';
import type { DirectoryLock } from '../base/files/file_system.ts';
import {
  ANCHOR_PAYLOAD,
  INTERNAL_TYPE,
  SEAL_PAYLOAD,
  SEGMENT_HEADER_BYTES,
  type LogIdentity,
} from './format.ts';
import {
  encodeGroup,
  prepareInternal,
  preparePadding,
  prepareRecord,
  type PreparedRecord,
} from './group_encoder.ts';
import { LogDisk } from './log_disk.ts';
import { openLocked, type OpenParts } from './log_opening.ts';
import { withDefaults, type LogOptions } from './log_options.ts';
import { prefetch, readRecord, readRun, scanSegments, type ReadSource } from './log_reader.ts';
import { detachNewest, type RecoveryReport } from './recovery.ts';
import type { SegmentFiles } from './segment_files.ts';
import { measureOlder } from './segment_sizes.ts';
import type { Summaries } from './summaries.ts';
import { isNoSpace } from '../base/system_errors.ts';

const MIB = 1024 * 1024;

/** Maximum bytes of one append, including headers. */
const MAX_APPEND_BYTES = 64 * MIB;
const MAX_WAITING_APPENDS = 65_536;
const FREE_SPACE_CHECK_MS = 250;

interface WaitingAppend {
  readonly kind: 'append';
  readonly records: readonly PreparedRecord[];
  readonly lengthBytes: number;
  readonly essential: boolean;
  readonly inOrder: boolean;
  readonly defersSync: boolean;
  readonly resolve: (positions: readonly Position[]) => void;
  readonly reject: (error: Error) => void;
}

/** Work that needs the active segment to itself. */
interface WaitingStep {
  readonly kind: 'step';
  readonly run: () => Promise<void>;
  readonly reject: (error: Error) => void;
}

/** An `AppendLog` in a directory of segment files. FORMAT.md describes the format and the recovery. */
export class Log implements AppendLog {
  /** What recovery found, kept, cut off and moved aside when the log was opened. */
  readonly recovery: RecoveryReport;
  /** The log's disk, for the other files that its owner keeps there. */
  readonly disk: LogDisk;
  readonly #options: Required<LogOptions>;
  readonly #identity: LogIdentity;
  readonly #files: SegmentFiles;
  readonly #summaries: Summaries | undefined;
  readonly #source: ReadSource;
  #active: ActiveSegment;
  #nextSequence: number;
  #nextSegment: number;
  /** Point after the last durable record. */
  #end: LogPoint;
  /**
   * Whether the last group still needs a record after it, which proves that the group is durable. `close` then writes
   * one.
   */
  #unproven = true;
  /** Whether records of appends lie after `#end`, and not only an anchor. */
  #hasUnsyncedRecords = false;
  /** The next sequence number at the last call of `syncIfQuiet`. */
  #quietSequence = 0;

  #waiting: (WaitingAppend | WaitingStep)[] = [];
  #waitingBytes = 0;
  #syncs = 0;
  #readyWaiters: { readonly lengthBytes: number; readonly wake: () => void }[] = [];
  #running: Promise<void> | undefined;
  #failure: Error | undefined;
  #closing: Promise<void> | undefined;
  #released: Promise<void> | undefined;
  #prefetching: Promise<unknown> = Promise.resolve();
  #borrowedBytes = 0;
  #free = { bytes: 0, checkedAtMs: -Infinity };
  /** The refusal of an append whose successors were to follow it in order. */
  #orderBrokenBy: LogFullError | undefined;

  private constructor(parts: OpenParts, disk: LogDisk) {
    this.disk = disk;
    this.recovery = parts.recovery;
    this.#options = parts.options;
    this.#identity = parts.identity;
    this.#files = parts.files;
    this.#summaries = parts.summaries;
    this.#source = parts;
    this.#active = parts.active;
    this.#nextSequence = parts.sequence;
    this.#nextSegment = parts.active.segment.id + 1;
    this.#end = { segment: parts.active.segment.id, offset: parts.active.segment.sizeBytes };
    // A segment that has records already gets its summary from a scrub.
    if (this.#end.offset === SEGMENT_HEADER_BYTES) this.#summaries?.begin(this.#end.segment);
  }

  /**
   * Opens the directory and recovers the log first.
   * @throws DirectoryLockedError, LogDamagedError, LogFullError, RecordInvalidError (an option outside its limits), and
   * system errors.
   */
  static async open(options: LogOptions): Promise<Log> {
    const full = withDefaults(options);
    await full.fileSystem.makeDirectory(full.directory);
    const lock = await takeLock(full);
    const disk = new LogDisk(full, lock);
    try {
      const guarded = { ...full, fileSystem: disk.fileSystem };
      if (disk.wasSeized) await detachNewest(guarded);
      const parts = await openLocked(guarded);
      const log = new Log(parts, disk);
      // Never write after damage: seal the damaged segment as it is and start a new one.
      // The same goes for a segment that a paused process may still reach, if it was not detached from that.
      if (parts.recovery.damaged.length > 0 || parts.active.segment.sealed || disk.wasSeized)
        await log.roll();
      return log;
    } catch (error) {
      await disk.release();
      throw error;
    }
  }

  get end(): LogPoint {
    return this.#end;
  }

  /** The log's random ID, 16 bytes. */
  get id(): Uint8Array {
    return this.#identity.id;
  }

  get failure(): Error | undefined {
    return this.#failure ?? this.disk.calls.failure;
  }

  get syncs(): number {
    return this.#syncs;
  }

  get seeks(): boolean {
    return this.disk.seeks;
  }

  get segments(): readonly SegmentInfo[] {
    // Only the active segment still grows, so the others need no copy. On a full disk it may have its seal, but no
    // successor, and so it can't be dropped yet.
    return this.#files.list().with(-1, { ...this.#active.segment, sealed: false });
  }

  /**
   * Does what `open` leaves out because it takes long in a large log: opens each segment to learn its size, and removes
   * summaries that belong to no segment. If a segment fails, the next `open` opens all of them itself.
   * @throws system errors, and the reason of an aborted `signal`
   */
  async checkSegments(signal: AbortSignal): Promise<void> {
    await measureOlder(this.#options, { files: this.#files, signal });
    await this.#summaries?.sweep(signal);
  }

  async append(records: readonly LogRecord[], options: AppendOptions = {}): Promise<readonly Position[]> {
    if (records.length === 0) throw new RecordInvalidError('records: at least one expected');
    const prepared = records.map(prepareRecord);
    let lengthBytes = 0;
    for (const record of prepared) lengthBytes += record.lengthBytes;
    if (lengthBytes > MAX_APPEND_BYTES) {
      throw new RecordInvalidError(
        `records: at most ${MAX_APPEND_BYTES} bytes in one append, got ${lengthBytes}`,
      );
    }
    this.#checkOpen();
    if (
      this.#waiting.length >= MAX_WAITING_APPENDS ||
      (this.#waitingBytes > 0 &&
        this.#waitingBytes + lengthBytes > 4 * this.#options.maxWaitingBytes + MAX_APPEND_BYTES)
    ) {
      throw new LogBusyError(this.#waiting.length);
    }
    return new Promise((resolve, reject) => {
      const { essential = false, inOrder = false, defersSync = false } = options;
      const append = { records: prepared, lengthBytes, essential, inOrder, defersSync, resolve, reject };
      this.#waiting.push({ kind: 'append', ...append });
      this.#waitingBytes += lengthBytes;
      this.#start();
    });
  }

  /** Whether `ready` would resolve without waiting. */
  get isReady(): boolean {
    return this.#waitingBytes < this.#options.maxWaitingBytes && this.#readyWaiters.length === 0;
  }

  /**
   * Resolves once fewer than `maxWaitingBytes` bytes wait to be written. A producer that streams data awaits this
   * before it reads and appends `lengthBytes` more. Producers are served in the order in which they asked, as many as
   * there is room for.
   */
  async ready(lengthBytes: number): Promise<void> {
    if (!this.isReady && this.#failure === undefined)
      await new Promise<void>((wake) => this.#readyWaiters.push({ lengthBytes, wake }));
    this.#checkOpen();
  }

  async read(position: Position): Promise<StoredRecord> {
    return readRecord(this.#source, position);
  }

  /** Reads neighbouring records of one segment at once. For those that are undefined, `read` tells the reason. */
  readRun(positions: readonly Position[]): Promise<(StoredRecord | undefined)[]> {
    return readRun(this.#source, positions);
  }

  /**
   * Brings a range of a segment into the page cache. It checks nothing, and leaves damage to the reads that follow. The
   * calls take turns, because the system would cut simultaneous reads into small pieces, with a seek for each.
   */
  prefetch(range: Position): Promise<void> {
    const done = this.#prefetching.then(() => prefetch(this.#source, range));
    this.#prefetching = Promise.allSettled([done]);
    return done;
  }

  scan(from?: LogPoint, options: ScanOptions = {}): AsyncGenerator<ScanItem> {
    return scanSegments(this.#source, { ...options, from, end: this.#end });
  }

  /** Like `scan`, but reads only one segment. */
  scanSegment(id: number, options: ScanOptions = {}): AsyncGenerator<ScanItem> {
    return scanSegments(this.#source, {
      ...options,
      from: { segment: id, offset: 0 },
      end: this.#end,
      only: id,
    });
  }

  /** Whether the segment exists and is not being dropped. */
  has(segment: number): boolean {
    return this.#files.get(segment) !== undefined;
  }

  /**
   * Prevents the deletion of a segment's file until the returned function is called.
   * @throws SegmentNotFoundError
   */
  hold(segment: number): () => void {
    return this.#files.hold(segment);
  }

  freeBytes(): Promise<number> {
    return this.#options.fileSystem.freeBytes(this.#options.directory);
  }

  /** Bytes of the reserve that hold copies of a segment which is about to be dropped. Appends count them as free. */
  get borrowedBytes(): number {
    return this.#borrowedBytes;
  }

  /** At most half of the reserve counts, so that essential appends keep the rest. */
  set borrowedBytes(bytes: number) {
    this.#borrowedBytes = Math.min(bytes, Math.floor(this.#options.reserveBytes / 2));
  }

  roll(): Promise<number> {
    return this.#step(async () => {
      await this.#rollNow();
      return this.#active.segment.id;
    });
  }

  /** Syncs what is written but not durable, if nothing was written since the last call. Call it every few seconds. */
  async syncIfQuiet(): Promise<void> {
    const isQuiet = this.#quietSequence === this.#nextSequence;
    this.#quietSequence = this.#nextSequence;
    if (isQuiet && this.#unsyncedBytes > 0) await this.#step(() => this.#syncWritten());
  }

  async dropSegment(id: number): Promise<void> {
    this.#checkOpen();
    if (id === this.#active.segment.id) throw new SegmentActiveError(id);
    await this.#files.drop(id);
    await this.#summaries?.remove(id);
  }

  /**
   * Closes the files and releases the lock, also after a failure. If a call to the disk hangs, this resolves without
   * waiting for it, and the directory stays locked until `released`.
   */
  async close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Resolves when `close`, which must have settled, has released everything. */
  async released(): Promise<void> {
    await this.#released;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #close(): Promise<void> {
    // Wait until earlier appends are written. If a write hangs, this ends after the stall timeout.
    await this.#running;
    try {
      if (this.failure === undefined && !this.#active.segment.sealed) {
        await this.#syncWritten();
        if (this.#active.allocatedBytes !== undefined) await trim(this.#active);
        if (this.#unproven) await this.#writeAnchor({ defersSync: false });
      }
    } catch (error) {
      throw this.#fail(error);
    } finally {
      await this.#summaries?.close();
      this.#released = this.disk.release();
      await Promise.race([this.#released, this.disk.calls.hanging()]);
    }
  }

  #checkOpen(): void {
    const { failure } = this;
    if (failure !== undefined) throw failure;
    if (this.#closing !== undefined) throw new LogClosedError();
  }

  async #step<T>(action: () => Promise<T>): Promise<T> {
    this.#checkOpen();
    return new Promise((resolve, reject) => {
      this.#waiting.push({ kind: 'step', run: () => action().then(resolve), reject });
      this.#start();
    });
  }

  #start(): void {
    this.#running ??= this.#run();
  }

  /** Writes everything that waits, one group after the other. Stops if the log fails. Never rejects. */
  async #run(): Promise<void> {
    try {
      while (this.#waiting.length > 0 && this.#failure === undefined) {
        const next = this.#waiting[0];
        if (next?.kind === 'step') await this.#runStep(next);
        else await this.#runGroup();
        this.#wakeReady();
        // Gives callers whose append was just acknowledged the chance to join the next group.
        await nextTurn();
      }
    } catch (error) {
      this.#fail(error);
    }
    this.#running = undefined;
  }

  async #runStep(step: WaitingStep): Promise<void> {
    this.#waiting.shift();
    try {
      await step.run();
    } catch (error) {
      step.reject(error instanceof LogFullError ? error : this.#fail(error));
    }
  }

  async #runGroup(): Promise<void> {
    const group = await this.#takeGroup();
    if (group.length === 0) return;
    try {
      const records = this.#recordsOf(group);
      const defersSync = group.every((append) => append.defersSync);
      const needsProof = !defersSync && this.#hasUnsyncedRecords;
      const { preallocatedBytes: aheadBytes, seeks } = this.#options;
      // Where the kind of disk must be measured, cheap syncs could make a hard disk look like an SSD.
      if (aheadBytes > 0 && seeks === true) {
        const groupBytes = records.reduce((sum, record) => sum + record.lengthBytes, 0);
        await preallocate(this.#active, { groupBytes, aheadBytes });
      }
      const all = await this.#commit(records, { defersSync });
      // Without a later record, recovery would take damage anywhere in this long range for a torn tail.
      if (needsProof) await this.#writeAnchor({ defersSync: true });
      const positions = all.filter((_, at) => records[at]?.type !== INTERNAL_TYPE);
      let from = 0;
      for (const append of group) {
        append.resolve(positions.slice(from, from + append.records.length));
        from += append.records.length;
      }
    } catch (error) {
      if (!(error instanceof LogFullError)) {
        const failure = this.#fail(error);
        for (const append of group) append.reject(failure);
        return;
      }
      // Try again with only the essential appends, which free space.
      const essential = group.filter((append) => append.essential);
      const refused = essential.length === group.length ? group : group.filter((append) => !append.essential);
      for (const append of refused) this.#refuse(append, error);
      if (essential.length === group.length) return;
      this.#waiting.unshift(...essential);
      for (const append of essential) this.#waitingBytes += append.lengthBytes;
    }
  }

  /**
   * Returns the records of a group. A large group is padded to a block boundary, so that it can use direct I/O, and so is
   * the beginning of a payload that can then be written in place. The records of one append stay next to each other.
   */
  #recordsOf(group: readonly WaitingAppend[]): PreparedRecord[] {
    const { minPaddedBytes } = this.#options;
    const records: PreparedRecord[] = [];
    let groupBytes = group.reduce((sum, append) => sum + append.lengthBytes, 0);
    let offset = this.#active.segment.sizeBytes;
    const padFor = (followingBytes: number): void => {
      const padding = preparePadding(offset + followingBytes);
      if (padding === undefined || !this.#fits(groupBytes, padding.lengthBytes)) return;
      records.push(padding);
      groupBytes += padding.lengthBytes;
      offset += padding.lengthBytes;
    };
    for (const append of group) {
      const [first] = append.records;
      // At twice the size, padding on both sides takes no larger share than that of the smallest padded group.
      if (first?.pieces[0] !== undefined && inPlaceBytes(first.pieces[0]) >= 2 * minPaddedBytes) {
        padFor(first.lengthBytes - first.payloadBytes);
      }
      for (const record of append.records) records.push(record);
      offset += append.lengthBytes;
    }
    if (groupBytes >= minPaddedBytes) padFor(0);
    return records;
  }

  /**
   * Takes the appends that fit into one group and into the active segment. Starts a new segment if not even the first
   * one fits.
   */
  async #takeGroup(): Promise<WaitingAppend[]> {
    const enough = await this.#hasRoom();
    const group: WaitingAppend[] = [];
    let groupBytes = 0;
    let taken = 0;
    for (const next of this.#waiting) {
      if (next.kind === 'step') break;
      if (next.inOrder && this.#orderBrokenBy !== undefined) {
        next.reject(this.#orderBrokenBy);
      } else if (!enough && !next.essential) {
        this.#refuse(next, new LogFullError(`less than ${this.#options.reserveBytes} bytes are free`));
      } else {
        if (groupBytes > 0 && groupBytes + next.lengthBytes > this.#options.maxGroupBytes) break;
        if (!this.#fits(groupBytes, next.lengthBytes)) break;
        group.push(next);
        groupBytes += next.lengthBytes;
      }
      taken += 1;
      this.#waitingBytes -= next.lengthBytes;
    }
    if (taken > 0) {
      this.#waiting.splice(0, taken);
      return group;
    }
    try {
      await this.#rollNow();
    } catch (error) {
      if (!(error instanceof LogFullError)) throw error;
      const first = this.#waiting.shift();
      if (first?.kind === 'append') {
        this.#waitingBytes -= first.lengthBytes;
        this.#refuse(first, error);
      } else first?.reject(error);
    }
    return group;
  }

  #refuse(append: WaitingAppend, error: LogFullError): void {
    if (append.inOrder) this.#orderBrokenBy ??= error;
    append.reject(error);
  }

  #fits(groupBytes: number, lengthBytes: number): boolean {
    const { sealed, sizeBytes } = this.#active.segment;
    if (sealed) return false;
    const used = sizeBytes + groupBytes;
    return used === SEGMENT_HEADER_BYTES || used + lengthBytes <= this.#options.segmentSizeBytes;
  }

  async #hasRoom(): Promise<boolean> {
    const { reserveBytes, fileSystem, directory } = this.#options;
    const now = performance.now();
    const stale = now - this.#free.checkedAtMs > FREE_SPACE_CHECK_MS;
    if (stale || this.#free.bytes - this.#waitingBytes < reserveBytes) {
      this.#free = { bytes: await fileSystem.freeBytes(directory), checkedAtMs: now };
    }
    const freeBytes = this.#free.bytes + this.#borrowedBytes;
    return freeBytes - Math.min(this.#waitingBytes, this.#options.maxGroupBytes) >= reserveBytes;
  }

  get #unsyncedBytes(): number {
    return this.#active.segment.sizeBytes - this.#end.offset;
  }

  /** Writes the records to the end of the active segment. Unless it may defer that, it makes the whole segment durable. */
  async #commit(
    records: readonly PreparedRecord[],
    { defersSync = false } = {},
  ): Promise<readonly Position[]> {
    const { segment, file } = this.#active;
    const encoded = encodeGroup(records, {
      identity: this.#identity,
      start: { segment: segment.id, offset: segment.sizeBytes },
      sequence: this.#nextSequence,
      durable: this.#end,
    });
    const syncsByWrite = !defersSync && this.#unsyncedBytes === 0;
    try {
      if (syncsByWrite) await file.writeDurably(encoded.pieces, segment.sizeBytes);
      else await file.write(encoded.pieces, segment.sizeBytes);
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      await trim(this.#active);
      throw new LogFullError('no space left', { cause: error });
    }
    segment.sizeBytes += encoded.lengthBytes;
    this.#free.bytes -= encoded.lengthBytes;
    this.#nextSequence += records.length;
    this.#unproven = true;
    for (const [place, position] of encoded.positions.entries()) {
      const record = records[place];
      if (record === undefined || record.type === INTERNAL_TYPE) continue;
      this.#hasUnsyncedRecords = true;
      this.#summaries?.add(record, position);
    }
    if (syncsByWrite) this.#synced();
    else if (!defersSync || this.#unsyncedBytes >= this.#options.maxUnsyncedBytes) await this.#syncWritten();
    return encoded.positions;
  }

  async #syncWritten(): Promise<void> {
    if (this.#unsyncedBytes === 0) return;
    await this.#active.file.dataSync();
    this.#synced();
  }

  #synced(): void {
    const { id, sizeBytes } = this.#active.segment;
    this.#syncs++;
    this.#end = { segment: id, offset: sizeBytes };
    this.#hasUnsyncedRecords = false;
  }

  async #rollNow(): Promise<void> {
    if (!this.#active.segment.sealed) {
      // In a sealed segment, zeros would be damage.
      if (this.#active.allocatedBytes !== undefined) await trim(this.#active);
      await this.#commit([prepareInternal(SEAL_PAYLOAD)]);
      this.#active.segment.sealed = true;
      void this.#summaries?.end(this.#active.segment.id, { isComplete: true });
    }
    const id = this.#nextSegment;
    const created = await createSegment(this.#options, {
      id,
      firstSequence: this.#nextSequence,
      identity: this.#identity,
    });
    // Increase the number only after success, so that another attempt reuses it. If creation failed for lack of space,
    // the file was deleted, but a crash may bring it back. If a segment with a higher number existed then, the empty
    // file would look like a segment that lost its end.
    this.#nextSegment += 1;
    await this.#active.file.close();
    this.#active = created;
    this.#files.add(created.segment);
    this.#summaries?.begin(id);
    this.#end = { segment: id, offset: created.segment.sizeBytes };
    this.#unproven = false;
  }

  async #writeAnchor(options: { readonly defersSync: boolean }): Promise<void> {
    try {
      await this.#commit([prepareInternal(ANCHOR_PAYLOAD)], options);
    } catch (error) {
      // The anchor only helps recovery to tell damage from a torn tail. If there is no space, leave it out.
      if (!(error instanceof LogFullError)) throw error;
    }
  }

  /** Marks the log as failed for good and rejects everything that waits. */
  #fail(error: unknown): Error {
    this.#failure ??=
      error instanceof LogFailedError
        ? error
        : new LogFailedError(`a write or fsync in ${this.#options.directory} failed`, { cause: error });
    const waiting = this.#waiting;
    this.#waiting = [];
    this.#waitingBytes = 0;
    for (const item of waiting) item.reject(this.#failure);
    this.#wakeReady();
    return this.#failure;
  }

  #wakeReady(): void {
    let room = this.#failure === undefined ? this.#options.maxWaitingBytes - this.#waitingBytes : Infinity;
    while (room > 0) {
      const next = this.#readyWaiters.shift();
      if (next === undefined) return;
      room -= next.lengthBytes;
      next.wake();
    }
    // Producers that were woken may decide not to append. Then no group would end and wake the next ones, so check
    // again.
    if (this.#waiting.length === 0) setImmediate(() => this.#wakeReady());
  }
}

async function takeLock({ fileSystem, directory }: Required<LogOptions>): Promise<DirectoryLock> {
  try {
    return await fileSystem.lock(directory);
  } catch (error) {
    if (!isNoSpace(error)) throw error;
    throw new LogFullError(`no space left to open ${directory}`, { cause: error });
  }
}
