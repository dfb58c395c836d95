import type { Admission } from './admission.ts';
import { systemClock, type Clock } from '../time/clock.ts';
import { mapConcurrently } from './concurrently.ts';

/** The rate is the mean over this time. */
const rateWindowMs = 60_000;
/** Shortest time from which a rate or a time left is computed. Also the distance between two samples. */
const sampleMs = 1000;
/** A pass is watched for a tenth of its interval, within these limits, before its duration is predicted. */
const watchMs = { least: 300_000, most: 3_600_000 };
const maxMessageLength = 500;
/** After a pause of this length, a job needs no admission for as long. Most rounds only find that there is nothing to do. */
const briefMs = 200;

type Lease = 'mine' | 'elsewhere' | 'failed';

/** Remaining work of a job. A field is undefined if it isn't known. */
export interface JobProgress {
  /** Share of the current pass that is done, from 0 to 1. */
  readonly share?: number | undefined;
  /** Work that waits, in the job's unit. */
  readonly left?: number | undefined;
  readonly leftSeconds?: number | undefined;
}

export interface JobOptions {
  /** Name for commands and metrics, such as `key-rotation`. It never changes, because pauses are stored under it. */
  readonly name: string;
  /** `store`: one process at a time runs it, under a lease. Otherwise each gateway or each shard node runs its own. */
  readonly scope: 'store' | 'gateway' | 'node';
  /** Unit of the job's counters, in the plural. */
  readonly unit: string;
  /** Whether the job makes stored data safer, so that it gets more time beside clients than others. */
  readonly isRepair?: boolean;
  /** Why the job can't be paused. Absent if it can. */
  readonly neverPauses?: string;
  /** How a pause endangers data. Absent if it doesn't. */
  readonly pauseRisk?: string;
  /**
   * For a job that must do a whole pass in each interval, and reports its passes with `reached`. `remedy` says what an
   * operator can do if they take longer.
   */
  readonly interval?: { readonly ms: () => number; readonly remedy: string };
  /** Makes the work due, for a job that would otherwise skip it until its time has come. */
  readonly makeDue?: () => void;
  /** Default: the machine's. */
  readonly clock?: Clock | undefined;
}

/** Why a job can't keep its interval. */
export interface JobDelay {
  /** Duration of a whole pass at the measured speed. */
  readonly passSeconds: number;
  readonly intervalSeconds: number;
  readonly remedy: string;
}

export interface JobStatus extends JobProgress, Pick<JobOptions, 'name' | 'scope' | 'unit'> {
  /** `standby`: another process holds the lease. `failing`: the last round failed, and the job will try again. */
  readonly state: 'running' | 'idle' | 'paused' | 'standby' | 'failing';
  /** Also true while a paused job is still `running` to the end of its step. */
  readonly isPaused: boolean;
  /** Work done since the process started, like `errors`. */
  readonly done: number;
  readonly errors: number;
  readonly perSecond: number | undefined;
  /** Undefined while the job keeps its interval, or has none. */
  readonly delay?: JobDelay | undefined;
  /** End of the last round in milliseconds since 1970. */
  readonly lastRunMs: number | undefined;
  readonly lastError: { readonly atMs: number; readonly message: string } | undefined;
}

/** The speed of the other processes that share a job, and the pass as the one with the lease sees it. */
export type JobElsewhere = Partial<Pick<JobStatus, 'perSecond' | 'share' | 'leftSeconds' | 'delay'>>;

/**
 * Background work as operators see and steer it. A `WorkLoop` drives it: the loop's turn calls `round`, and the work
 * reports with `did`, `reached` and `failed`. A loop may drive several jobs, and may do more that must never pause.
 */
export class Job {
  readonly options: JobOptions;
  /** Set by the process that runs the job. Without it, the job never waits for clients. */
  admission: Admission | undefined;
  #lease: Lease = 'mine';
  readonly #clock: Clock;
  readonly #loops: { wake(): void }[] = [];
  /** Undefined while it isn't known. */
  #isPaused: boolean | undefined = false;
  #rounds = 0;
  /** Times of the monotonic clock: the end of the last pause between two rounds, and the end of the last round. */
  #busyFromMs = -Infinity;
  #busyUntilMs = -Infinity;
  #hasFailed = false;
  #done = 0;
  #errors = 0;
  #lastRunMs: number | undefined;
  #lastError: JobStatus['lastError'];
  #lastCause: unknown;
  /** Values of `#done` by the monotonic clock, oldest first. */
  #samples: { readonly atMs: number; readonly done: number }[] = [];
  #share: number | undefined;
  /** The point of the current pass from which its speed is measured. */
  #from: { readonly atMs: number; readonly share: number } | undefined;
  /** Duration of the last pass, if it was watched for long enough. */
  #lastPassMs: number | undefined;

  constructor(options: JobOptions) {
    this.options = options;
    this.#clock = options.clock ?? systemClock;
  }

  /** Result of the last attempt to get the job's lease. A job that needs none counts as holding it. */
  get lease(): Lease {
    return this.#lease;
  }

  set lease(lease: Lease) {
    this.#lease = lease;
    if (lease !== 'elsewhere') return;
    // If the lease comes back, another pass may be under way.
    this.interrupted();
    this.#lastPassMs = undefined;
  }

  get isPaused(): boolean {
    return this.#isPaused === true;
  }

  /** Whether the job waits to learn if it is paused. Its loop doesn't begin until then, so a pause outlasts a restart. */
  get awaitsOrder(): boolean {
    return this.#isPaused === undefined;
  }

  /** Registers a loop that is woken when the job is resumed or asked to run. */
  drivenBy(loop: { wake(): void }): void {
    this.#loops.push(loop);
  }

  /** Pauses or resumes the job. Undefined: it isn't known yet which. */
  setPaused(isPaused: boolean | undefined): void {
    if (isPaused === this.#isPaused) return;
    const mustWake = this.awaitsOrder || isPaused === false;
    this.#isPaused = isPaused;
    this.interrupted();
    this.#samples = [];
    if (mustWake) for (const loop of this.#loops) loop.wake();
  }

  /** Has the job look for work at once, or after its current round. */
  runNow(): void {
    this.options.makeDue?.();
    for (const loop of this.#loops) loop.wake();
  }

  /** Does one round of the work, and records how it ended. The caller checks `isPaused`, before and between its steps. */
  async round<T>(work: () => Promise<T>): Promise<T> {
    const startMs = this.#clock.monotonicMs();
    if (this.#rounds === 0 && startMs - this.#busyUntilMs >= briefMs) this.#busyFromMs = startMs;
    this.#rounds += 1;
    try {
      const result = await work();
      this.#hasFailed = false;
      return result;
    } catch (error) {
      this.#hasFailed = true;
      this.failed(error);
      throw error;
    } finally {
      this.#rounds -= 1;
      this.#busyUntilMs = this.#clock.monotonicMs();
      this.#lastRunMs = this.#clock.nowMs();
    }
  }

  /** Resolves when clients leave room for the next step, within two seconds, or as soon as the signal aborts. */
  async turn(signal?: AbortSignal): Promise<void> {
    if (this.#clock.monotonicMs() - this.#busyFromMs < briefMs) return;
    await this.admission?.turn({ isRepair: this.options.isRepair, signal });
  }

  /** Returns the size of the next step, which is `most` on an idle machine. */
  atOnce(most: number): number {
    return this.admission?.atOnce(most) ?? most;
  }

  /** Like `mapConcurrently`, with each item as a step that waits for its `turn`. */
  map<Item, Result>(
    items: readonly Item[],
    { lanes, signal }: { readonly lanes: number; readonly signal: AbortSignal },
    work: (item: Item) => Promise<Result>,
  ): Promise<Result[]> {
    return mapConcurrently(
      items,
      () => this.atOnce(lanes),
      (item) => this.turn(signal).then(() => work(item)),
    );
  }

  /** Counts finished work, in the job's unit. */
  did(count: number): void {
    if (count <= 0) return;
    this.#done += count;
    const atMs = this.#clock.monotonicMs();
    if (atMs - (this.#samples.at(-1)?.atMs ?? -Infinity) < sampleMs) return;
    this.#samples = [...this.#recentSamples(), { atMs, done: this.#done }];
  }

  /** Records which share of a pass is done, from 0 to 1. Undefined ends the pass. */
  reached(share: number | undefined): void {
    if (this.#share !== undefined && (share === undefined || share < this.#share)) {
      this.#lastPassMs = this.#passMs();
      this.#from = undefined;
    }
    if (share !== undefined) this.#from ??= { atMs: this.#clock.monotonicMs(), share };
    this.#share = share;
  }

  /** Records that the pass rests. The time until it goes on says nothing about its speed. */
  interrupted(): void {
    this.#from = undefined;
  }

  /** Records an error, also one after which the round goes on. The caller logs it. */
  failed(error: unknown): void {
    if (error === this.#lastCause) return;
    this.#lastCause = error;
    this.#errors += 1;
    const message = (error instanceof Error ? error.message : String(error)).slice(0, maxMessageLength);
    this.#lastError = { atMs: this.#clock.nowMs(), message };
  }

  /**
   * @param known progress that was read elsewhere, such as the length of a queue in the metadata
   * @param others what other processes do of this job. The figures are then those of the whole job.
   */
  status(known: JobProgress = {}, others: JobElsewhere = {}): JobStatus {
    const { name, scope, unit } = this.options;
    const isStandby = this.lease === 'elsewhere';
    const sum = (this.#perSecond() ?? 0) + (others.perSecond ?? 0);
    const perSecond = this.isPaused || sum === 0 ? undefined : sum;
    const pass = isStandby
      ? others
      : { share: this.#share, leftSeconds: this.#passSeconds(), delay: this.#delay() };
    const { left, share = pass.share } = known;
    const secondsFor = (speed: number): number | undefined => {
      if (left === undefined) return pass.leftSeconds;
      return left === 0 ? undefined : left / speed;
    };
    return {
      name,
      scope,
      unit,
      state: this.#state(),
      isPaused: this.isPaused,
      share,
      left,
      // A job that doesn't advance has no end in sight.
      leftSeconds: perSecond === undefined ? undefined : (known.leftSeconds ?? secondsFor(perSecond)),
      done: this.#done,
      errors: this.#errors,
      perSecond,
      delay: this.isPaused ? undefined : pass.delay,
      lastRunMs: this.#lastRunMs,
      lastError: this.#lastError,
    };
  }

  #state(): JobStatus['state'] {
    if (this.#rounds > 0) return 'running';
    if (this.isPaused) return 'paused';
    if (this.lease === 'elsewhere') return 'standby';
    return this.#hasFailed || this.lease === 'failed' ? 'failing' : 'idle';
  }

  /** Returns the duration of the whole current pass at its speed so far; undefined if it is too early to tell. */
  #passMs(): number | undefined {
    const [from, share, intervalMs] = [this.#from, this.#share, this.options.interval?.ms()];
    if (from === undefined || share === undefined || intervalMs === undefined) return undefined;
    const ms = this.#clock.monotonicMs() - from.atMs;
    if (ms < Math.min(Math.max(intervalMs / 10, watchMs.least), watchMs.most)) return undefined;
    if (share > from.share) return ms / (share - from.share);
    return ms > intervalMs ? ms : undefined;
  }

  #delay(): JobDelay | undefined {
    const { interval } = this.options;
    // The verdict on the last pass holds until there is one on this pass, so that a warning doesn't come and go.
    const passMs = this.#passMs() ?? this.#lastPassMs;
    if (interval === undefined || passMs === undefined || passMs <= interval.ms()) return undefined;
    return { passSeconds: passMs / 1000, intervalSeconds: interval.ms() / 1000, remedy: interval.remedy };
  }

  #recentSamples(): { readonly atMs: number; readonly done: number }[] {
    const oldestMs = this.#clock.monotonicMs() - rateWindowMs;
    return this.#samples.filter(({ atMs }) => atMs >= oldestMs);
  }

  #perSecond(): number | undefined {
    const [first] = this.#recentSamples();
    if (first === undefined || first.done === this.#done) return undefined;
    const ms = this.#clock.monotonicMs() - first.atMs;
    return ms < sampleMs ? undefined : ((this.#done - first.done) * 1000) / ms;
  }

  /** Returns the time until the current pass ends. */
  #passSeconds(): number | undefined {
    const [from, share] = [this.#from, this.#share];
    if (from === undefined || share === undefined || share === from.share) return undefined;
    return (((this.#clock.monotonicMs() - from.atMs) / 1000) * (1 - share)) / (share - from.share);
  }
}
