import { Job } from '../../base/async/job.ts';
import { systemClock } from '../../base/time/clock.ts';
import { WorkLoop } from '../../base/async/work_loop.ts';
import { LeasedLoop } from '../jobs/leased_loop.ts';
import type { Destination } from './destination.ts';
import { DestinationQueue, patienceOf, type QueueOptions } from './destination_queue.ts';
import { destinationsUnder, queuePrefix } from './queue_rows.ts';
import { stateKey } from '../state/keys.ts';

export interface DeliveryOptions extends Omit<QueueOptions, 'job'> {
  readonly destinations: readonly Destination[];
  /** Name of this process in the lease row. */
  readonly holder: string;
  /** Polling interval of the queues in milliseconds. */
  readonly intervalMs?: number;
  /** Time after which other gateways take over from one that no longer answers. */
  readonly leaseMs?: number;
}

const trimOthersEveryMs = 60_000;

/**
 * Delivers queued events. Only one gateway does this at a time. An event is deleted when its receiver has acknowledged
 * it, so it is delivered at least once. It is delivered again if the gateway dies in between, or if two gateways hold
 * the lease for a moment. Each destination has a loop of its own, and so has the lease, so nothing waits for a
 * destination that is slow or never answers.
 */
export class DeliveryWorker {
  readonly job: Job = new Job({
    name: 'notifications',
    scope: 'store',
    unit: 'events',
    pauseRisk: 'events beyond [events] queue_limit are dropped',
    makeDue: () => this.#queues.forEach((queue) => queue.endBackOff()),
  });
  readonly #options: DeliveryOptions;
  readonly #queues: readonly DestinationQueue[];
  readonly #lease: LeasedLoop;
  readonly #loops: readonly WorkLoop[];
  readonly #openedMs = performance.now();
  /** Aborted when the lease ends. Undefined while this gateway doesn't hold it. */
  #term: AbortController | undefined;
  #cancelExpiry: (() => void) | undefined;
  #trimmedOthersMs = Number.NEGATIVE_INFINITY;

  constructor(options: DeliveryOptions) {
    const { intervalMs = 500, leaseMs = 15_000 } = options;
    this.#options = options;
    this.#queues = options.destinations.map(
      (destination) => new DestinationQueue(destination, { ...options, job: this.job }),
    );
    this.#lease = new LeasedLoop({
      name: 'the lease of the delivery worker',
      turn: () => {
        this.#extendTerm(leaseMs);
        return Promise.resolve();
      },
      jobs: [this.job],
      pauseMs: intervalMs,
      failure: 'could not renew the lease for the delivery of events; will retry',
      state: options.state,
      key: stateKey('notify:lease'),
      leaseMs,
      holder: options.holder,
      logger: options.logger,
      randomBytes: (count) => options.randomBytes(count),
    });
    // The work returns whether it has more to do at once.
    const loop = (name: string, work: (signal: AbortSignal) => Promise<boolean>): WorkLoop =>
      new WorkLoop({
        name,
        jobs: [this.job],
        turn: async (signal) => {
          if (this.#term === undefined) return intervalMs;
          return (await work(AbortSignal.any([signal, this.#term.signal]))) ? 0 : intervalMs;
        },
        failed: (error) => {
          options.logger.warn({ err: error }, `${name} failed; will retry`);
          return intervalMs;
        },
      });
    this.#loops = [
      ...this.#queues.map((queue) =>
        loop(`the delivery of events to ${queue.destination.name}`, (signal) => queue.pass(signal)),
      ),
      loop('the deletion of events without a destination', (signal) =>
        this.#trimOthers(signal).then(() => false),
      ),
    ];
  }

  start(): void {
    this.#lease.start();
    for (const loop of this.#loops) loop.start();
  }

  /**
   * Cancels the running deliveries, then releases the lease. Queued events are delivered by another gateway, or after
   * the next start.
   */
  async close(): Promise<void> {
    await Promise.all(this.#loops.map((loop) => loop.close()));
    await this.#lease.close();
    this.#cancelExpiry?.();
    await Promise.all(this.#queues.map(({ destination }) => destination.close()));
  }

  /**
   * Allows deliveries for some more time. `LeasedLoop` calls this regularly while it holds the lease, which is at most a
   * third of its time old then. So the deliveries stop before another gateway may take over.
   */
  #extendTerm(leaseMs: number): void {
    const term = (this.#term ??= new AbortController());
    this.#cancelExpiry?.();
    this.#cancelExpiry = systemClock.after((leaseMs * 2) / 3, () => {
      this.#term = undefined;
      term.abort(new Error('the lease for the delivery of events has expired'));
    });
  }

  /**
   * Drops old events of destinations that are no longer configured. They are kept for some time in case the destination
   * comes back. Nothing is dropped right after a start, because the configuration may be the wrong one.
   */
  async #trimOthers(signal: AbortSignal): Promise<void> {
    const nowMs = performance.now();
    if (this.job.isPaused || nowMs - this.#openedMs < patienceOf(this.#options)) return;
    if (nowMs - this.#trimmedOthersMs < trimOthersEveryMs) return;
    this.#trimmedOthersMs = nowMs;
    for (const name of await destinationsUnder(this.#options.state, queuePrefix())) {
      if (this.#queues.some((queue) => queue.destination.name === name)) continue;
      await new DestinationQueue(goneDestination(name), this.#options).trim(signal, { expire: true });
    }
  }
}

/** Returns a placeholder for a destination that is no longer configured. Nothing is delivered to it. */
function goneDestination(name: string): Destination {
  return {
    name,
    type: 'gone',
    deliver: () => Promise.reject(new Error(`${name} is not in the configuration`)),
    close: () => Promise.resolve(),
  };
}
