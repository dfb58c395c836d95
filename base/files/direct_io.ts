/**
 * Direct I/O (O_DIRECT) passes bytes to the disk without the page cache. For large writes to a growing file it takes a
 * fraction of the CPU time, because the kernel allocates, fills and tracks no pages. Position, length and memory address
 * must be multiples of the disk's block size.
 */
import { bufferPool } from '../bytes/buffer_pool.ts';
import { webAssembly, webAssemblyPageBytes } from '../bytes/webassembly.ts';

/** A multiple of the block size of common disks. */
export const directAlignBytes = 4096;
/** Size from which a write is cheaper by direct I/O. */
export const minDirectBytes = 128 * 1024;

/** Returns how many bytes from the beginning of a piece direct I/O can write without a copy. */
export function inPlaceBytes(piece: Uint8Array): number {
  const offset = piece.length < minDirectBytes ? undefined : bufferPool.offsetOf(piece);
  if (offset === undefined || offset % directAlignBytes !== 0) return 0;
  return piece.length - (piece.length % directAlignBytes);
}

/** Memory for one direct write at a time. It comes from the pool, if that has shared memory. */
export class AlignedMemory {
  /** The garbage collector may take it between two writes. */
  #last: WeakRef<ArrayBufferLike> | undefined;

  /**
   * Calls `write` with the same bytes in aligned buffers, which are valid until it has ended. Only what isn't aligned yet
   * is copied.
   * @param pieces together a whole number of blocks
   * @throws RangeError if the process has no address space for the copy
   */
  async align(
    pieces: readonly Uint8Array[],
    write: (aligned: readonly Uint8Array[]) => Promise<void>,
  ): Promise<void> {
    let copiedBytes = 0;
    const parts = pieces.map((piece) => {
      const at = copiedBytes;
      const keptBytes = at % directAlignBytes === 0 ? inPlaceBytes(piece) : 0;
      copiedBytes += piece.length - keptBytes;
      return { piece, at, keptBytes };
    });
    const pooled = bufferPool.takeShared(copiedBytes);
    const copy = pooled ?? this.take(copiedBytes);
    const aligned: Uint8Array[] = [];
    let listedBytes = 0;
    for (const { piece, at, keptBytes } of parts) {
      copy.set(piece.subarray(keptBytes), at);
      if (keptBytes === 0) continue;
      aligned.push(copy.subarray(listedBytes, at), piece.subarray(0, keptBytes));
      listedBytes = at;
    }
    aligned.push(copy.subarray(listedBytes));
    await write(aligned.filter((piece) => piece.length > 0));
    if (pooled !== undefined) bufferPool.give(pooled.buffer);
  }

  /** Returns aligned memory outside the pool with undefined content, which is valid until the next call. */
  take(sizeBytes: number): Buffer {
    let memory = this.#last?.deref();
    if (memory === undefined || memory.byteLength < sizeBytes) {
      // Only the memory of WebAssembly is certain to begin at a page boundary.
      const pages = 2 ** Math.ceil(Math.log2(Math.ceil(sizeBytes / webAssemblyPageBytes)));
      memory = new webAssembly.Memory({ initial: pages, maximum: pages }).buffer;
      this.#last = new WeakRef(memory);
    }
    return Buffer.from(memory, 0, sizeBytes);
  }
}
