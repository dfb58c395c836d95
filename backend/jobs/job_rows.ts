/** Rows with which operators pause and start background jobs. Earlier versions don't read them. */
import { essential } from '../../s3db/database.ts';
import type { GlobalState } from '../state/global_state.ts';
import { startsWith } from '../../s3db/key_bytes.ts';
import { text } from '../state/fields.ts';
import { defineRow } from '../state/row.ts';

const pauses = defineRow({ key: 'job/paused/', kind: 'job pause', version: 1, fields: {} });
const requests = defineRow({ key: 'job/request/', kind: 'job request', version: 1, fields: { id: text } });
const readMs = 2000;
/** Far more than two rows for each job. */
const maxRows = 1000;

export interface JobOrders {
  /** Names of the paused jobs. */
  readonly paused: ReadonlySet<string>;
  /** By the name of a job: a text that changes with each request to run it. */
  readonly requests: ReadonlyMap<string, string>;
}

export async function readJobOrders(state: GlobalState): Promise<JobOrders> {
  const request = { table: 'state', prefix: Buffer.from('job/'), limit: maxRows } as const;
  const { items } = await state.scan(request, { deadlineMs: readMs });
  // No value is decoded, so an order of a later version counts too.
  const byJob = (prefix: Uint8Array): Map<string, string> =>
    new Map(
      items
        .filter(({ key }) => startsWith(key, prefix))
        .map(({ key, value }) => [
          Buffer.from(key.subarray(prefix.length)).toString(),
          Buffer.from(value).toString('hex'),
        ]),
    );
  return { paused: new Set(byJob(pauses.key).keys()), requests: byJob(requests.key) };
}

/** Writes or deletes the row, also on a full disk: garbage collection must be resumed then. */
export function writeJobPause(state: GlobalState, name: string, isPaused: boolean): Promise<void> {
  const row = pauses.at(name);
  return state.batch({ conditions: [essential], operations: [isPaused ? row.put({}) : row.delete()] });
}

/** @param id differs from that of the request before */
export function writeJobRequest(state: GlobalState, name: string, id: string): Promise<void> {
  return requests.at(name).write(state, { id });
}
