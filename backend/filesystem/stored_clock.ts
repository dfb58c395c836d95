import { decode, encode } from 'cborg';
import type { Operation } from '../../s3db/database.ts';
import { confirmedTimeIn } from '../../s3db/time/confirmed_time.ts';
import { firstTimeMs, loneClockPace, SteadyClock } from '../../base/time/steady_clock.ts';

/** Clocks of the machine. */
export interface MachineClocks {
  /** Returns milliseconds since 1970. */
  readonly wall: () => number;
  /** Returns milliseconds from any starting point. Nobody can set this clock. */
  readonly monotonic: () => number;
}

/** Table that contains only the stored time, so that no scan reads it. */
const table = 'clock';
const key = Buffer.from('time');
const version = 1;
const storeEveryMs = 30_000;

/** Table and key of the stored time. */
export const storedTimeKey = { table, key } as const;

/**
 * Clock of a store that only one process uses. It continues from a row that is written every half minute and advances
 * with the monotonic clock. So a wall clock that is wrong at the start, or jumps later, doesn't change it. Time during
 * which the process didn't run is added slowly (`base/time/steady_clock.ts`), because there is no other clock to compare the
 * machine's with.
 */
export class StoredClock {
  readonly #clocks: MachineClocks;
  readonly #clock: SteadyClock;
  #storedMs = -Infinity;

  /** @param stored value of the row; undefined in a new store */
  constructor(stored: Uint8Array | undefined, clocks: MachineClocks) {
    this.#clocks = clocks;
    const startMs = stored === undefined ? firstTimeMs(clocks.wall()) : decodeTime(stored);
    this.#clock = new SteadyClock({ startMs, monotonic: clocks.monotonic });
  }

  /** Returns milliseconds since 1970. */
  timeMs(): number {
    return this.#clock.nowMs({ timeMs: this.#clocks.wall(), pace: loneClockPace });
  }

  /** Moves the time forward if the operations of the next write confirm a later one. */
  follow(operations: readonly Operation[]): void {
    const confirmedMs = confirmedTimeIn(operations);
    if (confirmedMs === 0 || confirmedMs <= this.timeMs()) return;
    this.#clock.reach(confirmedMs);
    this.#storedMs = -Infinity;
  }

  /** Returns the operation that stores the time, to be added to the next write. Undefined if it was stored recently. */
  due(): Operation | undefined {
    const nowMs = this.#clocks.monotonic();
    if (nowMs - this.#storedMs < storeEveryMs) return undefined;
    this.#storedMs = nowMs;
    return { type: 'put', table, key, value: encodeTime(this.timeMs()) };
  }
}

function encodeTime(timeMs: number): Uint8Array {
  return encode([version, timeMs]);
}

function decodeTime(value: Uint8Array): number {
  const [known, timeMs] = decode(value) as readonly unknown[];
  if (known !== version || typeof timeMs !== 'number') {
    throw new Error(`the stored time has the unknown version ${String(known)}`);
  }
  return timeMs;
}
