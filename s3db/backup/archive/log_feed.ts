import type { RaftDriver } from '../../driver/driver.ts';
import { UnavailableError } from '../../errors.ts';
import type { Replica } from '../../replica/replica.ts';
import { mintRequestId } from '../../request_id.ts';
import { markArchived } from '../../state/cluster_rows.ts';
import { endOfFrame, startFrame } from '../../state/frames.ts';
import type { StateMachine, StateSnapshot } from '../../state/state_machine.ts';
import { encodeBatch } from '../../wire/command.ts';
import { snapshotStream } from '../backup_stream.ts';
import { checkOf, encodeLogPage, writeJson, type LogPage, type LogPosition } from './feed_messages.ts';

interface Leader {
  readonly replica: Replica;
  readonly driver: RaftDriver;
  readonly state: StateMachine;
}

interface LogFeedOptions {
  readonly database: string;
  /** Limit for each wait for the other replicas. */
  readonly timeoutMs: number;
  /** Number of bases that this replica is sending, shared by all requests. */
  readonly bases: { open: number };
  readonly onDamage: (error: unknown) => void;
}

const pageBytes = 4 * 1024 * 1024;
/** Each base keeps a snapshot of the state open. */
const maxBases = 2;
const positionFrame = 0;

/**
 * Answers a request of an archiver on the leader. The leader keeps no entry for an archiver, so one that is slow or gone
 * can't make the log grow.
 */
export class LogFeed {
  readonly #leader: Leader;
  readonly #options: LogFeedOptions;

  constructor(leader: Leader, options: LogFeedOptions) {
    this.#leader = leader;
    this.#options = options;
  }

  /** Turns on clock marks. Resolves with a position that a committed mark follows. */
  async begin(): Promise<LogPosition> {
    const { replica, driver, state } = this.#leader;
    if (!state.cluster.isArchived) await this.#markArchived();
    await replica.readBarrier(this.#options.timeoutMs);
    const position = this.#positionAt(driver.snapshotAt(driver.status().commit));
    // Only a write puts a mark into the log.
    replica.clockMarks.reset();
    await this.#markArchived();
    return position;
  }

  /** Returns the encoded `LogPage` that follows an index. */
  async page(after: number): Promise<Uint8Array> {
    const { replica, driver } = this.#leader;
    const { database, timeoutMs } = this.#options;
    const askedMs = Date.now();
    await replica.readBarrier(timeoutMs);
    const { commit } = driver.status();
    const read = after > commit ? { entries: [] } : await this.#read(after);
    return encodeLogPage({ database, commit, askedMs, answeredMs: Date.now(), ...read });
  }

  /**
   * Returns a frame with a `LogPosition`, followed by the snapshot at that position. Unlike a backup, a snapshot has the
   * remembered request IDs, without which a replay would apply a retried write twice.
   */
  async base(): Promise<AsyncIterable<Uint8Array>> {
    const { replica, driver, state } = this.#leader;
    const { bases, timeoutMs, onDamage } = this.#options;
    await replica.readBarrier(timeoutMs);
    if (bases.open >= maxBases) throw new UnavailableError(`${maxBases} bases are being read already`);
    bases.open++;
    try {
      const snapshot = await state.openSnapshot((index) => driver.snapshotAt(index));
      const position = this.#positionAt(snapshot.meta);
      return snapshotStream(
        { pieces: () => basePieces(position, snapshot), close: () => snapshot.close() },
        { onDamage, onEnd: () => bases.open-- },
      );
    } catch (error) {
      bases.open--;
      throw error;
    }
  }

  async #read(after: number): Promise<Pick<LogPage, 'previous' | 'entries'>> {
    const { driver } = this.#leader;
    const read = await driver.readCommitted(after, pageBytes);
    if (read === undefined) return { entries: [] };
    const previous = (await driver.readCommitted(after - 1, 0))?.entries[0];
    return {
      previous: previous === undefined ? { term: read.prevTerm } : checkOf(previous),
      entries: read.entries,
    };
  }

  #positionAt({ index, term }: Pick<LogPosition, 'index' | 'term'>): LogPosition {
    return { database: this.#options.database, index, term, timeMs: Date.now() };
  }

  async #markArchived(): Promise<void> {
    const { replica } = this.#leader;
    const requestId = mintRequestId(replica.timeMs());
    const write = { body: encodeBatch(markArchived()), requestId, isEssential: true };
    const { kind } = await replica.write(write, this.#options.timeoutMs);
    if (kind !== 'applied') throw new UnavailableError(`clock marks could not be turned on: ${kind}`);
  }
}

/** Yields what `writeBase` takes. */
export async function* basePieces(
  position: LogPosition,
  snapshot: Pick<StateSnapshot, 'pieces'>,
): AsyncGenerator<Uint8Array> {
  const out = startFrame(0);
  writeJson(out, position);
  yield endOfFrame(positionFrame, out);
  yield* snapshot.pieces();
}
