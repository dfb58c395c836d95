import { sleep } from '../../base/time/clock.ts';
import { abortable, withTimeout } from '../../base/async/waiting.ts';
import { UnavailableError } from '../errors.ts';
import { retryPauseMs, isPassing, unavailable } from './failures.ts';
import type { PostgresMetrics } from './metrics.ts';
import type { Connection } from './servers.ts';
import { answerMs, type Rows, type Statement } from './session.ts';

const maxRunning = 5000;

/** Runs statements that only read on one connection, without waiting for each other, and repeats those that fail. */
export class Reader {
  readonly #connection: Connection;
  readonly #metrics: PostgresMetrics;
  #running = 0;

  constructor(connection: Connection, metrics: PostgresMetrics) {
    this.#connection = connection;
    this.#metrics = metrics;
  }

  /** @throws UnavailableError, or the signal's reason */
  async read(
    statement: Statement,
    limits: { readonly deadlineMs: number; readonly signal?: AbortSignal | undefined },
  ): Promise<Rows> {
    if (this.#running >= maxRunning) throw new UnavailableError('too many reads wait for PostgreSQL');
    const { deadlineMs: ms, signal } = limits;
    const progress = { timeoutMs: Math.max(ms, answerMs), isOver: false, failure: undefined as unknown };
    const late = (): never => {
      throw unavailable(progress.failure ?? `no answer within ${ms} ms`);
    };
    const stopTimer = this.#metrics.reads.startTimer();
    try {
      return await abortable(signal, () => withTimeout(this.#repeat(statement, progress), { ms, late }));
    } finally {
      progress.isOver = true;
      stopTimer();
    }
  }

  async #repeat(
    statement: Statement,
    progress: { readonly timeoutMs: number; readonly isOver: boolean; failure: unknown },
  ): Promise<Rows> {
    this.#running++;
    try {
      for (let failures = 0; !progress.isOver; failures++) {
        try {
          const [rows = []] = await (await this.#connection()).session.run([statement], progress.timeoutMs);
          return rows;
        } catch (error) {
          progress.failure = error;
          this.#metrics.failed(error);
          if (!isPassing(error)) break;
        }
        await sleep(retryPauseMs(failures));
      }
      throw unavailable(progress.failure);
    } finally {
      this.#running--;
    }
  }
}
