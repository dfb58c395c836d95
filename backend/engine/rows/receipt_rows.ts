/** The numbers of the paired site's latest writes. backend/replication/receipts.ts says what they prove. */
import type { Operation } from '../../../s3db/database.ts';
import { integer } from '../../state/fields.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { defineRow } from '../../state/row.ts';

/** Far more than can wait for their check. If one is overwritten before then, its write is only sent again. */
const slots = 1024;

export const receiptRows = defineRow({
  key: 'site:receipt:',
  kind: 'receipt for a write of the other site',
  version: 1,
  fields: { number: integer },
});

export function putReceipt(number: number | undefined): Operation[] {
  return number === undefined ? [] : [receiptRows.at(String(number % slots)).put({ number })];
}

export async function hasReceipt(state: GlobalState, number: number): Promise<boolean> {
  return (await receiptRows.at(String(number % slots)).read(state))?.number === number;
}
