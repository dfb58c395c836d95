/**
 * Order in which shards are rebuilt and moved. A pass over the content goes in laps. Each lap takes the content that is
 * at least as urgent as the lap's number, and notes the highest urgency that it has left out, which is the next lap.
 */
import type { ContentLayout } from '../locator.ts';

/** IDs of the members whose shards are out of reach or must go elsewhere. */
export interface Outage {
  /** Members that are down, for however long. */
  readonly down: ReadonlySet<number>;
  /** Members in `down` whose shards are rebuilt elsewhere, because they are down too long or being emptied. */
  readonly lost: ReadonlySet<number>;
  /** Members that are being emptied. */
  readonly leaving: ReadonlySet<number>;
}

/** Urgency of content that moves only for balance, and so the number of the last lap, which takes all content. */
export const lastLap = 0;
const onLeavingMember = 1;
/** Above the urgency of any number of missing shards. */
const withoutSpare = 1000;

/**
 * Returns how urgent the move of content is; the highest goes first. First comes content with a lost shard that can lose
 * no further one, then that with a lost shard by the number of its missing shards, then that on a leaving member.
 */
export function urgencyOf(
  { placement, parity }: Pick<ContentLayout, 'placement' | 'parity'>,
  { down, lost, leaving }: Outage,
): number {
  if (!placement.some((id) => id !== null && lost.has(id))) {
    return placement.some((id) => id !== null && leaving.has(id)) ? onLeavingMember : lastLap;
  }
  const missing = placement.filter((id) => id === null || down.has(id)).length;
  return missing >= parity ? withoutSpare : onLeavingMember + missing;
}

/** Returns the number of the first lap: the urgency of content with a shard on each member that is down. */
export function firstLap({ down, lost, leaving }: Outage): number {
  if (lost.size > 0) return Math.min(onLeavingMember + down.size, withoutSpare);
  return leaving.size > 0 ? onLeavingMember : lastLap;
}

/** Returns whether a lap takes only content with a lost shard. */
export function rebuilds(lap: number): boolean {
  return lap > onLeavingMember;
}
