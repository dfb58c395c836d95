import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { byteString } from '../../../base/bytes/byte_string.ts';
import { ArchiveUnavailableError, type ArchiveStore } from '../../../s3db/backup/archive/archive_store.ts';
import { essential } from '../../../s3db/database.ts';
import { UnavailableError, UnknownOutcomeError } from '../../../s3db/errors.ts';
import type { ContentId } from '../../data_store.ts';
import { tryBatch } from '../../state/state_rows.ts';
import { WriteMemory } from '../write/write_memory.ts';
import { surveyMembers, type ArchivePorts } from './archive_ports.ts';
import { forgetFile, readFileRow, readFileRows, recordFile, type FileRow } from './archive_rows.ts';
import { factsOf, historyPrefix, mintFileId } from './file_id.ts';
import { FileReader } from './file_reader.ts';
import { archiveLocation, readHistory } from './find_archives.ts';
import { protectionOf, type Protection } from './protection.ts';
import { FileSeal, sealBytes } from './sealed_file.ts';

/** The files of one history in a running store. Each is content with a content row, so it is repaired and moved as such. */
export class HistoryStore implements ArchiveStore {
  readonly location = archiveLocation;
  readonly #ports: ArchivePorts;
  readonly #history: string;
  readonly #prefix: Uint8Array;
  readonly #reader: FileReader;
  /** The archive has memory of its own, so that it never waits behind the uploads of clients. */
  readonly #memory = new WriteMemory();
  /** IDs by name, the newest last, as they were last listed or written. Undefined before the first listing. */
  #ids: Map<string, readonly ContentId[]> | undefined;

  constructor(ports: ArchivePorts, history: string) {
    const { secret, data, clock, timing } = ports;
    this.#ports = ports;
    this.#history = history;
    this.#prefix = historyPrefix(history);
    this.#reader = new FileReader({
      secret,
      codecs: data.codecs,
      deadline: { clock, ms: timing.callMs },
      onWrongShard: (id) => this.#heal(id),
    });
  }

  async list(): Promise<readonly string[]> {
    return (await this.files()).map(({ name }) => name);
  }

  /** Like `list`, with the sizes that were given to `put`, and the codes. */
  async files(): Promise<readonly Pick<FileRow, 'name' | 'sizeBytes' | 'data' | 'parity'>[]> {
    const rows = new Map((await available(() => this.#readAll())).map((row) => [row.name, row]));
    return Array.from(rows, ([name, { sizeBytes, data, parity }]) => ({
      name,
      sizeBytes: sizeBytes - sealBytes,
      data,
      parity,
    }));
  }

  async get(name: string): Promise<Uint8Array | undefined> {
    const row = (await available(() => this.#rowsOf(name))).at(-1);
    if (row === undefined) return undefined;
    const { contentId, blockSizeBytes, placement } = row;
    const shards = this.#ports.nodes().flatMap((node) => {
      const index = placement.indexOf(node.id);
      return index < 0 ? [] : [{ node, index, blockSizeBytes }];
    });
    return this.#reader.body({ contentId, shards }, name);
  }

  put(name: string, bytes: Uint8Array): Promise<void> {
    return available(async () => {
      if (this.#ids === undefined) await this.#readAll();
      const replaced = this.#ids?.has(name) === true ? await this.#rowsOf(name) : [];
      const id = await this.#write({ name, bytes }, replaced);
      this.#ids?.set(name, [id]);
      await this.#removeShards(replaced);
    });
  }

  /** The row goes first, so that no crash leaves a file that seems lost. */
  delete(name: string): Promise<void> {
    return available(async () => {
      const rows = await this.#rowsOf(name);
      if (rows.length === 0) return;
      await this.#ports.state.batch({ conditions: [essential], operations: rows.flatMap(forgetFile) });
      this.#ids?.delete(name);
      await this.#removeShards(rows);
    });
  }

  /** Asks the nodes how many shards the files have now. */
  protection(): Promise<Protection> {
    return available(() => protectionOf(this.#ports, this.#prefix));
  }

  /**
   * Returns the files of this history that are on the disks but have no row. A database that was started from an older
   * copy lacks the rows of the newest files, so only these files can show that it doesn't continue the history.
   */
  async unrecorded(): ReturnType<typeof readHistory> {
    const { files } = await surveyMembers(this.#ports, this.#prefix);
    const rows = await available(() => this.#readAll());
    const recorded = new Set(rows.map(({ contentId }) => byteString(contentId)));
    const others = [...files].flatMap(([id, file]) => (recorded.has(id) ? [] : [file]));
    return readHistory(this.#reader, others);
  }

  async #write(
    { name, bytes }: { readonly name: string; readonly bytes: Uint8Array },
    replaced: readonly FileRow[],
  ): Promise<ContentId> {
    const { data, state, clock, secret, randomBytes } = this.#ports;
    const history = this.#history;
    const { code } = data;
    const sizeBytes = bytes.length + sealBytes;
    // The new file must sort after those that it replaces, whatever the clock says.
    const writtenMs = Math.max(clock.nowMs(), ...replaced.map((row) => factsOf(row.contentId).writtenMs + 1));
    const id = mintFileId({ ...code, history, writtenMs, sizeBytes }, randomBytes);
    const sealed = Readable.from(new FileSeal(secret, id).seal({ history, name }, bytes));
    const written = await data.writeShards(id, sealed, { code, sizeBytes, memory: this.#memory });
    // A nearly full database must take this batch, because deleted content is freed only when the archive has gone on.
    const conditions = [essential, ...written.conditions];
    const operations = [...recordFile(id, name, written), ...replaced.flatMap(forgetFile)];
    if (await tryBatch(state, { conditions, operations })) return id;
    await data.remove(written.locator);
    throw new UnavailableError(`the epoch in which ${name} was written has ended`);
  }

  /** The sweep finds what stays on a node that is away. A queue would grow for as long as a disk is dead. */
  async #removeShards(rows: readonly FileRow[]): Promise<void> {
    for (const { locator } of rows) await this.#ports.data.remove(locator);
  }

  /** Returns the rows of a name, the newest last. There are several if two processes have written it at once. */
  async #rowsOf(name: string): Promise<readonly FileRow[]> {
    const known = await Promise.all(
      (this.#ids?.get(name) ?? []).map((id) => readFileRow(this.#ports.state, id)),
    );
    if (known.length > 0 && known.every((row) => row !== undefined)) return known;
    return (await this.#readAll()).filter((row) => row.name === name);
  }

  async #readAll(): Promise<readonly FileRow[]> {
    const rows = await readFileRows(this.#ports.state, this.#prefix);
    const ids = new Map<string, readonly ContentId[]>();
    for (const { name, contentId } of rows) ids.set(name, [...(ids.get(name) ?? []), contentId]);
    this.#ids = ids;
    return rows;
  }

  #heal(id: ContentId): void {
    const { data, secret } = this.#ports;
    data.heal(id, async (read) => {
      const sealed = await buffer(await read({ offset: 0, lengthBytes: factsOf(id).sizeBytes }));
      return new FileSeal(secret, id).openBody(sealed) !== undefined;
    });
  }
}

/** Turns the passing failures of the database and the nodes into the error after which an archiver tries again. */
async function available<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof UnavailableError || error instanceof UnknownOutcomeError)) throw error;
    throw new ArchiveUnavailableError(error.message, { cause: error });
  }
}
