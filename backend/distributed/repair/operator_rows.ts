/** Rows with which operators steer background work. Earlier versions don't read them. ../FORMAT.md describes them. */
import { decodeRecord, encodeRecord } from '../../../base/bytes/cbor_record.ts';
import { essential, type Operation } from '../../../s3db/database.ts';
import type { ScrubOrder } from '../../../shards/store/scrubber.ts';
import type { GlobalState } from '../../state/global_state.ts';

const version = 1;
const rebalanceStoppedKey = Buffer.from('rebalance-stopped');
const scrubPausedKey = Buffer.from('scrub-paused');
const scrubRequestKey = Buffer.from('scrub-request');
const orderReadMs = 2000;

export function isRebalanceStopped(state: GlobalState): Promise<boolean> {
  return state.exists('state', rebalanceStoppedKey);
}

export function setRebalanceStopped(state: GlobalState, isStopped: boolean): Promise<void> {
  return state.batch({ conditions: [essential], operations: [switchRow(rebalanceStoppedKey, isStopped)] });
}

export async function readScrubOrder(state: GlobalState): Promise<ScrubOrder> {
  // A request ends a pause in the same batch. Read in this order, the end of that pause is never seen without it.
  const isPaused = await state.exists('state', scrubPausedKey, { deadlineMs: orderReadMs });
  const row = await state.get('state', scrubRequestKey, { deadlineMs: orderReadMs });
  return {
    isPaused,
    request: row && decodeRecord(row, { kind: 'scrub request', newest: version }).text('id'),
  };
}

/** Stores the order. Without a request, the last one stays. */
export function writeScrubOrder(state: GlobalState, { isPaused, request }: ScrubOrder): Promise<void> {
  const operations = [switchRow(scrubPausedKey, isPaused)];
  if (request !== undefined) {
    operations.push({
      type: 'put',
      table: 'state',
      key: scrubRequestKey,
      value: encodeRecord(version, { id: request }),
    });
  }
  return state.batch({ conditions: [essential], operations });
}

function switchRow(key: Uint8Array, isOn: boolean): Operation {
  return isOn
    ? { type: 'put', table: 'state', key, value: encodeRecord(version, {}) }
    : { type: 'delete', table: 'state', key };
}
