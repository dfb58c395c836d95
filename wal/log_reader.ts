import { bufferPool } from '../base/bytes/buffer_pool.ts';
import type { LogPoint, Position, ScanItem, ScanOptions, StoredRecord } from './append_log.ts';
import { RecordDamagedError, SegmentNotFoundError } from './errors.ts';
import type { File } from '../base/files/file_system.ts';
import {
  decodeRecordHeader,
  decodeSegmentHeader,
  INTERNAL_TYPE,
  MAX_RECORD_BYTES,
  payloadCrc,
  RECORD_HEADER_BYTES,
  recordLength,
  SEAL_PAYLOAD,
  SEGMENT_HEADER_BYTES,
  type LogIdentity,
} from './format.ts';
import type { Segment, SegmentFiles } from './segment_files.ts';
import { scanSegment, type ScannedItem } from './segment_scanner.ts';
import type { Summaries } from './summaries.ts';
import { hasCode } from '../base/system_errors.ts';

/** Maximum number of records for one call of `ScanOptions.prepare`. */
const PREPARED_RECORDS = 512;
const PREFETCH_STEP_BYTES = 2 * 1024 * 1024;

export interface ReadSource {
  readonly files: SegmentFiles;
  readonly identity: LogIdentity;
  readonly summaries: Summaries | undefined;
}

/**
 * Reads one record and checks it completely: its position, its length and both CRCs.
 * @throws RecordDamagedError, SegmentNotFoundError
 */
export async function readRecord(source: ReadSource, position: Position): Promise<StoredRecord> {
  const { segment, offset, lengthBytes } = position;
  if (lengthBytes < RECORD_HEADER_BYTES || lengthBytes > MAX_RECORD_BYTES || offset < SEGMENT_HEADER_BYTES) {
    throw new RecordDamagedError(position, `no record has ${lengthBytes} bytes there`);
  }
  const bytes = bufferPool.take(lengthBytes);
  let count: number;
  try {
    count = await source.files.withFile(segment, (file) => file.read(bytes, offset));
  } catch (error) {
    if (!hasCode(error, 'EIO')) throw error;
    throw new RecordDamagedError(position, 'the disk cannot read it', { cause: error });
  }
  if (count < lengthBytes) throw new RecordDamagedError(position, 'the segment ends before');
  return checkRecord(source, { bytes, position });
}

/**
 * Reads neighbouring records of one segment, given in its order, with one call to the disk. Undefined stands for a
 * record for which `readRecord` would throw RecordDamagedError or SegmentNotFoundError, or whose run can't be read.
 */
export async function readRun(
  source: ReadSource,
  positions: readonly Position[],
): Promise<(StoredRecord | undefined)[]> {
  const [first] = positions;
  if (first === undefined) return [];
  const end = Math.max(...positions.map(({ offset, lengthBytes }) => offset + lengthBytes));
  const run = bufferPool.take(end - first.offset);
  let count = 0;
  try {
    count = await source.files.withFile(first.segment, (file) => file.read(run, first.offset));
  } catch (error) {
    if (!hasCode(error, 'EIO') && !(error instanceof SegmentNotFoundError)) throw error;
  }
  const records = positions.map((position) => {
    const from = position.offset - first.offset;
    if (from + position.lengthBytes > count) return undefined;
    try {
      // A copy lets go of the gaps, which can be far larger than the records.
      const bytes = Buffer.from(run.subarray(from, from + position.lengthBytes));
      return checkRecord(source, { bytes, position });
    } catch (error) {
      if (error instanceof RecordDamagedError) return undefined;
      throw error;
    }
  });
  // After an error, the system may still use the memory.
  if (count > 0) bufferPool.give(run.buffer);
  return records;
}

/** Reads a range and drops its bytes. Stops at a place that can't be read, and at a segment that is gone. */
export async function prefetch(source: ReadSource, range: Position): Promise<void> {
  const end = range.offset + range.lengthBytes;
  // A short last step would make the system read further ahead.
  const steps = Math.ceil(range.lengthBytes / PREFETCH_STEP_BYTES);
  const scratch = bufferPool.take(Math.ceil(range.lengthBytes / steps));
  try {
    await source.files.withFile(range.segment, async (file) => {
      for (let at = range.offset; at < end; at += scratch.length)
        await file.read(scratch.subarray(0, end - at), at);
    });
    // After an error, the system may still use the memory.
    bufferPool.give(scratch.buffer);
  } catch (error) {
    if (!hasCode(error, 'EIO') && !(error instanceof SegmentNotFoundError)) throw error;
  }
}

function checkRecord(
  source: ReadSource,
  { bytes, position }: { readonly bytes: Buffer; readonly position: Position },
): StoredRecord {
  const decoded = decodeRecordHeader(source.identity, { bytes, at: 0, place: position });
  if (decoded.kind !== 'header') {
    throw new RecordDamagedError(
      position,
      decoded.kind === 'invalid' ? decoded.reason : 'the record is cut short',
    );
  }
  const { header } = decoded;
  if (recordLength(header) !== position.lengthBytes)
    throw new RecordDamagedError(position, 'the record has another length');
  const keyEnd = RECORD_HEADER_BYTES + header.keyBytes;
  const payload = bytes.subarray(keyEnd);
  if (payloadCrc([payload]) !== header.payloadCrc) {
    throw new RecordDamagedError(position, 'the CRC of the payload is wrong');
  }
  return { type: header.type, key: bytes.subarray(RECORD_HEADER_BYTES, keyEnd), payload };
}

/** Yields all records and all damage between `from` and `end`. No segment is deleted before it has been read. */
export async function* scanSegments(
  source: ReadSource,
  range: ScanOptions & {
    readonly from: LogPoint | undefined;
    readonly end: LogPoint;
    readonly only?: number;
  },
): AsyncGenerator<ScanItem> {
  const { from, end } = range;
  const all = range.only === undefined ? source.files.list() : [source.files.get(range.only) ?? []].flat();
  const segments = all.filter(({ id }) => id <= end.segment && (from === undefined || id >= from.segment));
  const releases = segments.map(({ id }) => source.files.hold(id));
  try {
    for (const [place, segment] of segments.entries()) {
      await source.files.measure(segment);
      const begin = segment.id === from?.segment ? from.offset : 0;
      const to = segment.id === end.segment ? end.offset : segment.sizeBytes;
      const whole = segment.id !== end.segment;
      const part = { ...range, segment, from: begin, to, whole };
      const { summaries } = source;
      if (summaries === undefined || range.summaries === undefined || !whole) yield* scanOne(source, part);
      else if (range.summaries === 'renew') yield* scanAndSummarize({ ...source, summaries }, part);
      else yield* readSummary({ ...source, summaries }, part);
      releases[place]?.();
    }
  } finally {
    for (const release of releases) release();
  }
}

/** The part of one segment that a scan reads. */
interface SegmentRange extends ScanOptions {
  readonly segment: Segment;
  readonly from: number;
  readonly to: number;
  /** Whether the segment is sealed, so that a seal must end the range. */
  readonly whole: boolean;
}

type SummarizedSource = ReadSource & { readonly summaries: Summaries };

/** Yields the records of a segment's summary. From where that is missing or invalid, it scans the segment. */
async function* readSummary(source: SummarizedSource, range: SegmentRange): AsyncGenerator<ScanItem> {
  const chunks = source.summaries.read(range.segment.id);
  let { from } = range;
  try {
    let next = await chunks.next();
    for (; next.done !== true; next = await chunks.next()) {
      const items = next.value.filter(({ position }) => position.offset >= range.from);
      for (const [place, item] of items.entries()) {
        if (place % PREPARED_RECORDS === 0)
          await range.prepare?.(items.slice(place, place + PREPARED_RECORDS).map(({ record }) => record));
        yield item;
        from = item.position.offset + item.position.lengthBytes;
      }
    }
    if (next.value) return;
  } finally {
    await chunks.return(false);
  }
  yield* scanOne(source, { ...range, from });
}

/** Scans a sealed segment, and writes its summary unless it has a valid one. */
async function* scanAndSummarize(source: SummarizedSource, range: SegmentRange): AsyncGenerator<ScanItem> {
  const { summaries } = source;
  const { id } = range.segment;
  if (range.from > 0 || (await summaries.isValid(id)) || !summaries.begin(id)) {
    yield* scanOne(source, range);
    return;
  }
  let isComplete = false;
  try {
    let isDamaged = false;
    for await (const item of scanOne(source, range)) {
      // The disk may read the damaged records another time, and a summary without them would hide them for good.
      if (item.kind === 'damage') isDamaged = true;
      else summaries.add({ ...item.record, pieces: [item.record.payload] }, item.position);
      yield item;
    }
    isComplete = !isDamaged;
  } finally {
    await summaries.end(id, { isComplete });
  }
}

async function* scanOne(source: ReadSource, range: SegmentRange): AsyncGenerator<ScanItem> {
  const { id } = range.segment;
  let { from } = range;
  if (from < SEGMENT_HEADER_BYTES) {
    from = SEGMENT_HEADER_BYTES;
    const reason = await source.files.useHeld(id, (file) => headerDamage(file, { source, id }));
    if (reason !== undefined) yield { kind: 'damage', segment: id, from: 0, to: from, reason };
  }
  // Get the descriptor again for each chunk, so that a slow consumer does not keep it open.
  const file: Pick<File, 'read'> = {
    read: (target, position) => source.files.useHeld(id, (held) => held.read(target, position)),
  };
  let sealed = false;
  for await (const items of scanSegment({
    file,
    identity: source.identity,
    segment: id,
    from,
    to: range.to,
    transient: range.transient ?? false,
  })) {
    for (const [place, item] of items.entries()) {
      if (range.prepare !== undefined && place % PREPARED_RECORDS === 0)
        await range.prepare(recordsAmong(items.slice(place, place + PREPARED_RECORDS)));
      if (item.kind === 'damage') {
        yield { ...item, segment: id };
      } else if (item.header.type === INTERNAL_TYPE) {
        sealed = item.payload.equals(SEAL_PAYLOAD) && item.header.offset + item.lengthBytes === range.to;
      } else {
        const position = { segment: id, offset: item.header.offset, lengthBytes: item.lengthBytes };
        yield {
          kind: 'record',
          position,
          record: { type: item.header.type, key: item.key, payload: item.payload },
        };
      }
    }
  }
  if (range.whole && !sealed && (from < range.to || range.from < SEGMENT_HEADER_BYTES)) {
    const reason = 'the seal is missing: the segment has lost its end';
    yield { kind: 'damage', segment: id, from: range.to, to: range.to, reason };
  }
}

function recordsAmong(items: readonly ScannedItem[]): Pick<StoredRecord, 'type' | 'key'>[] {
  return items.flatMap((item) =>
    item.kind === 'record' && item.header.type !== INTERNAL_TYPE
      ? [{ type: item.header.type, key: item.key }]
      : [],
  );
}

async function headerDamage(
  file: File,
  segment: { readonly source: ReadSource; readonly id: number },
): Promise<string | undefined> {
  const bytes = Buffer.alloc(SEGMENT_HEADER_BYTES);
  try {
    await file.read(bytes, 0);
  } catch (error) {
    if (!hasCode(error, 'EIO')) throw error;
    return 'the disk cannot read the segment header';
  }
  const header = decodeSegmentHeader(bytes);
  if (header === undefined) return 'the segment header is unreadable';
  if (header.segment !== segment.id || !header.logId.equals(segment.source.identity.id)) {
    return `the segment header is that of segment ${header.segment}, log ${header.logId.toString('hex')}`;
  }
  return undefined;
}
