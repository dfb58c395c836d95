import { backoffMs } from '../../base/async/backoff.ts';
import type { Clock } from '../../base/time/clock.ts';

/** Number of late answers in a row after which a node counts as slow. */
const lateInARow = 3;
/** Time until a slow node is tried again. Doubles with each late answer, up to the maximum. */
const backoff = { firstMs: 1000, maxMs: 30_000 };

interface LateNode {
  readonly late: number;
  readonly pauseMs: number;
  readonly nextTryMs: number;
}

/**
 * Remembers which nodes answer much later than the others, so that not every request waits for them. From time to time
 * one request tries a slow node again. A single answer in time ends its slowness.
 */
export class SlowNodes {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** Nodes whose last answer was late, by node ID. */
  readonly #late = new Map<number, LateNode>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Records that a node did not answer although the others had answered long before. */
  wasLate(node: number): void {
    const late = (this.#late.get(node)?.late ?? 0) + 1;
    const pauseMs = backoffMs(Math.max(0, late - lateInARow), backoff);
    this.#late.set(node, { late, pauseMs, nextTryMs: this.#clock.monotonicMs() + pauseMs });
  }

  /** Records that a node answered in time. */
  wasInTime(node: number): void {
    this.#late.delete(node);
  }

  isSlow(node: number): boolean {
    return (this.#late.get(node)?.late ?? 0) >= lateInARow;
  }

  /** Returns whether a request should avoid the node. If it is time to try a slow node again, that request should. */
  avoid(node: number): boolean {
    const known = this.#late.get(node);
    if (known === undefined || known.late < lateInARow) return false;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < known.nextTryMs) return true;
    this.#late.set(node, { ...known, nextTryMs: nowMs + known.pauseMs });
    return false;
  }
}
