import type { LogPoint } from '../../wal/append_log.ts';
import type { DamagedRange } from '../../wal/recovery.ts';
import { ShardDamagedError } from '../errors.ts';
import { decodeShardKey, type LiveEntry } from './shard_format.ts';
import type { ShardIndex } from './shard_index.ts';
import type { ShardKey } from '../shard_storage.ts';

/** Maximum number of damaged shards to remember. Damage in others is still detected whenever they are read. */
const MAX_DAMAGED = 100_000;

/** Shards that failed a check, with the reason. */
export class DamagedShards {
  readonly #reasons = new Map<string, string>();
  readonly #onDamage: (() => void) | undefined;
  #finds = 0;

  /** @param onDamage called when a shard is added that wasn't listed */
  constructor(onDamage?: () => void) {
    this.#onDamage = onDamage;
  }

  get size(): number {
    return this.#reasons.size;
  }

  get finds(): number {
    return this.#finds;
  }

  list(): readonly { readonly shard: ShardKey; readonly reason: string }[] {
    return [...this.#reasons].map(([name, reason]) => ({
      shard: decodeShardKey(Buffer.from(name, 'latin1')),
      reason,
    }));
  }

  /** Forgets a shard, because it was written again or deleted. */
  forget(shardKey: Uint8Array): void {
    this.#reasons.delete(nameOf(shardKey));
  }

  /**
   * Remembers a damaged shard.
   * @returns the error to throw
   */
  add(shardKey: Uint8Array, reason: string, cause?: Error): ShardDamagedError {
    this.#mark(shardKey, reason);
    return new ShardDamagedError(
      decodeShardKey(shardKey),
      reason,
      cause === undefined ? undefined : { cause },
    );
  }

  /**
   * Remembers all shards that have a record in these damaged ranges. Reads the whole index, but only if there are any
   * ranges.
   */
  async find(index: ShardIndex, ranges: readonly DamagedRange[]): Promise<void> {
    if (ranges.length === 0) return;
    for await (const [shardKey, entry] of index.entries()) {
      if (entry.kind !== 'live') continue;
      const range = ranges.find((candidate) => touches(entry, candidate));
      if (range !== undefined) this.#mark(shardKey, range.reason);
    }
  }

  #mark(shardKey: Uint8Array, reason: string): void {
    if (!this.#reasons.has(nameOf(shardKey))) {
      this.#finds += 1;
      this.#onDamage?.();
    }
    if (this.#reasons.size < MAX_DAMAGED) this.#reasons.set(nameOf(shardKey), reason);
  }
}

/** Whether one of the shard's records begins in the range. */
function touches(entry: LiveEntry, range: DamagedRange): boolean {
  const isIn = ({ segment, offset }: LogPoint): boolean =>
    segment === range.segment && offset >= range.from && offset < range.to;
  return isIn(entry.position) || entry.blocks.some(isIn);
}

function nameOf(shardKey: Uint8Array): string {
  return Buffer.from(shardKey).toString('latin1');
}
