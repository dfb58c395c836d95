import type { DiskCalls } from '../files/disk_calls.ts';
import type { LevelCursor } from './level_database.ts';

const pageItems = 1000;

export interface LevelIterator<T> extends LevelCursor<T>, AsyncIterable<T> {
  /** Returns all remaining items and closes the iterator. */
  all(): Promise<T[]>;
}

/** Returns a cursor whose reads wait for their turn at the disk. */
export function queuedCursor<T>(cursor: LevelCursor<T>, calls: DiskCalls): LevelCursor<T> {
  return {
    nextv: (size) => calls.run(() => cursor.nextv(size)),
    seek: (target) => cursor.seek(target),
    close: () => cursor.close(),
  };
}

export class CursorIterator<T> implements LevelIterator<T> {
  readonly #cursor: LevelCursor<T>;
  #reading: Promise<unknown> | undefined;

  constructor(cursor: LevelCursor<T>) {
    this.#cursor = cursor;
  }

  nextv(size: number): Promise<T[]> {
    const reading = this.#cursor.nextv(size);
    this.#reading = reading;
    return reading;
  }

  seek(target: Uint8Array): void {
    this.#cursor.seek(target);
  }

  async all(): Promise<T[]> {
    const items: T[] = [];
    for await (const item of this) items.push(item);
    return items;
  }

  async close(): Promise<void> {
    // The reader gets the error of its read.
    await this.#reading?.catch(() => undefined);
    await this.#cursor.close();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T> {
    try {
      for (let page = await this.nextv(pageItems); page.length > 0; page = await this.nextv(pageItems))
        for (const item of page) yield item;
    } finally {
      await this.close();
    }
  }
}
