import { native } from '../../base/runtime/native.ts';
import {
  createIdentity,
  decodeRecordHeader,
  payloadCrc,
  RECORD_HEADER_BYTES,
  segmentFileName,
  type LogIdentity,
} from '../../wal/format.ts';
import type { ShardStat, ShardStorage } from '../shard_storage.ts';
import { BLOCK_KEY_BYTES, isKeyOfBlock, RECORD_BLOCK, type BlockPlace } from './shard_format.ts';

/** Number of blocks whose places a store remembers: 16 GiB of large objects, in 768 KiB. */
const slots = 65_536;
/** A slot has a tag, which is 0 if it is free, a segment and an offset. */
const slotWords = 3;
/** The store hears of its readers this often, so that its upkeep steps back for them. */
const reportEveryMs = 250;

/** A shard as its reader expects it to be. */
export type ExpectedShard = Omit<ShardStat, 'epoch'>;

/** A store of this process. */
export interface NearbyStorage extends ShardStorage {
  readonly cachedBlocks?: CachedBlocks | undefined;
}

/** What another thread needs to read the cached blocks of a store. */
export interface CachedBlocksHandle {
  /** Directory of the log, on a local file system. */
  readonly directory: string;
  readonly logId: Uint8Array;
  /** Hash table of the places of blocks, in shared memory. */
  readonly places: Uint32Array;
}

/**
 * Reads blocks of one store from the page cache, on any thread of the process and without a wait. The store notes where the
 * blocks are that it has read, or has written through the page cache.
 *
 * A place is only a hint, so the table needs no lock: each record proves by its CRCs which block it is. The store forgets
 * the places of a shard that it deletes or replaces, because the old records are still in the log.
 */
export class CachedBlocks {
  readonly handle: CachedBlocksHandle;
  /** Tells the store that clients read from it. */
  readonly onUse: () => void;
  readonly #identity: LogIdentity;
  readonly #head = Buffer.allocUnsafeSlow(RECORD_HEADER_BYTES + BLOCK_KEY_BYTES);
  #reportedMs = -Infinity;

  constructor(handle: CachedBlocksHandle, onUse: () => void) {
    this.handle = handle;
    this.#identity = createIdentity(handle.logId);
    this.onUse = onUse;
  }

  static create(log: Omit<CachedBlocksHandle, 'places'>, onUse: () => void): CachedBlocks {
    const memory = new SharedArrayBuffer(slots * slotWords * Uint32Array.BYTES_PER_ELEMENT);
    return new CachedBlocks({ ...log, places: new Uint32Array(memory) }, onUse);
  }

  note(shard: ExpectedShard, block: { readonly number: number; readonly place: BlockPlace }): void {
    const { places } = this.handle;
    const tag = tagOf(shard, block.number);
    const slot = slotOf(tag);
    places[slot + 1] = block.place.segment;
    places[slot + 2] = block.place.offset;
    Atomics.store(places, slot, tag);
  }

  knows(shard: ExpectedShard, number: number): boolean {
    const tag = tagOf(shard, number);
    return Atomics.load(this.handle.places, slotOf(tag)) === tag;
  }

  forget(shard: ExpectedShard): void {
    for (let number = 0; number * shard.blockSizeBytes < shard.sizeBytes; number += 1) {
      const tag = tagOf(shard, number);
      Atomics.compareExchange(this.handle.places, slotOf(tag), tag, 0);
    }
  }

  /**
   * Reads and checks a block, which must be as long as `target`. Returns false if its place isn't known, if it isn't in the
   * page cache, or if it fails a check. The store's `get` then finds the block or the reason.
   */
  read(
    shard: ExpectedShard,
    { number, target }: { readonly number: number; readonly target: Uint8Array },
  ): boolean {
    const { directory, places } = this.handle;
    const tag = tagOf(shard, number);
    const slot = slotOf(tag);
    if (Atomics.load(places, slot) !== tag) return false;
    const place = { segment: places[slot + 1] ?? 0, offset: places[slot + 2] ?? 0 };
    const head = this.#head;
    // A descriptor that stayed open would keep a deleted segment's space, and a failed disk mounted.
    const path = `${directory}/${segmentFileName(place.segment)}`;
    const isRead = native?.readCachedFile(path, [head, target], place.offset) === true;
    const decoded = isRead ? decodeRecordHeader(this.#identity, { bytes: head, at: 0, place }) : undefined;
    const header = decoded?.kind === 'header' ? decoded.header : undefined;
    const isRight =
      header?.type === RECORD_BLOCK &&
      header.keyBytes === BLOCK_KEY_BYTES &&
      header.payloadBytes === target.length &&
      isKeyOfBlock(head.subarray(RECORD_HEADER_BYTES), { shard, number }) &&
      payloadCrc([target]) === header.payloadCrc;
    if (isRight) this.#report();
    else Atomics.compareExchange(places, slot, tag, 0);
    return isRight;
  }

  #report(): void {
    const nowMs = performance.now();
    if (nowMs - this.#reportedMs < reportEveryMs) return;
    this.#reportedMs = nowMs;
    this.onUse();
  }
}

/** Returns a hash other than 0. It includes the shard's sizes, so a shard that was cut differently isn't found. */
function tagOf({ contentId, index, sizeBytes, blockSizeBytes }: ExpectedShard, number: number): number {
  let hash = mix(mix(mix(mix(1, index), number), sizeBytes), blockSizeBytes);
  for (const byte of contentId) hash = mix(hash, byte);
  return hash >>> 0 || 1;
}

function mix(hash: number, value: number): number {
  const product = Math.imul(hash ^ value, 0x9e3779b1);
  return product ^ (product >>> 15);
}

function slotOf(tag: number): number {
  return (tag % slots) * slotWords;
}
