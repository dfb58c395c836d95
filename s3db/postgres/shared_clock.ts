import { loneClockPace, SteadyClock } from '../../base/time/steady_clock.ts';
import type { Session } from './session.ts';

/** Interval at which each process reads the time, and at which one of them stores it. */
export const tickMs = 2000;
/** Most time that the server's wall clock can add to the stored time. */
const longestStepMs = 2.5 * tickMs;
/** A process that is further ahead of the stored time, as after an outage of the server, stores its own at once. */
const toleranceMs = 100;

/**
 * The store's own time. The database has a recent time, and what the server's wall clock showed then. That clock measures
 * only the seconds since, so all gateways agree, and no wall clock that is set wrong moves the time by more than seconds.
 */
export class SharedClock {
  readonly #clock = new SteadyClock({ startMs: 0, monotonic: () => performance.now() });

  /** Returns milliseconds since 1970. It is valid after the first `read`. */
  nowMs(): number {
    return this.#clock.nowMs();
  }

  /** Moves the time forward. The next `tick` stores it for the other processes. */
  reach(timeMs: number): void {
    // Read the clock before moving it forward: the given time already includes the time since the last reading.
    this.nowMs();
    this.#clock.reach(timeMs);
  }

  async read(
    session: Session,
  ): Promise<{ readonly storedAtMs: number; readonly wallMs: number; readonly timeMs: number }> {
    const text =
      'select time_ms, wall_ms, floor(extract(epoch from clock_timestamp()) * 1000)::bigint from s3d_store where id = 1';
    const [[row = []] = []] = await session.run([{ name: 'time', text }]);
    const [storedMs = 0, storedAtMs = 0, wallMs = 0] = row.map(Number);
    const stepMs = Math.min(Math.max(wallMs - storedAtMs, 0), longestStepMs);
    const behindMs = Math.max(wallMs - storedMs - stepMs, 0);
    const timeMs = Math.floor(storedMs + stepMs + Math.min(behindMs, stepMs * loneClockPace));
    this.reach(timeMs);
    return { storedAtMs, wallMs, timeMs };
  }

  /** Reads the time, and stores it unless another process has just done so. */
  async tick(session: Session): Promise<void> {
    // This is taken before the server's reading. A later one would add the time of the trip at each tick.
    const ownMs = this.nowMs();
    const { storedAtMs, wallMs, timeMs } = await this.read(session);
    if (Math.abs(wallMs - storedAtMs) < tickMs && ownMs < timeMs + toleranceMs) return;
    const text = 'update s3d_store set time_ms = $1, wall_ms = $2 where id = 1 and wall_ms = $3';
    await session.run([{ name: 'tick', text, values: [Math.max(ownMs, timeMs), wallMs, storedAtMs] }]);
  }
}
