import { withTimeout } from '../../../base/async/waiting.ts';
import { WorkLoop } from '../../../base/async/work_loop.ts';
import { BackendError } from '../../errors.ts';
import { Lease } from '../../jobs/lease.ts';
import { disksRemote } from '../../remotes/remote.ts';
import { stateKey } from '../../state/keys.ts';
import { migrationRows } from '../rows.ts';
import { freeBucket, freeSystem, hasRunAgain, type FreeOptions, type FreeWork } from './free.ts';
import { reasonOf } from './guards.ts';
import { orderFreeing } from './order.ts';
import { diskStore, freeOrder, readDiskBuckets } from './rows.ts';

const waitMs = 5000;
/** A failure waits this long for the next call. A later call tries again. */
const keepFailureMs = 10_000;

const leaseMs = 10_000;
/** Pause between two looks for what the order lets go: this multiple of the last one's duration, within these limits. */
const pause = { times: 10, leastMs: 5000, afterRefusalMs: 30_000, mostMs: 3_600_000 };

export interface FreeingPorts extends Omit<FreeWork, 'signal' | 'say'> {
  /** Returns `[gc] delay`. */
  readonly delayMs: () => number;
  /** Returns whether an administrator has paused the job of migrations. */
  readonly isPaused: () => boolean;
}

interface Run {
  readonly bucket: string | undefined;
  readonly ended: Promise<void>;
  progress: string;
  endedMs?: number;
}

/**
 * Frees one bucket at a time in the background, because reading all its copies can outlast any request. After the order to
 * free keys as they are copied, it frees by itself what is left of finished buckets, and then the system folder.
 */
export class Freeing {
  readonly #ports: FreeingPorts;
  readonly #loop: WorkLoop;
  /** Two gateways that delete one folder would each find it changed by the other. */
  readonly #lease: Lease;
  readonly #closing = new AbortController();
  /** The last reason why a bucket was not freed, so that the log has it once. */
  readonly #failures = new Map<string | undefined, string>();
  #run: Run | undefined;

  constructor(ports: FreeingPorts) {
    const { state, holder, logger, randomBytes, monotonicMs } = ports.context;
    this.#ports = ports;
    this.#lease = new Lease({
      state,
      holder,
      logger,
      randomBytes,
      leaseMs,
      key: stateKey('migration:disks:lease'),
    });
    this.#loop = new WorkLoop({
      name: "the freeing of MinIO's disks",
      turn: async () => {
        const startMs = monotonicMs();
        const leastMs = (await this.#followOrder()) ? pause.afterRefusalMs : pause.leastMs;
        return Math.min(Math.max(pause.times * (monotonicMs() - startMs), leastMs), pause.mostMs);
      },
      failed: (error) => {
        logger.warn({ err: error }, "could not free MinIO's files; will retry");
        return pause.leastMs;
      },
    });
  }

  start(): void {
    this.#loop.start();
  }

  /** See `orderFreeing`. */
  order(options: FreeOptions): Promise<void> {
    return orderFreeing({ ...this.#ports, signal: this.#closing.signal }, options);
  }

  /**
   * Starts the work unless it runs, and waits a little. Without a bucket, it frees the system folder.
   * @returns what is being done, or undefined when it is done
   * @throws BackendError InvalidBucketState
   */
  async advance(bucket: string | undefined, options: FreeOptions): Promise<string | undefined> {
    let run = this.#run;
    const ageMs = run?.endedMs === undefined ? undefined : this.#ports.context.monotonicMs() - run.endedMs;
    if (run !== undefined && run.bucket !== bucket && ageMs === undefined) {
      await withTimeout(Promise.allSettled([run.ended]), { ms: waitMs, late: () => [] });
      return `waiting until ${run.bucket ?? "MinIO's system folder"} is freed`;
    }
    if (run === undefined || run.bucket !== bucket || (ageMs ?? 0) > keepFailureMs)
      run = this.#run = this.#start(bucket, options);
    const current = run;
    try {
      return await withTimeout(
        current.ended.then((): string | undefined => undefined),
        { ms: waitMs, late: () => current.progress },
      );
    } finally {
      if (current.endedMs !== undefined && this.#run === current) this.#run = undefined;
    }
  }

  async close(): Promise<void> {
    const closed = this.#loop.close();
    this.#closing.abort();
    await Promise.allSettled([this.#run?.ended]);
    await closed;
  }

  /** Returns whether something was refused. */
  async #followOrder(): Promise<boolean> {
    const { context, isPaused } = this.#ports;
    if (isPaused() || (await freeOrder.read(context.state)) === undefined) return false;
    const buckets = (await readDiskBuckets(context.state)).filter(({ stage }) => stage !== 'freed');
    const due: (string | undefined)[] = [];
    for (const { bucket, stage } of buckets)
      if (stage === 'freeing' || (await this.#isDue(bucket))) due.push(bucket);
    if (due.length === buckets.length && (await this.#isSystemLeft())) due.push(undefined);
    let isRefused = false;
    for (const bucket of due) {
      try {
        while ((await this.advance(bucket, {})) !== undefined) this.#closing.signal.throwIfAborted();
      } catch (error) {
        // The run has logged why the files stay, and `free -all` tells it.
        reasonOf(error);
        isRefused = true;
      }
    }
    return isRefused;
  }

  /** The order is not about what a later MinIO has stored. */
  async #isSystemLeft(): Promise<boolean> {
    const store = await diskStore.read(this.#ports.context.state);
    if (store?.isFreed !== true) return true;
    const seen = await this.#ports.source.seenLately();
    return seen.some(({ state }) => state?.hasSystem === true) && !hasRunAgain(store, seen);
  }

  /** The rest of a bucket may be keys that clients have deleted just before the finish. */
  async #isDue(bucket: string): Promise<boolean> {
    const { context, delayMs } = this.#ports;
    const row = await migrationRows.at(bucket).read(context.state);
    if (row?.remote !== disksRemote || row.phase !== 'finished' || row.problems > 0) return false;
    const isEmpty = row.left?.versions === 0;
    return isEmpty || (row.proof?.finishedMs ?? Infinity) + delayMs() <= (context.state.timeMs() ?? 0);
  }

  #start(bucket: string | undefined, options: FreeOptions): Run {
    const { logger, monotonicMs } = this.#ports.context;
    const work = {
      ...this.#ports,
      source: this.#ports.source.afresh(),
      signal: this.#closing.signal,
      say: (text: string) => void (run.progress = text),
    };
    const free = (): Promise<void> =>
      bucket === undefined ? freeSystem(work, options) : freeBucket(work, bucket);
    const working = this.#lease.during(free, work.signal);
    const run: Run = {
      bucket,
      progress: 'checking',
      ended: working.finally(() => (run.endedMs = monotonicMs())),
    };
    run.ended.then(
      () => logger.info({ bucket }, "MinIO's files are freed"),
      (error: unknown) => {
        // A refusal is no fault, so its stack would only alarm.
        const cause = error instanceof BackendError ? { error: error.message } : { err: error };
        if (this.#failures.get(bucket) !== String(error))
          logger.warn({ ...cause, bucket }, "MinIO's files are not freed");
        this.#failures.set(bucket, String(error));
      },
    );
    return run;
  }
}
