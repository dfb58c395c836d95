import { mapConcurrently } from '../../base/async/concurrently.ts';
import { abortable } from '../../base/async/waiting.ts';
import type {
  Batch,
  Condition,
  Operation,
  ReadOptions,
  ScanPage,
  ScanRequest,
  WriteOptions,
} from '../../s3db/database.ts';
import { ConditionFailedError } from '../../s3db/errors.ts';
import { withinRowLocks } from '../../s3db/locked_rows.ts';
import type { GlobalState, Table } from './global_state.ts';

const removalsAtOnce = 64;

/** Key and value of a row, as a scan returned them. */
export interface Row {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/**
 * Yields the rows under a prefix in key order, in pages of at most `limit` rows. Each page is a consistent snapshot.
 */
export async function* scanPages(
  state: Pick<GlobalState, 'scan'>,
  request: Pick<ScanRequest, 'prefix' | 'limit' | 'startAfter'> & { readonly table: Table },
  options: ReadOptions = {},
): AsyncGenerator<ScanPage> {
  let startAfter: Uint8Array | undefined;
  do {
    const place = startAfter === undefined ? {} : { startAfter };
    const page: ScanPage = await state.scan({ ...request, ...place }, options);
    yield page;
    startAfter = page.next;
  } while (startAfter !== undefined);
}

/** Returns the operation that writes a row of table `state`. */
export function putRow(key: Uint8Array, value: Uint8Array): Extract<Operation, { type: 'put' }> {
  return { type: 'put', table: 'state', key, value };
}

/** Returns the operation that deletes a row of table `state`. */
export function deleteRow(key: Uint8Array): Operation {
  return { type: 'delete', table: 'state', key };
}

/** Returns the condition that a row of table `state` still has this value, or is still absent if it had none. */
export function unchanged(key: Uint8Array, value: Uint8Array | undefined): Condition {
  return value === undefined
    ? { table: 'state', key, exists: false }
    : { table: 'state', key, equals: value };
}

/**
 * Applies a batch unless one of its conditions fails.
 * @returns whether it was applied
 */
export async function tryBatch(
  state: Pick<GlobalState, 'batch'>,
  batch: Batch,
  options?: WriteOptions,
): Promise<boolean> {
  try {
    await state.batch(batch, options);
    return true;
  } catch (error) {
    if (error instanceof ConditionFailedError) return false;
    throw error;
  }
}

/**
 * Applies operations that need not be atomic, in their order and in as many batches as `maxRowLocks` asks for. Each batch
 * has all the conditions, so an operation that ends one of them, such as a checkpoint, must be the last.
 * @returns whether all were applied. It stops at the first batch whose conditions fail.
 */
export async function tryInBatches(
  state: Pick<GlobalState, 'batch'>,
  { conditions, operations }: Batch,
  options?: WriteOptions,
): Promise<boolean> {
  for (const some of withinRowLocks(operations, (one) => ({ conditions, operations: [one] })))
    if (!(await tryBatch(state, { conditions, operations: some }, options))) return false;
  return true;
}

/** Deletes rows of table `state`, whatever they contain, in as many batches as `maxRowLocks` asks for. */
export async function removeAll(
  state: Pick<GlobalState, 'batch'>,
  rows: readonly Pick<Row, 'key'>[],
): Promise<void> {
  await tryInBatches(state, { conditions: [], operations: rows.map(({ key }) => deleteRow(key)) });
}

/**
 * Deletes rows of table `state` in one batch, if none has changed since it was read.
 * @returns whether all were unchanged
 */
export function removeUnchanged(
  state: Pick<GlobalState, 'batch'>,
  ...rows: readonly Row[]
): Promise<boolean> {
  return tryBatch(state, {
    conditions: rows.map(({ key, value }) => unchanged(key, value)),
    operations: rows.map(({ key }) => deleteRow(key)),
  });
}

/** Deletes those of the rows of table `state` that are unchanged: many in a batch, or else one by one. */
export async function removeAllUnchanged(
  state: Pick<GlobalState, 'batch'>,
  rows: readonly Row[],
): Promise<void> {
  for (const some of withinRowLocks(rows, ({ key }) => ({ conditions: [], operations: [deleteRow(key)] }))) {
    if (await removeUnchanged(state, ...some)) continue;
    await mapConcurrently(some, removalsAtOnce, (row) => removeUnchanged(state, row));
  }
}

/**
 * Returns whether a row that wasn't found is really missing. Whatever deletes because of a missing row asks this first.
 * Waits for the check of the metadata's files, which begins at the start.
 * @throws the signal's reason if it aborts first
 */
export function isAbsenceCertain(state: GlobalState, signal?: AbortSignal): Promise<boolean> {
  return abortable(signal, async () => (await state.isChecked?.()) ?? true);
}
