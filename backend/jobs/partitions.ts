import { systemClock, type Clock } from '../../base/time/clock.ts';
import { Lease, type LeasedRun, type LeaseOptions } from './lease.ts';
import type { KeyStart } from '../state/keys.ts';

/** Number of partitions of the content IDs, and so the most processes that share one job. Stored progress depends on it. */
export const partitionCount = 64;
const firstBytesPerPartition = 256 / partitionCount;
/** Longer than a content ID with anything that follows it in a key. */
const boundBytes = 64;
export const defaultLeaseMs = 15_000;
/** Beginning of the keys of all leases on partitions. The job's name follows. */
export const partitionLeasePrefix: KeyStart = 'partition-lease/';
/** Maximum number of partitions that are remembered as held by others. */
const maxWatched = 1024;

/** Returns the partition of a content ID. IDs are hashes, so all partitions are about equally large. */
export function partitionOf(contentId: Uint8Array): number {
  return Math.floor((contentId[0] ?? 0) / firstBytesPerPartition);
}

/** Returns bytes that sort after all IDs of earlier partitions and before those of this one, for `startAfter`. */
export function beforePartition(partition: number): Uint8Array {
  if (partition === 0) return Uint8Array.of(0);
  return Buffer.alloc(boundBytes, 0xff).fill(partition * firstBytesPerPartition - 1, 0, 1);
}

export interface PartitionLeasesOptions extends Omit<LeaseOptions, 'key' | 'leaseMs' | 'clock' | 'logger'> {
  /** Name of the job, which is part of the leases' keys. */
  readonly job: string;
  /** Time after which the partition of a process that is gone is free again (default 15 s). */
  readonly leaseMs?: number | undefined;
  readonly clock?: Clock | undefined;
  readonly logger: LeaseOptions['logger'];
}

/**
 * Leases on the parts of one job, by which several processes share it. A process holds one only while it works on that
 * part, and then takes the next free one. So faster processes do more, and a job without work writes nothing. As with
 * every lease, two holders at the same time must do no harm.
 */
export class PartitionLeases {
  readonly #options: PartitionLeasesOptions;
  /** Leases that others held at the last attempt. Each remembers since when its row is unchanged. */
  readonly #watched = new Map<string, Lease>();

  constructor(options: PartitionLeasesOptions) {
    this.#options = options;
  }

  /** Returns the partitions in their order from a random one on, so that processes rarely ask for the same. */
  rotated<T>(partitions: readonly T[]): T[] {
    const start = (this.#options.randomBytes(1)[0] ?? 0) % Math.max(partitions.length, 1);
    return [...partitions.slice(start), ...partitions.slice(0, start)];
  }

  /**
   * Does the work of a partition, unless another process holds its lease. The work should read its progress only now,
   * because another process may just have advanced it. Its `keep` checks both this lease and `run`.
   * @returns the result of the work, or `held` if it was not begun
   */
  async work<T>(
    { partition, run }: { readonly partition: number | string; readonly run: LeasedRun },
    work: (run: LeasedRun) => Promise<T>,
  ): Promise<T | 'held'> {
    const { job, leaseMs = defaultLeaseMs, clock = systemClock, logger } = this.#options;
    const name = `${partitionLeasePrefix}${job}/${partition}`;
    const lease =
      this.#watched.get(name) ?? new Lease({ ...this.#options, key: Buffer.from(name), leaseMs, clock });
    this.#watched.delete(name);
    if (!(await lease.keep())) {
      this.#watch(name, lease);
      return 'held';
    }
    // One step, such as the rebuilding of a large object, can take longer than the lease.
    let renewing: Promise<unknown> = Promise.resolve();
    const renew = (): void => {
      renewing = lease.keep().catch((error: unknown) => {
        logger.info({ err: error, job, partition }, 'could not renew the lease of a partition; will retry');
      });
      stopRenewing = clock.after(leaseMs / 2, renew);
    };
    let stopRenewing = clock.after(leaseMs / 2, renew);
    try {
      return await work({ signal: run.signal, keep: async () => (await run.keep()) && lease.keep() });
    } finally {
      stopRenewing();
      await renewing;
      await lease.release();
    }
  }

  #watch(name: string, lease: Lease): void {
    this.#watched.set(name, lease);
    const [oldest] = this.#watched.keys();
    if (oldest !== undefined && this.#watched.size > maxWatched) this.#watched.delete(oldest);
  }
}
