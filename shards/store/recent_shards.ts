import type { IndexStorage } from '../../base/level/index_storage.ts';
import type { RecentShards, ShardStat } from '../shard_storage.ts';
import { decodeShardKey, SHARD_KEY_BYTES, type Entry } from './shard_format.ts';

const PREFIX = 0x72; // r
const PERIOD_KEY_BYTES = 5;
/** An epoch is milliseconds and 22 random bits, so a period has 2^22 ms: 70 minutes. */
const PERIOD_SHIFT = 44n;
/** Maximum number of index entries that one call reads without the list, so that each answer comes soon. */
const MAX_WALKED = 100_000;
const MAX_FOUND = 5000;
/** Maximum number of old keys that one call removes. More than it lists, so that the removal keeps up. */
const MAX_PRUNED = 2 * MAX_FOUND;

interface RecentScan {
  readonly since: bigint;
  readonly startAfter: Buffer | undefined;
  readonly index: {
    entries(startAfter?: Uint8Array): AsyncIterable<readonly [Buffer, Entry]>;
    lookUp(shardKey: Uint8Array): Promise<Entry | undefined>;
  };
  /** Writes the index, and with it the changes of this list. */
  readonly checkpoint: () => Promise<void>;
}

/** Periods for which the list is kept. */
interface Coverage {
  readonly firstPeriod: number;
  /** Set while a walk through the index fills the list: the last key that it has passed. */
  filling: { readonly at: Buffer | undefined } | undefined;
}

/**
 * List of the shards of recent epochs, by which the orphan audit finds them without reading the whole index. It has a
 * key in the index for each shard: the period of its epoch, and the shard's key. The keys are written in the batches of
 * their entries, and may name shards that are gone.
 *
 * A scan that the list doesn't cover walks through the index and fills the list on its way. Only then is the list
 * complete, which the index stores in its meta record. Earlier versions, which don't keep the list, drop that field.
 */
export class RecentShardList {
  readonly #storage: IndexStorage;
  #coverage: Coverage | undefined;
  /** Keys to write (true) or to remove (false) with the next batch of the index. */
  #changes = new Map<string, boolean>();

  constructor(storage: IndexStorage) {
    this.#storage = storage;
  }

  /** First period from which the list is complete. Undefined if it isn't known to be. */
  get completeFrom(): number | undefined {
    return this.#coverage?.filling === undefined ? this.#coverage?.firstPeriod : undefined;
  }

  /** Declares the list complete from this period on. The index calls this with the stored value, before any replay. */
  trustFrom(firstPeriod: number): void {
    this.#coverage = { firstPeriod, filling: undefined };
  }

  /** Follows the change of a shard's entry. */
  replaced(shardKey: Uint8Array, change: Readonly<Record<'before' | 'now', Entry | undefined>>): void {
    const [before, now] = [this.#periodOf(change.before), this.#periodOf(change.now)];
    if (before === now) return;
    if (before !== undefined) this.#change(keyOf(before, shardKey), false);
    if (now !== undefined) this.#change(keyOf(now, shardKey), true);
  }

  get hasChanges(): boolean {
    return this.#changes.size > 0;
  }

  /** Returns the changes for a batch of the index, and forgets them. */
  takeChanges(): readonly (readonly [key: Buffer, isListed: boolean])[] {
    const taken = this.#changes;
    this.#changes = new Map();
    return [...taken].map(([name, isListed]) => [Buffer.from(name, 'latin1'), isListed]);
  }

  /** See `ShardStorage.scanRecent`. Earlier periods leave the list, because the audit is done with them. */
  async scan(scan: RecentScan): Promise<RecentShards> {
    const firstPeriod = Number(scan.since >> PERIOD_SHIFT);
    const isCovered = (): boolean => (this.completeFrom ?? Infinity) <= firstPeriod;
    if (!isCovered()) return this.#walk(scan, firstPeriod);
    this.trustFrom(firstPeriod);
    await scan.checkpoint();
    await this.#prune();
    const keys = await this.#listed(firstPeriod, scan.startAfter);
    // Another scan may have removed periods meanwhile.
    if (!isCovered()) return this.#walk(scan, firstPeriod);
    const entries = await Promise.all(keys.map((shardKey) => scan.index.lookUp(shardKey)));
    const shards = keys.flatMap((shardKey, at) => statSince(scan.since, [shardKey, entries[at]]) ?? []);
    return answer(shards, keys[MAX_FOUND - 1]);
  }

  async #walk({ since, startAfter, index }: RecentScan, firstPeriod: number): Promise<RecentShards> {
    if (startAfter === undefined) this.#coverage = { firstPeriod, filling: { at: undefined } };
    const coverage = this.#coverage;
    const isFilling = startAfter === undefined || coverage?.filling?.at?.equals(startAfter) === true;
    const shards: ShardStat[] = [];
    let read = 0;
    let next: Buffer | undefined;
    for await (const [shardKey, entry] of index.entries(startAfter)) {
      const stat = statSince(since, [shardKey, entry]);
      if (stat !== undefined) shards.push(stat);
      const period = isFilling ? this.#periodOf(entry) : undefined;
      if (period !== undefined) this.#change(keyOf(period, shardKey), true);
      if (++read < MAX_WALKED && shards.length < MAX_FOUND) continue;
      next = shardKey;
      break;
    }
    if (isFilling && coverage?.filling !== undefined) coverage.filling = next && { at: next };
    return answer(shards, next);
  }

  /** Returns the first keys of shards after `startAfter` in these periods, in their order. */
  async #listed(firstPeriod: number, startAfter: Buffer | undefined): Promise<Buffer[]> {
    const end = Buffer.of(PREFIX + 1);
    let found: Buffer[] = [];
    for (let period = firstPeriod; ; period += 1) {
      const [first] = await this.#keys({ from: keyOf(period), to: end }, 1);
      if (first === undefined) return found;
      period = first.readUInt32BE(1);
      const from = startAfter ? Buffer.concat([keyOf(period, startAfter), Buffer.of(0)]) : first;
      // Once there are enough keys, only smaller ones count.
      const last = found[MAX_FOUND - 1];
      const keys = await this.#keys({ from, to: last ? keyOf(period, last) : keyOf(period + 1) }, MAX_FOUND);
      found = [...found, ...keys.map((key) => key.subarray(PERIOD_KEY_BYTES))]
        .sort((a, b) => a.compare(b))
        .filter((key, at, all) => all[at - 1]?.equals(key) !== true)
        .slice(0, MAX_FOUND);
    }
  }

  async #prune(): Promise<void> {
    const coverage = this.#coverage;
    const keys = await this.#keys({ from: keyOf(0), to: keyOf(coverage?.firstPeriod ?? 0) }, MAX_PRUNED);
    // Another scan may have begun to fill these periods.
    if (coverage === this.#coverage) for (const key of keys) this.#change(key, false);
  }

  async #keys(range: { readonly from: Buffer; readonly to: Buffer }, limit: number): Promise<Buffer[]> {
    const keys: Buffer[] = [];
    for await (const [key] of this.#storage.entries(range)) if (keys.push(Buffer.from(key)) === limit) break;
    return keys;
  }

  /** Returns the period under which an entry is listed, or undefined if it isn't. */
  #periodOf(entry: Entry | undefined): number | undefined {
    if (entry?.kind !== 'live' || this.#coverage === undefined) return undefined;
    const period = Number(entry.epoch >> PERIOD_SHIFT);
    return period < this.#coverage.firstPeriod ? undefined : period;
  }

  #change(key: Buffer, isListed: boolean): void {
    this.#changes.set(key.toString('latin1'), isListed);
  }
}

/** Returns the key of a shard in the list, or without a shard, the beginning of the period. */
function keyOf(period: number, shardKey: Uint8Array = Buffer.alloc(0)): Buffer {
  const head = Buffer.alloc(PERIOD_KEY_BYTES, PREFIX);
  head.writeUInt32BE(period, 1);
  return Buffer.concat([head, shardKey.subarray(0, SHARD_KEY_BYTES)]);
}

function statSince(
  since: bigint,
  [shardKey, entry]: readonly [Buffer, Entry | undefined],
): ShardStat | undefined {
  if (entry?.kind !== 'live' || entry.epoch < since) return undefined;
  const { sizeBytes, blockSizeBytes, epoch } = entry;
  return { ...decodeShardKey(shardKey), sizeBytes, blockSizeBytes, epoch };
}

function answer(shards: readonly ShardStat[], next: Buffer | undefined): RecentShards {
  return next === undefined ? { shards } : { shards, next: decodeShardKey(next) };
}
