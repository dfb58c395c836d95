import { randomUUID } from 'node:crypto';
import { unread, type Problem } from '../../admin/cluster/verdict.ts';
import type { Admission } from '../../base/async/admission.ts';
import { ControlRefusedError } from '../../control/refused_error.ts';
import type { GatewayReport } from '../../admin/history/source.ts';
import type { JobControl, JobOrder, ListedJob } from '../../admin/jobs/ports.ts';
import { describeJob } from '../../admin/jobs/routes.ts';
import { jobElsewhere, lateWarnings } from '../../admin/history/shared_jobs.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import {
  readJobOrders,
  writeJobPause,
  writeJobRequest,
  type JobOrders,
} from '../../backend/jobs/job_rows.ts';
import { systemClock, type Clock } from '../../base/time/clock.ts';
import type { Job, JobElsewhere, JobProgress, JobStatus } from '../../base/async/job.ts';
import type { Logger } from '../../base/logger.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { sharedReading } from '../metrics/reading.ts';
import { summedStatus } from './thread_jobs.ts';

const pollMs = 5000;
/** Pause after a failed read while jobs wait for their first order. */
const firstRetryMs = 500;

/** A `Job`, or the mirror of one that another thread runs. */
export interface BoardJob extends Pick<Job, 'isPaused' | 'setPaused' | 'runNow' | 'status'> {
  admission?: Admission | undefined;
  readonly options: Pick<Job['options'], 'name' | 'scope'> & {
    readonly neverPauses?: string | undefined;
    readonly pauseRisk?: string | undefined;
    readonly interval?: object | undefined;
  };
}

export type ReadProgress = () => Promise<JobProgress | undefined>;

/** Progress and controls of a job that are kept in the metadata instead of in the job. */
export interface JobLink {
  /** Reads the progress. It should be a `sharedReading`, because each scrape of the metrics calls it. */
  readonly progress?: ReadProgress;
  /** A pause that another command sets too. It takes the place of the job's own row. */
  readonly pause?: {
    readonly read: () => Promise<boolean>;
    readonly write: (isPaused: boolean) => Promise<void>;
  };
  /** Makes the job due in the metadata, as another command does too. */
  readonly makeDue?: () => Promise<unknown>;
}

/**
 * The background jobs of a process. Orders for them are rows in the metadata, which every process reads. So they reach
 * whichever gateway holds a lease, now or later, and a pause outlasts restarts.
 */
export class JobBoard implements JobControl {
  readonly #logger: Logger;
  readonly #admission: Admission | undefined;
  readonly #jobs = new Map<BoardJob, { readonly node?: number; readonly progress?: ReadProgress }>();
  readonly #links = new Map<string, JobLink & { readonly isPaused: () => Promise<boolean | undefined> }>();
  readonly #loop: WorkLoop;
  readonly #clock: Clock;
  #state: GlobalState | undefined;
  #reports: (() => Promise<readonly GatewayReport[] | undefined>) | undefined;
  #ofThreads: () => readonly JobStatus[] = () => [];
  /** Undefined until they could be read. */
  #orders: JobOrders | undefined;
  /** Numbers of the last read that began and of the last one that was applied, so that a slow read undoes nothing. */
  readonly #reads = { begun: 0, applied: 0 };

  constructor(
    { logger, admission }: { readonly logger: Logger; readonly admission?: Admission | undefined },
    clock: Clock = systemClock,
  ) {
    this.#admission = admission;
    this.#clock = clock;
    this.#logger = logger;
    this.#loop = new WorkLoop({
      name: 'the watch of the orders for jobs',
      turn: () => this.#refresh().then(() => (this.#orders === undefined ? firstRetryMs : pollMs)),
      failed: (error) => {
        logger.error({ err: error }, 'could not pass an order to a background job');
        return pollMs;
      },
      clock,
    });
  }

  /** Adds a job before it starts. Returns the function that removes it. */
  readonly add = (job: BoardJob, own: { readonly node?: number; readonly progress?: ReadProgress } = {}) => {
    this.#jobs.set(job, own);
    job.admission = this.#admission;
    job.setPaused(this.#orders?.paused.has(job.options.name));
    return (): void => void this.#jobs.delete(job);
  };

  /** A linked name takes orders even if only other processes run such a job. */
  link(name: string, link: JobLink): void {
    const read = sharedReading(async () => link.pause?.read());
    // While the metadata is away, the last order stays in effect.
    let last: boolean | undefined;
    this.#links.set(name, { ...link, isPaused: async () => (last = (await read()) ?? last) });
  }

  /** Gives the board the reports of the other gateways. They are read only when somebody asks about the jobs. */
  hear(read: () => Promise<readonly GatewayReport[]>): void {
    this.#reports = sharedReading(read, { keepMs: () => 1000, waitMs: 1000 });
  }

  /** Gives the board the `statuses` of the gateway threads. Each has a board that follows the orders itself. */
  include(ofThreads: () => readonly JobStatus[]): void {
    this.#ofThreads = ofThreads;
  }

  statuses(): JobStatus[] {
    return [...this.#jobs.keys()].map((job) => job.status());
  }

  /** Follows the orders in the metadata until `close`. No job begins before they could be read once. */
  follow(state: GlobalState): void {
    this.#state = state;
    this.#loop.start();
  }

  close(): Promise<void> {
    return this.#loop.close();
  }

  async list(): Promise<readonly ListedJob[]> {
    await this.#refresh();
    return this.known();
  }

  /**
   * Like `list`, by the orders that were last read.
   * @param options.isLocal leaves out what other gateways do, and the progress that is kept in the metadata, which may
   *   take a long scan
   */
  async known({ isLocal = false } = {}): Promise<readonly ListedJob[]> {
    const listed = [...this.#jobs].map(async ([job, { node, progress }]): Promise<ListedJob> => {
      const link = this.#links.get(job.options.name);
      const read = progress ?? (isLocal ? undefined : link?.progress);
      const [known, isPaused, others] = await Promise.all([
        read?.(),
        link?.isPaused(),
        isLocal ? undefined : this.#elsewhere(job),
      ]);
      const paused = { state: 'paused', isPaused: true, leftSeconds: undefined, delay: undefined } as const;
      const { neverPauses, pauseRisk, interval } = job.options;
      const about = {
        node,
        isPausable: neverPauses === undefined,
        pauseRisk,
        hasInterval: interval !== undefined,
      };
      const status = summedStatus(job.status(known, others), this.#ofThreads());
      return { ...status, ...(isPaused === true ? paused : {}), ...about };
    });
    return (await Promise.all(listed)).sort(
      (a, b) => a.name.localeCompare(b.name, 'en') || (a.node ?? 0) - (b.node ?? 0),
    );
  }

  /** Returns the work per second of a job on all gateways; undefined if it doesn't advance. */
  async speedOf(name: string): Promise<number | undefined> {
    const job = [...this.#jobs.keys()].find(({ options }) => options.name === name);
    return job?.status({}, await this.#elsewhere(job)).perSecond;
  }

  /** Returns a line for each job of any process that can't keep its interval. */
  async delays(): Promise<Problem[]> {
    const own = [...this.#jobs].map(([job, { node }]) => describeJob({ ...job.status(), node }));
    const reports = this.#reports === undefined ? [] : await this.#reports();
    return [
      ...lateWarnings(own, { reports: reports ?? [], nowMs: this.#clock.nowMs() }),
      ...(reports === undefined ? [unread('the jobs of other gateways')] : []),
    ];
  }

  /** Returns whether a job without a linked pause is paused, by the orders that were last read. */
  isPaused(name: string): boolean {
    return this.#orders?.paused.has(name) === true;
  }

  /** Returns a line for each pause that endangers data. */
  warnings(): Problem[] {
    if (this.#orders === undefined) return [unread('the list of paused jobs')];
    return [...this.#jobs.keys()].flatMap(({ isPaused, options: { name, pauseRisk } }) =>
      isPaused && pauseRisk !== undefined
        ? `the job ${name} is paused, so ${pauseRisk}; run 's3d admin jobs resume ${name}'`
        : [],
    );
  }

  async order(name: string, order: JobOrder): Promise<void> {
    const state = this.#state;
    if (state === undefined) throw new UnavailableError('the metadata is not open yet');
    const jobs = [...this.#jobs.keys()].map(({ options }) => options);
    const names = new Set([...jobs.map((job) => job.name), ...this.#links.keys()]);
    if (!names.has(name)) {
      const all = [...names].sort().join(', ');
      const hint = name === 'backup' ? ' until s3d is started with [backup] in its config' : '';
      throw new ControlRefusedError('NoSuchJob', `there is no job '${name}'${hint}; the jobs are ${all}`);
    }
    const { neverPauses } = jobs.find((job) => job.name === name) ?? {};
    if (order === 'pause' && neverPauses !== undefined)
      throw new ControlRefusedError('JobNotPausable', `the job ${name} can't be paused: ${neverPauses}`);
    const { pause, makeDue } = this.#links.get(name) ?? {};
    if (order === 'run') {
      if (await (pause?.read() ?? readJobOrders(state).then(({ paused }) => paused.has(name))))
        throw new ControlRefusedError('JobPaused', `the job ${name} is paused; resume it first`);
      await makeDue?.();
      await writeJobRequest(state, name, randomUUID());
    } else await (pause?.write(order === 'pause') ?? writeJobPause(state, name, order === 'pause'));
    this.#logger.info({ job: name, order }, 'an administrator gave an order to a background job');
    await this.#refresh();
  }

  async #elsewhere({ options: { name, scope } }: BoardJob): Promise<JobElsewhere> {
    if (scope !== 'store') return {};
    return jobElsewhere(name, { reports: (await this.#reports?.()) ?? [], nowMs: this.#clock.nowMs() });
  }

  /** Reads the orders and passes them on. While they can't be read, the last ones stay in effect. */
  async #refresh(): Promise<void> {
    if (this.#state === undefined) return;
    const read = ++this.#reads.begun;
    const orders = await readJobOrders(this.#state).catch((error: unknown) => {
      // Other parts report a database that is away.
      const level = error instanceof UnavailableError ? 'debug' : 'warn';
      this.#logger[level]({ err: error }, 'could not read which jobs are paused; will retry');
    });
    if (orders === undefined || read < this.#reads.applied) return;
    this.#reads.applied = read;
    // Requests from before the start of this process are over.
    const before = this.#orders ?? orders;
    this.#orders = orders;
    for (const job of this.#jobs.keys()) {
      const { name } = job.options;
      job.setPaused(orders.paused.has(name));
      if (orders.requests.get(name) !== before.requests.get(name)) job.runNow();
    }
  }
}
