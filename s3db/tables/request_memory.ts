import { hash } from 'node:crypto';
import { ByteReader, ByteWriter } from '../../base/bytes/byte_codec.ts';
import { byteString } from '../../base/bytes/byte_string.ts';
import { openValue, sealValue, type RowSource, type LevelOperation } from './level_tables.ts';
import { requestIdTimeMs } from '../request_id.ts';

/** How long, in log time, a repeated write with the same request ID gets its first answer again. */
export const requestWindowMs = 600_000;

/**
 * Outcome of a command.
 * - `expired`: its ID is so old that the database no longer knows whether the command was applied before.
 * - `fromTheFuture`: the creation time in its ID is so far ahead of log time that the ID would be remembered for too
 *   long.
 * - `idReused`: its ID belongs to another command.
 */
export type Outcome =
  | { readonly kind: 'applied'; readonly index: number }
  | { readonly kind: 'conditionFailed'; readonly condition: number }
  | { readonly kind: 'expired' }
  | { readonly kind: 'fromTheFuture' }
  | { readonly kind: 'idReused' };

interface Remembered {
  /** One character for each byte. Small buffers that live long would fragment the heap of the C library. */
  readonly digest: string;
  readonly loggedAtMs: number;
  readonly outcome: Outcome;
}

/**
 * Request IDs that the state machine has seen, with their outcomes, stored as rows of its Level database.
 *
 * All decisions use log time (the highest timestamp of any entry) and the creation time inside the ID, so that all
 * replicas decide the same. An ID is accepted unless it was created more than one window (`requestWindowMs`) before log
 * time. It is remembered until log time is two windows past its creation, which is at least one window after it was
 * logged. Each replica decides itself when it deletes the rows: an ID that may be forgotten is refused whether its row
 * still exists or not.
 */
export class RequestMemory {
  readonly #level: RowSource;
  readonly #rows = new Map<string, Remembered>();
  readonly #added: LevelOperation[] = [];
  #forgottenUpTo = Buffer.from(rowPrefix);
  #nextForgettingMs = 0;
  readonly #recentLimit: number;
  #recent: RecentRequests | undefined;

  /** @param options.recentLimit maximum number of IDs to keep in memory in addition to the rows */
  constructor(level: RowSource, options: { readonly recentLimit?: number } = {}) {
    this.#level = level;
    this.#recentLimit = options.recentLimit ?? defaultRecentLimit;
  }

  /** Reads the stored outcomes for the IDs of the next commands, unless they are in memory. */
  async prefetch(ids: readonly Uint8Array[]): Promise<void> {
    this.#recent ??= new RecentRequests(await this.#newestSecond(), this.#recentLimit);
    const recent = this.#recent;
    const keys = ids.filter((id) => !recent.covers(id)).map(rowKey);
    const stored: (Uint8Array | undefined)[] = keys.length === 0 ? [] : await this.#level.getMany(keys);
    keys.forEach((key, i) => {
      const row = stored[i];
      if (row !== undefined) this.#rows.set(byteString(key), decodeRow(openValue(key, row)));
    });
  }

  /**
   * Returns the outcome of a repeated command, or the reason why a command is refused; undefined if the command is new.
   */
  recall(id: Uint8Array, digest: Uint8Array, logTimeMs: number): Outcome | undefined {
    const mintedMs = requestIdTimeMs(id);
    const known = mintedMs < logTimeMs - 2 * requestWindowMs ? undefined : this.#known(id);
    if (known === undefined) {
      if (mintedMs < logTimeMs - requestWindowMs) return { kind: 'expired' };
      if (mintedMs > logTimeMs + maxAheadMs) return { kind: 'fromTheFuture' };
      return undefined;
    }
    if (known.loggedAtMs < logTimeMs - requestWindowMs) return { kind: 'expired' };
    return known.digest === byteString(digest) ? known.outcome : { kind: 'idReused' };
  }

  remember(
    id: Uint8Array,
    digest: Uint8Array,
    at: { readonly logTimeMs: number; readonly outcome: Outcome },
  ): void {
    const key = rowKey(id);
    const row = { digest: byteString(digest), loggedAtMs: at.logTimeMs, outcome: at.outcome };
    this.#rows.set(byteString(key), row);
    this.#recent?.add(id, row);
    this.#added.push({ type: 'put', key, value: sealValue(key, encodeRow(row)) });
  }

  /**
   * Ends a round of commands that are applied together. Returns the operations to write together with their effects,
   * and the change in the number of rows.
   */
  async endRound(
    logTimeMs: number,
  ): Promise<{ readonly operations: LevelOperation[]; readonly growth: number }> {
    const added = this.#added.splice(0);
    this.#rows.clear();
    this.#recent?.trim();
    const forgotten = await this.#forgettable(logTimeMs, 1024 + 4 * added.length);
    for (const key of forgotten) added.push({ type: 'del', key });
    return { operations: added, growth: added.length - 2 * forgotten.length };
  }

  #known(id: Uint8Array): Remembered | undefined {
    return this.#recent?.get(id) ?? this.#rows.get(byteString(rowKey(id)));
  }

  /** Returns the latest creation time, in seconds, of all IDs with a row; -1 if there are none. */
  async #newestSecond(): Promise<number> {
    const [last] = await this.#level.keys({ gte: rowPrefix, lt: rowsEnd, reverse: true, limit: 1 }).all();
    return last === undefined ? -1 : secondOf(last.subarray(rowPrefix.length));
  }

  async #forgettable(logTimeMs: number, limit: number): Promise<Uint8Array[]> {
    if (logTimeMs < this.#nextForgettingMs) return [];
    const end = timeKey(Math.max(0, logTimeMs - 2 * requestWindowMs));
    // Start after the rows that were deleted before, to avoid reading LevelDB's tombstones.
    const range = { gte: this.#forgottenUpTo, lt: end };
    await this.#level.flushRange?.(range);
    const keys = await this.#level.keys({ ...range, limit }).all();
    const last = keys.at(-1);
    if (keys.length < limit) {
      this.#forgottenUpTo = Buffer.from(end);
      this.#nextForgettingMs = logTimeMs + forgettingPauseMs;
    } else if (last !== undefined) {
      this.#forgottenUpTo = Buffer.from(last);
    }
    return keys;
  }
}

/**
 * All remembered requests whose ID was created in or after a certain second. Whether such an ID is known can be
 * answered without reading from Level. Nearly all IDs are very recent, so this saves one read per write.
 */
class RecentRequests {
  readonly #bySecond = new Map<number, Map<string, Remembered>>();
  readonly #limit: number;
  #from: number;
  #count = 0;

  /** @param newestSecond creation time of the newest ID that was already stored */
  constructor(newestSecond: number, limit: number) {
    this.#from = newestSecond + 1;
    this.#limit = limit;
  }

  covers(id: Uint8Array): boolean {
    return secondOf(id) >= this.#from;
  }

  get(id: Uint8Array): Remembered | undefined {
    return this.#bySecond.get(secondOf(id))?.get(byteString(id));
  }

  add(id: Uint8Array, row: Remembered): void {
    if (!this.covers(id)) return;
    const second = secondOf(id);
    const those = this.#bySecond.get(second) ?? new Map<string, Remembered>();
    this.#bySecond.set(second, those);
    those.set(byteString(id), row);
    this.#count++;
  }

  /** Drops the oldest IDs. Not within a round: it has read no rows for the IDs that were covered at its start. */
  trim(): void {
    while (this.#count > this.#limit || this.#bySecond.size > recentSeconds) this.#dropOldest();
  }

  #dropOldest(): void {
    const oldest = Math.min(...this.#bySecond.keys());
    this.#count -= this.#bySecond.get(oldest)?.size ?? 0;
    this.#bySecond.delete(oldest);
    this.#from = oldest + 1;
  }
}

function secondOf(id: Uint8Array): number {
  return Math.floor(requestIdTimeMs(id) / 1000);
}

/**
 * Returns the digest by which two commands with the same ID are compared: SHA-256 of the encoded batch, cut to 128
 * bits.
 */
export function requestDigest(body: Uint8Array): Uint8Array {
  return hash('sha256', body, 'buffer').subarray(0, 16);
}

/**
 * Whether all replicas still have this row of a request ID at this log time. Each replica decides itself when to delete
 * older rows.
 */
export function isSharedRequestRow(levelKey: Uint8Array, logTimeMs: number): boolean {
  return Buffer.compare(levelKey, timeKey(Math.max(0, logTimeMs - 2 * requestWindowMs))) >= 0;
}

export function isRequestRow(levelKey: Uint8Array): boolean {
  return levelKey[0] === rowPrefix[0] && levelKey[1] === rowPrefix[1];
}

const rowPrefix = Uint8Array.of(0, 0x72);
const rowsEnd = Uint8Array.of(0, 0x73);
const defaultRecentLimit = 30_000;
/** Only retries have older IDs, and they can afford a read. */
const recentSeconds = 30;
/**
 * How far the creation time of a request ID may be ahead of log time. Longer than the clock difference that SigV4
 * allows, but short enough that the row of the ID is deleted soon.
 */
const maxAheadMs = 3_600_000;
const forgettingPauseMs = 1000;

function rowKey(id: Uint8Array): Uint8Array {
  const key = new Uint8Array(rowPrefix.length + id.length);
  key.set(rowPrefix);
  key.set(id, rowPrefix.length);
  return key;
}

/**
 * Returns a key that sorts before every row whose ID was created at or after `timeMs`. A UUIDv7 starts with its time.
 */
function timeKey(timeMs: number): Uint8Array {
  const out = new ByteWriter();
  out.raw(rowPrefix);
  out.u48(timeMs);
  return out.finish();
}

function encodeRow(row: Remembered): Uint8Array {
  const out = new ByteWriter(40);
  out.raw(Buffer.from(row.digest, 'latin1'));
  out.u48(row.loggedAtMs);
  switch (row.outcome.kind) {
    case 'applied':
      out.u8(0);
      out.varint(row.outcome.index);
      break;
    case 'conditionFailed':
      out.u8(1);
      out.varint(row.outcome.condition);
      break;
    case 'expired':
    case 'fromTheFuture':
    case 'idReused':
      throw new Error(`a command refused as ${row.outcome.kind} is not remembered`);
  }
  return out.finish();
}

function decodeRow(value: Uint8Array): Remembered {
  const input = new ByteReader(value);
  const digest = byteString(input.raw(16));
  const loggedAtMs = input.u48();
  const outcome: Outcome =
    input.u8() === 0
      ? { kind: 'applied', index: input.varint() }
      : { kind: 'conditionFailed', condition: input.varint() };
  return { digest, loggedAtMs, outcome };
}
