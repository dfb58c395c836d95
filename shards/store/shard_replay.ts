import type { AppendLog, LogPoint, ScanItem, ScanOptions } from '../../wal/append_log.ts';
import type { DamagedRange } from '../../wal/recovery.ts';
import type { IndexStorage } from '../../base/level/index_storage.ts';
import {
  decodeClose,
  decodeTombstone,
  RECORD_CLOSE,
  RECORD_TOMBSTONE,
  SHARD_KEY_BYTES,
} from './shard_format.ts';
import { ShardIndex, type Hold, type IndexedLog } from './shard_index.ts';

/** What was needed to bring the index up to date with the log. */
export interface ReplayReport {
  /** Whether the stored index was missing or unreliable and was rebuilt from the segments. */
  readonly rebuilt: boolean;
  /** Number of records read. */
  readonly records: number;
  readonly damage: readonly DamagedRange[];
}

/** Progress of a rebuild of the index. */
export interface ReindexProgress {
  /** The segment that is being read, and the last one to read. */
  readonly segment: number;
  readonly last: number;
  /** Number of segments before `segment`, and of all. */
  readonly done: number;
  readonly total: number;
}

export type OnReindex = (progress: ReindexProgress) => void;

/** Types of the records that a replay needs. The summaries of the segments hold these. */
export const REPLAYED_TYPES = [RECORD_CLOSE, RECORD_TOMBSTONE];

interface ReplaySource {
  readonly log: AppendLog & IndexedLog;
  /** Whether a rebuild reads the summaries of the segments that have one. Otherwise it reads and checks every byte. */
  readonly usesSummaries: boolean;
  readonly signal?: AbortSignal | undefined;
  readonly onReindex?: OnReindex | undefined;
}

/** Maximum number of damaged ranges in a report. */
const MAX_FINDINGS = 10_000;
/** Number of deleted shards from which a replay reads the whole index at its end, instead of remembering them. */
const MAX_UNNEEDED = 200_000;

/** Opens the index and brings it up to date with the log, whatever the state of `storage`. */
export async function openIndex(
  storage: IndexStorage,
  source: ReplaySource & { readonly created: boolean },
): Promise<{ readonly index: ShardIndex; readonly replay: ReplayReport }> {
  const stored = await ShardIndex.open(storage, source.log);
  if (stored?.position !== undefined) return { index: stored, replay: await replayInto(stored, source) };
  await storage.clear();
  const fresh = await ShardIndex.open(storage, source.log);
  if (fresh === undefined) throw new TypeError('a cleared index is not empty');
  if (!source.created) fresh.noteRebuild();
  return { index: fresh, replay: await replayInto(fresh, source) };
}

/**
 * Applies one record to the index. Records that do not complete or delete a shard change nothing.
 * @returns the reason if the record is invalid
 */
function replayItem(index: ShardIndex, item: ScanItem & { readonly kind: 'record' }): string | undefined {
  const { record, position } = item;
  const shardKey = record.key.subarray(0, SHARD_KEY_BYTES);
  if (record.type === RECORD_CLOSE) {
    const close = decodeClose(record, position);
    if (close === undefined) return 'a close of an unknown form';
    index.apply(shardKey, { kind: 'close', close, position });
  } else if (record.type === RECORD_TOMBSTONE) {
    const order = decodeTombstone(record.payload);
    if (order === undefined) return 'a tombstone of an unknown form';
    index.apply(shardKey, { kind: 'tombstone', order, position });
  }
  return undefined;
}

async function replayInto(index: ShardIndex, replay: ReplaySource): Promise<ReplayReport> {
  const { position: from, isRebuilding: rebuilt } = index;
  const { segments } = replay.log;
  const damage: DamagedRange[] = [];
  // Deleted shards that may need no entry. Undefined if not all of them are known, as in a rebuild that was interrupted.
  let unneeded = rebuilt && from !== undefined ? undefined : new Set<string>();
  let records = 0;
  let reading = 0;
  let done = 0;
  const lost = from === undefined ? undefined : lostTail(from, replay.log);
  if (lost !== undefined) {
    damage.push(lost);
    index.noteLostTail();
  }
  let hold: Hold | undefined;
  const prepare: ScanOptions['prepare'] = async (next) => {
    replay.signal?.throwIfAborted();
    hold?.release();
    hold = index.hold(next.filter(({ type }) => REPLAYED_TYPES.includes(type)).map(({ key }) => key));
    await hold.loaded;
  };
  const summaries = rebuilt && replay.usesSummaries ? 'use' : undefined;
  for await (const item of replay.log.scan(from, { transient: true, prepare, summaries })) {
    if (item.kind === 'record') {
      records += 1;
      const { position } = item;
      if (rebuilt && position.segment !== reading) {
        reading = position.segment;
        while ((segments[done]?.id ?? Infinity) < reading) done += 1;
        replay.onReindex?.({ segment: reading, last: replay.log.end.segment, done, total: segments.length });
      }
      const reason = replayItem(index, item);
      const { type, key } = item.record;
      if (type === RECORD_TOMBSTONE && index.get(key)?.ghosts.length === 0) {
        if (unneeded?.add(Buffer.from(key).toString('latin1')).size === MAX_UNNEEDED) unneeded = undefined;
      }
      if (reason !== undefined && damage.length < MAX_FINDINGS) {
        const { segment, offset, lengthBytes } = position;
        damage.push({ segment, from: offset, to: offset + lengthBytes, reason });
      }
      if (index.full) {
        await index.flush(() => ({
          segment: position.segment,
          offset: position.offset + position.lengthBytes,
        }));
      }
      continue;
    }
    const { segment, reason } = item;
    if (damage.length < MAX_FINDINGS) damage.push({ segment, from: item.from, to: item.to, reason });
  }
  hold?.release();
  await index.settle(unneeded && [...unneeded].map((name) => Buffer.from(name, 'latin1')));
  const { end } = replay.log;
  // A write waits for `loadSegments`, so an ordinary start leaves it to the first checkpoint. After a lost tail, new
  // records would lie before the stored position, and a replay would miss them.
  if (from === undefined || rebuilt || lost !== undefined) await index.flush(() => end);
  return { rebuilt, records, damage };
}

/**
 * Returns the missing range if the index covers more than the log contains. Then the last group was damaged while the
 * log was closed, looked like a torn tail, and was cut off. The index entries are kept, so that those shards count as
 * damaged rather than as never written.
 */
function lostTail(position: LogPoint, log: AppendLog): DamagedRange | undefined {
  const { end } = log;
  if (position.segment !== end.segment || position.offset <= end.offset) return undefined;
  return {
    segment: end.segment,
    from: end.offset,
    to: position.offset,
    reason: 'the end of the log was lost',
  };
}
