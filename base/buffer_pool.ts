/** Pooled memory has a multiple of this size. Smaller buffers are cheaper to allocate than to manage. */
const stepBytes = 32 * 1024;
const maxFreeBytes = 48 * 1024 * 1024;

interface FreeMemory {
  readonly bySize: Map<number, ArrayBuffer[]>;
  bytes: number;
}

/**
 * Reuses the memory that content passes through. New memory costs more than the content's copy into it: the kernel zeroes
 * each page, and V8 collects its whole heap after every 64 MiB.
 *
 * Returning memory is optional, because the garbage collector frees the rest. Returned memory is detached from all its
 * views. So code that uses one by mistake finds it empty, and never sees the bytes of another request.
 */
export class BufferPool {
  /** Weak, so that a full collection empties the pool of an idle process. */
  #free: WeakRef<FreeMemory> | undefined;
  /** For memory that is lent: the number of its bytes that haven't been sent yet. */
  readonly #unsent = new WeakMap<ArrayBufferLike, number>();
  #allocatedBytes = 0;

  /** Total size of the buffers for which the pool had no memory. */
  get allocatedBytes(): number {
    return this.#allocatedBytes;
  }

  /** Returns a buffer that shares its memory with no other. Its content is undefined. */
  take(sizeBytes: number): Buffer {
    if (sizeBytes < stepBytes) return Buffer.allocUnsafeSlow(sizeBytes);
    const roundedBytes = Math.ceil(sizeBytes / stepBytes) * stepBytes;
    const free = this.#freeMemory();
    const memory = free.bySize.get(roundedBytes)?.pop();
    if (memory === undefined) {
      this.#allocatedBytes += roundedBytes;
      return Buffer.allocUnsafeSlow(roundedBytes).subarray(0, sizeBytes);
    }
    free.bytes -= roundedBytes;
    return Buffer.from(memory, 0, sizeBytes);
  }

  /** Takes back the memory of a buffer from `take`. No read or write of the system may still use it. */
  give(memory: ArrayBufferLike): void {
    const sizeBytes = memory.byteLength;
    if (!(memory instanceof ArrayBuffer) || sizeBytes === 0 || sizeBytes % stepBytes !== 0) return;
    const free = this.#freeMemory();
    // Other sizes make room, so that the pool doesn't stay full of sizes that nobody needs any more.
    for (const [otherBytes, others] of free.bySize) {
      if (otherBytes === sizeBytes) continue;
      while (free.bytes + sizeBytes > maxFreeBytes && others.length > 0) {
        others.pop()?.transfer(0);
        free.bytes -= otherBytes;
      }
    }
    if (free.bytes + sizeBytes > maxFreeBytes) {
      memory.transfer(0);
      return;
    }
    const same = free.bySize.get(sizeBytes) ?? [];
    free.bySize.set(sizeBytes, same);
    same.push(memory.transfer());
    free.bytes += sizeBytes;
  }

  /**
   * Marks a chunk of a stream as the only part of a buffer from `take` that is still in use. Its memory returns to the
   * pool once `sent` has been called for all its bytes. Readers that don't call `sent` may keep the chunk.
   */
  lend(chunk: Uint8Array): Uint8Array {
    if (chunk.buffer.byteLength >= stepBytes) this.#unsent.set(chunk.buffer, chunk.length);
    return chunk;
  }

  /** Notes that the last reader of a stream is done with these bytes. Does nothing unless they were lent. */
  sent(bytes: Uint8Array): void {
    const { buffer, length } = bytes;
    const unsent = this.#unsent.get(buffer);
    if (unsent === undefined) return;
    if (unsent !== length) {
      this.#unsent.set(buffer, unsent - length);
      return;
    }
    this.#unsent.delete(buffer);
    this.give(buffer);
  }

  #freeMemory(): FreeMemory {
    let free = this.#free?.deref();
    if (free === undefined) {
      free = { bySize: new Map(), bytes: 0 };
      this.#free = new WeakRef(free);
    }
    return free;
  }
}

/** The pool of this thread. Like an allocator, it is shared by all parts: a log takes memory, and a socket returns it. */
export const bufferPool = new BufferPool();
