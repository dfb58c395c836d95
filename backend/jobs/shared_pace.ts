import { systemClock, type Clock } from '../../base/time/clock.ts';
import { Pace, type Rate, type Turn } from '../../base/async/pace.ts';
import type { GlobalState } from '../state/global_state.ts';
import { defaultLeaseMs, partitionLeasePrefix } from './partitions.ts';

const recountMs = 1000;
const maxLeases = 1000;

interface SharedPaceOptions {
  /** Limit for all processes together. While it is Infinity, nothing is read from the metadata. */
  readonly perSecond: Rate;
  /** Beginnings of the names of the jobs that share the limit, as `PartitionLeases` has them. */
  readonly jobs: readonly string[];
  readonly state: Pick<GlobalState, 'scan'>;
  readonly clock?: Clock;
  readonly turn?: Turn | undefined;
}

/** A rate for the whole cluster, divided among the processes that hold leases on partitions of some jobs. */
export class SharedPace extends Pace {
  readonly #options: SharedPaceOptions;
  readonly #clock: Clock;
  /** By the key and value of a lease: when it was first seen. */
  #seen = new Map<string, number>();
  #count: { readonly atMs: number; readonly holders: Promise<number> } | undefined;

  constructor(options: SharedPaceOptions) {
    super(options);
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
  }

  /** @throws also if the leases can't be read */
  override async take(amount: number, signal?: AbortSignal): Promise<void> {
    const { perSecond } = this.#options;
    if ((typeof perSecond === 'number' ? perSecond : perSecond()) === Infinity)
      return super.take(amount, signal);
    const atMs = this.#clock.monotonicMs();
    if (this.#count === undefined || atMs - this.#count.atMs >= recountMs)
      this.#count = { atMs, holders: this.#countHolders() };
    // The amount changes and not the rate, because a new rate would forgive the work that has just been done.
    return super.take(amount * (await this.#count.holders), signal);
  }

  async #countHolders(): Promise<number> {
    const { state, jobs } = this.#options;
    const request = { table: 'state', prefix: Buffer.from(partitionLeasePrefix), limit: maxLeases } as const;
    const { items } = await state.scan(request);
    const nowMs = this.#clock.monotonicMs();
    const leases = items
      .map(({ key, value }) => Buffer.concat([key, value]).toString('latin1'))
      .filter((lease) => jobs.some((job) => lease.startsWith(partitionLeasePrefix + job)));
    this.#seen = new Map(leases.map((lease) => [lease, this.#seen.get(lease) ?? nowMs]));
    // Each renewal changes the row, so one that stays the same was left by a process that is gone.
    return Math.max(1, [...this.#seen.values()].filter((ms) => nowMs - ms < defaultLeaseMs).length);
  }
}
