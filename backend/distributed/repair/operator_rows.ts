/** Rows with which operators steer background work. Earlier versions don't read them. ../FORMAT.md describes them. */
import { essential, type Operation } from '../../../s3db/database.ts';
import type { ScrubOrder } from '../../../shards/store/scrubber.ts';
import type { GlobalState } from '../../state/global_state.ts';
import { text } from '../../state/fields.ts';
import { defineRow } from '../../state/row.ts';

const rebalanceStopped = defineRow({ key: 'rebalance-stopped', kind: 'switch', version: 1, fields: {} });
const scrubPaused = defineRow({ key: 'scrub-paused', kind: 'switch', version: 1, fields: {} });
const scrubRequest = defineRow({
  key: 'scrub-request',
  kind: 'scrub request',
  version: 1,
  fields: { id: text },
});
const orderReadMs = 2000;

export function isRebalanceStopped(state: GlobalState): Promise<boolean> {
  return state.exists('state', rebalanceStopped.key);
}

export function setRebalanceStopped(state: GlobalState, isStopped: boolean): Promise<void> {
  return state.batch({ conditions: [essential], operations: [switchRow(rebalanceStopped, isStopped)] });
}

export async function readScrubOrder(state: GlobalState): Promise<ScrubOrder> {
  // A request ends a pause in the same batch. Read in this order, the end of that pause is never seen without it.
  const isPaused = await state.exists('state', scrubPaused.key, { deadlineMs: orderReadMs });
  return { isPaused, request: (await scrubRequest.read(state, { deadlineMs: orderReadMs }))?.id };
}

/** Stores the order. Without a request, the last one stays. */
export function writeScrubOrder(state: GlobalState, { isPaused, request }: ScrubOrder): Promise<void> {
  const operations = [switchRow(scrubPaused, isPaused)];
  if (request !== undefined) operations.push(scrubRequest.put({ id: request }));
  return state.batch({ conditions: [essential], operations });
}

function switchRow(row: typeof scrubPaused, isOn: boolean): Operation {
  return isOn ? row.put({}) : row.delete();
}
