/**
 * Keeps what a recovery from the archive on the disks would need. Whoever wants to free something first reads the rows
 * that allow it, and then asks with a number. The archiver reads that number, copies the log, and answers with it. So an
 * answer proves that the archive has those rows, whatever the clocks say.
 */
import { sleep, type Clock } from '../../base/time/clock.ts';
import { given } from '../../base/given.ts';
import { essential } from '../../s3db/database.ts';
import { UnavailableError } from '../../s3db/errors.ts';
import { diskArchiveRow } from './archive_rows.ts';
import { integer, number, optional } from './fields.ts';
import type { GlobalState } from './global_state.ts';
import { defineRow } from './row.ts';

/** All times are the store's. */
interface HoldRow {
  /** Number and time of the last request. */
  readonly asked: number;
  readonly askedMs: number;
  /** Number and time of the last request that was answered. */
  readonly answered: number;
  readonly answeredMs: number;
  /** Since when a request has waited without any answer. */
  readonly waitingSinceMs?: number | undefined;
}

const holdRow = defineRow<HoldRow>({
  key: 'archive:hold',
  kind: 'archive hold',
  version: 1,
  fields: {
    asked: integer,
    askedMs: number,
    answered: integer,
    answeredMs: number,
    waitingSinceMs: optional(number),
  },
});

const neverAsked: HoldRow = { asked: 0, askedMs: 0, answered: 0, answeredMs: 0 };
const waitMs = 5000;
const pollMs = 100;
const attempts = 32;
/** A row gets its time before it is committed, but never this long before. Older rows need no request of their own. */
const commitMs = 2 * 60_000;

/** Time without an answer after which an archive no longer keeps space from being freed. */
export const longestHoldMs = { usual: 3_600_000, scarce: 30_000 };

interface Archived {
  /** Cutoff in the store's time. A row that the caller has read is archived if it is older than this. */
  readonly beforeMs: number;
  /** Time for which the archive has answered no request. 0 if it has all that was asked for. */
  readonly stuckMs: number;
}

/**
 * Waits a few seconds at most until the archive has the rows that the caller has read. Without an archive on the disks,
 * or if it has yielded, all count as archived.
 * @param options.newestMs the store's time in the newest of those rows; Infinity if they have none
 */
export async function awaitArchived(
  state: GlobalState,
  options: { readonly newestMs: number; readonly signal: AbortSignal; readonly clock?: Clock | undefined },
): Promise<Archived> {
  const { newestMs, signal, clock } = options;
  const all = { beforeMs: Infinity, stuckMs: 0 };
  await state.syncArchive?.();
  const report = await diskArchiveRow.read(state);
  if (report?.state !== 'running' && report?.state !== 'starting') return all;
  let request: number | undefined;
  for (let waitedMs = 0; ; waitedMs += pollMs) {
    const { answered, answeredMs, waitingSinceMs = Infinity } = (await holdRow.read(state)) ?? neverAsked;
    const beforeMs = answeredMs - commitMs;
    if (newestMs < beforeMs || answered >= (request ?? Infinity)) return all;
    const stuckMs = Math.max(0, timeOf(state) - waitingSinceMs);
    if (Math.max(stuckMs, waitedMs) >= waitMs || signal.aborted) return { beforeMs, stuckMs };
    request ??= await ask(state);
    await sleep(pollMs, { signal, ...given({ clock }) });
  }
}

/** The archiver calls this before it asks for the log, and the returned function once all that it got can be restored. */
export async function beforeCopy(state: GlobalState): Promise<() => Promise<void>> {
  const { asked, askedMs, answered } = (await holdRow.read(state)) ?? neverAsked;
  return async () => {
    if (answered === asked) return;
    await update(state, (row) => {
      if (row.answered >= asked || row.asked < asked) return undefined;
      const waitingSinceMs = row.asked > asked ? timeOf(state) : undefined;
      return { ...row, answered: asked, answeredMs: askedMs, waitingSinceMs };
    });
  };
}

/** Returns the number of a new request. */
async function ask(state: GlobalState): Promise<number> {
  let asked = Infinity;
  await update(state, (row) => {
    asked = row.asked + 1;
    const askedMs = timeOf(state);
    return { ...row, asked, askedMs, waitingSinceMs: row.waitingSinceMs ?? askedMs };
  });
  return asked;
}

async function update(state: GlobalState, change: (row: HoldRow) => HoldRow | undefined): Promise<void> {
  const isDone = await holdRow.update(state, {
    change: (row = neverAsked) => change(row),
    attempts,
    conditions: [essential],
  });
  if (!isDone) throw new UnavailableError("the archive's hold is being changed by others");
}

function timeOf(state: GlobalState): number {
  const nowMs = state.timeMs();
  if (nowMs === undefined) throw new UnavailableError("the store's time is not known yet");
  return nowMs;
}
