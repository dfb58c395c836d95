import { essential } from '../../../s3db/database.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { partitionCount } from '../../jobs/partitions.ts';
import { arrayOf, number, text } from '../../state/fields.ts';
import { defineRow, type ValueOf } from '../../state/row.ts';

/** More spare shards than any content has. */
export const noSpare = 256;

/**
 * Equally urgent repairs that all gateways share. The leader opens the next round only when all partitions of this one
 * are done, so the least protected content goes first in the whole cluster.
 */
export const roundRow = defineRow({
  key: 'repair-round',
  kind: 'repair round',
  version: 1,
  format: 'list',
  fields: {
    /** Random text. */
    id: text,
    /** Levels of the queue to read. A level is the number of spare shards in the keys of its rows. */
    levels: arrayOf(number),
    /** The round takes content that can now lose at least `fromSpare` and at most `toSpare` further shards. */
    fromSpare: number,
    toSpare: number,
    /** Partitions that are not done yet. A round that walks a log (see log_walk.ts) has none. */
    open: arrayOf(number),
    /** Lowest number of spare shards among the content that was left for a later round, or `noSpare`. */
    nextSpare: number,
    /** Number of rows that can't be repaired now. */
    waiting: number,
  },
});

export type RepairRound = ValueOf<typeof roundRow>;

/** The repairs that belong to a round. */
export type RoundScope = Pick<RepairRound, 'levels' | 'fromSpare' | 'toSpare'>;

/** Returns whether a repair from one of the round's levels has the round's urgency. */
export function isInRound(
  { fromSpare, toSpare }: RoundScope,
  { spare }: { readonly spare: number },
): boolean {
  return spare >= fromSpare && spare <= toSpare;
}

/** Summary of the rows that are still in the repair queue after a round. */
export type RoundResult = Pick<RepairRound, 'nextSpare' | 'waiting'>;

/** Records that a partition is done, unless the round was replaced or another process has recorded it. */
export async function finishPartition(
  state: GlobalState,
  done: RoundResult & { readonly id: string; readonly partition: number },
): Promise<void> {
  await roundRow.update(state, {
    change: (round) => {
      if (round?.id !== done.id || !round.open.includes(done.partition)) return undefined;
      return {
        ...round,
        open: round.open.filter((partition) => partition !== done.partition),
        nextSpare: Math.min(round.nextSpare, done.nextSpare),
        waiting: round.waiting + done.waiting,
      };
    },
    // An attempt fails only if another partition was finished meanwhile, or the round has ended.
    attempts: partitionCount,
    conditions: [essential],
  });
}
