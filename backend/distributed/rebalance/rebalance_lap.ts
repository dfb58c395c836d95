/**
 * Progress of one lap of rebalancing (see urgency.ts), and how it changes the rebalancing row. Earlier versions know no
 * laps, and continue after the row's `at`. So `at` and the counts of waiting content follow only the last lap, and `at`
 * never passes content that this lap has not processed.
 */
import { partitionCount, partitionOf } from '../../jobs/partitions.ts';
import type { Amount, RebalanceAhead, RebalanceLap, RebalanceRow } from './rebalance_row.ts';
import { positionOf } from '../repair/repair_sample.ts';
import { lastLap } from './urgency.ts';

/** Row of a pass that has not ended. */
export type RunningRow = RebalanceRow & { readonly at: Uint8Array; readonly lap: RebalanceLap };

/** Counts and results of the moves that a process has planned for a range of content. */
export class Findings {
  /** Content that this lap moves. */
  found = nothing;
  /** Content with a shard on a lost or leaving member that a later lap moves. */
  later = nothing;
  nextLap = lastLap;
  waiting = 0;
  holding = 0;
  /** Largest shard that each full node did not get. */
  readonly passedOver = new Map<number, number>();
  /** Full nodes for which shards wait. */
  readonly awaited = new Set<number>();

  passOver(node: number, shardBytes: number): void {
    this.passedOver.set(node, Math.max(this.passedOver.get(node) ?? 0, shardBytes));
  }

  add(other: Findings): void {
    this.found = plus(this.found, other.found);
    this.later = plus(this.later, other.later);
    this.nextLap = Math.max(this.nextLap, other.nextLap);
    this.waiting += other.waiting;
    this.holding += other.holding;
    for (const [node, shardBytes] of other.passedOver) this.passOver(node, shardBytes);
    for (const node of other.awaited) this.awaited.add(node);
  }
}

export const nothing: Amount = { objects: 0, bytes: 0 };

export function plus(a: Amount, b: Amount): Amount {
  return { objects: a.objects + b.objects, bytes: a.bytes + b.bytes };
}

export function isRunning(row: RebalanceRow | undefined): row is RunningRow {
  return row?.at !== undefined && row.lap !== undefined;
}

export function isShared(lap: RebalanceLap): boolean {
  return lap.cursors.length > 1;
}

/** Returns the lap with one cursor for each partition in place of its only one. */
export function splitLap(lap: RebalanceLap, cursor: Uint8Array): RebalanceLap {
  const current = partitionOf(cursor);
  const cursors = Array.from({ length: partitionCount }, (_, partition) => {
    if (partition <= current) return partition === current ? cursor : undefined;
    return Uint8Array.of((partition * 256) / partitionCount, 0, 0, 0);
  });
  return { ...lap, cursors };
}

/** Returns the share of all content IDs that a lap with these cursors has passed, from 0 to 1. */
export function passedShare(cursors: RebalanceLap['cursors']): number {
  const parts = cursors.length;
  return cursors.reduce(
    (sum, cursor, part) => sum + (cursor === undefined ? 1 / parts : positionOf(cursor) - part / parts),
    0,
  );
}

/** Returns the row after all content of one part of the lap has been processed up to `cursor`. */
export function advanced(
  row: RunningRow,
  step: { readonly part: number; readonly cursor: Uint8Array | undefined; readonly findings: Findings },
): RunningRow {
  const { lap } = row;
  const { findings } = step;
  const cursors = lap.cursors.with(step.part, step.cursor);
  const passedOver = new Map(findings.passedOver);
  for (const { node, shardBytes } of row.passedOver ?? []) {
    passedOver.set(node, Math.max(passedOver.get(node) ?? 0, shardBytes));
  }
  return {
    ...row,
    ...(lap.number === lastLap && {
      at: cursors.find((cursor) => cursor !== undefined) ?? row.at,
      waiting: row.waiting + findings.waiting,
      // If an earlier version began the pass, any content that waits may hold a member.
      holding: (row.holding ?? row.waiting) + findings.holding,
    }),
    passedOver: [...passedOver].map(([node, shardBytes]) => ({ node, shardBytes })),
    lap: {
      ...lap,
      cursors,
      next: Math.max(lap.next, findings.nextLap),
      found: plus(lap.found, findings.found),
      later: plus(lap.later, findings.later),
      awaited: [...new Set([...lap.awaited, ...findings.awaited])],
    },
  };
}

/** Estimates what the pass must still move: what is known to be `left`, and the rest by what the lap has found so far. */
export function estimate({ cursors, found, later }: RebalanceLap, left: Amount): RebalanceAhead {
  const passed = Math.min(Math.max(passedShare(cursors), Number.EPSILON), 1);
  const total = (unit: keyof Amount): number =>
    left[unit] + Math.ceil((found[unit] * (1 - passed) + later[unit]) / passed);
  // Without `until`, readers of all versions take these figures as they are.
  return { objects: total('objects'), bytes: total('bytes'), until: undefined };
}
