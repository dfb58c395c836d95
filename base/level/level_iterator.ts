import type { DiskCalls } from '../files/disk_calls.ts';
import type { LevelCursor } from './level_database.ts';

const pageItems = 1000;

export interface LevelIterator<T> extends LevelCursor<T>, AsyncIterable<T> {
  /** Returns all remaining items and closes the iterator. */
  all(): Promise<T[]>;
}

/** An iterator whose reads wait for their turn at the disk. */
export class QueuedIterator<T> implements LevelIterator<T> {
  readonly #cursor: LevelCursor<T>;
  readonly #calls: DiskCalls;
  #reading: Promise<unknown> | undefined;

  constructor(cursor: LevelCursor<T>, calls: DiskCalls) {
    this.#cursor = cursor;
    this.#calls = calls;
  }

  nextv(size: number): Promise<T[]> {
    const reading = this.#calls.run(() => this.#cursor.nextv(size));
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
