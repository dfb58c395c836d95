import { createHash } from 'node:crypto';
import { decodeRecord, encodeRecord, type RecordFields } from '../../../base/bytes/cbor_record.ts';
import { given } from '../../../base/given.ts';
import { pairRuleDays } from '../../lifecycle/pair_rule.ts';
import { defineRow } from '../../state/row.ts';
import type { LoadedBucket } from '../bucket_settings.ts';

const VERSION = 1;

/** Position in a pass over one bucket. Versions are processed before uploads. */
export interface PassPlace {
  readonly table: 'versions' | 'multipart';
  /** Row key up to which everything was processed. */
  readonly after?: Uint8Array;
}

/** Row of table `state` with the progress of a bucket's rules. */
export interface Progress {
  /** Digest of the rules. If they have changed, the work starts again. */
  readonly rules: Uint8Array;
  /** Time up to which the rules were executed: midnight (UTC), or any time with a debug day or a rule without days. */
  readonly roundMs: number;
  /** Position of an unfinished pass. Undefined if it was completed. */
  readonly place: PassPlace | undefined;
  /** Number of rows that the pass has read. Like `expectedRows`, it only serves the pace and the time left. */
  readonly rows: number;
  /** Number of rows that a whole pass will probably read. Earlier versions write neither number. */
  readonly expectedRows: number | undefined;
}

/** By the bucket's ID. The fields of `place` are stored beside the others. */
export const lifecycleProgress = defineRow<Progress>({
  key: 'engine:lifecycle:bucket:',
  encode: ({ place, ...fields }) => encodeRecord(VERSION, { ...fields, ...place }),
  decode: decodeProgress,
});

function decodeProgress(bytes: Uint8Array): Progress {
  const fields = decodeRecord(bytes, { kind: 'lifecycle progress', newest: VERSION });
  return {
    rules: fields.bytes('rules'),
    roundMs: fields.integer('roundMs'),
    place: fields.has('table') ? placeOf(fields) : undefined,
    rows: fields.optionalInteger('rows') ?? 0,
    expectedRows: fields.optionalInteger('expectedRows'),
  };
}

export function placeOf(fields: RecordFields): PassPlace {
  return {
    table: fields.text('table') === 'multipart' ? 'multipart' : 'versions',
    ...given({ after: fields.optionalBytes('after') }),
  };
}

export function digestOfRules(bucket: LoadedBucket): Uint8Array {
  const text = `${bucket.settings.get('lifecycle') ?? ''}${pairRuleDays(bucket) ?? ''}`;
  return new Uint8Array(createHash('sha256').update(text, 'utf8').digest().subarray(0, 16));
}
