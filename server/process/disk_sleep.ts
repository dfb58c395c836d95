import { isRoutine } from '../../backend/state/routine_rows.ts';
import type { SleepingDisks } from '../../backend/state/global_state.ts';
import type { Batch } from '../../s3db/database.ts';

const phases = { awake: 0, asleep: 1, waking: 2 } as const;
const slots = { phase: 0, isUsed: 1, count: 2 };
/** An archiver reports within this time after the disks have woken. */
const catchUpMs = 5000;

/**
 * Says whether the disks of a process sleep, and holds the work of all threads until they have woken. Only the main
 * thread touches the disks for that; see `keepSleep`.
 */
export class DiskSleep implements SleepingDisks {
  /** The state that threads share. */
  readonly shared: Int32Array;
  #waking: Promise<void> | undefined;
  /** These two are known only in the main thread. */
  #checkedMs: number | undefined;
  #wokeMs = -Infinity;

  constructor(
    shared: Int32Array = new Int32Array(new SharedArrayBuffer(slots.count * Int32Array.BYTES_PER_ELEMENT)),
  ) {
    this.shared = shared;
  }

  get isAsleep(): boolean {
    return Atomics.load(this.shared, slots.phase) !== phases.awake;
  }

  get isWaking(): boolean {
    return Atomics.load(this.shared, slots.phase) === phases.waking;
  }

  /** Time of the last synced write to each disk, in milliseconds since 1970. Undefined while they are awake. */
  get checkedMs(): number | undefined {
    return this.isAsleep ? this.#checkedMs : undefined;
  }

  /** Like `checkedMs`, but also for the moment after a sleep in which regular reports are not current yet. */
  get reportsPausedMs(): number | undefined {
    return performance.now() - this.#wokeMs < catchUpMs ? this.#checkedMs : this.checkedMs;
  }

  wake(batch?: Batch): Promise<void> | undefined {
    // An idle store writes routine rows all the time, so they must not begin the quiet time again.
    if (batch?.operations.every(isRoutine) !== true) Atomics.store(this.shared, slots.isUsed, 1);
    if (!this.isAsleep) return undefined;
    Atomics.compareExchange(this.shared, slots.phase, phases.asleep, phases.waking);
    Atomics.notify(this.shared, slots.phase);
    return (this.#waking ??= this.#untilAwake().finally(() => (this.#waking = undefined)));
  }

  /** Returns whether any thread has had real work since the last call. */
  takeUsed(): boolean {
    return Atomics.exchange(this.shared, slots.isUsed, 0) === 1;
  }

  /** Resolves after `ms`, or as soon as sleeping disks are to be woken. */
  async pause(ms: number): Promise<void> {
    const phase = this.isAsleep ? phases.asleep : phases.awake;
    await Atomics.waitAsync(this.shared, slots.phase, phase, ms).value;
  }

  fallAsleep(checkedMs: number): void {
    this.#checkedMs = checkedMs;
    Atomics.store(this.shared, slots.phase, phases.asleep);
  }

  /** Lets the work that waits go on. */
  markAwake(): void {
    if (this.isAsleep) this.#wokeMs = performance.now();
    Atomics.store(this.shared, slots.phase, phases.awake);
    Atomics.notify(this.shared, slots.phase);
  }

  async #untilAwake(): Promise<void> {
    while (this.isWaking) await Atomics.waitAsync(this.shared, slots.phase, phases.waking).value;
  }
}
