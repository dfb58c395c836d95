/**
 * Encodes and decodes the headers of the shard methods. Each header begins with a version (1). Numbers are big-endian.
 *
 * ```
 * key    content ID (32 bytes), index (8)
 * stat   key, size (64), block size (32), epoch (64)                                    53 bytes
 *
 * method        request                                         response
 * shard.put     key, epoch (64), block size (32); body: shard   stat
 * shard.get     key, has range (8), offset (64), length (64)    stat; body: the bytes of the range
 * shard.stat    key                                             found (8), stat if found
 * shard.delete  key, has epoch (8), epoch (64)                  found (8)
 * shard.scan    limit (32), has start (8), start: key           body: stats, one after the other
 * shard.recent  since epoch (64), has start (8), start: key      has next (8), next: key; body: as for scan
 * shard.usage   nothing; earlier versions omit the version too  live, used, free bytes, shards (64 each); 1 (8) if it is
 *                                                               unchecked and the request has a version
 * shard.mark    has change (8), then mark from, mark to         mark
 * shard.ping    nothing                                         nothing
 *
 * shard.background.put, shard.background.get: as shard.put and shard.get
 * shard.stat-many  keys                                         for each: found (8), stat if found
 * shard.get-many   for each: key, size (64)                     for each: found (8), epoch (64); body: those found
 * shard.put-many   stats; body: the shards                      nothing
 * shard.scan-log   from: point, limit (32)                      lists (8); if so: shards left (64), has next (8), next: point,
 *                                                               keys
 *
 * point  segment (32), offset (32)
 * mark   has one (8), lineage (16 bytes), point (64)                                    25 bytes
 * ```
 *
 * A *has range* above 1 also says how many steps of 64 KiB the caller will ask for next, plus one. Older nodes ignore that.
 *
 * Older nodes answer `shard.mark` and `shard.recent` like any unknown method, and so the last six.
 */
import { ByteReader, ByteWriter, MalformedBytesError } from '../base/bytes/byte_codec.ts';
import { given } from '../base/given.ts';
import type {
  ByteRange,
  DeleteOptions,
  LineageMark,
  LogPage,
  LogScan,
  MarkChange,
  PutOptions,
  RecentScan,
  ShardKey,
  ShardStat,
  StorageUsage,
  WantedShard,
} from './shard_storage.ts';
import type { LogPoint } from '../wal/append_log.ts';
import { TransportError } from '../transport/errors.ts';

export const shardMethods = {
  put: 'shard.put',
  get: 'shard.get',
  stat: 'shard.stat',
  delete: 'shard.delete',
  scan: 'shard.scan',
  recent: 'shard.recent',
  usage: 'shard.usage',
  mark: 'shard.mark',
  ping: 'shard.ping',
  backgroundPut: 'shard.background.put',
  backgroundGet: 'shard.background.get',
  statMany: 'shard.stat-many',
  getMany: 'shard.get-many',
  putMany: 'shard.put-many',
  scanLog: 'shard.scan-log',
} as const;

/** Maximum number of shards in the answer to one scan. */
export const maxScanLimit = 10_000;
export const statBytes = 53;

const version = 1;
const contentIdBytes = 32;
const keyBytes = contentIdBytes + 1;
const followingStepBytes = 64 * 1024;
const lineageBytes = 16;
const markBytes = 1 + lineageBytes + 8;

/** Encodes a header: its version, and then what `write` adds. */
function encode(sizeHintBytes: number, write: (out: ByteWriter) => void): Uint8Array {
  const out = new ByteWriter(1 + sizeHintBytes);
  out.u8(version);
  write(out);
  return out.finish();
}

/**
 * Decodes a header with `read`, which must read all of it after the version.
 * @throws TransportError `protocol` if the header is invalid
 */
function decode<T>(header: Uint8Array, read: (input: ByteReader) => T): T {
  return decodeBytes(header, (input) => {
    const given = input.u8();
    if (given !== version) {
      throw new TransportError(
        'protocol',
        `a shard header of version ${given}, only ${version} is known here`,
      );
    }
    return read(input);
  });
}

function decodeBytes<T>(bytes: Uint8Array, read: (input: ByteReader) => T): T {
  const input = new ByteReader(bytes);
  try {
    const value = read(input);
    input.end();
    return value;
  } catch (error) {
    if (!(error instanceof MalformedBytesError)) throw error;
    throw new TransportError('protocol', `an invalid shard header: ${error.message}`, { cause: error });
  }
}

function readCount(input: ByteReader): number {
  const value = Number(input.u64());
  if (!Number.isSafeInteger(value)) throw new MalformedBytesError('a number is too large');
  return value;
}

function writeCount(out: ByteWriter, value: number): void {
  out.u64(BigInt(value));
}

function writeKey(out: ByteWriter, key: ShardKey): void {
  if (key.contentId.length !== contentIdBytes) {
    throw new TypeError(`contentId: must have ${contentIdBytes} bytes, but has ${key.contentId.length}`);
  }
  out.raw(key.contentId);
  out.u8(key.index);
}

function readKey(input: ByteReader): ShardKey {
  // Copy the ID, so that keeping the key does not keep the whole packet in memory.
  return { contentId: new Uint8Array(input.raw(contentIdBytes)), index: input.u8() };
}

function writeMark(out: ByteWriter, mark: LineageMark | undefined): void {
  const lineage = Buffer.from(mark?.lineage ?? '0'.repeat(2 * lineageBytes), 'hex');
  if (lineage.length !== lineageBytes) {
    throw new TypeError(`lineage: must have ${lineageBytes} bytes, but has ${lineage.length}`);
  }
  out.u8(mark === undefined ? 0 : 1);
  out.raw(lineage);
  out.u64(mark?.point ?? 0n);
}

function readMark(input: ByteReader): LineageMark | undefined {
  const isThere = input.u8() !== 0;
  const lineage = Buffer.from(input.raw(lineageBytes)).toString('hex');
  const point = input.u64();
  return isThere ? { lineage, point } : undefined;
}

function writeStat(out: ByteWriter, stat: ShardStat): void {
  writeKey(out, stat);
  writeCount(out, stat.sizeBytes);
  out.u32(stat.blockSizeBytes);
  out.u64(stat.epoch);
}

function readStat(input: ByteReader): ShardStat {
  const key = readKey(input);
  return { ...key, sizeBytes: readCount(input), blockSizeBytes: input.u32(), epoch: input.u64() };
}

export function encodeKey(key: ShardKey): Uint8Array {
  return encode(keyBytes, (out) => writeKey(out, key));
}

export function decodeKey(header: Uint8Array): ShardKey {
  return decode(header, readKey);
}

export function encodeDelete(key: ShardKey, options: DeleteOptions): Uint8Array {
  return encode(keyBytes + 9, (out) => {
    writeKey(out, key);
    out.u8(options.epoch === undefined ? 0 : 1);
    out.u64(options.epoch ?? 0n);
  });
}

export function decodeDelete(header: Uint8Array): {
  readonly key: ShardKey;
  readonly options: DeleteOptions;
} {
  return decode(header, (input) => {
    const key = readKey(input);
    const hasEpoch = input.u8() !== 0;
    const epoch = input.u64();
    return { key, options: hasEpoch ? { epoch } : {} };
  });
}

export function encodePut(key: ShardKey, options: PutOptions): Uint8Array {
  return encode(keyBytes + 12, (out) => {
    writeKey(out, key);
    out.u64(options.epoch);
    out.u32(options.blockSizeBytes);
  });
}

export function decodePut(header: Uint8Array): { readonly key: ShardKey; readonly options: PutOptions } {
  return decode(header, (input) => {
    const key = readKey(input);
    return { key, options: { epoch: input.u64(), blockSizeBytes: input.u32() } };
  });
}

export function encodeGet(key: ShardKey, range: ByteRange | undefined): Uint8Array {
  return encode(keyBytes + 17, (out) => {
    writeKey(out, key);
    const followingSteps = Math.ceil((range?.followingBytes ?? 0) / followingStepBytes);
    out.u8(range === undefined ? 0 : Math.min(1 + followingSteps, 255));
    writeCount(out, range?.offset ?? 0);
    writeCount(out, range?.lengthBytes ?? 0);
  });
}

export function decodeGet(header: Uint8Array): {
  readonly key: ShardKey;
  readonly range: ByteRange | undefined;
} {
  return decode(header, (input) => {
    const key = readKey(input);
    const hasRange = input.u8();
    const range = { offset: readCount(input), lengthBytes: readCount(input) };
    if (hasRange <= 1) return { key, range: hasRange === 1 ? range : undefined };
    return { key, range: { ...range, followingBytes: (hasRange - 1) * followingStepBytes } };
  });
}

export function encodeStat(stat: ShardStat): Uint8Array {
  return encode(statBytes, (out) => writeStat(out, stat));
}

export function decodeStat(header: Uint8Array): ShardStat {
  return decode(header, readStat);
}

export function encodeFound(found: boolean, stat?: ShardStat): Uint8Array {
  return encode(1 + statBytes, (out) => {
    out.u8(found ? 1 : 0);
    if (stat !== undefined) writeStat(out, stat);
  });
}

export function decodeFoundStat(header: Uint8Array): ShardStat | undefined {
  return decode(header, (input) => (input.u8() === 0 ? undefined : readStat(input)));
}

export function decodeFound(header: Uint8Array): boolean {
  return decode(header, (input) => input.u8() !== 0);
}

interface ScanRequest {
  readonly startAfter?: ShardKey;
  readonly limit: number;
}

export function encodeScan(scan: ScanRequest): Uint8Array {
  return encode(5 + keyBytes, (out) => {
    out.u32(scan.limit);
    out.u8(scan.startAfter === undefined ? 0 : 1);
    if (scan.startAfter !== undefined) writeKey(out, scan.startAfter);
  });
}

export function decodeScan(header: Uint8Array): ScanRequest {
  return decode(header, (input) => {
    const limit = input.u32();
    return input.u8() === 0 ? { limit } : { limit, startAfter: readKey(input) };
  });
}

export function encodeRecentScan(scan: RecentScan): Uint8Array {
  return encode(9 + keyBytes, (out) => {
    out.u64(scan.since);
    writeOptionalKey(out, scan.startAfter);
  });
}

export function decodeRecentScan(header: Uint8Array): RecentScan {
  return decode(header, (input) => ({
    since: input.u64(),
    ...given({ startAfter: readOptionalKey(input) }),
  }));
}

/** Encodes the position from which a scan continues. */
export function encodeNext(next: ShardKey | undefined): Uint8Array {
  return encode(1 + keyBytes, (out) => writeOptionalKey(out, next));
}

export function decodeNext(header: Uint8Array): ShardKey | undefined {
  return decode(header, readOptionalKey);
}

function writeOptionalKey(out: ByteWriter, key: ShardKey | undefined): void {
  out.u8(key === undefined ? 0 : 1);
  if (key !== undefined) writeKey(out, key);
}

function readOptionalKey(input: ByteReader): ShardKey | undefined {
  return input.u8() === 0 ? undefined : readKey(input);
}

/** Encodes the body of the answer to a scan, which has no version. */
export function encodeStats(stats: readonly ShardStat[]): Uint8Array {
  const out = new ByteWriter(stats.length * statBytes);
  for (const stat of stats) writeStat(out, stat);
  return out.finish();
}

export function decodeStats(body: Uint8Array): ShardStat[] {
  return decodeBytes(body, (input) => {
    const stats: ShardStat[] = [];
    while (input.remaining > 0) stats.push(readStat(input));
    return stats;
  });
}

export function encodeUsageRequest(): Uint8Array {
  return Uint8Array.of(version);
}

/** @param request header of the call. Earlier versions leave it empty, and refuse a longer answer. */
export function encodeUsage(usage: StorageUsage, request: Uint8Array = encodeUsageRequest()): Uint8Array {
  return encode(33, (out) => {
    writeCount(out, usage.liveBytes);
    writeCount(out, usage.usedBytes);
    writeCount(out, usage.freeBytes);
    writeCount(out, usage.shards);
    if (usage.isUnchecked === true && request.length > 0) out.u8(1);
  });
}

export function decodeUsage(header: Uint8Array): StorageUsage {
  return decode(header, (input) => ({
    liveBytes: readCount(input),
    usedBytes: readCount(input),
    freeBytes: readCount(input),
    shards: readCount(input),
    ...(input.remaining > 0 && { isUnchecked: readUnchecked(input) }),
  }));
}

function readUnchecked(input: ByteReader): true {
  if (input.u8() !== 1) throw new TransportError('protocol', 'the usage of a node has an unknown flag');
  return true;
}

export function encodeMarkChange(change: MarkChange | undefined): Uint8Array {
  return encode(1 + 2 * markBytes, (out) => {
    out.u8(change === undefined ? 0 : 1);
    if (change === undefined) return;
    writeMark(out, change.from);
    writeMark(out, change.to);
  });
}

export function decodeMarkChange(header: Uint8Array): MarkChange | undefined {
  return decode(header, (input) => {
    if (input.u8() === 0) return undefined;
    const from = readMark(input);
    const to = readMark(input);
    if (to === undefined) throw new MalformedBytesError('a lineage mark is missing');
    return { from, to };
  });
}

export function encodeMark(mark: LineageMark | undefined): Uint8Array {
  return encode(markBytes, (out) => writeMark(out, mark));
}

export function decodeMark(header: Uint8Array): LineageMark | undefined {
  return decode(header, readMark);
}

function writePoint(out: ByteWriter, { segment, offset }: LogPoint): void {
  out.u32(segment);
  out.u32(offset);
}

function readPoint(input: ByteReader): LogPoint {
  return { segment: input.u32(), offset: input.u32() };
}

export function encodeLogScan({ from, limit }: LogScan): Uint8Array {
  return encode(12, (out) => {
    writePoint(out, from);
    out.u32(limit);
  });
}

export function decodeLogScan(header: Uint8Array): LogScan {
  return decode(header, (input) => ({ from: readPoint(input), limit: input.u32() }));
}

export function encodeLogPage(page: LogPage | undefined): Uint8Array {
  return encode(18 + (page?.shards.length ?? 0) * keyBytes, (out) => {
    out.u8(page === undefined ? 0 : 1);
    if (page === undefined) return;
    writeCount(out, page.shardsLeft);
    out.u8(page.next === undefined ? 0 : 1);
    if (page.next !== undefined) writePoint(out, page.next);
    for (const shard of page.shards) writeKey(out, shard);
  });
}

export function decodeLogPage(header: Uint8Array): LogPage | undefined {
  return decode(header, (input) => {
    if (input.u8() === 0) return undefined;
    const shardsLeft = readCount(input);
    const next = input.u8() === 0 ? undefined : readPoint(input);
    const shards: ShardKey[] = [];
    while (input.remaining > 0) shards.push(readKey(input));
    return { shards, next, shardsLeft };
  });
}

/** Header that has one item for each shard of a batch. */
interface ListHeader<T> {
  encode(items: readonly T[]): Uint8Array;
  /** @param count number of items that the header must have */
  decode(header: Uint8Array, count?: number): T[];
}

function listHeader<T>(item: {
  readonly write: (out: ByteWriter, item: T) => void;
  readonly read: (input: ByteReader) => T;
}): ListHeader<T> {
  return {
    encode: (items) =>
      encode(items.length * (1 + statBytes), (out) => {
        for (const each of items) item.write(out, each);
      }),
    decode: (header, count) =>
      decode(header, (input) => {
        const items: T[] = [];
        while (input.remaining > 0) items.push(item.read(input));
        if (count !== undefined && items.length !== count) {
          throw new MalformedBytesError(`${items.length} answers for ${count} shards`);
        }
        return items;
      }),
  };
}

export const keyList = listHeader<ShardKey>({ write: writeKey, read: readKey });
export const statList = listHeader<ShardStat>({ write: writeStat, read: readStat });

export const foundStatList = listHeader<ShardStat | undefined>({
  write: (out, stat) => {
    out.u8(stat === undefined ? 0 : 1);
    if (stat !== undefined) writeStat(out, stat);
  },
  read: (input) => (input.u8() === 0 ? undefined : readStat(input)),
});

export const wantedList = listHeader<WantedShard>({
  write: (out, shard) => {
    writeKey(out, shard);
    writeCount(out, shard.sizeBytes);
  },
  read: (input) => {
    const { contentId, index } = readKey(input);
    return { contentId, index, sizeBytes: readCount(input) };
  },
});

export const foundEpochList = listHeader<bigint | undefined>({
  write: (out, epoch) => {
    out.u8(epoch === undefined ? 0 : 1);
    out.u64(epoch ?? 0n);
  },
  read: (input) => {
    const isFound = input.u8() !== 0;
    const epoch = input.u64();
    return isFound ? epoch : undefined;
  },
});
