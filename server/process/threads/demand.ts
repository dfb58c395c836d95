/** What a thread that serves S3 has done in about the last second. */
export interface Load {
  /** Share of the time in which it had work. */
  readonly busy: number;
  /** Share of the time in which it ran on a processor. */
  readonly running: number;
  /** Requests that began or were under way. */
  readonly requests: number;
}

/** A new thread needs a few seconds, so it is started before the others are at their limit. */
const busyShare = 0.7;
/** Busy threads that run for less than this lack processors. More threads would only take CPU time from them. */
const runningShare = 0.3;
const busyChecks = 3;

/** Measures the load of this thread. */
export class LoadMeter {
  #loop = performance.eventLoopUtilization();
  #cpu = process.threadCpuUsage();
  #underWay = 0;
  #finished = 0;

  requestStarted(): void {
    this.#underWay += 1;
  }

  requestFinished(): void {
    this.#underWay -= 1;
    this.#finished += 1;
  }

  /** Returns the load since the last call. */
  take(): Load {
    const { active, idle, utilization } = performance.eventLoopUtilization(this.#loop);
    const { user, system } = process.threadCpuUsage(this.#cpu);
    const requests = this.#underWay + this.#finished;
    this.#loop = performance.eventLoopUtilization();
    this.#cpu = process.threadCpuUsage();
    this.#finished = 0;
    return { busy: utilization, running: (user + system) / 1000 / (active + idle), requests };
  }
}

/** Tells from a check in each second whether clients need more threads. */
export class Demand {
  readonly #maxConnections: number;
  #busyChecks = 0;

  /** @param maxConnections limit of one thread */
  constructor(maxConnections: number) {
    this.#maxConnections = maxConnections;
  }

  /** @param loads one for each thread that takes connections */
  needsMore(loads: readonly Load[], connections: number): boolean {
    const mean = (field: keyof Load): number =>
      loads.reduce((sum, one) => sum + one[field], 0) / loads.length;
    // A connection is served by one thread, and background jobs alone are no reason for more.
    const canSpread = connections > loads.length && mean('requests') > 1;
    const isBusy = canSpread && mean('busy') >= busyShare && mean('running') >= runningShare;
    this.#busyChecks = isBusy ? (this.#busyChecks % busyChecks) + 1 : 0;
    return this.#busyChecks === busyChecks || connections > (loads.length * this.#maxConnections) / 2;
  }
}
