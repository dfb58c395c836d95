import type { RaftStorage } from './driver_ports.ts';
import type { LogIndex, Message, ProgressStatus, ReplicaId, Status } from '../raft/types.ts';

type SnapshotMessage = Extract<Message, { type: 'snapshot' }>;

interface CatchUpOptions {
  readonly storage: Pick<RaftStorage, 'read'>;
  readonly send: (message: Message) => void;
  readonly status: () => Status;
  /** Number of ticks within which a follower must store what it was sent. */
  readonly patienceTicks: number;
  readonly maxMessageBytes: number;
}

/** A follower that is being sent entries from the disk. */
interface Lane {
  /** Index of the entry before those of the last message. The follower has it, as far as known. */
  after: LogIndex;
  /** Ticks since the last message. */
  ticks: number;
  /** Whether the follower refused the last message, because it lacks the entry before. */
  refused: boolean;
  /** Called when the follower has more, or when nothing more is to be expected from it. */
  wake: () => void;
}

/**
 * Sends a follower the entries that it lacks and that are on disk only. The core has forgotten them and asks for a
 * snapshot, which would take much longer. One message is under way at a time.
 */
export class CatchUps {
  readonly #options: CatchUpOptions;
  readonly #lanes = new Map<ReplicaId, Lane>();
  #closed = false;

  constructor(options: CatchUpOptions) {
    this.#options = options;
  }

  /** Returns the index after which a follower is being sent entries from the disk, if it is. */
  placeOf(id: ReplicaId): LogIndex | undefined {
    return this.#lanes.get(id)?.after;
  }

  /**
   * Sends entries until the core can continue.
   * @returns 'snapshot' if the follower needs one, because entries are missing or it doesn't take them
   */
  async run(request: SnapshotMessage): Promise<'done' | 'failed' | 'snapshot'> {
    const { to } = request;
    const follower = this.#followerOf(request);
    if (follower === undefined) return 'done';
    // After a snapshot or a refused append, `next` follows the last entry that the follower seems to have.
    const lane: Lane = { after: follower.next - 1, ticks: 0, refused: false, wake: () => undefined };
    if (this.#lanes.has(to)) return 'failed';
    this.#lanes.set(to, lane);
    try {
      return await this.#feed(request, lane);
    } finally {
      this.#lanes.delete(to);
    }
  }

  /** Must be called with each message from a follower. */
  heard(message: Message): void {
    const lane = this.#lanes.get(message.from);
    if (lane === undefined || message.type !== 'appendReply' || message.accepted) return;
    if (message.index === lane.after) lane.refused = true;
  }

  /** Must be called when the core has handled answers. */
  progressed(): void {
    for (const lane of this.#lanes.values()) lane.wake();
  }

  /** Ends everything that is under way. */
  close(): void {
    this.#closed = true;
    this.progressed();
  }

  tick(): void {
    for (const lane of this.#lanes.values()) {
      lane.ticks++;
      if (lane.ticks > this.#options.patienceTicks) lane.wake();
    }
  }

  async #feed(request: SnapshotMessage, lane: Lane): Promise<'done' | 'failed' | 'snapshot'> {
    const { storage, send, status, maxMessageBytes, patienceTicks } = this.#options;
    const { from, to, term } = request;
    for (;;) {
      const { after } = lane;
      const read = await storage.read({ after, to: status().applied, maxBytes: maxMessageBytes });
      if (read === undefined) return 'snapshot';
      if (this.#followerOf(request) === undefined) return 'done';
      const { commit } = status();
      lane.ticks = 0;
      send({ from, to, term, type: 'append', prevIndex: after, commit, ...read });
      while (lane.after === after) {
        await new Promise<void>((resolve) => (lane.wake = resolve));
        const follower = this.#followerOf(request);
        if (follower === undefined) return 'done';
        if (lane.refused) return 'snapshot';
        if (lane.ticks > patienceTicks) return 'failed';
        lane.after = Math.max(after, follower.match);
      }
    }
  }

  /** Returns the follower's progress; undefined if it needs nothing from the disk any more, or this replica doesn't lead. */
  #followerOf({ to, term }: SnapshotMessage): ProgressStatus | undefined {
    const status = this.#options.status();
    if (this.#closed || status.role !== 'leader' || status.term !== term) return undefined;
    return status.progress.find(({ id, state }) => id === to && state === 'snapshot');
  }
}
