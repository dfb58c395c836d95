import { HedgeBudget } from '../../../base/async/hedge_budget.ts';
import type { Timing } from '../ports.ts';

/**
 * Weights of a new sample in the averages of response times, as in TCP's estimate of the round-trip time (RFC 6298).
 */
const meanWeight = 1 / 8;
const deviationWeight = 1 / 4;
/**
 * Share of `maxHedgeMs` that a long read waits in any case. Most of its blocks come from the page cache at once, so the
 * averages don't show how long a hard disk that is only busy takes for the first block of a run.
 */
const longReadShare = 1 / 4;
/** Without a budget, it waits this many times `maxHedgeMs`. Hedged requests only add seeks where all disks are overloaded. */
const longReadPatience = 4;

/**
 * Decides when a block is late and another shard should be requested. The limit follows the recent response times of
 * all nodes. Each process has one instance.
 */
export class HedgeDelay {
  readonly budget = new HedgeBudget();
  readonly #timing: Timing;
  #meanMs: number | undefined;
  #deviationMs = 0;

  constructor(timing: Timing) {
    this.#timing = timing;
  }

  /** Records that a block arrived `elapsedMs` after its request, or after the previous block. */
  observe(elapsedMs: number): void {
    if (this.#meanMs === undefined) {
      this.#meanMs = elapsedMs;
      this.#deviationMs = elapsedMs / 2;
      return;
    }
    this.#deviationMs += (Math.abs(elapsedMs - this.#meanMs) - this.#deviationMs) * deviationWeight;
    this.#meanMs += (elapsedMs - this.#meanMs) * meanWeight;
  }

  /** Time to wait for a block before another shard is requested, if the budget allows it. */
  lateMs({ isLong }: { readonly isLong: boolean }): number {
    const { hedgeMs, minHedgeMs, maxHedgeMs } = this.#timing;
    const measuredMs = this.#meanMs === undefined ? hedgeMs : this.#meanMs + 4 * this.#deviationMs;
    return Math.min(Math.max(measuredMs, isLong ? longReadShare * maxHedgeMs : minHedgeMs), maxHedgeMs);
  }

  /** Time after which another shard is requested even if the budget is used up. */
  overdueMs({ isLong }: { readonly isLong: boolean }): number {
    return this.#timing.maxHedgeMs * (isLong ? longReadPatience : 1);
  }
}
