import { freeSpaceOf } from '../../base/files/free_space.ts';
import { sleep } from '../../base/time/clock.ts';
import { Waiters } from '../../base/async/waiting.ts';
import type { Peer } from '../../transport/transport.ts';
import type { RaftDriver } from '../driver/driver.ts';
import {
  LeadershipLostError,
  NoReadIndexError,
  NotLeaderError,
  ReplicaFailedError,
} from '../driver/driver_errors.ts';
import { StorageFullError, UnavailableError, UnknownOutcomeError } from '../errors.ts';
import type { ReplicaId, Status } from '../raft/types.ts';
import { readPeerClock } from '../time/clock_call.ts';
import { ClockMarks } from '../time/clock_marks.ts';
import { LogClock } from '../time/log_clock.ts';
import { machineName, type ClockReading } from '../time/machine_clock.ts';
import type { Outcome } from '../tables/request_memory.ts';
import type { StateMachine } from '../state/state_machine.ts';
import { ForwardFailedError, forwardWrite, type Write } from './write_forwarding.ts';

interface ReplicaOptions {
  readonly driver: RaftDriver;
  readonly state: StateMachine;
  readonly directory: string;
  /** Returns the connection to another replica, or undefined if there is none. */
  readonly peerOf: (id: ReplicaId) => Peer | undefined;
  /** Called if the directory can't be reached any more. */
  readonly onDiskError?: (error: unknown) => void;
  /** Free disk space below which only essential writes are accepted. Default 256 MiB. */
  readonly reserveBytes?: number;
  /** Returns whether the followers that the leader needs for a majority are below their reserve. Default: never. */
  readonly isMajorityFull?: () => boolean;
}

export const defaultReserveBytes = 256 * 1024 * 1024;
const freeSpaceCheckMs = 1000;
/** Essential writes may use the reserve of free space except for its last eighth. */
const essentialShare = 8;
/**
 * Maximum number of remembered request IDs. They are remembered for 20 minutes, so this allows 25,000 batches a second
 * without end. The rows take about 2 GB of disk space then, and no memory.
 */
const maxRememberedRequests = 30_000_000;
const retryPauseMs = 20;
/** Timeout of one attempt to forward a write, so that a leader that died does not use up the whole deadline. */
const forwardTimeoutMs = 1500;

/** Text of the error for requests that are refused because of a restore. */
export const restoring = 'a backup is being restored, or a restore was not finished';

/** Reads and writes through this replica, whichever replica leads. */
export class Replica {
  readonly clockMarks = new ClockMarks();
  readonly #options: ReplicaOptions;
  /** Writes and reads that wait until there is a leader. */
  readonly #leaderless = new Waiters();
  readonly #clock: LogClock;
  readonly #machine = machineName();
  #free: { readonly bytes: Promise<number>; readonly checkedMs: number } | undefined;
  #lastFreeBytes: number | undefined;

  constructor(options: ReplicaOptions) {
    this.#options = options;
    this.#clock = new LogClock({
      logTimeMs: () => options.state.applied.logTimeMs,
      confirmedMs: () => options.state.confirmedMs,
      readClocks: () => this.#readClocks(),
      wall: () => Date.now(),
      monotonic: () => performance.now(),
    });
  }

  /**
   * Returns the database's own time (log time) in milliseconds since 1970, as far as this replica has applied the log.
   */
  timeMs(): number {
    return this.#clock.nowMs();
  }

  status(): Status {
    return this.#options.driver.status();
  }

  /**
   * Wakes the calls that wait for a leader, once one is known. Must be called when the driver's status may have
   * changed.
   */
  changed(): void {
    if (this.#leaderless.size > 0 && this.status().leader !== 0n) this.#leaderless.wakeAll();
  }

  /**
   * Sends a write to the leader. Retries with the same request ID until the deadline.
   * @throws UnavailableError if it was not applied; UnknownOutcomeError if it may have been applied; ReplicaFailedError
   */
  async write(write: Write, timeoutMs: number): Promise<Outcome> {
    const deadlineMs = performance.now() + timeoutMs;
    let mayBeApplied = false;
    for (;;) {
      const { leader, id } = this.status();
      try {
        if (leader === id) return await this.writeAsLeader(write, deadlineMs);
        if (leader !== 0n) {
          const leftMs = deadlineMs - performance.now();
          if (leftMs > 0) return await this.#forward(leader, write, Math.min(leftMs, forwardTimeoutMs));
        }
      } catch (error) {
        const isOver = error instanceof UnavailableError || error instanceof ReplicaFailedError;
        if (isOver && mayBeApplied) {
          throw new UnknownOutcomeError(`an earlier attempt may be applied; then: ${error.message}`);
        }
        if (!isRetryable(error)) throw error;
        if (!(error instanceof NotLeaderError)) mayBeApplied = true;
      }
      if (performance.now() >= deadlineMs) {
        throw mayBeApplied
          ? new UnknownOutcomeError('the write was sent to a leader that did not answer in time')
          : new UnavailableError('no leader accepted the write in time');
      }
      await this.#pause(deadlineMs, leader);
    }
  }

  /**
   * Executes a write, if this replica leads.
   * @param deadlineMs deadline on the `performance` clock
   * @throws the errors of `RaftDriver.propose`
   */
  async writeAsLeader(write: Write, deadlineMs: number): Promise<Outcome> {
    const { driver, state } = this.#options;
    if (state.cluster.restore !== undefined && write.ofRestore !== true)
      throw new UnavailableError(restoring);
    if (state.rememberedRequests > maxRememberedRequests) {
      throw new UnavailableError('too many recent writes: their request IDs must be remembered for a while');
    }
    const freeBytes = await this.freeBytes();
    if (!write.isEssential && freeBytes < this.reserveBytes) {
      throw new StorageFullError(
        "the disk of the database's leader is nearly full: only deletions are accepted",
      );
    }
    if (!write.isEssential && this.#options.isMajorityFull?.() === true) {
      throw new StorageFullError(
        "the disks of the database's followers are nearly full: only deletions are accepted",
      );
    }
    // The log and the compaction of rows need some space, or the replica would stop.
    if (freeBytes < this.reserveBytes / essentialShare) {
      throw new StorageFullError("the disk of the database's leader is full");
    }
    const timestampMs = this.#clock.stampMs();
    if (state.cluster.isArchived) this.#markClock(timestampMs);
    const { requestId, body } = write;
    return driver.propose(state.encodeCommand({ timestampMs, requestId, body }), deadlineMs);
  }

  /**
   * Resolves once reads on this replica see every write that was acknowledged before the call.
   * @throws UnavailableError
   */
  async readBarrier(timeoutMs: number): Promise<void> {
    const deadlineMs = performance.now() + timeoutMs;
    for (;;) {
      try {
        await this.#options.driver.readBarrier(deadlineMs);
        return;
      } catch (error) {
        if (!(error instanceof NoReadIndexError)) throw error;
      }
      if (performance.now() >= deadlineMs) throw new UnavailableError('no leader confirmed the read in time');
      await this.#pause(deadlineMs, this.status().leader);
    }
  }

  /**
   * Resolves with the leader's ID once it is known.
   * @throws UnavailableError
   */
  async leader(timeoutMs: number): Promise<ReplicaId> {
    const deadlineMs = performance.now() + timeoutMs;
    for (;;) {
      const { leader } = this.status();
      if (leader !== 0n) return leader;
      if (performance.now() >= deadlineMs) throw new UnavailableError('there is no leader');
      await this.#pause(deadlineMs, leader);
    }
  }

  /** Proposes a clock mark if the command with this timestamp needs one. Nobody waits for the mark. */
  #markClock(timestampMs: number): void {
    const { driver, state } = this.#options;
    const mark = this.clockMarks.before({ timestampMs, wallMs: Date.now(), term: this.status().term });
    if (mark === undefined) return;
    // The mark must not expire before the commands that rely on it. If it is refused, they are refused too, and their
    // callers get the error.
    driver.propose(state.encodeCommand(mark), Infinity).catch(() => this.clockMarks.reset());
  }

  async #forward(leader: ReplicaId, write: Write, timeoutMs: number): Promise<Outcome> {
    const peer = this.#options.peerOf(leader);
    if (peer === undefined) throw new NotLeaderError('the leader is a replica that is not known here');
    return forwardWrite(peer, write, timeoutMs);
  }

  /** Waits before the next attempt: until there is a leader, or only a moment if there is one. */
  async #pause(deadlineMs: number, leader: ReplicaId): Promise<void> {
    const leftMs = Math.max(0, deadlineMs - performance.now());
    if (leader === 0n) await this.#leaderless.wait(leftMs);
    else await sleep(Math.min(leftMs, retryPauseMs));
  }

  async #readClocks(): Promise<readonly (ClockReading | undefined)[]> {
    const { id, configuration } = this.status();
    return Promise.all(
      configuration.voters.map(async (voter) =>
        voter === id
          ? { machine: this.#machine, wallMs: Date.now() }
          : readPeerClock(this.#options.peerOf(voter)),
      ),
    );
  }

  /**
   * Returns the free disk space. The value is at most one second old.
   * @throws UnavailableError if the directory is gone
   */
  async freeBytes(): Promise<number> {
    const nowMs = performance.now();
    if (this.#free === undefined || nowMs - this.#free.checkedMs > freeSpaceCheckMs) {
      const bytes = freeSpaceOf(this.#options.directory).catch((error: unknown) => {
        this.#options.onDiskError?.(error);
        throw new UnavailableError("the disk of a database replica can't be reached", { cause: error });
      });
      this.#free = { bytes, checkedMs: nowMs };
    }
    this.#lastFreeBytes = await this.#free.bytes;
    return this.#lastFreeBytes;
  }

  /** Returns the free disk space at the last check; undefined before the first one. */
  get lastFreeBytes(): number | undefined {
    return this.#lastFreeBytes;
  }

  /** Free disk space below which only essential writes are accepted. */
  get reserveBytes(): number {
    return this.#options.reserveBytes ?? defaultReserveBytes;
  }
}

/**
 * Whether to try again with the same request ID. With the same ID, the write is applied only once, whatever became of
 * the failed attempt.
 */
function isRetryable(error: unknown): boolean {
  return (
    error instanceof NotLeaderError ||
    error instanceof LeadershipLostError ||
    error instanceof ForwardFailedError
  );
}
