import { encode } from 'cborg';
import { decodeList } from '../../../base/bytes/cbor_record.ts';
import { essential } from '../../../s3db/database.ts';
import { ConditionFailedError } from '../../../s3db/errors.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { partitionCount } from '../../jobs/partitions.ts';

/** Summary of the rows that are still in the repair queue after a round. */
export interface RoundResult {
  /** Lowest number of spare shards among the content that was left for a later round, or `noSpare`. */
  readonly nextSpare: number;
  /** Number of rows that can't be repaired now. */
  readonly waiting: number;
}

/**
 * Equally urgent repairs that all gateways share. The leader opens the next round only when all partitions of this one
 * are done, so the least protected content goes first in the whole cluster.
 */
export interface RepairRound extends RoundResult {
  /** Random text. */
  readonly id: string;
  /** Levels of the queue to read. A level is the number of spare shards in the keys of its rows. */
  readonly levels: readonly number[];
  /** The round takes content that can now lose at least `fromSpare` and at most `toSpare` further shards. */
  readonly fromSpare: number;
  readonly toSpare: number;
  /** Partitions that are not done yet. */
  readonly open: readonly number[];
}

/** More spare shards than any content has. */
export const noSpare = 256;

const version = 1;
/** backend/distributed/FORMAT.md describes the value. */
const place = { table: 'state', key: Buffer.from('repair-round') } as const;

export async function readRound(state: GlobalState): Promise<RepairRound | undefined> {
  const row = await state.get(place.table, place.key);
  return row && decodeRound(row);
}

/** Replaces the current round. Those who work on it go over to the new one after their current batch. */
export async function openRound(state: GlobalState, round: RepairRound): Promise<void> {
  await state.batch({
    conditions: [essential],
    operations: [{ type: 'put', ...place, value: encodeRound(round) }],
  });
}

export async function removeRound(state: GlobalState): Promise<void> {
  await state.delete(place.table, place.key);
}

/** Records that a partition is done, unless the round was replaced or another process has recorded it. */
export async function finishPartition(
  state: GlobalState,
  done: RoundResult & { readonly id: string; readonly partition: number },
): Promise<void> {
  // An attempt fails only if another partition was finished meanwhile, or the round has ended.
  for (let attempt = 0; attempt < partitionCount; attempt += 1) {
    const row = await state.get(place.table, place.key);
    if (row === undefined) return;
    const round = decodeRound(row);
    if (round.id !== done.id || !round.open.includes(done.partition)) return;
    const value = encodeRound({
      ...round,
      open: round.open.filter((partition) => partition !== done.partition),
      nextSpare: Math.min(round.nextSpare, done.nextSpare),
      waiting: round.waiting + done.waiting,
    });
    try {
      await state.batch({
        conditions: [essential, { ...place, equals: row }],
        operations: [{ type: 'put', ...place, value }],
      });
      return;
    } catch (error) {
      if (!(error instanceof ConditionFailedError)) throw error;
    }
  }
}

function encodeRound({ id, levels, fromSpare, toSpare, open, nextSpare, waiting }: RepairRound): Uint8Array {
  return encode([version, id, levels, fromSpare, toSpare, open, nextSpare, waiting]);
}

function decodeRound(row: Uint8Array): RepairRound {
  const fields = decodeList(row, { kind: 'repair round' });
  return {
    id: fields.text(),
    levels: fields.numbers(),
    fromSpare: fields.number(),
    toSpare: fields.number(),
    open: fields.numbers(),
    nextSpare: fields.number(),
    waiting: fields.number(),
  };
}
