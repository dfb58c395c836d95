import { dayMs, trafficIntervalMs, type GatewayReport } from '../../admin/history/source.ts';
import type { GlobalState } from '../../backend/state/global_state.ts';
import { scanPages, type Row } from '../../backend/state/state_rows.ts';
import { capacityPrefix, decodeReport, reportKey, reportPrefix, timeKey, trafficPrefix } from './rows.ts';

/** How long traffic and the reports of gateways are kept. */
export const keepTrafficMs = dayMs + 2 * trafficIntervalMs;
const keepCapacityMs = 91 * dayMs;
export const deadlineMs = 5000;
const rowsPerPage = 1000;
/** A day of 200 gateways. */
const maxPages = 60;
/** Gateways that were killed count too, and their names may differ at each start. */
const maxReportPages = 5;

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

export async function readReports(state: GlobalState, signal?: AbortSignal): Promise<GatewayReport[]> {
  const request = { table: 'state', prefix: Buffer.from(reportPrefix), limit: rowsPerPage } as const;
  const pages: GatewayReport[][] = [];
  for await (const { items } of scanPages(state, request, { deadlineMs, ...(signal && { signal }) })) {
    pages.push(items.flatMap((row) => decodeReport(row) ?? []));
    if (pages.length === maxReportPages) break;
  }
  return pages.flat();
}

/**
 * Finds rows of any gateway that are old by both the wall clock and the store's time. If a gateway returns just as its
 * report is deleted, it is missing until its next one.
 */
export async function findOld(
  state: GlobalState,
  { nowMs: wallMs, signal }: { readonly nowMs: number; readonly signal: AbortSignal },
): Promise<{ readonly keys: readonly Uint8Array[]; readonly hasMore: boolean }> {
  const reports = await readReports(state, signal);
  // The store's time is known after a read.
  const nowMs = Math.min(wallMs, state.timeMs() ?? 0);
  const before = async (prefix: string, timeMs: number): Promise<Uint8Array[]> => {
    const request = { prefix: Buffer.from(prefix), startAfter: timeKey(prefix, timeMs), limit: rowsPerPage };
    const { items } = await state.scan({ table: 'state', ...request }, { deadlineMs, signal });
    return items.map(({ key }) => key);
  };
  const keys = [
    ...(await before(trafficPrefix, nowMs - keepTrafficMs)),
    ...(await before(capacityPrefix, nowMs - keepCapacityMs)),
    ...reports.filter(({ atMs }) => atMs < nowMs - keepTrafficMs).map(reportKey),
  ];
  return { keys, hasMore: keys.length >= rowsPerPage };
}
