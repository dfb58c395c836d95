import type { Clock } from '../../../base/time/clock.ts';
import type { Logger } from '../../../base/logger.ts';

interface LimitedLogOptions {
  readonly logger: Logger;
  readonly clock: Clock;
}

/** Logs a limited number of warnings, for faults that can hit every object in every pass. */
export class LimitedLog {
  readonly #options: LimitedLogOptions;
  readonly #limit: { readonly lines: number; readonly perMs: number };
  #sinceMs = -Infinity;
  #lines = 0;
  #omitted = 0;

  constructor(options: LimitedLogOptions, limit = { lines: 10, perMs: 60_000 }) {
    this.#options = options;
    this.#limit = limit;
  }

  /** Logs the warning unless the limit is reached. The next line then says how many were `omitted`. */
  warn(fields: object, message: string): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#sinceMs >= this.#limit.perMs) {
      this.#sinceMs = nowMs;
      this.#lines = 0;
    }
    if (this.#lines >= this.#limit.lines) {
      this.#omitted += 1;
      return;
    }
    this.#options.logger.warn(this.#omitted === 0 ? fields : { ...fields, omitted: this.#omitted }, message);
    this.#lines += 1;
    this.#omitted = 0;
  }
}
