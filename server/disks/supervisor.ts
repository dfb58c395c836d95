import { backoffMs } from '../../base/async/backoff.ts';
import { sleep, systemClock, type Clock } from '../../base/time/clock.ts';
import type { Logger } from '../../base/logger.ts';
import { abortable } from '../../base/async/waiting.ts';
import { Shutdown } from '../process/shutdown.ts';
import { nameOf, type DataDirectory, type DiskProblem } from './directories.ts';
import { isDiskError, isMendedByReopening, ProbeFailedError, problemOf } from './disk_errors.ts';
import { DiskWatch, tickMs } from './disk_watch.ts';
import { noMark, probe } from './probe.ts';
import { patientClock } from '../../base/time/patient_clock.ts';

/** One period in which a directory is open. */
export interface Session {
  /** Whether the directory has no mark yet, and is to be made. */
  readonly isNew: boolean;
  /** Closes what was opened, when the directory goes out of service or the process stops. */
  readonly shutdown: Shutdown;
  /** Aborts when the session ends. If a failure ended it, the reason is a `ProbeFailedError` or the reported error. */
  readonly signal: AbortSignal;
  /** Reports that the directory's node or replica can't continue. */
  readonly fail: (error: Error) => void;
  /** Tells operators how far a long opening has come. The start of the process then waits for it only if reads need it. */
  readonly reportOpening: (progress: string) => void;
}

export interface SupervisorOptions<Part> {
  readonly directory: DataDirectory;
  /** Opens the directory's shard node or replica. */
  readonly open: (session: Session) => Promise<Part>;
  /** Whether the process is of no use without this directory. A failure then ends it, and a hang is waited out. */
  readonly isEssential: () => boolean;
  /** Whether the disk may have spun down. Default: never. */
  readonly isAsleep?: () => boolean;
  /** Whether the process serves already. A first opening that fails, such as for a port in use, is then tried again. */
  readonly isLate?: boolean;
  /** Called with the part when it enters service. Returns the function that is called when it leaves. */
  readonly enter: (part: Part) => () => Promise<void>;
  /** Called when `problem` has changed. */
  readonly onChange: () => void;
  readonly fatal: (error: Error) => void;
  readonly logger: Logger;
  readonly clock?: Clock;
  readonly probe?: typeof probe;
}

const closeMs = 30_000;
/** Limits of the backoff for a disk that passes the probe but fails when it is used. */
const backoff = { firstMs: 1000, maxMs: 300_000 };
/** A failure after this time in service is no repetition of the last one. */
const stableMs = 600_000;

const opening: DiskProblem = { state: 'opening', reason: 'its directory is being read' };

/**
 * Keeps one directory in service as long as its disk works. If the disk fails, the directory's node or replica is closed,
 * and it is opened again when the disk passes a probe. Only the first opening may use a directory without a mark: one that
 * lacks its mark later is an empty mount point.
 */
export class Supervisor<Part> {
  readonly #options: SupervisorOptions<Part>;
  readonly #clock: Clock;
  readonly #watch: DiskWatch;
  readonly #stop = new AbortController();
  readonly #started = Promise.withResolvers<undefined>();
  #problem: DiskProblem | undefined = opening;
  #error: Error | undefined;
  /** Ends the current session, and resolves with whether all its parts closed. */
  #end: (() => Promise<boolean>) | undefined;

  constructor(options: SupervisorOptions<Part>) {
    const { directory, isEssential, logger, clock = systemClock, probe: probeOnce = probe } = options;
    this.#options = options;
    this.#clock = clock;
    this.#watch = new DiskWatch({
      probe: (how) => probeOnce(directory, how),
      isPatient: isEssential,
      isAsleep: options.isAsleep ?? (() => false),
      clock,
      hangClock: options.clock ?? patientClock,
      logger,
    });
  }

  /** Reason why the directory is out of service; undefined while it serves. */
  get problem(): DiskProblem | undefined {
    return this.#problem;
  }

  /** Error that last took the directory out of service; undefined while it serves, and during the first opening. */
  get error(): Error | undefined {
    return this.#error;
  }

  /**
   * Begins the supervision. Resolves when the directory serves, is out of service or reports a long opening, or when
   * `fatal` was called.
   */
  start(): Promise<void> {
    this.#run().catch((error: unknown) => {
      if (!this.#stop.signal.aborted) this.#options.fatal(asError(error));
      this.#started.resolve(undefined);
    });
    return this.#started.promise;
  }

  /** Writes to the disk now. Resolves with whether the directory stays in service. */
  async check(): Promise<boolean> {
    return this.#problem === undefined && this.#end !== undefined && this.#watch.check();
  }

  /** Closes the directory. Doesn't wait for a probe or an opening, or for a disk that has failed: they may hang. */
  async close(): Promise<void> {
    this.#stop.abort();
    if ((await this.#end?.()) === false) throw new Error('a part of it did not close');
  }

  async #run(): Promise<void> {
    const { signal } = this.#stop;
    let mayBeNew = !this.#options.directory.requiresMark;
    let last: { volume: string | undefined; failures: number; retryAtMs: number } | undefined;
    for (;;) {
      const found = await this.#watch.look({ write: true, signal });
      const volume = 'volume' in found ? found.volume : undefined;
      // A disk that was mounted again or replaced starts without a backoff.
      if (found === noMark || (volume !== undefined && volume !== last?.volume)) last = undefined;
      const beganMs = this.#clock.monotonicMs();
      if ('state' in found && !(mayBeNew && found === noMark)) {
        this.#takeOut(new ProbeFailedError(this.#options.directory, found));
      } else if (last === undefined || beganMs >= last.retryAtMs) {
        await this.#serve(volume);
        const endedMs = this.#clock.monotonicMs();
        const earlier: number = endedMs - beganMs < stableMs ? (last?.failures ?? 0) : 0;
        last = { volume, failures: earlier + 1, retryAtMs: endedMs + backoffMs(earlier, backoff) };
      }
      mayBeNew = false;
      await sleep(tickMs, { clock: this.#clock, signal });
      signal.throwIfAborted();
    }
  }

  /**
   * Opens the directory and watches it. Resolves when it has failed and is closed.
   * @param volume undefined for a new directory, which gets its mark by being opened
   */
  async #serve(volume: string | undefined): Promise<void> {
    const { directory, open, enter, logger } = this.#options;
    const ended = new AbortController();
    const failure = Promise.withResolvers<never>();
    const session = {
      isNew: volume === undefined,
      shutdown: new Shutdown(logger),
      signal: ended.signal,
      fail: failure.reject,
      reportOpening: (reason: string) => {
        if (leave === undefined && !ended.signal.aborted) this.#report({ state: 'opening', reason });
      },
    };
    let leave: (() => Promise<void>) | undefined;
    const end = async (error?: Error): Promise<boolean> => {
      this.#end = undefined;
      ended.abort(error);
      // The work for the part may wait for a disk that hangs. Only the closing has a deadline, so only it is awaited.
      void leave?.();
      return session.shutdown.close(closeMs);
    };
    const watch = (): void =>
      void this.#watch
        .untilProblem(volume, ended.signal)
        .then((problem) => session.fail(new ProbeFailedError(directory, problem)), session.fail);
    this.#end = end;
    try {
      this.#report(opening);
      // A disk can also hang or vanish while it is being opened, which takes hours if an index is rebuilt.
      if (volume !== undefined) watch();
      const part = await Promise.race([open(session), failure.promise]);
      this.#stop.signal.throwIfAborted();
      if (volume === undefined) watch();
      leave = enter(part);
      if (this.#error !== undefined) logger.info(this.#fields(), `${nameOf(directory)} is in service again`);
      this.#error = undefined;
      this.#report(undefined);
      await abortable(this.#stop.signal, () => failure.promise);
    } catch (thrown) {
      this.#stop.signal.throwIfAborted();
      // A later opening can also fail for a reason that passes, such as a lock that a hanging call still holds.
      if (this.#error === undefined && this.#options.isLate !== true && !isDiskError(thrown)) throw thrown;
      this.#takeOut(asError(thrown));
      await end(asError(thrown));
    }
  }

  /** @throws the error, if the process can't do without the directory */
  #takeOut(error: Error): void {
    const { directory, isEssential, logger } = this.#options;
    if (isEssential() && !isMendedByReopening(error)) throw error;
    const problem = problemOf(error);
    if (problem.state !== this.#problem?.state) {
      const message = `${nameOf(directory)} is out of service; it is used again when its disk works`;
      logger.error({ ...this.#fields(), ...problem }, message);
    }
    this.#error = error;
    this.#report(problem);
  }

  #report(problem: DiskProblem | undefined): void {
    const isChanged = problem?.state !== this.#problem?.state || problem?.reason !== this.#problem?.reason;
    this.#problem = problem;
    if (isChanged) this.#options.onChange();
    if (problem !== opening) this.#started.resolve(undefined);
  }

  #fields(): object {
    const { role, id, path } = this.#options.directory;
    return { [role]: id, path };
  }
}

function asError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}
