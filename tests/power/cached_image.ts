import { fstatSync, openSync, readSync, writeSync } from 'node:fs';

/** A write can tear at this boundary. */
const sectorBytes = 4096;
/** Like a real disk, it writes out a cache that is full. */
const cacheBytes = 256 * 1024 ** 2;

/** A disk image with a volatile write cache: a write is durable only after the next flush. */
export class CachedImage {
  readonly sizeBytes: number;
  readonly #file: number;
  #unflushed: { readonly offset: number; readonly before: Buffer; readonly after: Buffer }[] = [];
  #unflushedBytes = 0;

  constructor(path: string) {
    this.#file = openSync(path, 'r+');
    this.sizeBytes = fstatSync(this.#file).size;
  }

  read(offset: number, length: number): Buffer {
    const bytes = Buffer.alloc(length);
    return bytes.subarray(0, readSync(this.#file, bytes, 0, length, offset));
  }

  write(offset: number, bytes: Buffer): void {
    if (this.#unflushedBytes > cacheBytes) this.flush();
    this.#unflushed.push({ offset, before: this.read(offset, bytes.length), after: Buffer.from(bytes) });
    this.#unflushedBytes += bytes.length;
    this.#store(offset, bytes);
  }

  flush(): void {
    this.#unflushed = [];
    this.#unflushedBytes = 0;
  }

  /** Undoes the unflushed writes, except for the sectors for which `survives` returns true. */
  losePower(survives: () => boolean): void {
    for (const { offset, before } of this.#unflushed.toReversed()) this.#store(offset, before);
    for (const { offset, after } of this.#unflushed) {
      for (let at = 0; at < after.length; at += sectorBytes)
        if (survives()) this.#store(offset + at, after.subarray(at, at + sectorBytes));
    }
    this.flush();
  }

  #store(offset: number, bytes: Buffer): void {
    if (writeSync(this.#file, bytes, 0, bytes.length, offset) < bytes.length)
      throw new Error('there is no space for a disk image');
  }
}
