import { dayMs, trafficIntervalMs } from '../../admin/history/source.ts';
import type { GlobalState } from '../../backend/global_state.ts';
import type { Row } from '../../backend/state_rows.ts';
import { capacityPrefix, decodeReport, reportPrefix, timeKey, trafficPrefix } from './rows.ts';

/** How long traffic and the reports of gateways are kept. */
export const keepTrafficMs = dayMs + 2 * trafficIntervalMs;
const keepCapacityMs = 91 * dayMs;
export const deadlineMs = 5000;
const rowsPerPage = 1000;
/** A day of 200 gateways. */
const maxPages = 60;

/** Returns the rows with times from `fromMs` to `toMs`, newest first. */
export async function readRange(
  state: GlobalState,
  range: { readonly prefix: string; readonly fromMs: number; readonly toMs: number },
): Promise<{ readonly rows: Row[]; readonly isTruncated: boolean }> {
  const prefix = Buffer.from(range.prefix);
  const end = timeKey(range.prefix, range.fromMs - 1000);
  const rows: Row[] = [];
  let startAfter: Uint8Array = timeKey(range.prefix, range.toMs + 1000);
  for (let pages = 0; pages < maxPages; pages++) {
    const page = await state.scan({ table: 'state', prefix, startAfter, limit: rowsPerPage }, { deadlineMs });
    const within = page.items.filter(({ key }) => Buffer.compare(key, end) < 0);
    rows.push(...within);
    if (page.next === undefined || within.length < page.items.length) return { rows, isTruncated: false };
    startAfter = page.next;
  }
  return { rows, isTruncated: true };
}

export async function readReports(state: GlobalState, signal?: AbortSignal): Promise<readonly Row[]> {
  const request = { table: 'state', prefix: Buffer.from(reportPrefix), limit: rowsPerPage } as const;
  return (await state.scan(request, { deadlineMs, ...(signal && { signal }) })).items;
}

/**
 * Deletes a page of each kind of old rows, whichever gateway wrote them. If a gateway returns just as its report is
 * deleted, it is missing until its next one.
 * @returns whether more may be left
 */
export async function deleteOld(
  state: GlobalState,
  { nowMs, signal }: { readonly nowMs: number; readonly signal: AbortSignal },
): Promise<boolean> {
  const before = async (prefix: string, timeMs: number): Promise<readonly Row[]> => {
    const request = { prefix: Buffer.from(prefix), startAfter: timeKey(prefix, timeMs), limit: rowsPerPage };
    return (await state.scan({ table: 'state', ...request }, { deadlineMs, signal })).items;
  };
  const isOld = (row: Row): boolean => (decodeReport(row)?.atMs ?? nowMs) < nowMs - keepTrafficMs;
  const old = [
    ...(await before(trafficPrefix, nowMs - keepTrafficMs)),
    ...(await before(capacityPrefix, nowMs - keepCapacityMs)),
    ...(await readReports(state, signal)).filter(isOld),
  ];
  const operations = old.map(({ key }) => ({ type: 'delete', table: 'state', key }) as const);
  if (old.length > 0) await state.batch({ conditions: [], operations }, { deadlineMs, signal });
  return old.length >= rowsPerPage;
}
