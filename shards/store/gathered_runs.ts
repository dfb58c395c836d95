/** Length of the runs in which a hard disk stores and reads a shard. A seek then takes less than a third of the time. */
export const diskRunBytes = 4 * 1024 * 1024;

/** The blocks of one put that wait to be appended together. */
export interface GatheredRun {
  /** Calls `append` at once, or later together with those of the neighbouring blocks. */
  add(lengthBytes: number, append: () => void): void;
  flush(): void;
  /** Forgets the blocks that still wait. */
  close(): void;
}

interface Run {
  appends: (() => void)[];
  lengthBytes: number;
}

/**
 * Keeps the blocks of simultaneous puts from alternating in the log of a hard disk, where a read would need a seek for each.
 * When its memory is used up, the longest run is written early.
 */
export class GatheredRuns {
  readonly #limitBytes: () => number;
  /** The runs of all puts that have more than one block. */
  readonly #runs = new Set<Run>();
  #usedBytes = 0;

  /** @param limitBytes returns the memory for all runs together; with 0, no block waits */
  constructor(limitBytes: () => number) {
    this.#limitBytes = limitBytes;
  }

  open(): GatheredRun {
    const run: Run = { appends: [], lengthBytes: 0 };
    return {
      add: (lengthBytes, append) => this.#add(run, lengthBytes, append),
      flush: () => this.#flush(run),
      close: () => {
        this.#take(run);
        this.#runs.delete(run);
      },
    };
  }

  #add(run: Run, lengthBytes: number, append: () => void): void {
    const limitBytes = this.#limitBytes();
    this.#runs.add(run);
    run.appends.push(append);
    run.lengthBytes += lengthBytes;
    this.#usedBytes += lengthBytes;
    // The blocks of a put that is alone are neighbours anyway.
    if (limitBytes === 0 || this.#runs.size === 1 || run.lengthBytes >= diskRunBytes) this.#flush(run);
    while (this.#usedBytes > limitBytes) {
      this.#flush(this.#runs.values().reduce((a, b) => (b.lengthBytes > a.lengthBytes ? b : a)));
    }
  }

  #flush(run: Run): void {
    for (const append of this.#take(run)) append();
  }

  #take(run: Run): Run['appends'] {
    const { appends } = run;
    this.#usedBytes -= run.lengthBytes;
    run.appends = [];
    run.lengthBytes = 0;
    return appends;
  }
}
