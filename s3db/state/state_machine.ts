import { createHash } from 'node:crypto';
import { ContentsDigest, type BackupRow } from './backup_file.ts';
import { confirmedTimeIn } from '../time/confirmed_time.ts';
import { BatchRound } from '../tables/batch_round.ts';
import { ByteReader, ByteWriter } from '../../base/bytes/byte_codec.ts';
import {
  asksForComparison,
  commandVersionIn,
  readClusterRows,
  touchesClusterRows,
  type ClusterRows,
} from './cluster_rows.ts';
import {
  commandForms,
  UnknownCommandError,
  type BatchCommand,
  type CommandForms,
  type DecodedCommand,
} from '../wire/command.ts';
import type { ScanPage, ScanRequest } from '../database.ts';
import type { AppliedState, ApplyOptions, OnOutcome } from '../driver/driver_ports.ts';
import { asBuffer, bytesEqual, startsWith } from '../key_bytes.ts';
import { checkLevel } from '../../base/level/level_check.ts';
import type { RebuildOptions } from '../../base/level/level_rebuild.ts';
import { isWrittenSafely, type CacheUse, type LevelIterator } from '../../base/level/level_store.ts';
import {
  getRow,
  getRows,
  openBytesLevel,
  openValue,
  sealValue,
  tablePrefix,
  type BytesLevel,
  type LevelOperation,
  type TablesMemory,
} from '../tables/level_tables.ts';
import { readSnapshotMeta, writeSnapshotMeta } from '../driver/log_record_codec.ts';
import type { Entry, SnapshotMeta } from '../raft/types.ts';
import {
  isRequestRow,
  isSharedRequestRow,
  requestDigest,
  RequestMemory,
  type Outcome,
} from '../tables/request_memory.ts';
import type { RowChanges } from '../tables/row_changes.ts';
import { scanLevel } from '../tables/scan.ts';
import { HeldWrites } from './held_writes.ts';
import { DeletedRanges } from '../tables/deleted_ranges.ts';
import { compactTables } from '../tables/space_reclaim.ts';
import type { ComparisonRequest } from './state_comparison.ts';
import {
  currentStateDirectory,
  rebuiltState,
  removeOldStates,
  createStagingDirectory,
  removeStaged,
  switchToStaged,
} from './state_directory.ts';
import { decodeSnapshot, encodeSnapshot, type SnapshotRow } from './state_snapshot.ts';

/** The last log entry that was applied to the state. */
interface AppliedPoint {
  readonly index: number;
  readonly term: number;
  /** Highest timestamp of any applied command. */
  readonly logTimeMs: number;
}

/** The rows for a backup, and the point of the log that they reflect. */
export interface StateRows extends AppliedPoint {
  rows(): AsyncIterable<BackupRow>;
  close(): Promise<void>;
}

export interface StateSnapshot {
  readonly meta: SnapshotMeta;
  /** The encoded snapshot. Can be read only once. */
  pieces(): AsyncIterable<Uint8Array>;
  close(): Promise<void>;
}

export interface StateMachineOptions {
  readonly forms?: CommandForms;
  readonly memory?: TablesMemory;
  /** Called with the progress while a state from an older version is rebuilt. */
  readonly onRebuild?: RebuildOptions['onProgress'];
  /** See `LevelStoreOptions`. */
  readonly wasSeized?: boolean;
}

type KeptOptions = StateMachineOptions & { readonly forms: CommandForms };

/**
 * The replicated state: tables, remembered requests and the applied point in one Level database. It depends only on the
 * log: two replicas at the same index have the same state. Each synced Level batch has whole rounds of entries, so the
 * applied point always matches the rows. After an error, the state on disk is unknown, and the replica must stop.
 */
export class StateMachine implements AppliedState {
  readonly #directory: string;
  readonly #forms: CommandForms;
  readonly #options: KeptOptions;
  #isRebuilt: boolean;
  #rows: HeldWrites;
  #cluster: ClusterRows;
  #memory: RequestMemory;
  /** Snapshots that can be installed, oldest first. */
  #staged: readonly StagedSnapshot[] = [];
  #staging = false;
  /** Resolves when the state that a snapshot has replaced is deleted, which can take seconds. */
  #removal: Promise<void> = Promise.resolve();
  #applied: AppliedPoint;
  #rememberedRequests: number;
  #confirmedMs = 0;
  #applying = false;
  readonly #deleted = new DeletedRanges();
  #onComparison: OnComparison | undefined;
  #changes: RowChanges | undefined;

  private constructor(directory: string, opened: OpenedState, options: KeptOptions) {
    const { level, meta, cluster } = opened;
    this.#options = options;
    this.#isRebuilt = opened.isRebuilt;
    this.#directory = directory;
    this.#forms = options.forms;
    this.#rows = new HeldWrites(level);
    this.#cluster = cluster;
    this.#memory = new RequestMemory(this.#rows);
    this.#applied = { index: meta.index, term: meta.term, logTimeMs: meta.logTimeMs };
    this.#rememberedRequests = meta.rememberedRequests;
  }

  /**
   * Opens the state in a directory, and begins the check of its files (`checked`). An empty directory gives a state at index 0.
   * @throws LevelDamagedError, ValueDamagedError
   */
  static async open(directory: string, options: StateMachineOptions = {}): Promise<StateMachine> {
    const kept = { forms: commandForms, ...options };
    const current = await currentStateDirectory(directory);
    const path = await rebuiltState(directory, current, options);
    const level = await openBytesLevel(path, { ...options.memory, check: {}, wasSeized: options.wasSeized });
    const opened = await readState(level, { path, ...kept });
    // The old state is kept until the rebuilt one is open.
    await removeOldStates(directory);
    return new StateMachine(directory, opened, kept);
  }

  /**
   * Whether this state was created or rebuilt by a version with `LevelStore`. In an older state, a read may return an
   * outdated value, so replicas can have different rows at the same index. Such a state is not compared.
   */
  get isRebuilt(): boolean {
    return this.#isRebuilt;
  }

  /**
   * Resolves when the check that `open` began has ended, or doesn't matter any more. No read and no condition sees a file
   * before it has passed.
   * @throws LevelDamagedError, and errors of the file system; the replica must then stop
   */
  async checked(): Promise<void> {
    await this.#read(({ level }) => level.checked);
  }

  /** The latest time that a command since the opening has confirmed; 0 if none has. It is no part of the state. */
  get confirmedMs(): number {
    return this.#confirmedMs;
  }

  /** The last entry whose effect reads see. It is durable unless `apply` was allowed to hold it. */
  get applied(): AppliedPoint {
    return this.#applied;
  }

  get isStaging(): boolean {
    return this.#staging;
  }

  /** Approximate number of remembered request IDs. A leader refuses writes when there are too many. */
  get rememberedRequests(): number {
    return this.#rememberedRequests;
  }

  /** Number of deletions since the start. */
  get deletions(): number {
    return this.#deleted.deletions;
  }

  get cacheUse(): CacheUse {
    return this.#level.cacheUse;
  }

  /** Settings and status of the cluster, as far as this replica has applied them. */
  get cluster(): ClusterRows {
    return this.#cluster;
  }

  /** Newest command version that this program supports. */
  get newestCommandVersion(): number {
    return this.#forms.newest;
  }

  /**
   * Sets the listener for comparisons of the replicas' states. For each comparison, the listener gets the rows that all
   * replicas share, as they are after the log entry that starts the comparison, in the order of their keys. It must
   * read the rows to the end or call `return`.
   */
  watchComparisons(listener: OnComparison): void {
    this.#onComparison = listener;
  }

  /** Counts each write from now on, before its outcome is reported or a read can see it. */
  countChanges(changes: RowChanges): void {
    this.#changes = changes;
  }

  /** Encodes a command for a log entry, in a format that every member supports. */
  encodeCommand(command: BatchCommand): Uint8Array {
    return this.#forms.encode(command, this.#cluster.commandVersion);
  }

  /**
   * Applies the entries that follow the applied point. Resolves when they are durable, or with `mayHold` when reads
   * see them. Outcomes are reported earlier, because they depend only on the committed log.
   * @throws UnknownCommandError, MalformedBytesError, ValueDamagedError, and Level's errors; the replica must then stop
   */
  async apply(
    entries: readonly Entry[],
    onOutcome: OnOutcome,
    { mayHold = false }: ApplyOptions = {},
  ): Promise<void> {
    if (this.#applying) throw new Error('one round of entries at a time');
    this.#applying = true;
    this.#checkSequence(entries);
    let steps: Step[] = [];
    for (const entry of entries) {
      const command = entry.type === 'command' ? this.#forms.decode(entry.data) : undefined;
      steps.push({ entry, command });
      // Replicas group entries into different rounds, but must compare their states at the same entry. So end the round
      // here.
      if (command === undefined || !asksForComparison(command.batch)) continue;
      const before = this.#cluster.comparison?.id;
      await this.#applyRound(steps, { onOutcome, mayHold });
      steps = [];
      // If the condition of the batch failed, no comparison begins.
      if (this.#cluster.comparison?.id !== before) this.#beginComparison();
    }
    if (steps.length > 0) await this.#applyRound(steps, { onOutcome, mayHold });
    this.#applying = false;
  }

  /** Makes all applied entries durable. */
  flush(): Promise<void> {
    return this.#rows.flush();
  }

  async #applyRound(
    steps: readonly Step[],
    { onOutcome, mayHold }: Required<ApplyOptions> & { readonly onOutcome: OnOutcome },
  ): Promise<void> {
    const last = steps.at(-1)?.entry;
    if (last === undefined) throw new Error('a round holds at least one entry');
    const round = new BatchRound(this.#rows);
    const present = steps.map(({ command }) => command).filter((command) => command !== undefined);
    await Promise.all([
      round.prefetch(present.flatMap((command) => command.batch.conditions)),
      this.#memory.prefetch(present.map((command) => command.requestId)),
    ]);
    let { logTimeMs } = this.#applied;
    const outcomes: [Entry, Outcome][] = [];
    for (const { entry, command } of steps) {
      if (command === undefined) continue;
      logTimeMs = Math.max(logTimeMs, command.timestampMs);
      outcomes.push([entry, await this.#judge(round, command, { index: entry.index, logTimeMs })]);
    }
    const memory = await this.#memory.endRound(logTimeMs);
    const rememberedRequests = Math.max(0, this.#rememberedRequests + memory.growth);
    const applied = { index: last.index, term: last.term, logTimeMs };
    const changed = round.operations();
    this.#changes?.committed(changed);
    const operations: LevelOperation[] = [...changed, ...memory.operations];
    operations.push(metaOperation({ ...applied, rememberedRequests }));
    const reserved = present.filter((command) => touchesClusterRows(command.batch));
    for (const { batch } of reserved) checkKnown(commandVersionIn(batch), this.#forms);
    for (const [entry, outcome] of outcomes) onOutcome(entry, outcome);
    // Changes of the cluster itself are acted on outside the log, and comparisons read the database.
    await this.#rows.write(operations, {
      mayHold: mayHold && reserved.length === 0 && present.length === steps.length,
    });
    if (reserved.length > 0) this.#cluster = await readClusterRows(this.#level);
    for (const { batch } of present) this.#deleted.note(batch);
    this.#applied = applied;
    this.#rememberedRequests = rememberedRequests;
  }

  #beginComparison(): void {
    const { comparison } = this.#cluster;
    if (comparison === undefined || this.#onComparison === undefined || !this.#isRebuilt) return;
    const rows = this.#level.iterate({ highWaterMarkBytes });
    this.#onComparison(comparison, closing(rows, sharedRows(rows, this.#applied.logTimeMs)));
  }

  async get(table: string, key: Uint8Array): Promise<Uint8Array | undefined> {
    return this.#read((level) => getRow(level, table, key));
  }

  /** Returns the values in the order of `gets`, with one read of the Level database. */
  async getMany(
    gets: readonly { readonly table: string; readonly key: Uint8Array }[],
  ): Promise<readonly (Uint8Array | undefined)[]> {
    return this.#read((level) => getRows(level, gets));
  }

  async scan(request: ScanRequest): Promise<ScanPage> {
    return this.#read((level) => scanLevel(level, tablePrefix(request.table), request));
  }

  /**
   * Returns the metadata of the snapshot that this state was installed from; undefined if there was none. Needed at a
   * start, if a crash during the installation left the log behind the state.
   */
  async installedMeta(): Promise<SnapshotMeta | undefined> {
    const stored = await this.#level.get(installedKey);
    return stored === undefined
      ? undefined
      : readSnapshotMeta(new ByteReader(openValue(installedKey, stored)));
  }

  /**
   * Opens a consistent snapshot of the state, to send it to another replica. Must be closed.
   * @param configurationAt returns the Raft core's metadata for an index
   */
  async openSnapshot(configurationAt: (index: number) => SnapshotMeta): Promise<StateSnapshot> {
    await this.flush();
    const rows = this.#level.iterate({ highWaterMarkBytes });
    try {
      const applied = await seekMeta(rows);
      const head = { meta: configurationAt(applied.index), logTimeMs: applied.logTimeMs };
      if (head.meta.term !== applied.term)
        throw new Error(`term ${head.meta.term} at index ${applied.index}`);
      return {
        meta: head.meta,
        pieces: () => encodeSnapshot(head, sharedRows(rows, applied.logTimeMs)),
        close: () => rows.close(),
      };
    } catch (error) {
      await rows.close();
      throw error;
    }
  }

  /** Opens a consistent view of the rows of all tables except the database's own. Must be closed. */
  async openBackup(): Promise<StateRows> {
    await this.flush();
    const rows = this.#level.iterate({ highWaterMarkBytes });
    try {
      const { index, term, logTimeMs } = await seekMeta(rows);
      return { index, term, logTimeMs, rows: () => userRows(rows), close: () => rows.close() };
    } catch (error) {
      await rows.close();
      throw error;
    }
  }

  /** Computes the digest of the rows that a backup would contain. Reads everything. */
  async contentsDigest(): Promise<{ rows: number; contents: string }> {
    const digest = new ContentsDigest();
    await this.flush();
    const rows = this.#level.iterate({ highWaterMarkBytes });
    try {
      for await (const [key, value] of userRows(rows)) digest.add(key, value);
    } finally {
      await rows.close();
    }
    return { rows: digest.rows, contents: asBuffer(digest.digest()).toString('hex') };
  }

  /**
   * Stages a snapshot next to the state. When this resolves, the snapshot is durable and verified, but it is not the
   * state yet. The previously staged snapshot is kept too, because its installation may be under way.
   * @throws SnapshotDamagedError, ValueDamagedError; Error if another snapshot is being staged
   */
  async stage(pieces: AsyncIterable<Uint8Array>): Promise<SnapshotMeta> {
    if (this.#staging) throw new Error('another snapshot is being staged');
    this.#staging = true;
    try {
      await this.#removal;
      // Keep the newest staged snapshot, because it may be about to be installed.
      await this.#keepStaged(this.#staged.slice(-1));
      const path = await createStagingDirectory(this.#directory);
      try {
        const meta = await stageAt(path, pieces, this.#options.memory);
        this.#staged = [...this.#staged, { path, meta }];
        return meta;
      } catch (error) {
        await removeStaged(path);
        throw error;
      }
    } finally {
      this.#staging = false;
    }
  }

  /**
   * Makes a staged snapshot the state. This is quick, however large the snapshot is, because the replica answers nobody
   * meanwhile: all files were checked when they were staged.
   */
  async install(snapshot: SnapshotMeta): Promise<void> {
    const staged = this.#staged.find(
      ({ meta }) => meta.index === snapshot.index && meta.term === snapshot.term,
    );
    if (staged === undefined) throw new Error(`the snapshot at ${snapshot.index} is not what is staged`);
    await this.#removal;
    await this.flush();
    // Another snapshot may be staged during the installation. That must not delete this directory.
    this.#staged = this.#staged.filter((other) => other !== staged);
    const old = this.#level;
    const path = await switchToStaged(this.#directory, staged.path);
    const opened = await readState(await openBytesLevel(path, this.#options.memory), {
      path,
      ...this.#options,
    });
    const { level, meta, cluster } = opened;
    if (meta.index !== snapshot.index || meta.term !== snapshot.term) {
      await level.close();
      throw new Error(`the installed state ends at ${meta.index}, not at ${snapshot.index}`);
    }
    this.#isRebuilt = opened.isRebuilt;
    this.#rows = new HeldWrites(level);
    this.#cluster = cluster;
    this.#memory = new RequestMemory(this.#rows);
    this.#applied = { index: meta.index, term: meta.term, logTimeMs: meta.logTimeMs };
    this.#rememberedRequests = meta.rememberedRequests;
    await old.close();
    const outdated = this.#staged.filter((other) => other.meta.index <= snapshot.index);
    this.#staged = this.#staged.filter((other) => !outdated.includes(other));
    this.#remove(async () => {
      await removeOldStates(this.#directory);
      for (const other of outdated) await removeStaged(other.path);
    });
  }

  /** Deletes files in the background. An error is thrown by the next call that waits for the deletion. */
  #remove(run: () => Promise<void>): void {
    this.#removal = this.#removal.then(run);
    this.#removal.catch(() => undefined);
  }

  /** Deletes all staged snapshots except the given ones. */
  async #keepStaged(kept: readonly StagedSnapshot[]): Promise<void> {
    const surplus = this.#staged.filter((staged) => !kept.includes(staged));
    this.#staged = kept;
    for (const { path } of surplus) await removeStaged(path);
  }

  /** Returns a SHA-256 digest of everything that replicas share. Reads everything; for tests and consistency checks. */
  async digest(): Promise<string> {
    await this.flush();
    const sum = createHash('sha256');
    const { index, term, logTimeMs } = this.#applied;
    sum.update(`${index} ${term} ${logTimeMs}\n`);
    for await (const [key, value] of this.#level.iterate({ highWaterMarkBytes })) {
      if (bytesEqual(key, metaKey) || bytesEqual(key, installedKey)) continue;
      if (isRequestRow(key) && !isSharedRequestRow(key, logTimeMs)) continue;
      sum.update(`${key.length} ${value.length}\n`);
      sum.update(key);
      sum.update(value);
    }
    return sum.digest('hex');
  }

  /** Frees the disk space of deleted rows, for as long as `isWanted` says. No row changes. */
  async compact(isWanted: () => Promise<boolean>): Promise<void> {
    await this.flush();
    return this.#read(({ level }) => compactTables(level, isWanted));
  }

  /** Compacts the ranges in which most rows were deleted, if that is due. No row changes. */
  compactDeleted(isWanted: () => Promise<boolean>): Promise<void> {
    return this.#read(({ level }) => this.#deleted.compact(level, isWanted));
  }

  async close(): Promise<void> {
    await this.#rows.close();
    await this.#removal;
  }

  get #level(): BytesLevel {
    return this.#rows.level;
  }

  /** Runs a read. If a snapshot is installed meanwhile, repeats the read on the new state. */
  async #read<T>(run: (rows: HeldWrites) => Promise<T>): Promise<T> {
    const rows = this.#rows;
    try {
      return await run(rows);
    } catch (error) {
      if (this.#rows === rows) throw error;
      return run(this.#rows);
    }
  }

  async #judge(
    round: BatchRound,
    command: DecodedCommand,
    at: { readonly index: number; readonly logTimeMs: number },
  ): Promise<Outcome> {
    const digest = requestDigest(command.body);
    const before = this.#memory.recall(command.requestId, digest, at.logTimeMs);
    if (before !== undefined) return before;
    const failed = await round.evaluate(command.batch);
    const outcome: Outcome =
      failed === undefined
        ? { kind: 'applied', index: at.index }
        : { kind: 'conditionFailed', condition: failed };
    if (failed === undefined)
      this.#confirmedMs = Math.max(this.#confirmedMs, confirmedTimeIn(command.batch.operations));
    this.#memory.remember(command.requestId, digest, { logTimeMs: at.logTimeMs, outcome });
    return outcome;
  }

  #checkSequence(entries: readonly Entry[]): void {
    let next = this.#applied.index + 1;
    for (const entry of entries) {
      if (entry.index !== next) throw new Error(`entry ${entry.index} given, ${next} is next`);
      next++;
    }
    if (entries.length === 0) throw new Error('a round holds at least one entry');
  }
}

/** A log entry, with its command if it has one. */
interface Step {
  readonly entry: Entry;
  readonly command: DecodedCommand | undefined;
}

/** Verified snapshot in a directory of its own. */
interface StagedSnapshot {
  readonly path: string;
  readonly meta: SnapshotMeta;
}

type OnComparison = (request: ComparisonRequest, rows: AsyncIterable<SnapshotRow>) => void;

interface Meta extends AppliedPoint {
  readonly rememberedRequests: number;
}

const metaKey = Uint8Array.of(0, 0x6d);
/** Key of the metadata of the snapshot that this state was installed from. */
const installedKey = Uint8Array.of(0, 0x69);
const metaFormat = 1;
const reservedPrefix = new Uint8Array(Buffer.from('s3db-'));

type Rows = LevelIterator<[Uint8Array, Uint8Array]>;

/** Number of bytes that each read from LevelDB fetches when all rows are read. */
const highWaterMarkBytes = 256 * 1024;
/**
 * First possible key of users' rows: table names begin with a letter, the state machine's own keys with a zero byte.
 */
const firstTableKey = Uint8Array.of(0x61);

function metaOperation(meta: Meta): LevelOperation {
  const out = new ByteWriter(32);
  out.u8(metaFormat);
  out.varint(meta.index);
  out.varint(meta.term);
  out.u48(meta.logTimeMs);
  out.varint(meta.rememberedRequests);
  return { type: 'put', key: metaKey, value: sealValue(metaKey, out.finish()) };
}

/**
 * Reads the last applied index and the other metadata through an iterator, so that they match the rows that it returns.
 */
async function seekMeta(rows: Rows): Promise<Meta> {
  rows.seek(metaKey);
  const [found] = await rows.nextv(1);
  return decodeMeta(found !== undefined && bytesEqual(found[0], metaKey) ? found[1] : undefined);
}

function decodeMeta(stored: Uint8Array | undefined): Meta {
  if (stored === undefined) return { index: 0, term: 0, logTimeMs: 0, rememberedRequests: 0 };
  const input = new ByteReader(openValue(metaKey, stored));
  const format = input.u8();
  if (format !== metaFormat)
    throw new Error(`the state has format ${format}, which this version does not support`);
  const meta = {
    index: input.varint(),
    term: input.varint(),
    logTimeMs: input.u48(),
    rememberedRequests: input.varint(),
  };
  input.end();
  return meta;
}

interface OpenedState {
  readonly level: BytesLevel;
  readonly meta: Meta;
  readonly cluster: ClusterRows;
  readonly isRebuilt: boolean;
}

/** Reads what the state machine keeps in memory. Closes the database if that fails. */
async function readState(
  level: BytesLevel,
  { path, forms }: { readonly path: string; readonly forms: CommandForms },
): Promise<OpenedState> {
  try {
    const cluster = await readClusterRows(level);
    checkKnown(cluster.commandVersion, forms);
    const meta = decodeMeta(await level.get(metaKey));
    return { level, meta, cluster, isRebuilt: await isWrittenSafely(path) };
  } catch (error) {
    await level.close();
    throw error;
  }
}

function checkKnown(version: number | undefined, forms: CommandForms): void {
  if (version === undefined || version <= forms.newest) return;
  throw new UnknownCommandError(
    `the cluster uses commands of version ${version}, this program knows ${forms.newest}: start a newer one`,
  );
}

/** Yields all rows that the replicas share at this log time. Verifies the checksum of each row. */
async function* sharedRows(rows: Rows, logTimeMs: number): AsyncGenerator<SnapshotRow> {
  for await (const [key, stored] of rowsFrom(rows, Uint8Array.of(0))) {
    if (bytesEqual(key, metaKey) || bytesEqual(key, installedKey)) continue;
    if (isRequestRow(key) && !isSharedRequestRow(key, logTimeMs)) continue;
    openValue(key, stored);
    yield [key, stored];
  }
}

/** Yields the items and then closes the iterator that they come from. */
async function* closing<T>(rows: Rows, items: AsyncIterable<T>): AsyncGenerator<T> {
  try {
    yield* items;
  } finally {
    await rows.close();
  }
}

/** Yields the rows of users' tables. Verifies the checksum of each row. */
async function* userRows(rows: Rows): AsyncGenerator<BackupRow> {
  for await (const [key, stored] of rowsFrom(rows, firstTableKey)) {
    if (!startsWith(key, reservedPrefix)) yield [key, openValue(key, stored)];
  }
}

/** Yields the rows from `first` on. Leaves the iterator open, so that it can be read again. */
async function* rowsFrom(rows: Rows, first: Uint8Array): AsyncGenerator<[Uint8Array, Uint8Array]> {
  rows.seek(first);
  for (;;) {
    const page = await rows.nextv(1000);
    if (page.length === 0) return;
    yield* page;
  }
}

/** Stages a snapshot in an empty directory. */
async function stageAt(
  path: string,
  pieces: AsyncIterable<Uint8Array>,
  memory: KeptOptions['memory'],
): Promise<SnapshotMeta> {
  const level = await openBytesLevel(path, memory);
  let meta: SnapshotMeta;
  try {
    meta = await stageInto(level, pieces);
  } finally {
    await level.close();
  }
  await checkLevel(path);
  return meta;
}

async function stageInto(level: BytesLevel, pieces: AsyncIterable<Uint8Array>): Promise<SnapshotMeta> {
  let rememberedRequests = 0;
  const { meta, logTimeMs } = await decodeSnapshot(pieces, async (rows) => {
    for (const [key, stored] of rows) {
      openValue(key, stored);
      if (isRequestRow(key)) rememberedRequests++;
    }
    await level.batch(
      rows.map(([key, value]) => ({ type: 'put' as const, key, value })),
      { sync: true },
    );
  });
  const out = new ByteWriter(256);
  writeSnapshotMeta(out, meta);
  const installed = { type: 'put' as const, key: installedKey, value: sealValue(installedKey, out.finish()) };
  const { index, term } = meta;
  await level.batch([installed, metaOperation({ index, term, logTimeMs, rememberedRequests })], {
    sync: true,
  });
  return meta;
}
