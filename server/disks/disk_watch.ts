import { sleep, type Clock } from '../../base/time/clock.ts';
import type { Logger } from '../../base/logger.ts';
import type { DiskProblem } from './directories.ts';
import type { Probed } from './probe.ts';

interface DiskWatchOptions {
  readonly probe: (options: { readonly write: boolean }) => Promise<Probed>;
  /** Whether a probe that hangs is waited for, however long it takes. */
  readonly isPatient: () => boolean;
  readonly clock: Clock;
  /** Clock by which a probe hangs. */
  readonly hangClock: Clock;
  readonly logger: Logger;
}

/** Time after which a disk that doesn't answer counts as hanging. */
export const hangMs = 10_000;
/** Pause between two probes. */
export const tickMs = 1000;
/** While a directory is in service, one in this many probes includes a synced write. */
const probesPerWrite = 5;

const hanging: DiskProblem = { state: 'hanging', reason: `it has not answered for ${hangMs / 1000} s` };
const exchanged: DiskProblem = {
  state: 'missing',
  reason: 'another file system or directory took its place',
};

/** Probes one directory, and notices if a probe hangs. Its methods reject when their signal aborts. */
export class DiskWatch {
  readonly #options: DiskWatchOptions;
  /** Probe that is under way. There is never a second one, because each probe that hangs holds a thread. */
  #running: Promise<void> | undefined;
  #found: Probed | undefined;
  #answered = new AbortController();

  constructor(options: DiskWatchOptions) {
    this.#options = options;
  }

  /** Probes the directory once. */
  async look(options: { readonly write: boolean; readonly signal: AbortSignal }): Promise<Probed> {
    const { isPatient, hangClock: clock } = this.#options;
    // Count ticks, which unlike a clock don't pass while the process is suspended.
    for (let ticks = 0; isPatient() || ticks < hangMs / tickMs; ticks++) {
      this.#start(options.write);
      await sleep(tickMs, { clock, signal: this.#answered.signal });
      options.signal.throwIfAborted();
      if (this.#found !== undefined) return this.#found;
      // The probe failed for a reason of the process, such as too many open files. That is no hang.
      if (this.#running === undefined) ticks = 0;
    }
    return hanging;
  }

  /** Probes a directory in use until something is wrong. `volume` is what it was opened on, if that is known. */
  async untilProblem(volume: string | undefined, signal: AbortSignal): Promise<DiskProblem> {
    let expected = volume;
    for (let count = 1; ; count++) {
      await sleep(tickMs, { clock: this.#options.clock, signal });
      signal.throwIfAborted();
      const found = await this.look({ write: count % probesPerWrite === 0, signal });
      if ('state' in found) return found;
      expected ??= found.volume;
      if (found.volume !== expected) return exchanged;
    }
  }

  #start(write: boolean): void {
    this.#running ??= this.#probe(write);
  }

  async #probe(write: boolean): Promise<void> {
    this.#found = undefined;
    this.#answered = new AbortController();
    try {
      this.#found = await this.#options.probe({ write });
      this.#answered.abort();
    } catch (error) {
      this.#options.logger.warn({ err: error }, 'could not check a disk; will retry');
    }
    this.#running = undefined;
  }
}
