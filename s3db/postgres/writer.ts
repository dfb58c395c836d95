import { sleep } from '../../base/time/clock.ts';
import { isEssential } from '../database.ts';
import { UnavailableError } from '../errors.ts';
import { LockedRows } from '../locked_rows.ts';
import { mintRequestId } from '../request_id.ts';
import { retryPauseMs, isDiskFull, isPassing, sqlState } from './failures.ts';
import type { PostgresMetrics } from './metrics.ts';
import type { PendingBatch } from './pending_batch.ts';
import { attemptRound, prefixConditions } from './round.ts';
import type { Connected, Connection } from './servers.ts';

/** Limits for all batches whose callers wait. */
const maxWaiting = { batches: 10_000, bytes: 64 * 1024 * 1024 };
/** Limits of a round. A larger batch has a round of its own. */
const maxRound = { items: 400, bytes: 1024 * 1024 };
/** Time for which the disk counts as full after a write found it so. */
const fullForMs = 15_000;

interface WriterOptions {
  readonly connections: readonly Connection[];
  readonly timeMs: () => number;
  readonly metrics: PostgresMetrics;
}

/** Writes batches. Those that arrive while all connections are busy share the next transaction, a round. */
export class Writer {
  readonly #options: WriterOptions;
  readonly #idle: Connection[];
  readonly #queue = new Set<PendingBatch>();
  readonly #waiting = new Set<PendingBatch>();
  #waitingBytes = 0;
  #lastFailure: unknown;
  #fullAtMs = -Infinity;

  constructor(options: WriterOptions) {
    this.#options = options;
    this.#idle = [...options.connections];
  }

  get isDiskFull(): boolean {
    return performance.now() - this.#fullAtMs < fullForMs;
  }

  /** Throws like `Database.batch`. The deadline and the signal end the wait of this batch alone. */
  async write(
    pending: PendingBatch,
    limits: { readonly deadlineMs: number; readonly signal?: AbortSignal | undefined },
  ): Promise<void> {
    const { deadlineMs, signal } = limits;
    signal?.throwIfAborted();
    if (this.#waiting.size >= maxWaiting.batches || this.#waitingBytes + pending.bytes > maxWaiting.bytes) {
      throw new UnavailableError('too many writes wait for PostgreSQL');
    }
    const timer = setTimeout(
      () => pending.giveUp(this.#lastFailure ?? `no answer within ${deadlineMs} ms`),
      deadlineMs,
    );
    const abort = (): void => pending.reject(signal?.reason);
    signal?.addEventListener('abort', abort);
    this.#waitingBytes += pending.bytes;
    this.#options.metrics.waiting.set(this.#waiting.add(pending).size);
    if (this.#queue.add(pending).size === 1) setImmediate(() => this.#startRounds());
    try {
      await pending.outcome;
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener('abort', abort);
      this.#queue.delete(pending);
      this.#waiting.delete(pending);
      this.#waitingBytes -= pending.bytes;
      this.#options.metrics.waiting.set(this.#waiting.size);
    }
  }

  /** Resolves when all callers have their answers. */
  async drain(): Promise<void> {
    await Promise.allSettled([...this.#waiting].map(({ outcome }) => outcome));
  }

  #startRounds(): void {
    while (this.#queue.size > 0) {
      const connection = this.#idle.pop();
      if (connection === undefined) return;
      void this.#run(connection, this.#takeRound()).then(() => {
        this.#idle.push(connection);
        this.#startRounds();
      });
    }
  }

  #takeRound(): PendingBatch[] {
    const round: PendingBatch[] = [];
    const locked = new LockedRows();
    let items = 0;
    let bytes = 0;
    for (const next of this.#queue) {
      items += next.items;
      bytes += next.bytes;
      const fits =
        locked.add(next.batch) &&
        items <= maxRound.items &&
        bytes <= maxRound.bytes &&
        prefixConditions(next.batch).length === 0;
      if (round.length > 0 && !fits) break;
      round.push(next);
      this.#queue.delete(next);
    }
    return round;
  }

  /** Repeats a round as long as one of its callers waits. */
  async #run(connection: Connection, pending: readonly PendingBatch[]): Promise<void> {
    const { metrics, timeMs } = this.#options;
    const round = { id: mintRequestId(timeMs()), pending };
    const stopTimer = metrics.rounds.startTimer();
    for (let failures = 0; pending.some(({ isWaiting }) => isWaiting); failures++) {
      let connected: Connected | undefined;
      try {
        connected = await connection();
        await attemptRound(connected, round);
        this.#lastFailure = undefined;
        metrics.batches.inc(pending.length);
      } catch (error) {
        // After a conflict, the session is as good as before. Otherwise it may lead to the wrong server, or be in a transaction.
        if (!/^(?:40|53100|55P03)/.test(sqlState(error))) connected?.session.end(error);
        this.#failed(pending, error);
        await sleep(retryPauseMs(failures));
      }
    }
    stopTimer();
  }

  #failed(pending: readonly PendingBatch[], error: unknown): void {
    this.#lastFailure = error;
    this.#options.metrics.failed(error);
    if (isPassing(error)) return;
    if (isDiskFull(error)) this.#fullAtMs = performance.now();
    // Deletions may fit onto a full disk without the other batches.
    const growing = isDiskFull(error)
      ? pending.filter((one) => one.isWaiting && !isEssential(one.batch))
      : [];
    for (const one of growing.length > 0 ? growing : pending) one.giveUp(error);
  }
}
