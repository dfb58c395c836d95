import { hash, randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { crc32 } from '@node-rs/crc32';
import type { FileSystem } from '../../../../base/files/file_system.ts';
import { NodeFileSystem } from '../../../../base/files/node_file_system.ts';
import {
  decodeClose,
  encodeBlockKey,
  encodeClose,
  encodePutKey,
  RECORD_BLOCK,
  RECORD_CLOSE,
} from '../../../../shards/store/shard_format.ts';
import { LevelIndex } from '../../../../shards/store/level_index.ts';
import { ShardIndex } from '../../../../shards/store/shard_index.ts';
import { ShardStore, type ShardStoreOptions } from '../../../../shards/store/shard_store.ts';
import type { LogRecord } from '../../../../wal/append_log.ts';
import {
  createIdentity,
  encodeSegmentHeader,
  SEAL_PAYLOAD,
  SEGMENT_HEADER_BYTES,
  segmentFileName,
} from '../../../../wal/format.ts';
import { encodeGroup, prepareInternal, prepareRecord } from '../../../../wal/group_encoder.ts';
import { Log } from '../../../../wal/log.ts';
import { cpuMsOf, type Figure, type JobBenchmark } from '../figures.ts';

/** A disk of 16 TB has this many segments. The benchmark reaches the number at a million objects. */
const segmentsOfLargeDisk = 59_600;
const largeShards = { count: 512, sizeBytes: 256 * 1024 };

export const benchmark: JobBenchmark = {
  needsOnlyMetadata: false,
  async measure({ objects, directory }) {
    const [small, large, many] = [
      join(directory, 'small'),
      join(directory, 'large'),
      join(directory, 'many'),
    ];
    await fill(small, { count: objects, sizeBytes: 100 });
    await fill(large, largeShards);
    const segments = Math.ceil(segmentsOfLargeDisk * Math.min(1, objects / 1e6));
    await fillSegments(many, segments);
    const slice = `lost index, slice of ${largeShards.count} shards of 256 KiB`;
    return [
      {
        name: 'lost index, from summaries, shards of 100 bytes',
        growth: 'linear',
        ...(await rebuild(small, true)),
      },
      { name: `${slice}, from summaries`, ...(await rebuild(large, true)) },
      { name: `${slice}, by a scan`, ...(await rebuild(large, false)) },
      { name: 'start of a shard node, newest segment empty', growth: 'flat', ...(await start(small)) },
      {
        name: 'start of a shard node with 0.06 segments an object',
        growth: 'linear',
        ...(await start(many)),
      },
    ];
  },
};

function open(directory: string, options: Partial<ShardStoreOptions> = {}): Promise<ShardStore> {
  return ShardStore.open({ directory, stamp: { clusterId: 'bench', nodeId: 1 }, ...options });
}

/** Returns the records that a put of one block appends. */
function recordsOf(
  putId: number,
  payload: Buffer,
): [block: LogRecord, close: LogRecord & { payload: Buffer }] {
  const shardKey = Buffer.concat([hash('sha256', String(putId), 'buffer'), Buffer.of(0)]);
  const sizes = { sizeBytes: payload.length, blockSizeBytes: 1024 * 1024, checksum: crc32(payload) };
  const close = { putId, order: putId, revision: 0, epoch: 1n, blocks: [], ...sizes };
  return [
    { type: RECORD_BLOCK, key: encodeBlockKey(shardKey, { putId, number: 0 }), payload },
    { type: RECORD_CLOSE, key: encodePutKey(shardKey, putId), payload: encodeClose(close, true) },
  ];
}

/** Writes shards to a store's log in bulk, and not to its index. */
async function fill(directory: string, { count, sizeBytes }: typeof largeShards): Promise<void> {
  await using store = await open(directory, { flushIntervalMs: 0 });
  const payload = randomBytes(sizeBytes);
  const step = Math.ceil(200_000 / sizeBytes);
  for (let first = 0; first < count; first += step) {
    const length = Math.min(step, count - first);
    await store.log.append(Array.from({ length }, (_, at) => recordsOf(first + at + 1, payload)).flat());
  }
  await store.log.roll();
}

/** Makes a store with one shard in each segment. The files are written directly, because a log syncs each three times. */
async function fillSegments(directory: string, count: number): Promise<void> {
  const empty = await open(directory);
  await empty.close();
  const identity = createIdentity(empty.log.id);
  const closes = Array.from({ length: count }, (_, at) => {
    const [segment, sequence] = [at + 1, 3 * at + 1];
    const records = recordsOf(segment, Buffer.alloc(100));
    const start = { segment, offset: SEGMENT_HEADER_BYTES };
    const prepared = [...records.map(prepareRecord), prepareInternal(SEAL_PAYLOAD)];
    const { pieces, positions } = encodeGroup(prepared, { identity, start, sequence, durable: start });
    const header = encodeSegmentHeader({ segment, firstSequence: sequence, logId: identity.id });
    writeFileSync(join(directory, 'log', segmentFileName(segment)), Buffer.concat([header, ...pieces]));
    const position = positions[1]!;
    return { key: records[1].key, position, close: decodeClose(records[1], position)! };
  });
  await using log = await Log.open({ directory: join(directory, 'log') });
  const storage = await LevelIndex.open(join(directory, 'index'));
  await storage.clear();
  const index = (await ShardIndex.open(storage, log))!;
  await index.hold(closes.map(({ key }) => key)).loaded;
  for (const { key, ...event } of closes) index.apply(key, { kind: 'close', ...event });
  await index.flush(() => log.end);
  await index.close();
}

async function rebuild(directory: string, usesSummaries: boolean): Promise<Omit<Figure, 'name'>> {
  await rm(join(directory, 'index'), { recursive: true });
  const { fileSystem, read } = countingReads();
  let records = 0;
  let usedBytes = 0;
  const cpuMs = await cpuMsOf(async () => {
    await using store = await open(directory, { fileSystem, usesSummaries });
    ({ records } = store.recovery.replay);
    ({ usedBytes } = await store.usage());
  });
  const megabytes = (bytes: number): string => (bytes / 1e6).toFixed(2);
  return { cpuMs, rowsRead: records, note: `${megabytes(read.bytes)} MB read of ${megabytes(usedBytes)} MB` };
}

/** Measures the median of five starts, until the store serves. The first one also replays LevelDB's own log. */
async function start(directory: string): Promise<Omit<Figure, 'name'>> {
  const times: number[] = [];
  let note = '';
  for (let round = 0; round < 5; round += 1) {
    let opening: Promise<ShardStore> | undefined;
    times.push(await cpuMsOf(() => (opening = open(directory, { defersChecks: true }))));
    await using store = await opening!;
    if (store.recovery.replay.rebuilt) throw new Error('the start has rebuilt the index');
    note = `${store.log.segments.length} segments`;
  }
  return { cpuMs: times.sort((a, b) => a - b)[2]!, note };
}

function countingReads(): { readonly fileSystem: FileSystem; readonly read: { bytes: number } } {
  const read = { bytes: 0 };
  class Counting extends NodeFileSystem {
    override async open(...args: Parameters<FileSystem['open']>): ReturnType<FileSystem['open']> {
      const file = await super.open(...args);
      const inner = file.read.bind(file);
      file.read = (target, position) => {
        read.bytes += target.length;
        return inner(target, position);
      };
      return file;
    }
  }
  return { fileSystem: new Counting(), read };
}
