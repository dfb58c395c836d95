import { setImmediate as nextTurn } from 'node:timers/promises';
import { LogFullError } from '../../wal/errors.ts';
import { causesOf } from '../../base/text/error_causes.ts';
import { abortable } from '../../base/async/waiting.ts';
import { IndexDamagedError, IndexLostError } from '../errors.ts';
import { hasCode } from '../../base/system_errors.ts';
import type { IndexOperation, IndexStorage } from '../../base/level/index_storage.ts';
import { LevelDamagedError } from '../../base/level/damage.ts';
import { needsRebuild } from '../../base/level/level_rebuild.ts';
import {
  destroyLevel,
  emptyLevel,
  hasLevel,
  LevelStore,
  isLevelFull,
  type LevelStoreOptions,
} from '../../base/level/level_store.ts';

/** Maximum number of keys that one call of LevelDB looks up. */
const MAX_KEYS = 512;

interface LevelIndexOptions extends Pick<LevelStoreOptions, 'wasSeized'> {
  /** Whether a file that the disk can't read is an error. Default: it is damage, and the index is deleted. */
  readonly keepsUnreadable?: boolean;
  readonly signal?: AbortSignal | undefined;
  /** Size of the tables up to which `open` checks them. Larger ones are checked in the background. Default: no limit. */
  readonly foregroundBytes?: number;
}

/** An index that may still check its files when it is open. */
export interface CheckedLater extends IndexStorage {
  /**
   * Resolves when all files have passed.
   * @throws IndexDamagedError, and the reason of an aborted `signal`
   */
  checked?(signal: AbortSignal): Promise<void>;
}

/** Whether an error means that the contents of the index are wrong, so that the next opening rebuilds it. */
export function isIndexLost(error: unknown): boolean {
  return causesOf(error).some((one) => one instanceof IndexLostError || one instanceof LevelDamagedError);
}

/**
 * `IndexStorage` on a Level database. The database is deleted and created again, empty, if it is damaged or was written
 * by an older version, whose rows may be out of date. The segments of the log contain everything to rebuild the index.
 */
export class LevelIndex implements CheckedLater {
  /** Whether the existing index had to be deleted. */
  readonly discarded: boolean;
  #store: LevelStore;
  readonly #directory: string;
  /** Keys that were asked for in this turn of the event loop. One call looks up all of them, which saves CPU time. */
  #lookup: { readonly keys: Uint8Array[]; readonly values: Promise<(Uint8Array | undefined)[]> } | undefined;

  private constructor(parts: {
    readonly store: LevelStore;
    readonly directory: string;
    readonly discarded: boolean;
  }) {
    this.#store = parts.store;
    this.#directory = parts.directory;
    this.discarded = parts.discarded;
  }

  /**
   * Opens the index.
   * @throws LogFullError if the disk is too full to open the database
   */
  static async open(directory: string, options: LevelIndexOptions = {}): Promise<LevelIndex> {
    try {
      // The store holds the log's lock, so no other process has this index open.
      const mustExist = await hasLevel(directory);
      if (await needsRebuild(directory))
        throw new LevelDamagedError(`${directory}: an older version wrote it`);
      const check = { signal: options.signal, foregroundBytes: options.foregroundBytes ?? Infinity };
      const store = await openLevel(directory, { mustExist, check, wasSeized: options.wasSeized });
      return new LevelIndex({ store, directory, discarded: false });
    } catch (error) {
      if (!isDamage(error)) throw error;
      if (options.keepsUnreadable === true && hasCode(error.cause, 'EIO')) throw error.cause;
    }
    return new LevelIndex({ store: await openEmptied(directory), directory, discarded: true });
  }

  async checked(signal: AbortSignal): Promise<void> {
    await abortable(signal, () =>
      this.#store.checked.catch((error: unknown) => {
        throw new IndexDamagedError('the check of its files failed', { cause: error });
      }),
    );
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    if (this.#lookup === undefined || this.#lookup.keys.length === MAX_KEYS) {
      const keys: Uint8Array[] = [];
      const values = nextTurn().then(() => {
        if (this.#lookup?.keys === keys) this.#lookup = undefined;
        return this.#store.getMany(keys);
      });
      this.#lookup = { keys, values };
    }
    const place = this.#lookup.keys.push(key) - 1;
    return (await this.#lookup.values)[place];
  }

  async write(operations: readonly IndexOperation[]): Promise<void> {
    const batch = operations.map(({ key, value }) =>
      value === undefined ? { type: 'del' as const, key } : { type: 'put' as const, key, value },
    );
    await this.#store.batch(batch, { sync: true });
  }

  async *entries(range: {
    readonly from: Uint8Array;
    readonly to: Uint8Array;
  }): AsyncGenerator<readonly [Uint8Array, Uint8Array]> {
    for await (const entry of this.#store.iterate({ gte: range.from, lt: range.to })) yield entry;
  }

  async clear(): Promise<void> {
    // Deleting the files needs no write per key and leaves no damaged table behind.
    await this.#store.close();
    this.#store = await openEmptied(this.#directory);
  }

  close(): Promise<void> {
    return this.#store.close();
  }

  async destroy(): Promise<void> {
    await this.#store.close();
    await destroyLevel(this.#directory);
  }
}

/** The directory is neither removed nor created, so that nothing is written below a mount point whose disk is gone. */
async function openEmptied(directory: string): Promise<LevelStore> {
  await emptyLevel(directory);
  return openLevel(directory, { mustExist: true });
}

/** @throws LogFullError if the disk is too full to open the database */
async function openLevel(
  directory: string,
  options: Pick<LevelStoreOptions, 'mustExist' | 'check' | 'wasSeized'>,
): Promise<LevelStore> {
  try {
    return await LevelStore.open(directory, { compression: false, ...options });
  } catch (error) {
    if (isLevelFull(error)) throw new LogFullError(`no space left to open ${directory}`, { cause: error });
    throw error;
  }
}

/** Whether the contents are wrong. All other errors, such as those of a read-only or missing disk, say nothing about them. */
function isDamage(error: unknown): error is Error {
  return (
    error instanceof LevelDamagedError || (error instanceof Error && hasCode(error.cause, 'LEVEL_CORRUPTION'))
  );
}
