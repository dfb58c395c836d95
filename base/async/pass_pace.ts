import type { Clock } from '../time/clock.ts';
import { Pace } from './pace.ts';

export interface PassPlan {
  /** Time between the starts of two passes. */
  readonly intervalMs: number;
  /** Lowest rate, in the unit of the work. So a small store is done in much less than the interval. */
  readonly floorPerSecond: number;
  /** Share of the interval that a pass takes. The rest is for restarts, pauses and slow hours. Default: half. */
  readonly plannedShare?: number;
}

/** Returns the work per second at which a pass over `totalWork` takes the planned time. */
export function passRate(
  totalWork: number,
  { intervalMs, floorPerSecond, plannedShare = 0.5 }: PassPlan,
): number {
  return Math.max(floorPerSecond, (totalWork * 1000) / (intervalMs * plannedShare));
}

/**
 * Paces a pass whose size isn't known by `passRate`. It estimates the size from the work that it has seen and the share
 * of the pass that this work was. So it needs no stored state, and works from wherever a pass is resumed.
 */
export class PassPace {
  readonly #plan: PassPlan;
  /** Counts seconds. */
  readonly #pace: Pace;
  #seen: { readonly from: number; share: number; work: number } | undefined;
  #perSecond: number;

  constructor(options: PassPlan & { readonly clock?: Clock }) {
    this.#plan = options;
    this.#perSecond = options.floorPerSecond;
    this.#pace = new Pace({ perSecond: 1, ...(options.clock && { clock: options.clock }) });
  }

  /** Work per second that is allowed now. */
  get perSecond(): number {
    return this.#perSecond;
  }

  /**
   * Records a step without waiting, for work that keeps to `perSecond` by itself.
   * @param share share of the pass that is done after the step, from 0 to 1. A lower one than before begins a new pass.
   */
  did(amount: number, share: number): void {
    const seen = this.#seen;
    if (seen === undefined || share < seen.share) {
      this.#seen = { from: share, share, work: 0 };
      return;
    }
    seen.work += amount;
    if (share > seen.share) this.#perSecond = passRate(seen.work / (share - seen.from), this.#plan);
    seen.share = share;
  }

  /**
   * Like `did`, and resolves when the next step may begin.
   * @throws the signal's reason if it aborts first
   */
  take(amount: number, at: { readonly share: number; readonly signal?: AbortSignal }): Promise<void> {
    this.did(amount, at.share);
    return this.#pace.take(amount / this.#perSecond, at.signal);
  }
}
