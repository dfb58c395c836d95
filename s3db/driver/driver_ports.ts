import type { Entry, HardState, LogIndex, Message, SnapshotMeta, Term } from '../raft/types.ts';
import type { Outcome } from '../tables/request_memory.ts';

export interface StoredRange {
  readonly after: LogIndex;
  readonly to: LogIndex;
  readonly maxBytes: number;
}

export interface StoredEntriesRead {
  /** Term of the entry before the first one. */
  readonly prevTerm: Term;
  readonly entries: readonly Entry[];
}

/** Storage for a replica's log. After any rejection, it must not be used again, and the replica must stop. */
export interface RaftStorage {
  /** Whether the replica is on a hard disk, on which each sync delays the next write of the log. Default false. */
  readonly seeks?: boolean;
  /**
   * Writes the hard state, then the entries. First removes all stored entries from `entries[0].index` on. Resolves when
   * everything is durable. Calls may overlap: they take effect in the order of the calls, and one fdatasync may cover
   * several.
   */
  append(batch: { readonly hardState?: HardState; readonly entries: readonly Entry[] }): Promise<void>;
  /**
   * Records that a durable entry is committed, without a sync. The record outlives the process, but not a power cut.
   * Needed only if `seeks` is true.
   */
  noteCommit?(index: LogIndex): Promise<void>;
  /** Restarts the log after a snapshot that has become the state. */
  restart(snapshot: SnapshotMeta, hardState?: HardState): Promise<void>;
  /**
   * The log now begins after `upTo`. The storage may drop all entries up to `needed`, which followers have. It frees only
   * whole segments, so it may keep more; and it keeps no more than there is free space.
   */
  compact(upTo: SnapshotMeta, needed?: LogIndex): Promise<void>;
  /**
   * Returns committed entries from disk, at least one: those after `after`, up to `to`, of about `maxBytes`. Resolves with
   * undefined if one of them, or the one before, isn't there any more.
   */
  read(range: StoredRange): Promise<StoredEntriesRead | undefined>;
}

/** Called for each command in log order, once its entry is committed and its outcome is certain. */
export type OnOutcome = (entry: Entry, outcome: Outcome) => void;

export interface ApplyOptions {
  /** Whether the effects may stay in memory until `flush`. After a crash, the entries are then applied again. */
  readonly mayHold?: boolean;
}

/** The state that committed entries are applied to. After any rejection, the replica must stop. */
export interface AppliedState {
  /** Last entry whose effect reads see. */
  readonly applied: { readonly index: number; readonly term: number };
  apply(entries: readonly Entry[], onOutcome: OnOutcome, options?: ApplyOptions): Promise<void>;
  /** Makes all applied entries durable. Absent if the state holds nothing. */
  flush?(): Promise<void>;
  /** Makes a staged snapshot the state, durably. Must not be called while entries are being applied. */
  install(snapshot: SnapshotMeta): Promise<void>;
}

/** Sends messages to other replicas. Sending never waits and never fails; a message that cannot be sent is lost. */
export interface RaftNetwork {
  send(message: Message): void;
  /**
   * Sends a member a snapshot of the state machine that includes all entries up to `meta.index`. The member stages it
   * and handles it as a `snapshot` message. Resolves within a deadline with whether that succeeded.
   */
  sendSnapshot(message: Extract<Message, { type: 'snapshot' }>): Promise<boolean>;
}

/** Time and scheduling, so that a simulator can control both. */
export interface DriverClock {
  /** Returns milliseconds since an arbitrary origin. Never goes back. */
  monotonicMs(): number;
  /** Calls `tick` every `intervalMs` until the returned function is called. */
  every(intervalMs: number, tick: () => void): () => void;
  /** Calls `run` once, after all events that are ready now, so that their results share one batch. */
  soon(run: () => void): void;
  /** Calls `run` once, directly after the current event. */
  next(run: () => void): void;
}
