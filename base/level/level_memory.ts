import { readdir } from 'node:fs/promises';

/**
 * Tells when LevelDB may move rows from its memory to a table. LevelDB does so at the start of a write, if its memory
 * table is larger than the write buffer. It then starts a new memory table and a new log file.
 *
 * The size of a memory table is an upper estimate, based on how LevelDB 1.20 allocates memory (`util/arena.cc`,
 * `db/skiplist.h`). If the estimate exceeds the write buffer, the log files show whether a new table has begun. So the
 * answer can be wrong in one direction only: LevelDB may not move its rows yet although this class says that it might.
 */
export class LevelMemory {
  readonly #directory: string;
  readonly #bufferBytes: number;
  /** Number of the newest known log file. */
  #log = 0;
  /** Rows that the current memory table may contain. */
  #rows = new RowBytes();
  /** Rows written since `#log` was last confirmed as the newest log. */
  #sinceLastPoll = new RowBytes();

  /** Must be created directly after the database was opened, when LevelDB's memory is empty. */
  constructor(directory: string, bufferBytes: number) {
    this.#directory = directory;
    this.#bufferBytes = bufferBytes;
  }

  /** Whether the next write may start a new memory table. If not, all rows of the current one stay in memory. */
  async mayMove(): Promise<boolean> {
    if (this.#rows.maxBytes <= this.#bufferBytes) return false;
    if (this.#sinceLastPoll.maxBytes >= this.#bufferBytes / pollsPerBuffer) await this.#pollLogFiles();
    return this.#rows.maxBytes > this.#bufferBytes;
  }

  /** Counts the rows of a write. Must be called after each write, including failed ones. */
  wrote(operations: Iterable<{ readonly key: Uint8Array; readonly value?: Uint8Array }>): void {
    for (const { key, value } of operations) {
      this.#rows.add(key.length, value?.length ?? 0);
      this.#sinceLastPoll.add(key.length, value?.length ?? 0);
    }
  }

  async #pollLogFiles(): Promise<void> {
    const log = await newestLog(this.#directory);
    // The new table began after the old log was last seen, so it contains at most the rows written since then.
    if (log !== this.#log) this.#rows = this.#sinceLastPoll;
    this.#log = log;
    this.#sinceLastPoll = new RowBytes();
  }
}

/**
 * How often the directory is read while one write buffer fills. With thousands of tables, a directory read takes a
 * millisecond, so not every write does one.
 */
const pollsPerBuffer = 64;

/** Size of LevelDB's memory blocks. Anything larger than a quarter of a block is allocated separately. */
const blockBytes = 4096;
/** Size of an empty memory table, with a reserve because the number of pointers in a skip list is random. */
const emptyTableBytes = 3 * blockBytes;
/**
 * Size of a row's node in the skip list: the key's address, 4/3 pointers on average (counted as 3/2), and alignment.
 */
const nodeBytes = 8 + 12 + 7;

/** Upper estimate of the memory that rows take in LevelDB. */
class RowBytes {
  #inBlocks = 0;
  #largestInBlocks = nodeBytes;
  #separate = 0;

  add(keyBytes: number, valueBytes: number): void {
    // LevelDB adds a sequence number and a type to the key.
    const bytes = keyBytes + 8 + lengthBytes(keyBytes + 8) + valueBytes + lengthBytes(valueBytes);
    this.#inBlocks += nodeBytes;
    if (bytes > blockBytes / 4) {
      this.#separate += bytes + 8;
    } else {
      this.#inBlocks += bytes;
      this.#largestInBlocks = Math.max(this.#largestInBlocks, bytes);
    }
  }

  get maxBytes(): number {
    // The end of a block stays unused if the next row does not fit.
    const used = blockBytes - this.#largestInBlocks;
    return emptyTableBytes + this.#separate + (this.#inBlocks * (blockBytes + 8)) / used;
  }
}

/** Returns how many bytes LevelDB needs to store a length, with 7 bits per byte. */
function lengthBytes(length: number): number {
  return length < 2 ** 7 ? 1 : length < 2 ** 14 ? 2 : 5;
}

/** Returns the number of the newest log file, which changes when LevelDB starts a new memory table. */
export async function newestLog(directory: string): Promise<number> {
  let newest = 0;
  for (const name of await readdir(directory)) {
    const digits = /^(\d+)\.log$/.exec(name)?.[1];
    if (digits !== undefined) newest = Math.max(newest, Number(digits));
  }
  return newest;
}
