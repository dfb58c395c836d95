import { given } from '../../base/given.ts';
import type {
  AppliedState,
  DriverClock,
  RaftNetwork,
  RaftStorage,
  StoredEntriesRead,
} from './driver_ports.ts';
import { NotLeaderError, ReplicaFailedError } from './driver_errors.ts';
import { CatchUps } from './catch_up.ts';
import { UnavailableError } from '../errors.ts';
import { ProposalQueue } from './proposal_queue.ts';
import { RaftCore, type RaftOptions } from '../raft/core.ts';
import type {
  ConfigurationChange,
  ConfigurationRefusal,
  Entry,
  Message,
  PersistMarker,
  Ready,
  ReplicaId,
  SnapshotMeta,
  Status,
  TransferRefusal,
} from '../raft/types.ts';
import { ReadBarriers } from './read_barriers.ts';
import type { Outcome } from '../tables/request_memory.ts';
import { LogRetention, type Retention } from './log_retention.ts';

export interface DriverTiming {
  readonly tickMs: number;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
}

/** With these defaults, an election begins 0.8 to 1.6 seconds after the last contact with a leader. */
const defaultTiming: DriverTiming = { tickMs: 50, electionTicks: 16, heartbeatTicks: 3 };
/**
 * Number of election timeouts that a restarted replica waits for silent replicas once a majority has answered. By
 * default about ten seconds in total.
 */
const patienceElections = 12;

/** Returns how many ticks a restarted replica waits for silent replicas. Until then, it does not vote. */
export function patienceTicks(timing: DriverTiming = defaultTiming): number {
  return patienceElections * timing.electionTicks;
}

export function patienceMs(timing: DriverTiming = defaultTiming): number {
  return patienceTicks(timing) * timing.tickMs;
}

export interface DriverOptions {
  readonly id: ReplicaId;
  /** Hard state and log from the disk, reconciled with the state machine. */
  readonly recovered: Pick<RaftOptions, 'hardState' | 'log'>;
  /** Last entry of the most up-to-date log that other replicas reported when this one restarted. */
  readonly logToMatch?: RaftOptions['logToMatch'];
  readonly storage: RaftStorage;
  readonly state: AppliedState;
  readonly network: RaftNetwork;
  readonly clock: DriverClock;
  readonly random: () => number;
  readonly timing?: DriverTiming;
  readonly retention?: Retention;
  /** Called once when the replica has failed and serves nothing any more. The process must exit. */
  readonly onFatal: (error: ReplicaFailedError) => void;
  /** Called after anything that may have changed `status()`. */
  readonly onChange?: () => void;
  /** Called with committed entries before they are applied. */
  readonly onCommitted?: (entries: readonly Entry[]) => void;
  /** Called at each tick, and before any message shows a new term, role or configuration. */
  readonly beforeSending?: (() => void) | undefined;
}

const defaultRetention: Retention = {
  entries: 10_000,
  bytes: 16 * 1024 * 1024,
};
const maxInflightMessages = 64;
const maxMessageBytes = 1024 * 1024;
const maxUncommittedBytes = 32 * 1024 * 1024;
/** When this many log writes are under way, new proposals wait, to share the next write. */
const maxProposingWrites = 2;
/** Maximum number of committed entries that a follower collects before it applies them. */
const maxDelayedEntries = 64;
/**
 * Number of ticks for which the state on a hard disk holds applied entries in memory: at most, and after the last one.
 * After a power cut, only the state can tell a replica that its last entry was committed (see `#noteCommit`).
 */
const holdTicks = { most: 40, quiet: 10 };

/**
 * Number of election timeouts after which an unfinished log write counts as stuck. A leader then resigns: its heartbeats
 * would keep the others from electing a leader that can write. A busy hard disk can need 1.5 s for a write. With more
 * than three timeouts, requests would give up before there is a new leader.
 */
const stuckWriteElections = { usual: 2, hardDisk: 3 };
/** Number of election timeouts in which a follower must store the entries of one message that it is sent from the disk. */
const catchUpElections = 8;

/** A log write under way, and the messages to send once it and all earlier writes are durable. */
interface Write {
  readonly done: Promise<void>;
  readonly persist: PersistMarker | undefined;
  readonly afterPersist: readonly Message[];
  /** Number of ticks since the write began. Unlike a clock, ticks don't count the time for which the process was paused. */
  ticks: number;
}

/**
 * Runs one Raft core: takes its batches, writes the log, sends messages and applies committed entries. New batches are
 * taken while earlier ones are being written; the log combines waiting writes into one fdatasync. Every error of the
 * log, the state or the core is fatal.
 */
export class RaftDriver {
  readonly #options: DriverOptions;
  readonly #core: RaftCore;
  readonly #proposals: ProposalQueue;
  readonly #reads: ReadBarriers;
  readonly #writes: Write[] = [];
  readonly #retained: LogRetention;
  readonly #catchUps: CatchUps;
  readonly #retention: Retention;
  #writing: Promise<void> | undefined;
  #applying: Promise<void> | undefined;
  #installing = false;
  #compacting: Promise<void> | undefined;
  #pumpPlanned = false;
  /** Number of log writes that wait until messages have been sent. */
  #postponed = 0;
  /** Whether there was a tick since the last run of `#pump`. */
  #ticked = false;
  /** Ticks since the first and the last entry that the state holds in memory. */
  #held: { sinceFirst: number; sinceLast: number } | undefined;
  #failure: ReplicaFailedError | undefined;
  #closed = false;
  #stopTicks: (() => void) | undefined;

  constructor(options: DriverOptions) {
    const timing = options.timing ?? defaultTiming;
    this.#options = options;
    this.#retention = options.retention ?? defaultRetention;
    this.#core = new RaftCore({
      id: options.id,
      hardState: options.recovered.hardState,
      log: options.recovered.log,
      applied: options.state.applied.index,
      electionTicks: timing.electionTicks,
      heartbeatTicks: timing.heartbeatTicks,
      maxInflightMessages,
      maxMessageBytes,
      maxUncommittedBytes,
      random: options.random,
      ...given({ logToMatch: options.logToMatch }),
    });
    this.#retained = new LogRetention(options.recovered.log.snapshot.index);
    this.#retained.append(options.recovered.log.entries);
    this.#catchUps = new CatchUps({
      storage: options.storage,
      send: (message) => options.network.send(message),
      status: () => this.status(),
      patienceTicks: catchUpElections * timing.electionTicks,
      maxMessageBytes,
    });
    this.#proposals = new ProposalQueue();
    this.#reads = new ReadBarriers((requestId) => this.#core.readIndex(requestId));
  }

  /** Starts the periodic ticks of the Raft core. */
  start(): void {
    const { clock, timing } = this.#options;
    this.#stopTicks = clock.every((timing ?? defaultTiming).tickMs, () => this.#tick());
    this.#planPump();
  }

  status(): Status {
    return this.#core.status();
  }

  /** Returns how many reads and writes are waiting. */
  queue(): {
    writesWaiting: number;
    writesWaitingBytes: number;
    writesUndecided: number;
    readsWaiting: number;
  } {
    return { ...this.#proposals.sizes(), readsWaiting: this.#reads.count };
  }

  get failure(): ReplicaFailedError | undefined {
    return this.#failure;
  }

  /** Handles a message from a peer. */
  step(message: Message): void {
    if (this.#stopped()) return;
    this.#catchUps.heard(message);
    this.#guard(() => this.#core.step(message));
    this.#planPump();
  }

  unreachable(peer: ReplicaId): void {
    if (this.#stopped()) return;
    this.#guard(() => this.#core.unreachable(peer));
    this.#planPump();
  }

  /**
   * Proposes a command. Resolves with its outcome when its entry is committed and was evaluated.
   * @throws NotLeaderError, UnavailableError if it will never be applied; LeadershipLostError, UnknownOutcomeError,
   * ReplicaFailedError if it may still be applied
   */
  async propose(data: Uint8Array, deadlineMs: number): Promise<Outcome> {
    this.#assertRunning();
    if (this.status().role !== 'leader') throw new NotLeaderError('this replica does not lead');
    const outcome = this.#proposals.add(data, deadlineMs);
    this.#planPump();
    return outcome;
  }

  /**
   * Resolves once the applied state covers every write that was acknowledged anywhere before the call.
   * @throws NoReadIndexError (try again), UnavailableError at the deadline, ReplicaFailedError
   */
  async readBarrier(deadlineMs: number): Promise<void> {
    this.#assertRunning();
    const passed = this.#reads.wait(deadlineMs);
    this.#planPump();
    return passed;
  }

  /**
   * Appends a change of one member, or returns why that is not possible. The change is complete when it is committed.
   */
  proposeConfiguration(change: ConfigurationChange): 'proposed' | ConfigurationRefusal {
    this.#assertRunning();
    const answer = this.#core.proposeConfiguration(change);
    this.#planPump();
    return typeof answer === 'string' ? answer : 'proposed';
  }

  /** Returns the metadata of a snapshot at an index between the compacted index and the commit index. */
  snapshotAt(index: number): SnapshotMeta {
    return this.#core.snapshotAt(index);
  }

  /**
   * Returns about `maxBytes` of the committed entries after an index, which must be committed. Resolves with undefined if
   * they are neither in memory nor on disk any more.
   */
  async readCommitted(after: number, maxBytes: number): Promise<StoredEntriesRead | undefined> {
    this.#assertRunning();
    const compacted = this.status().firstIndex - 1;
    if (after < compacted) return this.#options.storage.read({ after, to: compacted, maxBytes });
    return { prevTerm: this.snapshotAt(after).term, entries: this.#core.committedAfter(after, maxBytes) };
  }

  transferLeadership(to: ReplicaId): 'started' | TransferRefusal {
    this.#assertRunning();
    const answer = this.#core.transferLeadership(to);
    this.#planPump();
    return answer;
  }

  /** Rejects waiting calls, then waits until the current writes are finished. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#stopTicks?.();
    this.#catchUps.close();
    this.#refuseAll(new UnavailableError('the replica is closing'));
    await this.#writing;
    await this.#applying;
    await this.#compacting;
  }

  #tick(): void {
    if (this.#stopped()) return;
    this.#guard(() => {
      this.#checkWrites();
      this.#core.tick();
    });
    const nowMs = this.#options.clock.monotonicMs();
    this.#proposals.expire(nowMs);
    this.#reads.expire(nowMs);
    this.#ticked = true;
    this.#flushIfDue();
    this.#catchUps.tick();
    this.#planPump();
  }

  #flushIfDue(): void {
    const held = this.#held;
    if (held === undefined || (++held.sinceFirst < holdTicks.most && ++held.sinceLast < holdTicks.quiet))
      return;
    this.#held = undefined;
    this.#options.state.flush?.().catch((error: unknown) => this.#fail(error));
  }

  /** Gives up leadership, and stays away from elections, while the log's disk doesn't finish a write. */
  #checkWrites(): void {
    const { electionTicks } = this.#options.timing ?? defaultTiming;
    for (const write of this.#writes) write.ticks++;
    const elections = stuckWriteElections[this.#options.storage.seeks === true ? 'hardDisk' : 'usual'];
    const isStuck = (this.#writes[0]?.ticks ?? 0) > elections * electionTicks;
    this.#core.holdElections(isStuck);
    if (isStuck) this.#core.resign();
  }

  #planPump(): void {
    if (this.#pumpPlanned) return;
    this.#pumpPlanned = true;
    const run = (): void => {
      this.#pumpPlanned = false;
      this.#guard(() => this.#pump());
    };
    // If no write is under way, run at once. Otherwise wait, so that everything that arrives shares the next batch.
    if (this.#writes.length === 0) this.#options.clock.next(run);
    else this.#options.clock.soon(run);
  }

  /** Passes waiting reads and writes to the core and processes its batches. */
  #pump(): void {
    if (this.#stopped() || this.#installing) return;
    this.#reads.startRound();
    const persisting = this.#writes.filter((write) => write.persist !== undefined).length;
    this.#proposals.feed(this.#core, { hold: persisting >= maxProposingWrites });
    this.#core.holdCommitted(this.#delaysApplying());
    this.#ticked = false;
    this.#options.beforeSending?.();
    while (this.#core.hasReady()) {
      const ready = this.#core.ready();
      this.#process(ready);
      if (ready.snapshot !== undefined) break;
    }
    this.#noteCommit();
    this.#proposals.followRole(this.status());
    this.#catchUps.progressed();
    this.#options.onChange?.();
  }

  /**
   * A restarted replica notices that a majority has lost an entry only if it knows that the entry was committed. The log
   * gets the commit index with the next entry, and the state on a hard disk is written late, so neither may show it.
   */
  #noteCommit(): void {
    const { storage } = this.#options;
    if (storage.seeks !== true || this.#writes.length > 0) return;
    const { commit, durableIndex } = this.status();
    storage.noteCommit?.(Math.min(commit, durableIndex)).catch((error: unknown) => this.#fail(error));
  }

  /**
   * Whether to collect committed entries until the next tick, so that they share one synced write of the state. Only a
   * follower without waiting reads does that, because nobody waits for it. A leader applies at once, because that is
   * when it answers a write.
   */
  #delaysApplying(): boolean {
    if (this.#ticked || this.#reads.count > 0) return false;
    const { role, commit, applied } = this.#core.status();
    return role !== 'leader' && commit - applied < maxDelayedEntries;
  }

  #process(ready: Ready): void {
    for (const message of ready.messages) this.#send(message);
    this.#persist(ready);
    if (ready.committed.length > 0) this.#apply(ready.committed);
    for (const read of ready.readStates) this.#reads.answer(read, this.#options.state.applied.index);
  }

  #persist(ready: Ready): void {
    const { hardState, snapshot, entries, persist, afterPersist } = ready;
    this.#retained.append(entries);
    let done: Promise<void>;
    if (snapshot !== undefined) {
      this.#installing = true;
      done = this.#install(ready);
    } else if (hardState !== undefined || entries.length > 0) {
      done = this.#append(ready);
    } else {
      if (persist === undefined && this.#writes.length === 0) {
        for (const message of afterPersist) this.#send(message);
        return;
      }
      if (persist === undefined && afterPersist.length === 0) return;
      done = Promise.resolve();
    }
    // The error is handled when this write's turn comes. Until then, this prevents an unhandled rejection.
    done.catch(() => undefined);
    this.#writes.push({ done, persist, afterPersist, ticks: 0 });
    this.#writing ??= this.#followWrites();
  }

  /**
   * Writes to the log after the batch's messages were sent, so that the other replicas write at the same time, not
   * afterwards.
   */
  #append({ hardState, entries, messages }: Ready): Promise<void> {
    const { storage, clock } = this.#options;
    const append = (): Promise<void> =>
      storage.append(hardState === undefined ? { entries } : { hardState, entries });
    if (messages.length === 0 && this.#postponed === 0) return append();
    this.#postponed++;
    return new Promise((resolve, reject) => {
      clock.soon(() => {
        this.#postponed--;
        if (this.#failure === undefined) append().then(resolve, reject);
        else reject(this.#failure);
      });
    });
  }

  async #install(ready: Ready): Promise<void> {
    const { snapshot, hardState, entries } = ready;
    if (snapshot === undefined) throw new Error('no snapshot to install');
    // Persist earlier batches first, and the hard state before the state. Otherwise a crash between the two steps could
    // leave a state from a later term than the hard state, and the replica could not start.
    await Promise.all([this.#applying, this.#compacting, ...this.#writes.map((write) => write.done)]);
    if (hardState !== undefined) await this.#options.storage.append({ hardState, entries: [] });
    await this.#options.state.install(snapshot);
    await this.#options.storage.restart(snapshot, hardState);
    if (entries.length > 0) await this.#options.storage.append({ entries });
    this.#retained.restart(snapshot.index);
    this.#retained.append(entries);
    this.#proposals.skipTo(snapshot.index);
    this.#installing = false;
    this.#reads.applied(snapshot.index);
  }

  async #followWrites(): Promise<void> {
    try {
      for (let write = this.#writes[0]; write !== undefined; write = this.#writes[0]) {
        await write.done;
        this.#writes.shift();
        if (this.#failure !== undefined) break;
        if (write.persist !== undefined) this.#core.persisted(write.persist.term, write.persist.index);
        for (const message of write.afterPersist) this.#send(message);
        this.#pump();
      }
    } catch (error) {
      this.#fail(error);
    }
    this.#writing = undefined;
  }

  #apply(entries: readonly Entry[]): void {
    this.#options.onCommitted?.(entries);
    this.#applying = this.#applyRound(entries).then(
      () => {
        this.#applying = undefined;
        this.#guard(() => this.#pump());
      },
      (error: unknown) => {
        this.#applying = undefined;
        this.#fail(error);
      },
    );
  }

  async #applyRound(entries: readonly Entry[]): Promise<void> {
    for (const entry of entries) if (entry.type !== 'command') this.#proposals.supersede(entry);
    const mayHold = this.#options.storage.seeks === true;
    await this.#options.state.apply(entries, (entry, outcome) => this.#proposals.settle(entry, outcome), {
      mayHold,
    });
    if (mayHold) this.#held = { sinceFirst: this.#held?.sinceFirst ?? 0, sinceLast: 0 };
    const last = entries.at(-1);
    if (last === undefined || this.#failure !== undefined) return;
    this.#core.applied(last.index);
    this.#reads.applied(last.index);
    this.#compactIfWorthwhile(last.index);
  }

  #compactIfWorthwhile(applied: number): void {
    if (this.#compacting !== undefined || this.#installing || this.#stopped()) return;
    const upTo = this.#retained.compactionPoint(applied, this.#retention);
    // A snapshot that arrived meanwhile may have replaced the entries that were applied.
    if (upTo === undefined || upTo < this.#core.status().firstIndex) return;
    void this.#compact(upTo);
  }

  /**
   * Returns the last index that the slowest follower has, counting only live followers and those that install a
   * snapshot. Infinity if there are none.
   */
  #neededByFollowers(): number {
    const { id, progress } = this.#core.status();
    const followers = progress.filter((one) => one.id !== id && (one.live || one.installing));
    return Math.min(
      ...followers.map(({ id, state, match, next, snapshotIndex }) => {
        if (state === 'replicate') return match;
        return state === 'snapshot' ? (this.#catchUps.placeOf(id) ?? snapshotIndex) : next - 1;
      }),
    );
  }

  #compact(upTo: number): Promise<void> {
    this.#compacting = this.#compactLog(upTo).finally(() => (this.#compacting = undefined));
    return this.#compacting;
  }

  /** Compacts the log. Never rejects: an error here stops the replica. */
  async #compactLog(upTo: number): Promise<void> {
    try {
      const [snapshot, needed] = [this.#core.snapshotAt(upTo), this.#neededByFollowers()];
      this.#core.compact(upTo);
      this.#retained.compact(upTo);
      // Until the state is durable, only the log on the disk has these entries.
      await this.#options.state.flush?.();
      await this.#options.storage.compact(snapshot, needed);
    } catch (error) {
      this.#fail(error);
    }
  }

  /**
   * Drops the log entries that are in the state and that no active follower needs. On disk, only whole segments are
   * freed. Followers that are offline or far behind will need a snapshot. Resolves with the last compacted index.
   */
  async compactNow(): Promise<number> {
    this.#assertRunning();
    const { applied, firstIndex, progress } = this.#core.status();
    // Keep the entries that active followers still need, so that they do not need a snapshot.
    const needed = progress.filter((one) => one.live && one.state === 'replicate').map((one) => one.match);
    const upTo = Math.min(applied, ...needed);
    if (this.#installing || this.#compacting !== undefined || upTo < firstIndex) return firstIndex - 1;
    await this.#compact(upTo);
    this.#assertRunning();
    return this.#core.status().firstIndex - 1;
  }

  #send(message: Message): void {
    if (message.type !== 'snapshot') {
      this.#options.network.send(message);
      return;
    }
    const report = (sent: boolean): void => {
      if (this.#stopped()) return;
      this.#guard(() => this.#core.snapshotStatus(message.to, sent ? 'sent' : 'failed'));
      this.#planPump();
    };
    this.#bringUpToDate(message).then(
      (sent) => sent !== undefined && report(sent),
      () => report(false),
    );
  }

  /**
   * Sends what a follower lacks: entries from the disk, if they are still there, or else a snapshot.
   * @returns whether the snapshot was sent; undefined if none was needed
   */
  async #bringUpToDate(message: Extract<Message, { type: 'snapshot' }>): Promise<boolean | undefined> {
    switch (await this.#catchUps.run(message)) {
      case 'done':
        return undefined;
      case 'failed':
        return false;
      case 'snapshot':
        return this.#options.network.sendSnapshot(message);
    }
  }

  #stopped(): boolean {
    return this.#closed || this.#failure !== undefined;
  }

  #assertRunning(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#closed) throw new UnavailableError('the replica is closed');
  }

  #guard(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fail(cause: unknown): void {
    if (this.#failure !== undefined) return;
    const text = cause instanceof Error ? cause.message : String(cause);
    this.#failure = new ReplicaFailedError(`the replica failed and must stop: ${text}`, { cause });
    this.#stopTicks?.();
    this.#catchUps.close();
    this.#refuseAll(this.#failure);
    this.#options.onFatal(this.#failure);
  }

  #refuseAll(error: Error): void {
    this.#proposals.refuseAll(error);
    this.#reads.refuseAll(error);
  }
}
