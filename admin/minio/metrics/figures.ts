/** The figures behind MinIO's metrics. What is unknown is undefined, or has no sample. */
import type { Capacity } from '../../cluster/api.ts';
import { describeDisks } from '../../cluster/capacity.ts';
import { examine } from '../../cluster/examination.ts';
import type { AdminOptions } from '../../options.ts';
import { drivesOf, type Drive } from '../operations/drives.ts';
import { unlessAway } from '../operations/unless_away.ts';
import { dataUsage } from '../operations/usage.ts';

/** Prometheus gives a scrape ten seconds. */
const readMs = 4000;

/** A series of one of s3d's own metrics. */
export interface OwnSample {
  readonly labels: Readonly<Partial<Record<string, string | number>>>;
  readonly value: number;
}

export interface StoreFigures {
  readonly isWritable: boolean | undefined;
  readonly capacity: Capacity | undefined;
  /** Undefined if the state of none is known. */
  readonly drives: readonly Drive[] | undefined;
  readonly parity: number | undefined;
  readonly usage: Awaited<ReturnType<typeof dataUsage>> | undefined;
}

export async function readStore(options: AdminOptions): Promise<StoreFigures> {
  const { view, maintenance } = options;
  const code = maintenance?.cluster?.code;
  const [examination, disks, usage] = await Promise.all([
    examine(view),
    unlessAway(describeDisks(view, code), readMs),
    unlessAway(dataUsage(options), readMs),
  ]);
  const { writable, write_obstacles: obstacles = [] } = examination.health;
  const drives = drivesOf(examination, code !== undefined);
  return {
    isWritable: writable === true ? true : obstacles.length > 0 ? false : undefined,
    capacity: disks !== undefined && disks.capacity.raw_bytes > 0 ? disks.capacity : undefined,
    drives: drives.some(({ state }) => state !== 'unknown') ? drives : undefined,
    parity: code?.parity,
    usage,
  };
}

/** Returns the series of one of s3d's own metrics, as the main thread counts them for all threads. */
export async function readOwn({ registry }: AdminOptions, name: string): Promise<readonly OwnSample[]> {
  return (await registry.getSingleMetric(name)?.get())?.values ?? [];
}
