import { withTimeout, type Timeout } from '../../base/async/waiting.ts';

interface DiskCallOptions extends Pick<Timeout<never>, 'ms' | 'clock'> {
  /** Returns the error for a path that doesn't answer. */
  readonly late: (path: string) => Error;
  /** Whether calls for one path may run side by side, until one of them is late. */
  readonly mayOverlap?: boolean;
}

/** Limits the time of calls to disks. Each call that hangs holds a thread, so its path gets no other until it returns. */
export class DiskCalls {
  readonly #options: DiskCallOptions;
  readonly #busy = new Set<string>();

  constructor(options: DiskCallOptions) {
    this.#options = options;
  }

  async run<T>(path: string, call: () => Promise<T>): Promise<T> {
    const { late, mayOverlap = false, ...limit } = this.#options;
    if (this.#busy.has(path)) throw late(path);
    if (!mayOverlap) this.#busy.add(path);
    const running = call().finally(() => this.#busy.delete(path));
    return withTimeout(running, {
      ...limit,
      late: () => {
        this.#busy.add(path);
        throw late(path);
      },
    });
  }
}
