/** I/O counters of the modelled disks: busy time, seeks, flushes and bytes. */
export interface Counters {
  /** Time that the model charges. A busy machine changes it less than it changes rates, but adds more of the periodic flushes. */
  readonly busySeconds: number;
  /** Seeks for reads. */
  readonly seeks: number;
  /** Separate extents that were written, each of which costs a short seek. */
  readonly extents: number;
  readonly flushes: number;
  readonly reads: number;
  readonly writes: number;
  readonly bytesRead: number;
  readonly bytesWritten: number;
}

/** Speed of a disk between two seeks, as in `model.c`. */
export const modelBytesPerSecond = 200e6;

/** Returns what the disks have done together between two readings, divided by `per`. */
export function workBetween(
  [before, after]: readonly [readonly Counters[], readonly Counters[]],
  per = 1,
): Counters {
  const sum = (disks: readonly Counters[], name: keyof Counters): number =>
    disks.reduce((total, disk) => total + disk[name], 0);
  const of = (name: keyof Counters): number => (sum(after, name) - sum(before, name)) / per;
  return {
    busySeconds: of('busySeconds'),
    seeks: of('seeks'),
    extents: of('extents'),
    flushes: of('flushes'),
    reads: of('reads'),
    writes: of('writes'),
    bytesRead: of('bytesRead'),
    bytesWritten: of('bytesWritten'),
  };
}

/** Formats the work in columns of fixed width. */
export function describeWork(work: Counters): string {
  const column = (value: number, digits: number): string => value.toFixed(digits).padStart(6);
  return [
    `disk ${column(1000 * work.busySeconds, 1)} ms`,
    `${column(work.seeks, 2)} seeks`,
    `${column(work.extents, 1)} extents`,
    `${column(work.flushes, 1)} flushes`,
    `${column(work.bytesRead / 1024, 0)} KiB read`,
    `${column(work.bytesWritten / 1024, 0)} written`,
  ].join(', ');
}
