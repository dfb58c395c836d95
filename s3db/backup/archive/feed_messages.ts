import { crc32 } from 'node:zlib';
import { ByteReader, ByteWriter } from '../../../base/bytes/byte_codec.ts';
import { parseJson } from '../../../base/parsing/json.ts';
import { readEntryHead, writeEntryHead } from '../../driver/log_record_codec.ts';
import { asBuffer } from '../../key_bytes.ts';
import type { Entry } from '../../raft/types.ts';

/** A committed entry of a database, and the leader's wall clock shortly after it was committed. */
export interface LogPosition {
  /** ID of the Raft cluster. A restore or a recovery begins a new history with a new ID. */
  readonly database: string;
  readonly index: number;
  readonly term: number;
  readonly timeMs: number;
}

/** Tells an entry from one with the same index in another history. */
export interface EntryCheck {
  readonly term: number;
  /** CRC-32 of the entry's data; undefined if only its term is known. */
  readonly crc?: number | undefined;
}

/** The committed entries after an index. Times are by the leader's wall clock. */
export interface LogPage {
  readonly database: string;
  readonly commit: number;
  /** Every write that was acknowledged before this time has an index of at most `commit`. */
  readonly askedMs: number;
  /** No entry of the page was proposed after this time. */
  readonly answeredMs: number;
  /** The entry with the requested index; undefined if the leader can't continue from there. */
  readonly previous?: EntryCheck | undefined;
  readonly entries: readonly Entry[];
}

export function checkOf(entry: Entry): EntryCheck {
  return { term: entry.term, crc: crc32(entry.data) };
}

export function writeJson(out: ByteWriter, value: object): void {
  out.bytes(Buffer.from(JSON.stringify(value)));
}

export function readJson(input: ByteReader): unknown {
  return parseJson(asBuffer(input.bytes()).toString());
}

/** Returns a writer with room for these entries and a head, so that megabytes aren't copied again while it grows. */
export function writerFor(entries: readonly Entry[]): ByteWriter {
  return new ByteWriter(entries.reduce((sum, { data }) => sum + data.length + 32, 1024));
}

export function writeEntry(out: ByteWriter, entry: Entry): void {
  writeEntryHead(out, entry);
  out.bytes(entry.data);
}

export function readEntry(input: ByteReader): Entry {
  return { ...readEntryHead(input), data: input.bytes() };
}

export function encodeLogPage({ entries, ...head }: LogPage): Uint8Array {
  const out = writerFor(entries);
  writeJson(out, head);
  for (const entry of entries) writeEntry(out, entry);
  return out.finish();
}

export function decodeLogPage(bytes: Uint8Array): LogPage {
  const input = new ByteReader(bytes);
  const head = readJson(input) as Omit<LogPage, 'entries'>;
  const entries: Entry[] = [];
  while (input.remaining > 0) entries.push(readEntry(input));
  return { ...head, entries };
}
