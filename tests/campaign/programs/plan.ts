import type { Random } from '../../sim/random.ts';

const kinds = ['growth', 'lost disk', 'restart', 'kill -9'] as const;
/** Each kind of event happens once for so many minutes of the run. */
const minutesPerEvent = 30;

export type EventKind = (typeof kinds)[number];

export interface Plan {
  /** In the order of their times, which count from the start of the programs. */
  readonly events: readonly { readonly kind: EventKind; readonly atMs: number }[];
  /** Length of each half of the run. The first has the events, and the second has none. */
  readonly halfMs: number;
}

/** Spreads the events over the first half of a run. Each kind happens once before any happens again. */
export function drawPlan(
  random: Random,
  { minutes, each = Math.ceil(minutes / minutesPerEvent) }: { minutes: number; each?: number | undefined },
): Plan {
  const halfMs = (minutes * 60_000) / 2;
  const order = Array.from({ length: each }, () => random.shuffled(kinds)).flat();
  // The first slot has no event, so that the programs have stored something.
  const slotMs = halfMs / (order.length + 1);
  return {
    halfMs,
    events: order.map((kind, at) => ({ kind, atMs: (at + 1 + random.float() / 2) * slotMs })),
  };
}
