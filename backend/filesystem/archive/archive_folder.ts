import { stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ByteReader, ByteWriter } from '../../../base/bytes/byte_codec.ts';
import { placeCheck } from '../../../base/files/covered_folder.ts';
import { syncDirectory } from '../../../base/files/durable_files.ts';
import { makePrivateDirectory } from '../../../base/files/private_directory.ts';
import { hasCode, unlessMissing } from '../../../base/system_errors.ts';
import { ArchiveFiles } from '../../../s3db/backup/archive/archive_files.ts';
import { ArchiveDamagedError } from '../../../s3db/backup/archive/archive_store.ts';
import { readBase, writeBase, type PartCheck } from '../../../s3db/backup/archive/bases.ts';
import {
  baseName,
  catalogOf,
  partName,
  type Base,
  type Catalog,
} from '../../../s3db/backup/archive/catalog.ts';
import { DirectoryStore } from '../../../s3db/backup/archive/directory_store.ts';
import { readJson, writeJson } from '../../../s3db/backup/archive/feed_messages.ts';
import { basePieces } from '../../../s3db/backup/archive/log_feed.ts';
import { decodeSnapshot, encodeSnapshot, type SnapshotRow } from '../../../s3db/state/state_snapshot.ts';
import type { LevelOperation } from '../../../s3db/tables/level_tables.ts';
import { operationsOf, positionIn, type Entry, type Position } from './entries.ts';
import { entriesOfJournal, journalName, journalsAmong, type JournalFile } from './journal.ts';

/** Says that a chain has every write of the database. It is removed before that stops being true. */
export interface Head {
  readonly chain: number;
  /** Content of `fs/run`. If that has changed, a release without the archive has been started. */
  readonly run: number;
  /** The journal was durable up to here. */
  readonly position: Position;
  /** Whether the database was closed at `position`. */
  readonly isClosed: boolean;
}

/** The files of an archive, as their names describe them. All lists begin with the oldest. */
export interface Listing extends Pick<Catalog, 'bases' | 'parts'> {
  readonly journals: readonly JournalFile[];
}

export type ApplyOperations = (operations: readonly LevelOperation[]) => Promise<void>;

const headName = 'head';
/** The files belong to the folder that they lie in, so they name no cluster or database of their own. */
const owner = 'filesystem';

/** The files of one database's archive; see README.md. */
export class ArchiveFolder {
  readonly path: string;
  /** Call it before each change. The archive of a store that is mounted over this one has files with the same names. */
  readonly confirmPlace: () => Promise<void>;
  #files: ArchiveFiles;

  /** @param basePath the folder of the store, which outlasts that of the archive */
  constructor(path: string, basePath: string) {
    this.path = path;
    this.confirmPlace = placeCheck(basePath);
    this.#files = filesIn(path);
  }

  /** Creates the folder if it is missing. */
  async prepare(): Promise<void> {
    await this.confirmPlace();
    await makePrivateDirectory(dirname(this.path));
    await makePrivateDirectory(this.path);
    this.#files = filesIn(this.path);
  }

  async list(): Promise<Listing> {
    const names = (await unlessMissing(this.#files.store.list(), 'ENOTDIR')) ?? [];
    const { bases, parts } = catalogOf(names);
    return { bases, parts, journals: journalsAmong(names) };
  }

  /** Returns undefined if the head is missing or damaged. */
  async readHead(): Promise<Head | undefined> {
    return unlessDamaged(async () => readJson(new ByteReader(await this.#files.read(headName))) as Head);
  }

  async writeHead(head: Head): Promise<void> {
    const out = new ByteWriter();
    writeJson(out, head);
    await this.confirmPlace();
    await this.#files.write(headName, out.finish());
  }

  async removeHead(): Promise<void> {
    await unlessMissing(
      this.remove([headName]).then(() => syncDirectory(this.path)),
      'ENOTDIR',
    );
  }

  async remove(names: readonly string[]): Promise<void> {
    for (const name of names) {
      await this.confirmPlace();
      await this.#files.store.delete(name);
    }
  }

  async bytesOf(names: readonly string[]): Promise<number> {
    let bytes = 0;
    for (const name of names) bytes += (await unlessMissing(stat(join(this.path, name))))?.size ?? 0;
    return bytes;
  }

  /** Stores the rows that a database has at a position. */
  writeBase(
    rows: AsyncIterable<SnapshotRow>,
    {
      chain,
      position,
      admit,
    }: { readonly chain: number; readonly position: Position; readonly admit: PartCheck },
  ): Promise<Base> {
    const { index, term } = position;
    const timeMs = Date.now();
    const meta = { index, term, configuration: { voters: [], learners: [], removed: [] } };
    const snapshot = { pieces: () => encodeSnapshot({ meta, logTimeMs: position.timeMs }, rows) };
    const pieces = basePieces({ database: owner, index, term, timeMs }, snapshot);
    return writeBase(this.#files, {
      chain,
      pieces,
      admit: (part) => this.confirmPlace().then(() => admit?.(part)),
    });
  }

  /** Reads all parts of a base. */
  async isIntact(base: Base, signal?: AbortSignal): Promise<boolean> {
    const read = async (): Promise<true> => {
      for await (const _ of readBase(this.#files, base)) signal?.throwIfAborted();
      return true;
    };
    return (await unlessDamaged(read)) ?? false;
  }

  /** Returns the last of these bases that is intact. */
  async lastIntact(bases: readonly Base[]): Promise<Base | undefined> {
    for (const base of bases.toReversed()) if (await this.isIntact(base)) return base;
    return undefined;
  }

  /** Returns the position of the last entry of a chain that can be read. */
  async lastPosition(chain: number): Promise<Position | undefined> {
    for (const file of (await this.#journalsOf(chain)).toReversed()) {
      const last = (await this.#entriesOf(file)).at(-1);
      if (last !== undefined) return last.position;
    }
    return undefined;
  }

  /** Yields the entries after an index, up to the first gap. */
  async *entriesAfter({ chain, index }: Pick<Base, 'chain' | 'index'>): AsyncGenerator<Entry> {
    const files = await this.#journalsOf(chain);
    const first = files.findLastIndex(({ after }) => after <= index);
    let last = index;
    const rest = first === -1 ? [] : files.slice(first);
    for (const [at, file] of rest.entries()) {
      for (const entry of await this.#entriesOf(file)) {
        // A process that was paused may have added this to its file after another one had taken over.
        if (entry.position.index > (rest[at + 1]?.after ?? Infinity)) break;
        if (entry.position.index <= last) continue;
        if (entry.position.index > ++last) return;
        yield entry;
      }
    }
  }

  /**
   * Gives an empty database the rows of a base, and the entries after it. Resolves with the position reached.
   * @throws ArchiveDamagedError
   */
  async replay(
    base: Base,
    { apply, untilMs = Infinity }: { readonly apply: ApplyOperations; readonly untilMs?: number },
  ): Promise<Position> {
    let position: Position | undefined;
    await decodeSnapshot(readBase(this.#files, base), (rows) => {
      const puts = rows.map(([key, value]) => ({ type: 'put' as const, key, value }));
      for (const put of puts) position ??= positionIn(put);
      return apply(puts);
    });
    if (position === undefined)
      throw new ArchiveDamagedError(`${this.path}/${baseName(base)} has no position`);
    for await (const entry of this.entriesAfter(base)) {
      if (entry.position.timeMs > untilMs) break;
      await apply(operationsOf(entry));
      ({ position } = entry);
    }
    return position;
  }

  async #journalsOf(chain: number): Promise<JournalFile[]> {
    return (await this.list()).journals.filter((file) => file.chain === chain);
  }

  async #entriesOf(file: JournalFile): Promise<Entry[]> {
    const bytes = await unlessDamaged(() => this.#files.store.get(journalName(file)));
    return bytes === undefined ? [] : entriesOfJournal(bytes);
  }
}

/** Returns the names of the listed files, in an order of deletion that leaves no base without its parts. */
export function namesOf({ bases = [], parts = [], journals = [] }: Partial<Listing>): string[] {
  return [
    ...bases.map(baseName),
    ...parts.map((one) => partName(one, one.part)),
    ...journals.map(journalName),
  ];
}

function filesIn(path: string): ArchiveFiles {
  const files = new ArchiveFiles(new DirectoryStore(path, 0), owner);
  files.checkDatabase(owner);
  return files;
}

async function unlessDamaged<T>(read: () => Promise<T>): Promise<T | undefined> {
  try {
    return await read();
  } catch (error) {
    if (error instanceof ArchiveDamagedError || hasCode(error, 'EIO', 'ENOTDIR')) return undefined;
    throw error;
  }
}
