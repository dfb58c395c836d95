import { given } from '../../../base/given.ts';
import { CorruptRecordError, type RecordFields } from '../../../base/bytes/cbor_record.ts';
import type { FrameTable, SealedRow, WrappedKey } from '../../requests/sealed.ts';
import { maxFrameBytes } from './geometry.ts';

export type { SealedRow, WrappedKey };

/** Returns the fields for `encodeRecord`. The names are short, because a big upload has 10,000 of these rows. */
export function sealedRecord(row: SealedRow): Readonly<Record<string, unknown>> {
  const { key, table } = row;
  return defined({
    f: row.frameBytes,
    s: row.storedBytes,
    w: key?.wrapped,
    b: key?.boundTo,
    k: key?.under?.id,
    p: key?.under?.fingerprint,
    c: key?.under?.context,
    l: table !== undefined && 'lengths' in table ? table.lengths : undefined,
    t: table !== undefined && 'storedBytes' in table ? table.storedBytes : undefined,
  });
}

/** @throws CorruptRecordError */
export function sealedOf(fields: RecordFields): SealedRow {
  const frameBytes = fields.integer('f');
  const storedBytes = fields.integer('s');
  if (frameBytes < 1 || frameBytes > maxFrameBytes || storedBytes < 0) {
    throw new CorruptRecordError(`content row has frames of ${frameBytes} bytes in ${storedBytes}`);
  }
  const key = keyOf(fields);
  const table = tableOf(fields);
  return {
    frameBytes,
    storedBytes,
    ...given({ key, table }),
  };
}

function keyOf(fields: RecordFields): WrappedKey | undefined {
  const wrapped = fields.optionalBytes('w');
  if (wrapped === undefined) return undefined;
  const id = fields.optionalText('k');
  const key = { wrapped, ...given({ boundTo: fields.optionalBytes('b') }) };
  if (id === undefined) return key;
  const context = fields.optionalBytes('c');
  return {
    ...key,
    under: { id, fingerprint: fields.bytes('p'), ...given({ context }) },
  };
}

function tableOf(fields: RecordFields): FrameTable | undefined {
  const lengths = fields.optionalBytes('l');
  if (lengths !== undefined) return { lengths };
  const storedBytes = fields.optionalInteger('t');
  return storedBytes === undefined ? undefined : { storedBytes };
}

function defined(fields: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}
