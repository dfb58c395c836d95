/** The store's dialect in the metadata. FORMAT.md describes the rows. */
import { dialectNames, type DialectName } from '../../base/dialect/dialect.ts';
import { essential, type Operation, type ReadOptions } from '../../s3db/database.ts';
import { UnavailableError, UnknownOutcomeError } from '../../s3db/errors.ts';
import { integer, oneOf } from './fields.ts';
import type { GlobalState } from './global_state.ts';
import { stateKey } from './keys.ts';
import { defineRow, type ValueOf } from './row.ts';
import { dialectBarrier } from './release_barriers.ts';
import { deleteRow, tryBatch } from './state_rows.ts';
import { switchUndoOn } from './undo_switch.ts';

export const dialectRow = defineRow({
  key: 'dialect',
  kind: 'dialect',
  version: 1,
  fields: {
    name: oneOf(dialectNames),
    /** Grows with each change, and is 0 before the first. Of two paired sites, the one with the higher value leads. */
    changedMs: integer,
  },
});
export type ChosenDialect = ValueOf<typeof dialectRow>;

/** Dialect of a store that has no dialect row. */
export const originalDialect: ChosenDialect = { name: 'aws', changedMs: 0 };

/** Time after a change from which every gateway goes by it. */
export const dialectFreshMs = 5000;

export async function readDialect(state: GlobalState, options?: ReadOptions): Promise<ChosenDialect> {
  return (await dialectRow.read(state, options)) ?? originalDialect;
}

/**
 * Reads the dialect, and gives a new store `initial` and undo. A process must write nothing before this has succeeded, or a crash
 * would leave a store that looks like one of an earlier release.
 * @throws UnavailableError, CorruptRecordError
 */
export async function openDialect(
  state: GlobalState,
  { initial, ...options }: Omit<ReadOptions, 'consistency'> & { readonly initial: DialectName },
): Promise<ChosenDialect> {
  const stored = await dialectRow.read(state, options);
  if (stored !== undefined) return stored;
  if (await isUnused(state, options)) {
    const conditions = [essential, dialectRow.unchanged(undefined)];
    const operations = [...operationsFor({ name: initial, changedMs: 0 }), ...switchUndoOn(Date.now())];
    await tryBatch({ batch: (batch) => state.batch(batch, options) }, { conditions, operations }).catch(
      (error: unknown) => {
        // The caller's own write hasn't been sent.
        throw error instanceof UnknownOutcomeError
          ? new UnavailableError(error.message, { cause: error })
          : error;
      },
    );
  }
  // Another gateway may have come first.
  return readDialect(state, options);
}

/**
 * Stores a change, unless a later one is there.
 * @returns whether it was stored
 */
export async function changeDialect(state: GlobalState, to: ChosenDialect): Promise<boolean> {
  const before = await dialectRow.find(state);
  if ((before?.row ?? originalDialect).changedMs >= to.changedMs) return false;
  return tryBatch(state, {
    conditions: [essential, dialectRow.unchanged(before)],
    operations: operationsFor(to),
  });
}

function operationsFor(dialect: ChosenDialect): Operation[] {
  const isOriginal = dialect.name === originalDialect.name;
  return [dialectRow.put(dialect), isOriginal ? deleteRow(dialectBarrier.key) : dialectBarrier];
}

/** The first start of every release has written one of these rows. */
async function isUnused(state: GlobalState, options: ReadOptions): Promise<boolean> {
  for (const key of [stateKey('members'), stateKey('cluster:lineage')])
    if (await state.exists('state', key, options)) return false;
  const { items } = await state.scan({ table: 'buckets', prefix: new Uint8Array(), limit: 1 }, options);
  return items.length === 0;
}
