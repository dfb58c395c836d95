import { externalArchiveRow } from '../../../../backend/state/archive_rows.ts';
import type { ValueOf } from '../../../../backend/state/row.ts';
import { valuesRow } from '../../../../server/config/stored_values.ts';
import type { DatabaseAdmin } from '../../../../server/database/database_admin.ts';

const limitMs = 15_000;

/** Returns the row with the config values that were set at run time, if there is one. */
export function readStoredValues(database: DatabaseAdmin): Promise<Uint8Array | undefined> {
  return readRow(database, valuesRow);
}

export async function readRow(
  database: DatabaseAdmin,
  { table, key }: { readonly table: string; readonly key: Uint8Array },
): Promise<Uint8Array | undefined> {
  const [first] = (await database.scan({ table, prefix: key, limit: 1 }, limitMs)).items;
  return first !== undefined && Buffer.compare(first.key, key) === 0 ? first.value : undefined;
}

/** Tells the gateways how far the archive reaches, or with undefined that there is none any more. */
export async function reportPosition(
  database: DatabaseAdmin,
  position: ValueOf<typeof externalArchiveRow> | undefined,
): Promise<void> {
  const operation = position === undefined ? externalArchiveRow.delete() : externalArchiveRow.put(position);
  await database.writeEssential([operation], limitMs);
}
