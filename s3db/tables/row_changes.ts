import type { Operation } from '../database.ts';
import { tablePrefix } from './level_tables.ts';

const slotBits = 17;
/** Further replicas of one process count as outside of it. */
const maxReplicas = 31;
const headBytes = (1 + maxReplicas) * BigUint64Array.BYTES_PER_ELEMENT;
const hashStart = 0x811c9dc5;

/**
 * Tells the threads of a process whether their copy of a row is still current. A thread notes the `epoch` and the counter
 * of the row's slot, and then reads the row linearizably. Its copy is current for as long as both are unchanged. Each
 * database needs an object of its own. docs/internals/s3db.md explains why this is linearizable.
 */
export class RowChanges {
  /** Gives another thread the same counters. */
  readonly memory: SharedArrayBuffer;
  /** One word: the highest term of this process's replicas, then 32 bits that count changes. It is odd while copies may be used. */
  readonly #epoch: BigUint64Array;
  /** IDs of the replicas that run in this process. 0 is a free place. */
  readonly #replicas: BigUint64Array;
  readonly #counters: Int32Array;

  constructor(memory = new SharedArrayBuffer(headBytes + (Int32Array.BYTES_PER_ELEMENT << slotBits))) {
    this.memory = memory;
    this.#epoch = new BigUint64Array(memory, 0, 1);
    this.#replicas = new BigUint64Array(memory, BigUint64Array.BYTES_PER_ELEMENT, maxReplicas);
    this.#counters = new Int32Array(memory, headBytes);
  }

  /** Changes whenever writes may have gone uncounted. */
  get epoch(): bigint {
    return Atomics.load(this.#epoch, 0);
  }

  /** Returns the number that a row shares with few others. */
  slotOf(table: string, key: Uint8Array): number {
    return slotOfHash(hash(key, hash(tablePrefix(table), hashStart)));
  }

  /** Returns the counter of a slot. It is odd while a read may or may not see a write. */
  counterOf(slot: number): number {
    return Atomics.load(this.#counters, slot);
  }

  /**
   * Counts writes that Raft has committed, before anybody can learn of them. Nothing has to follow, because a linearizable
   * read that begins from now on waits for them.
   */
  committed(levelRows: readonly { readonly key: Uint8Array }[]): void {
    for (const { key } of levelRows) Atomics.add(this.#counters, slotOfHash(hash(key, hashStart)), 2);
  }

  /** Runs a write that becomes visible at an unknown moment. Only one may run at a time. */
  async during<T>(operations: readonly Operation[], write: () => Promise<T>): Promise<T> {
    const slots = new Set(operations.map(({ table, key }) => this.slotOf(table, key)));
    for (const slot of slots) Atomics.add(this.#counters, slot, 1);
    try {
      return await write();
    } finally {
      for (const slot of slots) Atomics.add(this.#counters, slot, 1);
    }
  }

  /** Begins an epoch in which copies may be used, unless the epoch has changed since `seen`. */
  allowCopies(seen = this.epoch): void {
    if (!allowsCopies(seen)) Atomics.compareExchange(this.#epoch, 0, seen, seen + 1n);
  }

  /** Begins an epoch without copies. Does nothing if a replica has reached a higher term than the given one. */
  forbidCopies(term?: number): void {
    for (;;) {
      const seen = this.epoch;
      if (term !== undefined && term < termOf(seen)) return;
      const next = (BigInt(term ?? termOf(seen)) << 32n) | BigInt.asUintN(32, (seen | 1n) + 1n);
      if (Atomics.compareExchange(this.#epoch, 0, seen, next) === seen) return;
    }
  }

  /** Notes that a replica runs in this process and counts its writes here, until the returned function is called. */
  addReplica(id: bigint): () => void {
    let place = this.#replicas.findIndex(
      (_, at) => Atomics.compareExchange(this.#replicas, at, 0n, id) === 0n,
    );
    return () => {
      if (place === -1) return;
      Atomics.store(this.#replicas, place, 0n);
      place = -1;
      // This also stops a leader that has just seen the replica, and is about to allow copies.
      this.forbidCopies();
    };
  }

  hasReplica(id: bigint): boolean {
    for (let at = 0; at < maxReplicas; at++) if (Atomics.load(this.#replicas, at) === id) return true;
    return false;
  }
}

export function allowsCopies(epoch: bigint): boolean {
  return (epoch & 1n) === 1n;
}

export function termOf(epoch: bigint): number {
  return Number(epoch >> 32n);
}

/** FNV-1a, which can go on where the hash of earlier bytes has ended. */
function hash(bytes: Uint8Array, start: number): number {
  let sum = start;
  for (const byte of bytes) sum = Math.imul(sum ^ byte, 0x01000193);
  return sum;
}

/** The multiplication carries the last bytes, in which most keys differ, into the high bits. */
function slotOfHash(sum: number): number {
  return Math.imul(sum, 0x9e3779b1) >>> (32 - slotBits);
}
