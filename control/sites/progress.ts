import type { Pair } from '../../backend/engine/paired_buckets.ts';
import type { Origin } from '../../backend/engine/place.ts';
import { converted, text } from '../../backend/state/fields.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { defineRow } from '../../backend/state/row.ts';
import type { Queue, Report } from './protocol.ts';

/** What the exchange has found, for the status on every gateway. */
export interface Progress {
  /** The pairing that this is about. */
  readonly pairedMs: number;
  /** These five outlast a pairing, because a restored site may have to be paired again. */
  readonly life: Report['life'];
  readonly otherLife: Report['life'];
  /** When this site last found that it had gone back to an earlier life. A replaced site, or one that had left its pair, has not. */
  readonly restoredMs?: number | undefined;
  /** The origin of the metadata when this life began. Absent before release 0.20. */
  readonly origin?: Origin | undefined;
  /** Whether this site was empty at the pairing or has begun a new life, and isn't filled yet. Clients should use the other one. */
  readonly isRefilling?: boolean | undefined;
  /** The same of the other site, at the last exchange. */
  readonly isOtherRefilling?: boolean | undefined;
  /** Whether this site had no version when it was paired, and isn't filled yet. */
  readonly wasEmpty?: boolean | undefined;
  /** The last order that every bucket follows, and since when. */
  readonly followed?: { readonly id: string; readonly atMs: number } | undefined;
  /** Whether this site has once had all that the other one had at the pairing. */
  readonly isFilled?: boolean | undefined;
  /** When the last exchange ended without an error. */
  readonly exchangedMs?: number | undefined;
  /** When the identities and settings of the sites were last equal. */
  readonly agreedMs?: number | undefined;
  /** The other site's dialect at the last exchange. */
  readonly dialect?: Report['dialect']['name'] | undefined;
  readonly error?: string | undefined;
  readonly problems: Report['problems'];
  readonly tried?: Report['tried'];
  /** Names and IDs of the last buckets that were deleted here. A release before 0.20 has them in its digests. */
  readonly deletedIds?: readonly (readonly [string, string])[] | undefined;
  /** The last changes that both sites had made at the same time. */
  readonly conflicts: Report['conflicts'];
  /** The other site's last word on what it has yet to send. If it is destroyed, this tells what is lost. */
  readonly theirs?: { readonly atMs: number; readonly queue: Queue } | undefined;
}

export const progressRow = defineRow({
  key: 'site:progress',
  kind: 'progress of the pair',
  version: 1,
  fields: {
    json: converted(text, {
      read: (json) => JSON.parse(json) as Progress,
      write: (progress) => JSON.stringify(progress),
    }),
  },
});

const unborn = { sinceMs: 0, untilMs: 0 };

/** Stores what is known of a store before it is paired. */
export function beginProgress(
  state: GlobalState,
  known: Pick<Progress, 'origin' | 'isRefilling' | 'wasEmpty'>,
): Promise<void> {
  const json = { pairedMs: 0, life: unborn, otherLife: unborn, problems: [], conflicts: [], ...known };
  return progressRow.write(state, { json });
}

export async function readProgress(state: GlobalState, { pairedMs }: Pair): Promise<Progress> {
  const stored = (await progressRow.read(state))?.json;
  const lives = { life: stored?.life ?? unborn, otherLife: stored?.otherLife ?? unborn };
  return {
    ...(stored?.pairedMs === pairedMs ? stored : { pairedMs, problems: [], conflicts: [] }),
    ...lives,
    restoredMs: stored?.restoredMs,
    origin: stored?.origin,
    // A gateway of an earlier release sets only `isFilled`.
    isRefilling: stored?.isRefilling === true && stored.isFilled !== true,
    wasEmpty: stored?.wasEmpty === true && stored.isFilled !== true && stored.restoredMs === undefined,
  };
}

/** Returns whether the store was restored, or confirmed as a copy, since its life began. */
export function isLifeOver({ origin: known }: Progress, now: Origin): boolean {
  if (known === undefined) return now.halt !== undefined;
  return (
    known.halt !== now.halt || known.decision !== now.decision || known.confirmation !== now.confirmation
  );
}
