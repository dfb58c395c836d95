const slots = { writes: 0, refusals: 1, hasFailed: 2, messageBytes: 3, pages: 4 };
const slotCount = 5;
const maxMessageBytes = 1024;

/** Counts and failures of the writes of content since the start. It lies in shared memory, so all threads see it at once. */
export class DiskStatus {
  readonly memory: SharedArrayBuffer;
  readonly #slots: Uint32Array;
  readonly #message: Buffer;

  /** @param memory that of the status in another thread */
  constructor(memory = new SharedArrayBuffer(slotCount * Uint32Array.BYTES_PER_ELEMENT + maxMessageBytes)) {
    this.memory = memory;
    this.#slots = new Uint32Array(memory, 0, slotCount);
    this.#message = Buffer.from(memory, this.#slots.byteLength);
  }

  /** Number of files that were written, modulo 2^32. */
  get writes(): number {
    return Atomics.load(this.#slots, slots.writes);
  }

  /** Number of writes that were refused because a disk was full, modulo 2^32. */
  get refusals(): number {
    return Atomics.load(this.#slots, slots.refusals);
  }

  /** Number of pages of the disk that writes have asked for, modulo 2^32. */
  get pages(): number {
    return Atomics.load(this.#slots, slots.pages);
  }

  /** Error of the disk after which nothing is written any more; undefined while it works. */
  get failure(): Error | undefined {
    if (Atomics.load(this.#slots, slots.hasFailed) === 0) return undefined;
    return new Error(this.#message.toString('utf8', 0, Atomics.load(this.#slots, slots.messageBytes)));
  }

  count(what: 'writes' | 'refusals' | 'pages', amount = 1): void {
    Atomics.add(this.#slots, slots[what], amount);
  }

  /** Notes that the disk has failed. The first error is kept. */
  fail(error: unknown): void {
    if (Atomics.exchange(this.#slots, slots.hasFailed, 1) === 1) return;
    const message = error instanceof Error ? error.message : String(error);
    Atomics.store(this.#slots, slots.messageBytes, this.#message.write(message));
  }
}
