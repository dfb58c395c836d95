import assert from 'node:assert/strict';
import { setTimeout } from 'node:timers';
import { getHeapStatistics } from 'node:v8';
import { hugePageBytes, native, type Native } from '../runtime/native.ts';
import { webAssembly, webAssemblyPageBytes, type WebAssemblyMemory } from './webassembly.ts';

/** Slabs consist of whole units. This is a multiple of the page size of every supported system. */
const unitBytes = 64 * 1024;
/** Only the part that is in use takes physical memory. */
const maxSizeBytes = 1024 ** 3;
/**
 * The memory grows in these steps, because a thread's V8 counts the size at which it got the memory as used. It lets dead
 * buffers pile up in proportion to that: by 300 MiB for the largest size.
 */
const growthBytes = 16 * 1024 * 1024;
/**
 * Largest size, as a share of the limit of V8's heap. A thread that starts late may count all of it, and collects garbage
 * without a pause once heap and buffers together near twice that limit.
 */
const maxHeapShare = 0.5;
/** Time after which the pages of a free unit go back to the system. */
const idleSeconds = 2;
/**
 * Beyond this offset, the memory has huge pages, so that a direct write is one request to the disk and not several. Below it,
 * a small load touches only what it uses.
 */
const hugeFromBytes = 8 * 1024 * 1024;
const hugeUnits = hugePageBytes / unitBytes;
/** With `S3D_POISON_MEMORY=1`, freed memory is filled with this byte, so that tests notice who still reads it. */
export const poisonByte = 0xdb;

/** The memory and its allocation tables, in a form that can be sent to another thread. */
export interface SharedMemoryHandle {
  readonly memory: WebAssemblyMemory;
  readonly tables: SharedArrayBuffer;
  readonly poisons: boolean;
}

/**
 * Memory that all threads of a process use, divided into slabs with reference counts. It is a WebAssembly memory, so it
 * is aligned for direct I/O and kernels work on it in place. A slab is known by its offset. There are no locks, so a
 * thread that is stopped cannot hold up the others.
 */
export class SharedMemory {
  readonly handle: SharedMemoryHandle;
  readonly #native: Native;
  readonly #address: bigint;
  /** By unit: 1 if it is part of a slab. Whoever sets it owns the unit and its entries in the other tables. */
  readonly #isTaken: Int32Array;
  /** By the first unit of a slab. */
  readonly #references: Int32Array;
  /** By the first unit of a slab: the number of its units. */
  readonly #lengths: Int32Array;
  /** By unit: the second of the process in which it was freed, or 0 if it has no pages. */
  readonly #freedAt: Int32Array;
  /** Number of units that may be used. */
  readonly #limit: Int32Array;
  /** First unit of the first huge page. */
  readonly #firstHuge: number;
  /** Size of the memory as this thread's kernels know it. */
  #grownBytes = 0;
  #isTrimPlanned = false;

  constructor(handle: SharedMemoryHandle) {
    assert(native !== undefined, 'shared memory needs node:ffi');
    this.handle = handle;
    this.#native = native;
    this.#address = native.addressOf(Buffer.from(handle.memory.buffer));
    const units = (handle.tables.byteLength / Int32Array.BYTES_PER_ELEMENT - 1) / 4;
    const table = (number: number): Int32Array =>
      new Int32Array(handle.tables).subarray(number * units, (number + 1) * units);
    this.#isTaken = table(0);
    this.#references = table(1);
    this.#lengths = table(2);
    this.#freedAt = table(3);
    this.#limit = table(4);
    const firstHuge = (hugeFromBytes - Number(this.#address % BigInt(hugePageBytes))) / unitBytes;
    this.#firstHuge = Number.isInteger(firstHuge) ? Math.min(firstHuge, units) : units;
  }

  /** Returns undefined if the runtime has no `node:ffi`, or the process has no address space for the memory. */
  static create({
    poisons,
    sizeBytes = Infinity,
  }: {
    readonly poisons: boolean;
    readonly sizeBytes?: number;
  }): SharedMemory | undefined {
    if (native === undefined) return undefined;
    const heapBytes = getHeapStatistics().heap_size_limit;
    const units = Math.floor(Math.min(sizeBytes, maxSizeBytes, maxHeapShare * heapBytes) / unitBytes);
    const pages = (units * unitBytes) / webAssemblyPageBytes;
    try {
      const shared = new SharedMemory({
        memory: new webAssembly.Memory({ initial: 1, maximum: pages, shared: true }),
        tables: new SharedArrayBuffer((4 * units + 1) * Int32Array.BYTES_PER_ELEMENT),
        poisons,
      });
      shared.setLimit(Infinity);
      native.preferHugePages(
        shared.#address + BigInt(shared.#firstHuge * unitBytes),
        (units - shared.#firstHuge) * unitBytes,
      );
      return shared;
    } catch (error) {
      if (error instanceof RangeError) return undefined;
      throw error;
    }
  }

  /** Sets how much of the memory new slabs may use, for all threads. */
  setLimit(limitBytes: number): void {
    Atomics.store(this.#limit, 0, Math.min(this.#isTaken.length, Math.floor(limitBytes / unitBytes)));
  }

  /** Returns a slab with one reference, or undefined if there is no room. The first fit keeps the used part small. */
  allocate(sizeBytes: number): number | undefined {
    const count = Math.ceil(sizeBytes / unitBytes);
    const limit = Atomics.load(this.#limit, 0);
    for (let first = 0; first + count <= limit;) {
      let taken = first + count - 1;
      while (taken >= first && this.#isTaken[taken] === 0) taken -= 1;
      if (taken < first && !this.#reach((first + count) * unitBytes)) return undefined;
      if (taken < first && this.#claim(first, count)) {
        this.#lengths[first] = count;
        Atomics.store(this.#references, first, 1);
        return first * unitBytes;
      }
      first = Math.max(first, taken) + 1;
    }
    return undefined;
  }

  /** Adds a reference to a slab of which the caller has one. */
  retain(slab: number): void {
    assert(Atomics.add(this.#references, slab / unitBytes, 1) > 0, 'a free slab was shared');
  }

  /** Drops a reference. The last one frees the slab. */
  release(slab: number): void {
    const first = slab / unitBytes;
    const references = Atomics.sub(this.#references, first, 1);
    assert(references > 0, 'a free slab was released');
    if (references > 1) return;
    const count = Atomics.load(this.#lengths, first);
    if (this.handle.poisons) new Uint8Array(this.view(slab, count * unitBytes)).fill(poisonByte);
    this.#freedAt.fill(currentSecond(), first, first + count);
    this.#unclaim(first, count);
    this.#planTrim();
  }

  /** Returns a buffer over a part of a slab. It can be detached, and must be before its reference is dropped. */
  view(offset: number, lengthBytes: number): ArrayBuffer {
    assert(this.#reach(offset + lengthBytes), 'a slab lies outside the memory');
    return this.#native.view(this.#address + BigInt(offset), lengthBytes);
  }

  /** Grows the memory to at least this size, unless another thread has done so. Returns false if the system refuses. */
  #reach(sizeBytes: number): boolean {
    if (sizeBytes <= this.#grownBytes) return true;
    const { memory } = this.handle;
    const wantedBytes = Math.min(
      Math.ceil(sizeBytes / growthBytes) * growthBytes,
      this.#isTaken.length * unitBytes,
    );
    try {
      memory.grow(Math.max(0, wantedBytes / webAssemblyPageBytes - memory.grow(0)));
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
    }
    this.#grownBytes = memory.grow(0) * webAssemblyPageBytes;
    return sizeBytes <= this.#grownBytes;
  }

  /** Takes all of these units, or none if another thread was faster. */
  #claim(first: number, count: number): boolean {
    for (let done = 0; done < count; done += 1) {
      if (Atomics.compareExchange(this.#isTaken, first + done, 0, 1) === 0) continue;
      this.#unclaim(first, done);
      return false;
    }
    return true;
  }

  #unclaim(first: number, count: number): void {
    for (let unit = first; unit < first + count; unit += 1) Atomics.store(this.#isTaken, unit, 0);
  }

  #planTrim(): void {
    if (this.#isTrimPlanned) return;
    this.#isTrimPlanned = true;
    setTimeout(() => this.#trim(), idleSeconds * 1000).unref();
  }

  /** Gives the pages of idle units back to the system. A huge page goes as a whole, or it would come back as small ones. */
  #trim(): void {
    this.#isTrimPlanned = false;
    const now = currentSecond();
    const { length } = this.#freedAt;
    for (let first = 0, count = 1; first < length; first += count) {
      count = first < this.#firstHuge ? 1 : Math.min(hugeUnits, length - first);
      const freedAt = this.#freedAt.subarray(first, first + count);
      const latest = Math.max(...freedAt);
      // The release of a taken unit plans the next trim.
      if (latest === 0 || this.#isTaken.subarray(first, first + count).includes(1)) continue;
      if (now - latest < idleSeconds) this.#planTrim();
      else if (this.#claim(first, count)) {
        this.#native.discard(this.#address + BigInt(first * unitBytes), count * unitBytes);
        freedAt.fill(0);
        this.#unclaim(first, count);
      }
    }
  }
}

function currentSecond(): number {
  return Math.ceil(process.uptime());
}
