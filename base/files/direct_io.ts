/**
 * Direct I/O (O_DIRECT) passes bytes to the disk without the page cache. For large writes to a growing file it takes a
 * fraction of the CPU time, because the kernel allocates, fills and tracks no pages. Position, length and memory address
 * must be multiples of the disk's block size.
 */
import { webAssembly, webAssemblyPageBytes } from '../webassembly.ts';

/** A multiple of the block size of common disks. */
export const directAlignBytes = 4096;
/** Size from which a write is cheaper by direct I/O. */
export const minDirectBytes = 128 * 1024;

/** Memory for one direct write at a time. The garbage collector may take it between two writes. */
export class AlignedMemory {
  #last: WeakRef<ArrayBufferLike> | undefined;

  /**
   * Returns aligned memory with undefined content, which is valid until the next call.
   * @throws RangeError if the process has no address space for it
   */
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
