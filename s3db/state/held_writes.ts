import { byteString } from '../../base/bytes/byte_string.ts';
import type { BytesLevel, KeyRange, LevelOperation, RowSource } from '../tables/level_tables.ts';

/** Each scan looks through all held rows, and a batch of this size is worth its sync anyway. */
const limits = { rows: 2048, bytes: 1024 * 1024 };

/**
 * Holds writes to a Level database in memory, so that several share one synced batch. Reads of single rows see them at once.
 * Unsynced batches would not do: a power cut can leave holes in LevelDB's log, which look like damage.
 */
export class HeldWrites implements RowSource {
  readonly level: BytesLevel;
  /** The last operation on each row. It stays until it is in the database. */
  readonly #held = new Map<string, LevelOperation>();
  #heldBytes = 0;
  /** Rejects for good once a batch has failed. */
  #flushed: Promise<void> = Promise.resolve();

  constructor(level: BytesLevel) {
    this.level = level;
  }

  /** Writes atomically. Unless it `mayHold`, these and all earlier writes are durable afterwards. One call at a time. */
  async write(
    operations: readonly LevelOperation[],
    { mayHold }: { readonly mayHold: boolean },
  ): Promise<void> {
    if (!mayHold && this.#held.size === 0) return this.level.batch(operations, { sync: true });
    for (const operation of operations) {
      this.#held.set(byteString(operation.key), operation);
      this.#heldBytes += operation.key.length + (operation.type === 'put' ? operation.value.length : 0);
    }
    if (!mayHold || this.#held.size >= limits.rows || this.#heldBytes >= limits.bytes) await this.flush();
  }

  /** Makes all earlier writes durable. */
  flush(): Promise<void> {
    return (this.#flushed = this.#flushed.then(() => this.#writeHeld()));
  }

  async flushRange({ gte, lt }: KeyRange): Promise<void> {
    if (this.#held.size === 0) return;
    const [first, end] = [byteString(gte), byteString(lt)];
    if (this.#held.keys().some((key) => key >= first && key < end)) await this.flush();
  }

  get(key: Uint8Array): Promise<Uint8Array | undefined> {
    return this.#held.size === 0 ? this.level.get(key) : this.getMany([key]).then(([value]) => value);
  }

  getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    return this.#held.size === 0 ? this.level.getMany(keys) : this.#getWithHeld(keys);
  }

  readonly keys: BytesLevel['keys'] = (range) => this.level.keys(range);
  readonly iterate: BytesLevel['iterate'] = (range) => this.level.iterate(range);

  /** Writes what is held, unless a batch has failed: its caller has had that error. */
  async close(): Promise<void> {
    try {
      const [earlier] = await Promise.allSettled([this.#flushed]);
      if (earlier.status === 'fulfilled') await this.flush();
    } finally {
      await this.level.close();
    }
  }

  /** Both parts are taken before the first wait, so they show the same moment. */
  async #getWithHeld(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    const held = keys.map((key) => this.#held.get(byteString(key)));
    const others = keys.filter((_, at) => held[at] === undefined);
    // Even without keys, this confirms that the process still owns the database.
    const stored = (await this.level.getMany(others)).values();
    return held.map((operation) => {
      if (operation === undefined) return stored.next().value;
      return operation.type === 'put' ? Buffer.from(operation.value) : undefined;
    });
  }

  async #writeHeld(): Promise<void> {
    if (this.#held.size === 0) return;
    const written = new Map(this.#held);
    this.#heldBytes = 0;
    await this.level.batch([...written.values()], { sync: true });
    for (const [key, operation] of written) if (this.#held.get(key) === operation) this.#held.delete(key);
  }
}
