import type { GlobalState } from '../state/global_state.ts';
import { queueKey, queuePrefix } from './queue_rows.ts';

const rowsPerPage = 256;
/** A position is the time in milliseconds, followed by a counter of two bytes. */
const counterBits = 16n;
const positionBytes = 8;
const writerBytes = 6;

interface OrderPorts {
  readonly state: Pick<GlobalState, 'scan'>;
  readonly clock: () => number;
  readonly randomBytes: (length: number) => Uint8Array;
}

/**
 * Gives each new event a row key behind all that wait for its destination, like a hybrid logical clock. The time of a
 * change isn't enough for that: a deleted key has no version whose time the next upload must exceed, and the clocks of
 * gateways differ.
 */
export class QueueOrder {
  readonly #ports: OrderPorts;
  /** Keeps the row keys of threads apart that choose the same position. */
  #writer: Uint8Array | undefined;
  /** Highest position that this thread has seen or given out. */
  #last = 0n;
  /** By destination: the newest read, and the same while it has not begun. */
  readonly #lastReads = new Map<string, Promise<void>>();
  readonly #waitingReads = new Map<string, Promise<void>>();

  constructor(ports: OrderPorts) {
    this.#ports = ports;
  }

  async nextKey(destination: string): Promise<Uint8Array> {
    await this.#catchUp(destination);
    this.#last += 1n;
    const counter = bytesOf(this.#last).subarray(-2);
    const unique = Buffer.concat([counter, (this.#writer ??= this.#ports.randomBytes(writerBytes))]);
    return queueKey(destination, { atMs: Number(this.#last >> counterBits), unique });
  }

  /** Callers share a read, but only one that begins after their call: a running one may miss their key's last event. */
  #catchUp(destination: string): Promise<void> {
    const waiting = this.#waitingReads.get(destination);
    if (waiting !== undefined) return waiting;
    // The callers of the read before get its error.
    const read = Promise.allSettled([this.#lastReads.get(destination)]).then(() => {
      this.#waitingReads.delete(destination);
      return this.#read(queuePrefix(destination));
    });
    this.#waitingReads.set(destination, read);
    this.#lastReads.set(destination, read);
    return read;
  }

  async #read(prefix: Uint8Array): Promise<void> {
    const { state, clock } = this.#ports;
    this.#reach(BigInt(Math.floor(clock())) << counterBits);
    // Only rows that are ahead of this thread are read, and there usually are none.
    let startAfter: Uint8Array | undefined = Buffer.concat([prefix, bytesOf(this.#last)]);
    while (startAfter !== undefined) {
      const { items, next } = await state.scan({ table: 'state', prefix, startAfter, limit: rowsPerPage });
      const newest = items.at(-1);
      if (newest !== undefined) this.#reach(Buffer.from(newest.key).readBigUInt64BE(prefix.length));
      startAfter = next;
    }
  }

  #reach(position: bigint): void {
    if (position > this.#last) this.#last = position;
  }
}

function bytesOf(position: bigint): Uint8Array {
  const bytes = Buffer.alloc(positionBytes);
  bytes.writeBigUInt64BE(position);
  return bytes;
}
