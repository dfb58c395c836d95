import { crc32 } from '@node-rs/crc32';
import type { Position, StoredRecord } from './append_log.ts';
import { RECORD_HEADER_BYTES } from './format.ts';

/** Encodes and decodes the summary of a segment; see "Summaries" in FORMAT.md. */

const MAGIC = Buffer.from('s3d-sum\n', 'latin1');
const VERSION = 1;
export const SUMMARY_HEADER_BYTES = 96;
export const CHUNK_HEADER_BYTES = 8;
const ENTRY_HEADER_BYTES = 10;

/** What ties a summary to one segment and its contents. */
export interface SummarySubject {
  readonly logId: Uint8Array;
  readonly segment: number;
  readonly sizeBytes: number;
  /** The header of the segment's last record. It differs if a number was used again, as after a restore. */
  readonly witness: Uint8Array;
}

/** Where the parts of a summary are. */
export interface SummaryLayout {
  readonly witnessOffset: number;
  readonly lengthBytes: number;
}

export function encodeSummaryHeader(subject: SummarySubject, layout: SummaryLayout): Buffer {
  const bytes = Buffer.alloc(SUMMARY_HEADER_BYTES);
  MAGIC.copy(bytes, 0);
  bytes.writeUInt32LE(VERSION, 8);
  bytes.writeUInt32LE(subject.segment, 12);
  bytes.set(subject.logId, 16);
  bytes.writeUInt32LE(subject.sizeBytes, 32);
  bytes.writeUInt32LE(layout.lengthBytes, 36);
  bytes.writeUInt32LE(layout.witnessOffset, 40);
  bytes.set(subject.witness, 44);
  bytes.writeUInt32LE(crc32(bytes.subarray(0, 92)), 92);
  return bytes;
}

/** Returns what a header claims. It is valid only if `encodeSummaryHeader` makes the same bytes for the segment. */
export function claimedLayout(header: Buffer): SummaryLayout {
  return { lengthBytes: header.readUInt32LE(36), witnessOffset: header.readUInt32LE(40) };
}

/** A record in a summary. Its payload may be in pieces. */
export interface SummaryEntry {
  readonly type: number;
  readonly key: Uint8Array;
  readonly pieces: readonly Uint8Array[];
}

export function entryBytes(position: Position): number {
  return ENTRY_HEADER_BYTES + position.lengthBytes - RECORD_HEADER_BYTES;
}

/** Writes an entry at the beginning of `target`, which must have `entryBytes`. */
export function encodeEntry(target: Buffer, entry: SummaryEntry & { readonly position: Position }): void {
  const { type, key, pieces, position } = entry;
  target.writeUInt32LE(position.offset, 0);
  target.writeUInt32LE(position.lengthBytes, 4);
  target[8] = type;
  target[9] = key.length;
  let at = ENTRY_HEADER_BYTES;
  for (const piece of [key, ...pieces]) {
    target.set(piece, at);
    at += piece.length;
  }
}

/** Where a chunk belongs. Its CRC covers this, so that it is valid nowhere else. */
interface ChunkPlace {
  readonly logId: Uint8Array;
  readonly segment: number;
  readonly offset: number;
}

export function encodeChunkHeader(entries: Buffer, place: ChunkPlace): Buffer {
  const bytes = Buffer.alloc(CHUNK_HEADER_BYTES);
  bytes.writeUInt32LE(place.segment, 0);
  bytes.writeUInt32LE(place.offset, 4);
  const crc = crc32(entries, crc32(bytes, crc32(place.logId)));
  bytes.writeUInt32LE(entries.length, 0);
  bytes.writeUInt32LE(crc, 4);
  return bytes;
}

export interface SummarizedRecord {
  readonly kind: 'record';
  readonly position: Position;
  readonly record: StoredRecord;
}

/** Decodes the entries of a chunk whose CRC is right. */
export function decodeEntries(entries: Buffer, segment: number): SummarizedRecord[] {
  const records: SummarizedRecord[] = [];
  for (let at = 0; at < entries.length;) {
    const position = { segment, offset: entries.readUInt32LE(at), lengthBytes: entries.readUInt32LE(at + 4) };
    const keyEnd = at + ENTRY_HEADER_BYTES + entries.readUInt8(at + 9);
    const end = at + entryBytes(position);
    const key = entries.subarray(at + ENTRY_HEADER_BYTES, keyEnd);
    const record = { type: entries.readUInt8(at + 8), key, payload: entries.subarray(keyEnd, end) };
    records.push({ kind: 'record', position, record });
    at = end;
  }
  return records;
}
