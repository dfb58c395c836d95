import assert from 'node:assert/strict';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { poisonByte, SharedMemory, type SharedMemoryHandle } from './shared_memory.ts';
import type { WebAssemblyMemory } from './webassembly.ts';

/** Private memory has a multiple of this size. Smaller buffers are cheaper to allocate than to manage. */
const stepBytes = 32 * 1024;
/** The garbage collector frees smaller buffers with less work. */
const minFreedBytes = 8 * 1024;
const maxFreeBytes = 48 * 1024 * 1024;
/**
 * Limit for the shared memory that a thread has lent. Only a full collection frees a slab that its reader doesn't return,
 * and V8 lets hundreds of megabytes pile up before one. Beyond the limit, buffers are private, and so are freed young.
 */
const maxLentBytes = 64 * 1024 * 1024;
const environmentKey = 's3d.sharedMemory';
const poisons = process.env['S3D_POISON_MEMORY'] === '1';

/** A reference to bytes in shared memory, on its way to another thread. It must be adopted exactly once. */
export type SharedChunk = readonly [slab: number, offset: number, lengthBytes: number];

/** The reference that a buffer holds to its slab, and where the buffer begins in shared memory. */
interface Reference {
  readonly slab: number;
  readonly offset: number;
  /** Size of the buffer once it is lent, and 0 before. */
  lentBytes: number;
}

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
 *
 * Buffers lie in the shared memory of the process if it has one with room, and in private memory otherwise. Never transfer
 * their `ArrayBuffer`, neither by `postMessage` nor into a web stream of type `bytes`: the pool would take it for garbage.
 */
export class BufferPool {
  /** Weak, so that a full collection empties the pool of an idle process. */
  #free: WeakRef<FreeMemory> | undefined;
  /** For memory that is lent: the number of its bytes that haven't been sent yet. */
  readonly #unsent = new WeakMap<ArrayBufferLike, number>();
  /** Lent memory that a library has allocated. */
  readonly #foreign = new WeakSet<ArrayBufferLike>();
  #allocatedBytes = 0;
  #maxFreeBytes = maxFreeBytes;
  #shared: SharedMemory | undefined;
  readonly #references = new WeakMap<ArrayBufferLike, Reference>();
  readonly #unreturned = new FinalizationRegistry<Reference>((reference) => this.#drop(reference));
  #lentBytes = 0;

  constructor(shared?: SharedMemoryHandle) {
    this.#shared = shared && new SharedMemory(shared);
  }

  /**
   * Creates the shared memory, if the runtime can, for this thread and all that it starts from now on. The library
   * doesn't call it, because it hands chunks to code that may transfer them.
   */
  useSharedMemory(sizeBytes: number = Infinity): void {
    this.#shared ??= SharedMemory.create({ poisons, sizeBytes });
    if (this.#shared !== undefined) setEnvironmentData(environmentKey, this.#shared.handle);
  }

  /** Limits the shared memory of the process, and the free private memory of this thread to a quarter of that. */
  setLimit(limitBytes: number): void {
    this.#shared?.setLimit(limitBytes);
    this.#maxFreeBytes = Math.min(maxFreeBytes, limitBytes / 4);
  }

  /** The memory to which `offsetOf` refers, for kernels that work in place. */
  get sharedMemory(): WebAssemblyMemory | undefined {
    return this.#shared?.handle.memory;
  }

  /** Total size of the buffers for which the pool had no memory. */
  get allocatedBytes(): number {
    return this.#allocatedBytes;
  }

  /** Returns a buffer that shares its memory with no other. Its content is undefined. */
  take(sizeBytes: number): Buffer {
    const canShare = sizeBytes >= stepBytes && this.#lentBytes < maxLentBytes;
    return (canShare ? this.takeShared(sizeBytes) : undefined) ?? this.takePrivate(sizeBytes);
  }

  /** Like `take`, but returns undefined unless there is room in shared memory. */
  takeShared(sizeBytes: number): Buffer | undefined {
    const slab = sizeBytes === 0 ? undefined : this.#shared?.allocate(sizeBytes);
    return slab === undefined ? undefined : this.#bufferOf([slab, slab, sizeBytes]);
  }

  /** Like `take`, but never in shared memory. */
  takePrivate(sizeBytes: number): Buffer {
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
    if (!(memory instanceof ArrayBuffer) || memory.byteLength === 0) return;
    const reference = this.#references.get(memory);
    if (reference === undefined) {
      if (this.#foreign.has(memory)) memory.transfer(0);
      else this.#keepPrivate(memory);
      return;
    }
    memory.transfer(0);
    this.#references.delete(memory);
    this.#unreturned.unregister(reference);
    this.#drop(reference);
  }

  #drop({ slab, lentBytes }: Reference): void {
    this.#lentBytes -= lentBytes;
    this.#shared?.release(slab);
  }

  #keepPrivate(memory: ArrayBuffer): void {
    const sizeBytes = memory.byteLength;
    if (sizeBytes % stepBytes !== 0) return;
    if (poisons) new Uint8Array(memory).fill(poisonByte);
    const free = this.#freeMemory();
    // Other sizes make room, so that the pool doesn't stay full of sizes that nobody needs any more.
    for (const [otherBytes, others] of free.bySize) {
      if (otherBytes === sizeBytes) continue;
      while (free.bytes + sizeBytes > this.#maxFreeBytes && others.length > 0) {
        others.pop()?.transfer(0);
        free.bytes -= otherBytes;
      }
    }
    if (free.bytes + sizeBytes > this.#maxFreeBytes) {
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
    if (chunk.buffer.byteLength >= stepBytes) this.#markLent(chunk.buffer, chunk.length);
    return chunk;
  }

  /** Like `lend`, for a chunk that has a library's memory to itself. In the end that memory is freed instead of kept. */
  lendForeign(chunk: Uint8Array): void {
    if (chunk.length !== chunk.buffer.byteLength) return;
    this.#foreign.add(chunk.buffer);
    this.#unsent.set(chunk.buffer, chunk.length);
  }

  /** Frees a library's chunk that nobody reads any more, if it has its memory to itself and is worth the call. */
  freeForeign({ buffer, length }: Uint8Array): void {
    if (length >= minFreedBytes && length === buffer.byteLength && buffer instanceof ArrayBuffer)
      buffer.transfer(0);
  }

  /**
   * Like `lend`, for parts of buffers that have several readers. Each call expects one more `sent` for these bytes, and
   * the memory returns after the last one.
   */
  addReader(chunks: readonly Uint8Array[]): void {
    for (const { buffer, length } of chunks) {
      if (buffer.byteLength >= stepBytes) this.#unsent.set(buffer, (this.#unsent.get(buffer) ?? 0) + length);
    }
  }

  #markLent(memory: ArrayBufferLike, unsentBytes: number): void {
    this.#unsent.set(memory, unsentBytes);
    const reference = this.#references.get(memory);
    if (reference?.lentBytes !== 0) return;
    reference.lentBytes = memory.byteLength;
    this.#lentBytes += memory.byteLength;
  }

  /** Returns whether a chunk is all that is still in use of lent memory, so that nobody else reads it. */
  isLent({ buffer, length }: Uint8Array): boolean {
    return this.#unsent.get(buffer) === length;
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

  /**
   * Returns where bytes lie in the shared memory, or undefined if they don't. The memory begins at a page boundary, and so
   * does each buffer that `take` finds in it.
   */
  offsetOf(bytes: Uint8Array): number | undefined {
    const reference = this.#references.get(bytes.buffer);
    return reference && reference.offset + bytes.byteOffset;
  }

  /**
   * Takes a reference to a chunk for another thread. The caller keeps its own, and returns it as usual, but must not change
   * the bytes any more. Returns undefined if the chunk is empty or not in shared memory.
   */
  share(chunk: Uint8Array): SharedChunk | undefined {
    const reference = this.#references.get(chunk.buffer);
    if (reference === undefined || chunk.length === 0) return undefined;
    this.#shared?.retain(reference.slab);
    return [reference.slab, reference.offset + chunk.byteOffset, chunk.length];
  }

  /** Returns the bytes that a thread has shared, as a lent chunk. `sent` or the garbage collector drops the reference. */
  adopt(shared: SharedChunk): Buffer {
    let chunk = this.#bufferOf(shared);
    if (this.#lentBytes >= maxLentBytes) {
      const copy = this.take(chunk.length);
      copy.set(chunk);
      this.give(chunk.buffer);
      chunk = copy;
    }
    this.#markLent(chunk.buffer, chunk.length);
    return chunk;
  }

  #bufferOf([slab, offset, lengthBytes]: SharedChunk): Buffer {
    assert(this.#shared !== undefined, 'this thread has no shared memory');
    const memory = this.#shared.view(offset, lengthBytes);
    const reference = { slab, offset, lentBytes: 0 };
    this.#references.set(memory, reference);
    this.#unreturned.register(memory, reference, reference);
    return Buffer.from(memory);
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
export const bufferPool = new BufferPool(
  getEnvironmentData(environmentKey) as SharedMemoryHandle | undefined,
);
