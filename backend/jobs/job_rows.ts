/** Rows with which operators pause and start background jobs. Earlier versions don't read them. */
import { encodeRecord } from '../../base/bytes/cbor_record.ts';
import { essential } from '../../s3db/database.ts';
import type { GlobalState } from '../state/global_state.ts';

const version = 1;
const prefix = 'job/';
const pausedPrefix = `${prefix}paused/`;
const requestPrefix = `${prefix}request/`;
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
  const request = { table: 'state', prefix: Buffer.from(prefix), limit: maxRows } as const;
  const paused = new Set<string>();
  const requests = new Map<string, string>();
  for (const row of (await state.scan(request, { deadlineMs: readMs })).items) {
    const key = Buffer.from(row.key).toString();
    if (key.startsWith(pausedPrefix)) paused.add(key.slice(pausedPrefix.length));
    if (key.startsWith(requestPrefix))
      requests.set(key.slice(requestPrefix.length), Buffer.from(row.value).toString('hex'));
  }
  return { paused, requests };
}

export function writeJobPause(state: GlobalState, name: string, isPaused: boolean): Promise<void> {
  return writeRow(state, pausedPrefix + name, isPaused ? encodeRecord(version, {}) : undefined);
}

/** @param id differs from that of the request before */
export function writeJobRequest(state: GlobalState, name: string, id: string): Promise<void> {
  return writeRow(state, requestPrefix + name, encodeRecord(version, { id }));
}

/** Writes or deletes a row, also on a full disk: garbage collection must be resumed then. */
function writeRow(state: GlobalState, key: string, value: Uint8Array | undefined): Promise<void> {
  const row = { table: 'state', key: Buffer.from(key) };
  return state.batch({
    conditions: [essential],
    operations: [value === undefined ? { type: 'delete', ...row } : { type: 'put', ...row, value }],
  });
}
