import type { Turn } from '../../base/async/pace.ts';
import type { EngineContext } from '../engine/context.ts';

/** How much of the thread clients need. */
export type Demand = 'none' | 'low' | 'high';

/** Time between two transfers. Low demand has a gap too, because a request that meets a burst waits for all of it. */
const gapsMs: Readonly<Record<Demand, number>> = { none: 0, low: 15, high: 100 };
/** The gap shrinks as a version waits. From this age on it is part of a backlog, which is admitted like repair. */
const urgentMs = 60_000;
/** Share of the time in which the event loop works, below which there is room for both. */
const busyShare = 0.75;
const sampleMs = 250;

/** Spreads transfers out while clients use the thread. */
export class ClientPriority {
  readonly #context: Pick<EngineContext, 'monotonicMs' | 'sleep'>;
  readonly #demand: () => Demand;
  readonly #turn: Turn;
  #nextMs = 0;

  constructor(
    context: Pick<EngineContext, 'monotonicMs' | 'sleep'>,
    { demand, turn }: { readonly demand: () => Demand; readonly turn: Turn },
  ) {
    this.#turn = turn;
    this.#context = context;
    this.#demand = demand;
  }

  /** Waits for the turn of a version of this age. Returns the gap that applied to it, in milliseconds. */
  async makeWay(ageMs: number, signal: AbortSignal): Promise<number> {
    const gapMs = gapsMs[this.#demand()];
    if (ageMs >= urgentMs) await this.#turn(signal);
    if (ageMs >= urgentMs || gapMs === 0) return 0;
    const nowMs = this.#context.monotonicMs();
    const ownMs = gapMs * (1 - Math.max(0, ageMs) / urgentMs);
    const startMs = Math.max(nowMs, this.#nextMs);
    this.#nextMs = startMs + ownMs;
    if (startMs > nowMs) await this.#context.sleep(startMs - nowMs, signal);
    return ownMs;
  }
}

/** Returns a function that tells whether this thread has been busy lately. */
export function watchLoad(): () => boolean {
  let since = performance.eventLoopUtilization();
  let isBusy = false;
  return () => {
    const { idle, active, utilization } = performance.eventLoopUtilization(since);
    if (idle + active < sampleMs) return isBusy;
    since = performance.eventLoopUtilization();
    isBusy = utilization > busyShare;
    return isBusy;
  };
}
