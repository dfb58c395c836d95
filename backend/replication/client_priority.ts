import type { EngineContext } from '../engine/context.ts';

/** Time between two transfers while clients need the thread. */
const gapMs = 50;
/** The gap shrinks as a version waits. At this age it is gone, so that no load can stop replication. */
const urgentMs = 60_000;
/** Share of the time in which the event loop works, below which there is room for both. */
const busyShare = 0.3;
const sampleMs = 250;

/** Slows replication down while clients keep the thread busy. */
export class ClientPriority {
  readonly #context: Pick<EngineContext, 'monotonicMs' | 'sleep'>;
  readonly #isContended: () => boolean;
  #nextMs = 0;

  constructor(context: Pick<EngineContext, 'monotonicMs' | 'sleep'>, isContended: () => boolean) {
    this.#context = context;
    this.#isContended = isContended;
  }

  /** Waits for the turn of a version of this age. Returns the gap that applied to it, in milliseconds. */
  async makeWay(ageMs: number, signal: AbortSignal): Promise<number> {
    if (ageMs >= urgentMs || !this.#isContended()) return 0;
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
