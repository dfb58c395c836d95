import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../../sim/random.ts';
import { describeDelays, drawHangingDisk, drawSlowDisk } from '../disk_delays.ts';
import { FaultNotPossibleError, type Fault } from '../fault.ts';
import { canStepClocks, clockStepsSeconds } from '../stepped_clock.ts';
import type { ReplicaSet } from './replica_set.ts';

interface TamperingFaultsOptions {
  readonly set: ReplicaSet;
  readonly random: Random;
  readonly log: (line: string) => void;
  /** Returns whether another function waits for an environment without faults. */
  readonly isCalm: () => boolean;
}

/**
 * Injects slow or hanging disks and clocks that jump. Each fault lasts for some seconds, even while processes restart.
 */
export class TamperingFaults {
  readonly #options: TamperingFaultsOptions;
  readonly #random: Random;

  constructor(options: TamperingFaultsOptions) {
    this.#options = options;
    this.#random = options.random;
  }

  async faults(): Promise<Fault[]> {
    const clock = { name: 'clock step', weight: 3, run: () => this.#stepClock() };
    return [
      { name: 'slow disk', weight: 3, run: () => this.#slow() },
      { name: 'disk that hangs', weight: 2, run: () => this.#hang() },
      ...((await canStepClocks()) ? [clock] : []),
    ];
  }

  /** Ends all delays of disks and corrects all clocks. */
  async mend(): Promise<void> {
    const { set } = this.#options;
    for (const id of set.ids) {
      await set.diskOf(set.nameOf(id)).heal();
      await set.clockOf(set.nameOf(id)).set(0);
    }
  }

  async #slow(): Promise<void> {
    const { set, log } = this.#options;
    const id = await this.#pick();
    const delays = drawSlowDisk(this.#random);
    log(`  the disk of db ${id} is slow: ${describeDelays(delays)}`);
    await set.diskOf(set.nameOf(id)).slow(delays);
    await this.#last(this.#random.between(5000, 20_000));
  }

  /** Makes a disk hang for some seconds, up to three times. */
  async #hang(): Promise<void> {
    const { set, log } = this.#options;
    const id = await this.#pick();
    for (let times = this.#random.between(1, 3); times > 0; times -= 1) {
      const delays = drawHangingDisk(this.#random);
      log(`  the disk of db ${id} hangs: ${describeDelays(delays)}`);
      await set.diskOf(set.nameOf(id)).slow(delays);
      await this.#last(this.#random.between(1000, 4000));
      await sleep(this.#random.between(500, 3000));
    }
  }

  async #stepClock(): Promise<void> {
    const { set, log } = this.#options;
    const id = await this.#pick();
    const seconds = this.#random.pick(clockStepsSeconds);
    log(`  the clock of db ${id} steps by ${seconds} s`);
    await set.clockOf(set.nameOf(id)).set(seconds);
    await this.#last(this.#random.between(3000, 15_000));
  }

  /**
   * Returns the leader in half of the cases, if there is one, else any replica.
   * @throws FaultNotPossibleError if another function needs an environment without faults now
   */
  async #pick(): Promise<number> {
    const { set, isCalm } = this.#options;
    const leader = this.#random.chance(0.5) ? await set.leader() : undefined;
    if (isCalm()) throw new FaultNotPossibleError('the replicas are recovering');
    return leader ?? this.#random.pick(set.ids);
  }

  /** Waits for the given time, or until another function needs an environment without faults. Then ends the fault. */
  async #last(ms: number): Promise<void> {
    const untilMs = performance.now() + ms;
    while (performance.now() < untilMs && !this.#options.isCalm()) await sleep(100);
    await this.mend();
  }
}
