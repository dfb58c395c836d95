/** Counts the real work of all replicas, such as reads of files. Simulated time stands still until it has ended. */
export class RealWork {
  #running = 0;
  #idle: PromiseWithResolvers<undefined> | undefined;

  async run<T>(work: () => Promise<T>): Promise<T> {
    this.#running++;
    try {
      return await work();
    } finally {
      this.#leave();
    }
  }

  /** Waits for a simulated event during real work. */
  async pause(event: Promise<void>): Promise<void> {
    this.#leave();
    try {
      await event;
    } finally {
      this.#running++;
    }
  }

  /** Resolves when everything that runs now, and everything that follows from it, has ended or paused. */
  async settled(): Promise<void> {
    // The log takes some turns of the event loop between two writes, without any real work.
    for (let turn = 0; turn < 3 || this.#running > 0; turn++) {
      // Polling instead would take the core from the thread pool that does the work.
      if (turn >= 3) await (this.#idle ??= Promise.withResolvers()).promise;
      await new Promise(setImmediate);
    }
  }

  #leave(): void {
    if (--this.#running > 0) return;
    this.#idle?.resolve(undefined);
    this.#idle = undefined;
  }
}
