import { link, readdir, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { DiskCalls } from '../files/disk_calls.ts';
import { syncDirectory } from '../files/durable_files.ts';
import { hasCode, unlessMissing } from '../system_errors.ts';
import { LevelDamagedError } from './damage.ts';
import { checkAllButTables, checkTable, type LiveTable } from './level_check.ts';
import { readLogFile } from './log_file.ts';
import { readManifest } from './manifest.ts';

export interface CheckOptions {
  /** Ends the part of the check that `LevelStore.open` waits for. */
  readonly signal?: AbortSignal | undefined;
  /** Size of all tables up to which they are checked before the database opens. Default 8 MiB. */
  readonly foregroundBytes?: number;
  /** Whether a damaged database is used all the same, unless the disk can't read it. Default false. */
  readonly toleratesDamage?: boolean;
}

/** Keys that a read has looked at, with both ends. A missing end is open. */
interface KeySpan {
  readonly first: Uint8Array | undefined;
  readonly last: Uint8Array | undefined;
  /** Side on which an iterator has also looked at the next row of each level. */
  readonly ahead?: 'before' | 'after';
}

const LINK = /^(\d+)\.unchecked$/;

/**
 * Checks the tables of a database while it is in use. LevelDB verifies no checksum of a table, so:
 * - The result of a read is held back until the tables that it depends on have passed (`cover`).
 * - A compaction copies damage into new tables with valid checksums, and deletes the old ones. So each table has a second
 *   name, a hard link, until it has passed, and all reads depend on the tables that were compacted.
 * - Links that are found at a start mean that the last check failed or was cut short, perhaps by a table that makes
 *   LevelDB crash. Then everything is checked before the database opens.
 */
export class BackgroundCheck {
  readonly #directory: string;
  readonly #calls: DiskCalls;
  readonly #options: CheckOptions;
  readonly #result = Promise.withResolvers<boolean>();
  /** Tables that have a link and haven't passed. Each has a promise once its check is queued. */
  readonly #unchecked = new Map<LiveTable, Promise<void> | undefined>();
  /** Tables that are still where they were at the start, for each level in the order of their keys. */
  #levels: LiveTable[][] = [];
  /** Links of an earlier process that aren't needed any more. They are removed only under the database's lock. */
  #oldLinks: string[] = [];
  #manifest = '';
  /** Resolves when the tables have passed that this much of the MANIFEST says were compacted. */
  #compacted = { manifestBytes: 0, passed: Promise.resolve() };
  #queue: Promise<unknown> = Promise.resolve();
  #running: Promise<void> | undefined;
  #closing: Promise<void> | undefined;
  #isClosed = false;
  #failure: Error | undefined;

  constructor(directory: string, parts: { readonly calls: DiskCalls; readonly options: CheckOptions }) {
    this.#directory = directory;
    this.#calls = parts.calls;
    this.#options = parts.options;
    // Reads and writes throw the error too, so nobody has to wait for the result.
    this.#result.promise.catch(() => undefined);
  }

  /** See `LevelStore.checked`. */
  get result(): Promise<boolean> {
    return this.#result.promise;
  }

  /**
   * Checks what LevelDB reads when it opens the database, and links the other tables.
   * @throws like `checkLevel`
   */
  async beforeOpen(): Promise<void> {
    const { signal, foregroundBytes = 8 * 1024 * 1024 } = this.#options;
    let oldLinks: string[] = [];
    /** Name of the table or link that is being checked. */
    let suspect: string | undefined;
    try {
      const { tables, names } = await checkAllButTables(this.#directory);
      oldLinks = names.filter((name) => LINK.test(name));
      const isLarge = tables.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) > foregroundBytes;
      // Level 0 has a few tables, and nearly every read looks at them.
      if (isLarge && oldLinks.length === 0) await this.#link(tables.filter(({ level }) => level > 0));
      for (const table of tables) {
        signal?.throwIfAborted();
        suspect = table.name;
        if (!this.#unchecked.has(table)) await checkTable(join(this.#directory, suspect), table.sizeBytes);
      }
      const live = new Set(tables.map(({ name }) => linkName(name)));
      for (suspect of oldLinks) if (!live.has(suspect)) await checkTable(join(this.#directory, suspect));
      this.#oldLinks = oldLinks;
    } catch (error) {
      await this.removeLinks();
      if (!this.#tolerates(error)) throw error;
      this.#fail(error);
      if (suspect !== undefined) await this.#keepDamaged(suspect, oldLinks);
    }
  }

  /** Keeps a damaged table for later starts, which would find no damage once LevelDB has compacted it. */
  async #keepDamaged(name: string, oldLinks: readonly string[]): Promise<void> {
    const kept = linkName(name);
    // The other links would keep the space of every compacted table.
    this.#oldLinks = oldLinks.filter((other) => other !== kept);
    // If the link is there already, or the disk is full or has no hard links, the damage is reported all the same.
    await link(join(this.#directory, name), join(this.#directory, kept)).then(
      () => syncDirectory(this.#directory),
      () => undefined,
    );
  }

  /** Begins the check of the linked tables. Must be called directly after LevelDB has opened the database. */
  async afterOpen(): Promise<void> {
    for (const name of this.#oldLinks) await rm(join(this.#directory, name), { force: true });
    if (this.#unchecked.size === 0) {
      this.#result.resolve(true);
      return;
    }
    // LevelDB begins a MANIFEST when it opens a database, and then only appends to it.
    const current = await readFile(join(this.#directory, 'CURRENT'), 'latin1');
    this.#manifest = join(this.#directory, current.trimEnd());
    this.#running = this.#run().catch((error: unknown) => this.#fail(error));
  }

  /** Whether reads must call `cover`. */
  get isPending(): boolean {
    return this.#unchecked.size > 0 || this.#failure !== undefined;
  }

  /** @throws the reason why the check has failed, unless it is tolerated */
  assertUsable(): void {
    if (this.#failure !== undefined && !this.#tolerates(this.#failure)) throw this.#failure;
  }

  /**
   * Resolves when a read that has ended can be trusted.
   * @throws like `assertUsable`
   */
  async cover(spans: readonly KeySpan[]): Promise<void> {
    if (this.#failure === undefined) {
      try {
        await this.#checkCompacted();
        const tables = spans.flatMap((span) => this.#levels.flatMap((level) => tablesIn(level, span)));
        await this.#check(tables);
      } catch (error) {
        if (this.#isClosed) throw error;
        this.#fail(error);
      }
    }
    this.assertUsable();
  }

  /** Ends the check. Must be called after LevelDB has closed the database, so that no compaction follows. */
  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  async #close(): Promise<void> {
    await this.#running;
    if (this.#failure === undefined && this.#unchecked.size > 0)
      await this.#checkCompacted().catch((error: unknown) => this.#fail(error));
    this.#isClosed = true;
    await this.#queue;
    this.#result.resolve(false);
    if (this.#failure === undefined) await this.removeLinks();
  }

  /** Removes the links that this check has made. No compaction may have read their tables. */
  async removeLinks(): Promise<void> {
    for (const table of this.#unchecked.keys()) await rm(this.#linkOf(table), { force: true });
    // Reads that are still under way must not take these tables for checked.
    if (!this.#isClosed) this.#unchecked.clear();
  }

  async #link(tables: readonly LiveTable[]): Promise<void> {
    try {
      for (const table of tables) {
        this.#options.signal?.throwIfAborted();
        await link(join(this.#directory, table.name), this.#linkOf(table));
        this.#unchecked.set(table, undefined);
      }
      await syncDirectory(this.#directory);
    } catch {
      // The disk is full or has no hard links. The caller then checks all tables, and meets any other problem again.
      await this.removeLinks();
      return;
    }
    const sorted = tables.toSorted((a, b) => Buffer.compare(a.first, b.first));
    this.#levels = [...Map.groupBy(sorted, ({ level }) => level).values()];
  }

  async #run(): Promise<void> {
    for (const table of this.#unchecked.keys()) {
      if (this.#closing !== undefined) return;
      // The links of compacted tables take space, so these come first.
      await this.#checkCompacted();
      await this.#check([table]);
    }
    this.#levels = [];
    this.#result.resolve(true);
  }

  /** LevelDB writes the result of a compaction to the MANIFEST before any read can see it. */
  async #checkCompacted(): Promise<void> {
    const { size } = await this.#calls.runEssential(() => stat(this.#manifest));
    if (size > this.#compacted.manifestBytes) {
      const passed = this.#compacted.passed.then(async () => {
        const { tables } = readManifest(readLogFile(await readFile(this.#manifest)).records);
        const isInPlace = ({ number, level }: LiveTable): boolean => tables.get(number)?.level === level;
        await this.#check(this.#levels.flat().filter((table) => !isInPlace(table)));
        this.#levels = this.#levels.map((level) => level.filter(isInPlace));
      });
      this.#compacted = { manifestBytes: size, passed };
    }
    await this.#compacted.passed;
  }

  /** Checks one table at a time, so that the check takes one thread and little of each turn of the event loop. */
  async #check(tables: readonly LiveTable[]): Promise<void> {
    for (const table of tables) {
      if (!this.#unchecked.has(table)) continue;
      let passed = this.#unchecked.get(table);
      if (passed === undefined) {
        passed = this.#queue.then(() => this.#checkLink(table));
        this.#unchecked.set(table, passed);
        // The caller gets the error.
        this.#queue = passed.catch(() => undefined);
      }
      await passed;
    }
  }

  async #checkLink(table: LiveTable): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#isClosed) throw new Error(`${this.#directory} is closed`);
    try {
      await checkTable(this.#linkOf(table), table.sizeBytes);
    } catch (error) {
      this.#fail(error);
      if (this.#tolerates(error)) {
        // The database stays in use, and its links would keep the space of every compacted table.
        this.#unchecked.delete(table);
        await this.removeLinks();
      }
      throw error;
    }
    await rm(this.#linkOf(table));
    this.#unchecked.delete(table);
  }

  #fail(error: unknown): void {
    this.#failure ??= error instanceof Error ? error : new Error(String(error));
    this.#result.reject(this.#failure);
  }

  #tolerates(error: unknown): boolean {
    const isReadable = error instanceof LevelDamagedError && !hasCode(error.cause, 'EIO');
    return isReadable && this.#options.toleratesDamage === true;
  }

  #linkOf(table: LiveTable): string {
    return join(this.#directory, linkName(table.name));
  }
}

/** Removes all links of a closed database, whose rows are given up. */
export async function forgetCheck(directory: string): Promise<void> {
  const names = (await unlessMissing(readdir(directory))) ?? [];
  for (const name of names) if (LINK.test(name)) await rm(join(directory, name));
}

function linkName(name: string): string {
  return name.replace(/(?:ldb|sst)$/, 'unchecked');
}

/** Returns the tables of a level that a read has looked at. */
function tablesIn(level: readonly LiveTable[], { first, last, ahead }: KeySpan): LiveTable[] {
  const from = first === undefined ? 0 : countWhile(level, (table) => Buffer.compare(table.last, first) < 0);
  const to =
    last === undefined ? level.length : countWhile(level, (table) => Buffer.compare(table.first, last) <= 0);
  // An iterator that goes backwards begins with a step forwards.
  return level.slice(ahead === 'before' ? Math.max(0, from - 1) : from, ahead === undefined ? to : to + 1);
}

/** Returns the number of leading tables for which a condition holds, by binary search. */
function countWhile(tables: readonly LiveTable[], holds: (table: LiveTable) => boolean): number {
  let [low, high] = [0, tables.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    const table = tables[middle];
    if (table !== undefined && holds(table)) low = middle + 1;
    else high = middle;
  }
  return low;
}
