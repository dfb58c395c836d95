import { externalArchiveRow } from '../../../../backend/state/archive_rows.ts';
import type { ValueOf } from '../../../../backend/state/row.ts';
import { essential } from '../../../../s3db/database.ts';
import { valuesRow } from '../../../../server/config/stored_values.ts';
import { post, type DatabaseAdmin } from '../../../../server/database/database_admin.ts';

const limitMs = 15_000;

/** Returns the row with the config values that were set at run time, if there is one. */
export function readStoredValues(database: DatabaseAdmin): Promise<Uint8Array | undefined> {
  return readRow(database, valuesRow);
}

export async function readRow(
  database: DatabaseAdmin,
  { table, key }: { readonly table: string; readonly key: Uint8Array },
): Promise<Uint8Array | undefined> {
  const hex = Buffer.from(key).toString('hex');
  const path = `/v1/scan/${table}?prefix=${hex}&limit=1`;
  const { items } = await database.askLeader({ method: 'GET', path, headers: {} }, limitMs);
  const [first] = items as readonly { readonly key: string; readonly value: string }[];
  return first?.key === hex ? Buffer.from(first.value, 'base64') : undefined;
}

/** Tells the gateways how far the archive reaches, or with undefined that there is none any more. */
export async function reportPosition(
  database: DatabaseAdmin,
  position: ValueOf<typeof externalArchiveRow> | undefined,
): Promise<void> {
  const row = { table: 'state', key: Buffer.from(externalArchiveRow.key).toString('hex') };
  const operation =
    position === undefined
      ? { type: 'delete', ...row }
      : { type: 'put', ...row, value: Buffer.from(externalArchiveRow.encode(position)).toString('base64') };
  const conditions = [{ table: essential.table, prefix: '', empty: true }];
  await database.askLeader(post('/v1/batch', { conditions, operations: [operation] }), limitMs);
}
