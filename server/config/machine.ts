import { availableParallelism, totalmem } from 'node:os';
import { cgroupLimits } from '../../base/cgroups.ts';
import { UsageError } from '../errors.ts';

/** A pod may request less than any process needs. Planning with that would only cost CPU time. */
const leastGrantedBytes = 512 * 1024 ** 2;

/** What the system offers to this process. */
export interface Machine {
  readonly isLinux: boolean;
  /** Whole cores that the process may use, by its affinity, the quotas of its cgroups and `S3D_CORES`. At least 1. */
  readonly cores: number;
  /** Memory that the processes of this host share: that of the machine, or the limit of a cgroup above them. */
  readonly memoryBytes: number;
  /** Memory that this process may use, by the machine, the limits of its cgroups and `S3D_MEMORY_BYTES`. */
  readonly limitBytes: number;
}

/** @throws UsageError if one of the two variables is no whole number */
export function thisMachine(env: NodeJS.ProcessEnv = process.env): Machine {
  const limits = cgroupLimits();
  return {
    isLinux: process.platform === 'linux',
    cores: Math.min(availableParallelism(), Math.max(1, Math.floor(limits.cores)), granted(env, 'S3D_CORES')),
    memoryBytes: Math.min(totalmem(), limits.memoryAboveBytes),
    limitBytes: Math.min(
      totalmem(),
      limits.memoryBytes,
      // Without a limit, the answer is 0 or a huge number.
      process.constrainedMemory() || Infinity,
      Math.max(leastGrantedBytes, granted(env, 'S3D_MEMORY_BYTES')),
    ),
  };
}

/** Reads a share of the machine that no cgroup shows, such as a pod's request. Kubernetes gives 0 if there is none. */
function granted(env: NodeJS.ProcessEnv, name: string): number {
  const text = env[name] ?? '';
  if (!/^\d*$/.test(text))
    throw new UsageError(`${name} must be a whole number without a unit, but is '${text}'`);
  return Number(text) || Infinity;
}
