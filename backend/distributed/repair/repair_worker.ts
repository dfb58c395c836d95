import { sleep, type Clock } from '../../../base/clock.ts';
import type { Logger } from '../../../base/logger.ts';
import type { GlobalState } from '../../global_state.ts';
import type { LeasedRun } from '../../lease.ts';
import { LeasedLoop } from '../../leased_loop.ts';
import type { Rebalancer } from './rebalancer.ts';
import { RepairQueue, type RepairProgress, type RepairQueueOptions } from './repair_queue.ts';
import type { RepairScanner } from './repair_scanner.ts';

export interface RepairWorkerOptions extends RepairQueueOptions {
  /** Regularly searches for missing shards that nobody has noticed. */
  readonly scanner?: RepairScanner;
  /** Moves content to the right nodes once nothing needs repair. */
  readonly rebalancer?: Pick<Rebalancer, 'turn'>;
  readonly state: GlobalState;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly randomBytes: (count: number) => Uint8Array;
  /** Name of this process in the lease row. */
  readonly holder: string;
  /** Pause after a pass over the queue in milliseconds (default 5 s). */
  readonly idleMs?: number;
  /** Length of the lease in milliseconds (default 30 s). */
  readonly leaseMs?: number;
}

/** Rebalancing is interrupted after this time, so that new repairs are processed first. */
const rebalanceTurnMs = 5000;
const scanTurnMs = 5000;
/** Interval at which the worker looks for changed nodes and, during a scan, for repairs that the scan has queued. */
const pollMs = 250;
const defaultIdleMs = 5000;
/**
 * Minimum pause for each row that waits, when a pass could repair nothing. Each pass reads the whole queue, which can
 * have a row for every object while a node is down.
 */
const pausePerRowMs = 2;
const longestPauseMs = 10 * 60_000;
const leaseKey = Buffer.from('repair-lease');

/**
 * Processes the repair queue, most endangered content first. A lease ensures that only one process does this at a time.
 * All state is in the queue's rows, so another worker can take over at any time and starts at the front.
 */
export class RepairWorker {
  readonly #options: RepairWorkerOptions;
  readonly #loop: LeasedLoop;
  readonly #queue: RepairQueue;
  #pauseMs: number;
  /** Number of repairs at the last pause. */
  #repairedBefore = 0;
  /** Whether the last pass reached the end of the queue. */
  #passed = true;
  /** Number of repairs that the scanner had queued at the last pass. Undefined if a pass is due anyway. */
  #queuedBefore: number | undefined;
  #stopPolling: (() => void) | undefined;
  /** States of all members at the last look. */
  #nodeStates = '';
  /** Aborted when the state of a node has changed since the last pass began. */
  #outdated = new AbortController();

  private constructor(options: RepairWorkerOptions) {
    this.#options = options;
    this.#queue = new RepairQueue(options);
    this.#pauseMs = options.idleMs ?? defaultIdleMs;
    this.#loop = new LeasedLoop({
      state: options.state,
      key: leaseKey,
      leaseMs: options.leaseMs ?? 30_000,
      holder: options.holder,
      clock: options.clock,
      logger: options.logger,
      randomBytes: options.randomBytes,
      name: 'the repair worker',
      turn: async (run) => {
        // There is more to do, so skip the pause. A new turn processes new repairs first.
        if (await this.#turn(run)) this.#loop.wake();
      },
      pauseMs: () => this.#nextPauseMs(),
      failure: 'a pass over the repair queue failed; will retry',
    });
  }

  /** Starts the worker. */
  static open(options: RepairWorkerOptions): RepairWorker {
    const worker = new RepairWorker(options);
    worker.#loop.start();
    worker.#pollNodes();
    return worker;
  }

  get progress(): RepairProgress {
    return this.#queue.progress;
  }

  /** Aborts the current work and releases the lease. */
  async close(): Promise<void> {
    this.#stopPolling?.();
    await this.#loop.close();
    await this.#queue.settled();
  }

  /**
   * Begins a new pass when a node comes or goes, because repairs may have become urgent or possible. Doesn't wait for
   * the current pass, which can take long.
   */
  #pollNodes(): void {
    const { clock, nodes } = this.#options;
    if (nodes === undefined) return;
    const states = nodes()
      .map((node) => `${node.id} ${node.state()}`)
      .join();
    if (this.#nodeStates !== '' && states !== this.#nodeStates) {
      this.#outdated.abort();
      this.#loop.wake();
    }
    this.#nodeStates = states;
    this.#stopPolling = clock.after(pollMs, () => this.#pollNodes());
  }

  /** Scans, repairs and rebalances for a limited time. Resolves with whether there is more to do at once. */
  async #turn(run: LeasedRun): Promise<boolean> {
    const { scanner, rebalancer } = this.#options;
    this.#queuedBefore = undefined;
    // Repair what is queued while the scan looks for more.
    const scan = scanner?.scanIfDue({ ...run, turnMs: scanTurnMs }) ?? Promise.resolve(false);
    if (await this.#repairDuring(scan, run)) return true;
    const move = rebalancer?.turn({ ...run, turnMs: rebalanceTurnMs }) ?? Promise.resolve('settled');
    const outcome = await this.#repairDuring(move, run);
    return outcome === 'more' || !this.#passed;
  }

  /**
   * Makes a pass over the queue whenever one is due while other work goes on.
   * @returns the result of that work
   */
  async #repairDuring<T>(work: Promise<T>, run: LeasedRun): Promise<T> {
    const { clock } = this.#options;
    const ended = new AbortController();
    const end = (): void => ended.abort();
    const ending = work.then(end, end);
    try {
      do {
        const signal = AbortSignal.any([ended.signal, run.signal, this.#outdated.signal]);
        if (this.#isPassDue()) await this.#pass(run);
        else await sleep(pollMs, { clock, signal });
      } while (!ended.signal.aborted && !run.signal.aborted);
    } finally {
      await ending;
    }
    return work;
  }

  #isPassDue(): boolean {
    return this.#outdated.signal.aborted || this.#queuedBefore !== (this.#options.scanner?.queued ?? 0);
  }

  async #pass(run: LeasedRun): Promise<void> {
    if (this.#outdated.signal.aborted) this.#outdated = new AbortController();
    this.#queuedBefore = this.#options.scanner?.queued ?? 0;
    this.#passed = await this.#queue.pass({ ...run, outdated: this.#outdated.signal });
  }

  /** Returns the pause until the next pass. It grows while rows only wait for nodes to come back. */
  #nextPauseMs(): number {
    const { idleMs = defaultIdleMs } = this.#options;
    const { repaired, waiting } = this.#queue.progress;
    const moved = repaired > this.#repairedBefore;
    this.#repairedBefore = repaired;
    if (waiting === 0 || moved) {
      this.#pauseMs = idleMs;
      return idleMs;
    }
    this.#pauseMs = Math.min(2 * this.#pauseMs, 4 * idleMs);
    return Math.max(this.#pauseMs, Math.min(pausePerRowMs * waiting, longestPauseMs));
  }
}
