import type { Job } from '../../base/async/job.ts';
import { backoffMs } from '../../base/async/backoff.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import type { LeasedRun, LeaseOptions } from '../jobs/lease.ts';
import { LeasedLoop, leasedRound } from '../jobs/leased_loop.ts';
import type { Rebalancer } from './rebalance/rebalancer.ts';
import { RepairQueue, type RepairProgress, type RepairQueueOptions } from './repair/repair_queue.ts';
import { rereadPauseMs } from './transfer/repair_rows.ts';
import type { RepairScanner } from './repair/repair_scanner.ts';
import type { Spreader } from './rebalance/spreader.ts';
import { stateKey } from '../state/keys.ts';

export interface RepairWorkerOptions extends RepairQueueOptions, Pick<LeaseOptions, 'isAlone'> {
  /** Regularly searches for missing shards that nobody has noticed. */
  readonly scanner?: RepairScanner;
  /** Rebuilds the shards of lost nodes elsewhere, and moves content to the right nodes. */
  readonly rebalancer?: Pick<Rebalancer, 'turn' | 'help' | 'wantsHelp' | 'isRebuilding' | 'lostNodes'> & {
    readonly job?: Job;
  };
  /** Moves shards out of failure domains that have too many. */
  readonly spreader?: Pick<Spreader, 'turn'> & { readonly job?: Job };
  /** Called with each job before it starts. */
  readonly onJob?: ((job: Job) => void) | undefined;
  /** Pause after a pass over the queue in milliseconds (default 5 s). */
  readonly idleMs?: number;
  /** Length of the lease in milliseconds (default 30 s). */
  readonly leaseMs?: number;
}

/** Scans and moves are interrupted after this time, so that more urgent work can go first. */
const turnMs = 5000;
/** Interval at which the worker looks for changed nodes and for repairs that the scan has queued. */
const pollMs = 250;
/** The spreader has shorter turns, because the rebuilding of a lost node waits for the end of one. */
const spreadMs = 2000;
/** Number of polls after a change of the nodes at which a process looks whether the leader asks for help. */
const eagerPolls = 12;
const defaultIdleMs = 5000;

/**
 * Processes the repair queue, most endangered content first. The holder of a lease leads, and the others may help.
 * All state is in the queue's rows, so another worker can take over at any time and starts at the front.
 *
 * The holder of the lease also moves shards and compares the metadata with the nodes. Each of the three has its own loop,
 * because any of them can take days. Moves and regular comparisons give way to the rebuilding of lost shards, which never
 * waits for them.
 */
export class RepairWorker {
  readonly #options: RepairWorkerOptions;
  readonly #idleMs: number;
  readonly #repairs: LeasedLoop;
  readonly #moves: WorkLoop;
  readonly #scans: WorkLoop;
  readonly #queue: RepairQueue;
  readonly #closing = new AbortController();
  /** Undefined while this process doesn't hold the lease. */
  #run: LeasedRun | undefined;
  /** Resolves when the current pass over the queue has ended. */
  #passing: Promise<unknown> = Promise.resolve();
  /** Number of passes in a row that left rows waiting and repaired none. */
  #fruitlessPasses = 0;
  /** Number of repairs at the last pause. */
  #repairedBefore = 0;
  /** Number of repairs that the scanner had queued at the last look. */
  #queuedBefore = 0;
  #stopPolling: (() => void) | undefined;
  /** States of all members at the last look. */
  #nodeStates = '';
  #eagerPollsLeft = 0;
  /** Aborted when the state of a node has changed since the last pass began. */
  #outdated = new AbortController();

  private constructor(options: RepairWorkerOptions) {
    this.#options = options;
    this.#queue = new RepairQueue(options);
    this.#idleMs = options.idleMs ?? defaultIdleMs;
    const moving = [options.rebalancer?.job, options.spreader?.job].filter((job) => job !== undefined);
    const scanning = [options.scanner?.job].filter((job) => job !== undefined);
    const jobs = [this.#queue.job, ...scanning, ...moving];
    for (const job of jobs) options.onJob?.(job);
    this.#repairs = new LeasedLoop({
      jobs,
      state: options.state,
      key: stateKey('repair-lease'),
      leaseMs: options.leaseMs ?? 30_000,
      holder: options.holder,
      isAlone: options.isAlone,
      clock: options.clock,
      logger: options.logger,
      randomBytes: options.randomBytes,
      name: 'the repair worker',
      turn: (run) => this.#repair(run),
      help: (run) => this.#help(run),
      pauseMs: () => this.#nextPauseMs(),
      heldElsewhereMs: this.#idleMs,
      failure: 'a pass over the repair queue failed; will retry',
    });
    this.#moves = this.#loopOf('moving shards', (run) => this.#move(run));
    this.#scans = this.#loopOf('comparing objects with the nodes', (run) => this.#scan(run));
    for (const job of moving) job.drivenBy(this.#moves);
    for (const job of scanning) job.drivenBy(this.#scans);
  }

  /** Starts the worker. */
  static open(options: RepairWorkerOptions): RepairWorker {
    const worker = new RepairWorker(options);
    for (const loop of [worker.#repairs, worker.#moves, worker.#scans]) loop.start();
    worker.#poll();
    return worker;
  }

  get progress(): RepairProgress {
    return this.#queue.progress;
  }

  /** Aborts the current work and releases the lease. */
  async close(): Promise<void> {
    this.#stopPolling?.();
    this.#closing.abort(new Error('the repair worker is closed'));
    // These end first, because they would take the lease again.
    await Promise.all([this.#moves.close(), this.#scans.close()]);
    await this.#repairs.close();
    await this.#queue.settled();
  }

  /** Returns a loop that works while this process holds the lease. `turn` resolves with the pause after it. */
  #loopOf(name: string, turn: (run: LeasedRun) => Promise<number>): WorkLoop {
    const { clock, logger } = this.#options;
    return new WorkLoop({
      name,
      clock,
      turn: async () => {
        const run = this.#run;
        return run !== undefined && (await run.keep()) ? turn(run) : this.#idleMs;
      },
      failed: (error) => {
        logger.warn({ err: error }, `${name} failed; will retry`);
        return this.#idleMs;
      },
    });
  }

  /**
   * Begins a new pass when a node comes or goes, because repairs may have become urgent or possible. Doesn't wait for
   * the current pass, which can take long.
   */
  #poll(): void {
    const { clock, nodes, rebalancer, scanner } = this.#options;
    // Every process counts how long nodes are down, so that the time doesn't start again when the lease changes hands.
    const lost = rebalancer?.lostNodes() ?? [];
    const states = (nodes?.() ?? [])
      .map((node) => `${node.id} ${node.state()} ${node.emptying} ${lost.includes(node.id)}`)
      .join();
    if (this.#nodeStates !== '' && states !== this.#nodeStates) {
      this.#outdated.abort();
      for (const loop of [this.#repairs, this.#moves, this.#scans]) loop.wake();
      this.#eagerPollsLeft = eagerPolls;
    } else if (this.#eagerPollsLeft > 0) {
      this.#eagerPollsLeft -= 1;
      // A node that has just come back may be about to request a scan.
      (this.#queue.job.lease === 'elsewhere' ? this.#repairs : this.#scans).wake();
    }
    this.#nodeStates = states;
    if (scanner !== undefined && scanner.queued !== this.#queuedBefore) {
      this.#queuedBefore = scanner.queued;
      this.#repairs.wake();
    }
    this.#stopPolling = clock.after(pollMs, () => this.#poll());
  }

  async #repair(leased: LeasedRun): Promise<void> {
    const run = this.#run ?? this.#beginToLead(leased);
    if (this.#outdated.signal.aborted) this.#outdated = new AbortController();
    const { job } = this.#queue;
    if (job.isPaused) return;
    const outdated = this.#outdated.signal;
    const pass = leasedRound(job, run, (round) => this.#queue.pass({ ...round, outdated }));
    this.#passing = Promise.allSettled([pass]);
    // There is more to do, so skip the pause. A new pass begins with the most endangered content.
    if (!(await pass) && !run.signal.aborted) this.#repairs.wake();
  }

  /** Does a part of the work of the process that leads. Resolves with whether there was any. */
  async #help(run: LeasedRun): Promise<boolean> {
    if (await this.#queue.help(run)) return true;
    return (await this.#options.rebalancer?.help({ ...run, turnMs })) === true;
  }

  /** Shares the lease with the other loops, and lets it ask for help while one of them has a backlog. */
  #beginToLead(leased: LeasedRun): LeasedRun {
    const keep = async (): Promise<boolean> => {
      this.#repairs.askForHelp(this.#queue.wantsHelp || this.#options.rebalancer?.wantsHelp === true);
      const isMine = await leased.keep();
      if (!isMine) this.#run = undefined;
      return isMine;
    };
    this.#run = { signal: this.#closing.signal, keep };
    this.#moves.wake();
    this.#scans.wake();
    return this.#run;
  }

  async #move(run: LeasedRun): Promise<number> {
    const { rebalancer, spreader } = this.#options;
    const outcome = await rebalancer?.turn({ ...run, turnMs });
    if (rebalancer?.isRebuilding === true) return outcome === 'helped' ? pollMs : 0;
    const hasMore = (await spreader?.turn({ ...run, turnMs: spreadMs })) === true || outcome === 'more';
    return !hasMore && outcome === 'helped' ? pollMs : this.#pauseAfter(hasMore);
  }

  async #scan(run: LeasedRun): Promise<number> {
    const { rebalancer, scanner } = this.#options;
    const onlyUrgent = rebalancer?.isRebuilding === true;
    if ((await scanner?.scanIfDue({ ...run, turnMs, onlyUrgent })) === true) return 0;
    return onlyUrgent ? Math.min(this.#idleMs, 4 * pollMs) : this.#idleMs;
  }

  /** Returns the pause after a turn. While the queue has much to repair, other work gets one turn for each pass. */
  async #pauseAfter(hasMore: boolean): Promise<number> {
    if (!hasMore) return this.#idleMs;
    await this.#passing;
    return 0;
  }

  /** Returns the pause until the next pass. It grows while rows only wait for nodes to come back. */
  #nextPauseMs(): number {
    const idleMs = this.#idleMs;
    const { repaired, waiting } = this.#queue.progress;
    const moved = repaired > this.#repairedBefore;
    this.#repairedBefore = repaired;
    if (waiting === 0 || moved || this.#queue.job.isPaused) {
      this.#fruitlessPasses = 0;
      return idleMs;
    }
    const pauseMs = backoffMs(++this.#fruitlessPasses, { firstMs: idleMs, maxMs: 4 * idleMs });
    return Math.max(pauseMs, rereadPauseMs(waiting));
  }
}
