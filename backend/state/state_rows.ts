import { mapConcurrently } from '../../base/async/concurrently.ts';
import { abortable } from '../../base/async/waiting.ts';
import type { ReadOptions, ScanPage, ScanRequest } from '../../s3db/database.ts';
import { ConditionFailedError } from '../../s3db/errors.ts';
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
  request: Pick<ScanRequest, 'prefix' | 'limit'> & { readonly table: Table },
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

/**
 * Deletes a row of table `state` if it has not changed since it was read.
 * @returns whether the row was unchanged
 */
export async function removeUnchanged(
  state: Pick<GlobalState, 'batch'>,
  { key, value }: Row,
): Promise<boolean> {
  try {
    await state.batch({
      conditions: [{ table: 'state', key, equals: value }],
      operations: [{ type: 'delete', table: 'state', key }],
    });
    return true;
  } catch (error) {
    if (error instanceof ConditionFailedError) return false;
    throw error;
  }
}

/** Deletes those of the rows of table `state` that are unchanged: in one batch, or else one by one. */
export async function removeAllUnchanged(
  state: Pick<GlobalState, 'batch'>,
  rows: readonly Row[],
): Promise<void> {
  if (rows.length === 0) return;
  try {
    await state.batch({
      conditions: rows.map(({ key, value }) => ({ table: 'state', key, equals: value })),
      operations: rows.map(({ key }) => ({ type: 'delete', table: 'state', key })),
    });
  } catch (error) {
    if (!(error instanceof ConditionFailedError)) throw error;
    await mapConcurrently(rows, removalsAtOnce, (row) => removeUnchanged(state, row));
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
