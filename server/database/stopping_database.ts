import { systemClock, type Clock } from '../../base/time/clock.ts';
import { InFlight } from '../../base/async/in_flight.ts';
import type { Batch, Database, WriteOptions } from '../../s3db/database.ts';
import { UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';

/** Time without any answer after which the database counts as away. An election takes less. */
const silenceMs = 3000;
/** Time that a call still gets then, in case the database is back. */
const lastChanceMs = 100;

interface Call {
  readonly id: number;
  readonly startedMs: number;
  readonly giveUp: () => void;
}

/**
 * The database as the parts of a process use it. While the process stops, they close one after the other, and each would
 * wait for the deadlines of its calls. So once the database is known to be away, calls fail almost at once.
 */
export class StoppingDatabase implements Database {
  readonly #database: Database;
  readonly #drained: AbortSignal;
  readonly #clock: Clock;
  readonly #calls = new InFlight<Call>();
  #lastId = 0;
  /** Start of the time in which calls were made and none was answered. */
  #silentSinceMs: number | undefined;
  #isWatching = false;

  /** @param options.drained aborts when the process is stopping and no client's request is left */
  constructor(database: Database, options: { readonly drained: AbortSignal; readonly clock?: Clock }) {
    this.#database = database;
    this.#drained = options.drained;
    this.#clock = options.clock ?? systemClock;
    this.#drained.addEventListener('abort', () => this.#watch(), { once: true });
  }

  get(...args: Parameters<Database['get']>): ReturnType<Database['get']> {
    return this.#call(this.#database.get(...args), UnavailableError);
  }

  scan(...args: Parameters<Database['scan']>): ReturnType<Database['scan']> {
    return this.#call(this.#database.scan(...args), UnavailableError);
  }

  batch(batch: Batch, options?: WriteOptions): ReturnType<Database['batch']> {
    // A connection to PostgreSQL doesn't close while a write is still being tried.
    const abandon = new AbortController();
    const answer = this.#database.batch(batch, { ...options, signal: options?.signal ?? abandon.signal });
    return this.#call(answer, UnknownOutcomeError, abandon);
  }

  timeMs(): number | undefined {
    return this.#database.timeMs();
  }

  /**
   * Does nothing. Otherwise the object engine would close the connection too early: after the engine is closed, the
   * shard nodes still record in the database where their logs end.
   */
  close(): Promise<void> {
    return Promise.resolve();
  }

  #call<T>(
    answer: Promise<T>,
    Failure: new (message: string) => Error,
    abandon?: AbortController,
  ): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const call = {
      id: ++this.#lastId,
      startedMs: this.#clock.monotonicMs(),
      giveUp: () => {
        const error = new Failure('the process is stopping, and the database does not answer');
        reject(error);
        abandon?.abort(error);
      },
    };
    const settled = (isAnswered: boolean): void => {
      this.#calls.delete(call.id);
      if (isAnswered) this.#silentSinceMs = this.#calls.size === 0 ? undefined : this.#clock.monotonicMs();
    };
    this.#calls.set(call.id, call);
    this.#silentSinceMs ??= call.startedMs;
    answer.then(
      (result) => {
        settled(true);
        resolve(result);
      },
      (error: unknown) => {
        settled(!(error instanceof UnavailableError || error instanceof UnknownOutcomeError));
        reject(error);
      },
    );
    this.#watch();
    return promise;
  }

  #watch(): void {
    if (this.#isWatching || !this.#drained.aborted || this.#calls.size === 0) return;
    this.#isWatching = true;
    this.#clock.after(lastChanceMs, () => {
      const nowMs = this.#clock.monotonicMs();
      const isAway = nowMs - (this.#silentSinceMs ?? nowMs) >= silenceMs;
      for (const call of this.#calls.values()) {
        if (!isAway || nowMs - call.startedMs < lastChanceMs / 2) continue;
        this.#calls.delete(call.id);
        call.giveUp();
      }
      this.#isWatching = false;
      this.#watch();
    });
  }
}
