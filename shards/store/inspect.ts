import { given } from '../../base/given.ts';
import * as path from 'node:path';
import type { ScanItem } from '../../wal/append_log.ts';
import type { FileSystem } from '../../base/files/file_system.ts';
import type { IndexStorage } from '../../base/level/index_storage.ts';
import { LevelIndex } from './level_index.ts';
import { Log } from '../../wal/log.ts';
import { NodeFileSystem } from '../../base/files/node_file_system.ts';
import type { DamagedRange } from '../../wal/recovery.ts';
import { ShardDamagedError, StampMissingError, type Stamp } from '../errors.ts';
import {
  decodeBlockNumber,
  decodeClose,
  decodePutId,
  decodeShardKey,
  decodeTombstone,
  encodeEntry,
  RECORD_BLOCK,
  RECORD_CLOSE,
  RECORD_TOMBSTONE,
  SHARD_KEY_BYTES,
} from './shard_format.ts';
import type { ShardIndex } from './shard_index.ts';
import { openIndex } from './shard_replay.ts';
import type { ShardKey } from '../shard_storage.ts';
import { ShardStore, type StoreRecovery } from './shard_store.ts';
import { readStamp } from './stamp.ts';

/**
 * Options of the functions that inspect a node's directory while the node is down. Each function opens the log and
 * therefore recovers it first, like a normal start: a torn tail is cut off and saved.
 */
interface InspectOptions {
  readonly directory: string;
  readonly fileSystem?: FileSystem;
  readonly openIndex?: (directory: string) => Promise<IndexStorage>;
}

interface VerifyReport {
  readonly recovery: StoreRecovery;
  readonly segments: number;
  readonly records: number;
  readonly bytes: number;
  readonly shards: number;
  /** Ranges of bytes that cannot be read as records. */
  readonly damaged: readonly DamagedRange[];
  /** Live shards that cannot be read completely, with the reason. */
  readonly damagedShards: readonly { readonly shard: ShardKey; readonly reason: string }[];
  /** Shards whose index entry does not match the segments. */
  readonly indexDifferences: readonly ShardKey[];
  /** Whether no damage and no difference was found. */
  readonly sound: boolean;
}

const MAX_FINDINGS = 10_000;

/**
 * Reads everything, checks every shard against its checksum, and compares the index with one rebuilt from the segments.
 */
export async function verifyStore(options: InspectOptions): Promise<VerifyReport> {
  const open = options.openIndex ?? LevelIndex.open.bind(LevelIndex);
  const store = await openStore(options, open);
  try {
    const { segments, records, bytes, damaged } = await store.scrub();
    const damagedShards: { shard: ShardKey; reason: string }[] = [];
    let shards = 0;
    let startAfter: ShardKey | undefined;
    for (;;) {
      const page = await store.scan({ limit: 1000, ...given({ startAfter }) });
      for (const shard of page) {
        shards += 1;
        try {
          await store.check(shard);
        } catch (error) {
          if (!(error instanceof ShardDamagedError)) throw error;
          if (damagedShards.length < MAX_FINDINGS) damagedShards.push({ shard, reason: error.message });
        }
      }
      startAfter = page.at(-1);
      if (startAfter === undefined) break;
    }
    const indexDifferences = await compareWithLog(
      store,
      await open(path.join(options.directory, 'index.verify')),
    );
    const sound = damaged.length + damagedShards.length + indexDifferences.length === 0;
    const { recovery } = store;
    return { recovery, segments, records, bytes, shards, damaged, damagedShards, indexDifferences, sound };
  } finally {
    await store.close();
  }
}

/** Deletes the index and rebuilds it from the segments themselves, so that their damage is reported. */
export async function reindexStore(options: InspectOptions): Promise<StoreRecovery> {
  const open = options.openIndex ?? LevelIndex.open.bind(LevelIndex);
  const store = await openStore(options, async (directory) => {
    const storage = await open(directory);
    await storage.clear();
    return storage;
  });
  await store.close();
  return store.recovery;
}

/** One record or damaged range of the log, in readable form. */
export type DumpedItem = {
  readonly kind: 'block' | 'close' | 'tombstone' | 'other' | 'damage';
  readonly segment: number;
  readonly offset: number;
  readonly lengthBytes: number;
  readonly shard?: ShardKey;
  readonly details: Readonly<Record<string, string | number>>;
};

/** Yields the contents of the segments in order, whether live or dead. */
export async function* dumpStore(options: InspectOptions): AsyncGenerator<DumpedItem> {
  const { fileSystem } = await readOwner(options);
  const log = await Log.open({ directory: path.join(options.directory, 'log'), fileSystem });
  try {
    for await (const item of log.scan()) yield describe(item);
  } finally {
    await log.close();
  }
}

async function openStore(
  options: InspectOptions,
  open: (directory: string) => Promise<IndexStorage>,
): Promise<ShardStore> {
  const { directory } = options;
  const { fileSystem, stamp } = await readOwner(options);
  return ShardStore.open({
    directory,
    stamp,
    fileSystem,
    openIndex: open,
    flushIntervalMs: 0,
    usesSummaries: false,
  });
}

/**
 * Reads the stamp and refuses a directory without one, because opening the store there would turn it into a node's
 * directory.
 */
async function readOwner(
  options: InspectOptions,
): Promise<{ readonly fileSystem: FileSystem; readonly stamp: Stamp }> {
  const { directory } = options;
  const fileSystem = options.fileSystem ?? new NodeFileSystem();
  const stamp = await readStamp(fileSystem, directory);
  if (stamp === undefined) throw new StampMissingError(directory, await fileSystem.readDirectory(directory));
  return { fileSystem, stamp };
}

/** Rebuilds an index from the log into `scratch`, compares it with the store's index, and deletes `scratch` again. */
async function compareWithLog(store: ShardStore, scratch: IndexStorage): Promise<ShardKey[]> {
  try {
    await scratch.clear();
    const { index: rebuilt } = await openIndex(scratch, {
      log: store.log,
      created: false,
      usesSummaries: false,
    });
    const expected = rebuilt.entries();
    const found = store.index.entries();
    return await differences(expected, found);
  } finally {
    await scratch.destroy();
  }
}

type Entries = ReturnType<ShardIndex['entries']>;

/** Merges two sequences that are ordered by key. Returns the keys that only one of them has or whose entries differ. */
async function differences(expected: Entries, found: Entries): Promise<ShardKey[]> {
  const different: ShardKey[] = [];
  let [left, right] = [await expected.next(), await found.next()];
  while (different.length < MAX_FINDINGS && (left.done !== true || right.done !== true)) {
    const order =
      left.done === true ? 1 : right.done === true ? -1 : Buffer.compare(left.value[0], right.value[0]);
    if (order < 0 && left.done !== true) {
      different.push(decodeShardKey(left.value[0]));
      left = await expected.next();
    } else if (order > 0 && right.done !== true) {
      different.push(decodeShardKey(right.value[0]));
      right = await found.next();
    } else if (left.done !== true && right.done !== true) {
      if (!encodeEntry(left.value[1]).equals(encodeEntry(right.value[1]))) {
        different.push(decodeShardKey(left.value[0]));
      }
      [left, right] = [await expected.next(), await found.next()];
    }
  }
  return different;
}

function describe(item: ScanItem): DumpedItem {
  if (item.kind === 'damage') {
    const { segment, from, to, reason } = item;
    return { kind: 'damage', segment, offset: from, lengthBytes: to - from, details: { reason } };
  }
  const { position, record } = item;
  const { type, key, payload } = record;
  if (key.length < SHARD_KEY_BYTES) {
    return { kind: 'other', ...position, details: { type, key: Buffer.from(key).toString('hex') } };
  }
  const place = { ...position, shard: decodeShardKey(key) };
  if (type === RECORD_BLOCK) {
    const details = { putId: decodePutId(key), block: decodeBlockNumber(key), sizeBytes: payload.length };
    return { kind: 'block', ...place, details };
  }
  if (type === RECORD_CLOSE) {
    const close = decodeClose(record, position);
    if (close === undefined) return { kind: 'close', ...place, details: { reason: 'of an unknown form' } };
    const { putId, order, revision, epoch, sizeBytes, blockSizeBytes, blocks } = close;
    const details = {
      putId,
      order,
      revision,
      epoch: epoch.toString(),
      sizeBytes,
      blockSizeBytes,
      blocks: blocks.length,
    };
    return { kind: 'close', ...place, details };
  }
  if (type === RECORD_TOMBSTONE) {
    return {
      kind: 'tombstone',
      ...place,
      details: { order: decodeTombstone(payload) ?? 'of an unknown form' },
    };
  }
  return { kind: 'other', ...place, details: { type } };
}
