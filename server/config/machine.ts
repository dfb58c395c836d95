import { availableParallelism, totalmem } from 'node:os';

/** What the system offers to this process. */
export interface Machine {
  readonly isLinux: boolean;
  /** Cores that the process may use, by its affinity and its cgroup's quota. */
  readonly cores: number;
  readonly memoryBytes: number;
  /** Memory limit of the process's cgroup, or else the memory of the machine. */
  readonly limitBytes: number;
}

export function thisMachine(): Machine {
  return {
    isLinux: process.platform === 'linux',
    cores: availableParallelism(),
    memoryBytes: totalmem(),
    // Without a limit, the answer is 0 or a huge number.
    limitBytes: Math.min(totalmem(), process.constrainedMemory() || Infinity),
  };
}
