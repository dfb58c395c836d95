import { given } from '../../../base/given.ts';
import { decodeRecord, encodeRecord } from '../../../base/bytes/cbor_record.ts';

const VERSION = 1;

/** Row that marks content as deleted. The content row with the same ID stays until the bytes are removed. */
export interface DeletedRow {
  readonly deletedMs: number;
  /** Time of deletion by the store's clock, if it differs from `deletedMs`. */
  readonly storedMs?: number;
  /** Stored size of the content. Present once the garbage collector has looked it up. */
  readonly sizeBytes?: number;
  /** Whether all of the content is in the metadata. Looked up with the size, but not by earlier versions. */
  readonly isInline?: boolean;
  /** Whether a transition has replaced the content by a copy. */
  readonly isMoved?: true;
  /** Whether that move was a recode. */
  readonly isRecoded?: true;
  /** Whether the recode waits for its space, so that the delay is as short as when space is scarce. */
  readonly isUrgent?: true;
}

export function encodeDeleted(row: DeletedRow): Uint8Array {
  return encodeRecord(VERSION, { ...row });
}

export function decodeDeleted(bytes: Uint8Array): DeletedRow {
  const fields = decodeRecord(bytes, { kind: 'deleted', newest: VERSION });
  const storedMs = fields.optionalInteger('storedMs');
  const sizeBytes = fields.optionalInteger('sizeBytes');
  const isInline = fields.has('isInline') ? fields.boolean('isInline') : undefined;
  return {
    deletedMs: fields.integer('deletedMs'),
    ...given({ storedMs, sizeBytes, isInline }),
    ...(fields.has('isMoved') ? { isMoved: true } : {}),
    ...(fields.has('isRecoded') ? { isRecoded: true } : {}),
    ...(fields.has('isUrgent') ? { isUrgent: true } : {}),
  };
}
