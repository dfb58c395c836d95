import { sleep, type Clock } from '../../base/time/clock.ts';
import type { Logger } from '../../base/logger.ts';
import type { DiskProblem } from './directories.ts';
import type { Probed } from './probe.ts';

interface DiskWatchOptions {
  readonly probe: (options: { readonly write: boolean }) => Promise<Probed>;
  /** Whether a probe that hangs is waited for, however long it takes. */
  readonly isPatient: () => boolean;
  /** Whether the disk may have spun down. It is then written to only by `check`, and gets `spinUpMs` to answer. */
  readonly isAsleep: () => boolean;
  readonly clock: Clock;
  /** Clock by which a probe hangs. */
  readonly hangClock: Clock;
  readonly logger: Logger;
}

/** Time after which a disk that doesn't answer counts as hanging. */
export const hangMs = 10_000;
/** The same for a disk that sleeps. Clients wait this long for it, and usually give up after a minute. */
export const spinUpMs = 45_000;
/** Pause between two probes. */
export const tickMs = 1000;
/** While a directory is in service, one in this many probes includes a synced write. */
const probesPerWrite = 5;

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
  /** Result of the `check` whose probe has not begun yet. */
  #asked: PromiseWithResolvers<boolean> | undefined;
  #endPause: (() => void) | undefined;

  constructor(options: DiskWatchOptions) {
    this.#options = options;
  }

  /** Probes the directory once. */
  async look(options: { readonly write: boolean; readonly signal: AbortSignal }): Promise<Probed> {
    const { isPatient, isAsleep, hangClock: clock } = this.#options;
    const limitMs = isAsleep() ? spinUpMs : hangMs;
    // Count ticks, which unlike a clock don't pass while the process is suspended.
    for (let ticks = 0; isPatient() || ticks < limitMs / tickMs; ticks++) {
      this.#start(options.write);
      await sleep(tickMs, { clock, signal: this.#answered.signal });
      options.signal.throwIfAborted();
      if (this.#found !== undefined) return this.#found;
      // The probe failed for a reason of the process, such as too many open files. That is no hang.
      if (this.#running === undefined) ticks = 0;
    }
    return { state: 'hanging', reason: `it has not answered for ${limitMs / 1000} s` };
  }

  /** Probes a directory in use until something is wrong. `volume` is what it was opened on, if that is known. */
  async untilProblem(volume: string | undefined, signal: AbortSignal): Promise<DiskProblem> {
    let expected = volume;
    let asked: PromiseWithResolvers<boolean> | undefined;
    try {
      for (let count = 1; ; count++) {
        if (this.#asked === undefined) await this.#pause(signal);
        signal.throwIfAborted();
        [asked, this.#asked] = [this.#asked, undefined];
        const write = asked !== undefined || (count % probesPerWrite === 0 && !this.#options.isAsleep());
        const found = await this.look({ write, signal });
        if ('state' in found) return found;
        expected ??= found.volume;
        if (found.volume !== expected) return exchanged;
        asked?.resolve(true);
      }
    } finally {
      for (const open of [asked, this.#asked]) open?.resolve(false);
      this.#asked = undefined;
    }
  }

  /** Has a running `untilProblem` probe with a write at once. Resolves with whether the disk has passed. */
  check(): Promise<boolean> {
    this.#asked ??= Promise.withResolvers();
    this.#endPause?.();
    return this.#asked.promise;
  }

  #pause(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      this.#endPause = resolve;
      void sleep(tickMs, { clock: this.#options.clock, signal }).then(resolve);
    });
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
