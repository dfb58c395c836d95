import type { File, FileSystem } from '../base/files/file_system.ts';
import { hasCode, isNoSpace } from '../base/system_errors.ts';
import type { Position } from './append_log.ts';
import { MAX_RECORD_BYTES, RECORD_HEADER_BYTES } from './format.ts';
import type { SummaryOptions } from './log_options.ts';
import type { SegmentFiles } from './segment_files.ts';
import { readAround } from './segment_scanner.ts';
import {
  CHUNK_HEADER_BYTES,
  claimedLayout,
  decodeEntries,
  encodeChunkHeader,
  encodeEntry,
  encodeSummaryHeader,
  entryBytes,
  SUMMARY_HEADER_BYTES,
  type SummarizedRecord,
  type SummaryEntry,
  type SummaryLayout,
} from './summary_format.ts';

const CHUNK_BYTES = 256 * 1024;
/** Memory for chunks that wait for the disk. Appends never wait for a summary; beyond this, it is given up. */
const MAX_WAITING_BYTES = 32 * 1024 * 1024;

interface SummariesOptions extends SummaryOptions {
  readonly fileSystem: FileSystem;
  /** Directory of the summaries. */
  readonly directory: string;
  readonly files: SegmentFiles;
  readonly logId: Uint8Array;
  /** Free space that summaries leave alone. */
  readonly reserveBytes: number;
}

/** A summary that is being written. */
interface Draft {
  readonly segment: number;
  /** Entries that aren't queued for the disk yet, in the first `usedBytes`. */
  chunk: Buffer;
  usedBytes: number;
  /** Length of the file when all queued chunks are written. */
  lengthBytes: number;
  witnessOffset: number;
  file: File | undefined;
  isGivenUp: boolean;
}

/**
 * The summaries of a log's sealed segments: copies of the records of some types, in a small file for each segment. They
 * only save time. So nothing that goes wrong with one fails a call; its segment is then scanned instead.
 */
export class Summaries {
  readonly #options: SummariesOptions;
  readonly #drafts = new Map<number, Draft>();
  /** Changes of the directory run one after the other, so that a removal never overtakes a write. Never rejects. */
  #queue: Promise<void> = Promise.resolve();
  #waitingBytes = 0;

  private constructor(options: SummariesOptions) {
    this.#options = options;
  }

  static async open(options: SummariesOptions): Promise<Summaries> {
    const summaries = new Summaries(options);
    await summaries.#enqueue(() => options.fileSystem.makeDirectory(options.directory));
    return summaries;
  }

  /** Begins the summary of a segment. Returns false if it is being written already. */
  begin(segment: number): boolean {
    if (this.#drafts.has(segment)) return false;
    const empty = { chunk: Buffer.alloc(0), usedBytes: 0, file: undefined, isGivenUp: false };
    this.#drafts.set(segment, { segment, lengthBytes: SUMMARY_HEADER_BYTES, witnessOffset: 0, ...empty });
    return true;
  }

  /** Takes the next record of a segment, and copies what it needs. Does nothing without `begin`. */
  add({ type, key, pieces }: SummaryEntry, position: Position): void {
    const draft = this.#drafts.get(position.segment);
    if (draft === undefined || draft.isGivenUp) return;
    draft.witnessOffset = position.offset;
    if (!this.#options.types.includes(type)) return;
    const bytes = entryBytes(position);
    if (draft.usedBytes + bytes > draft.chunk.length) {
      this.#queueChunk(draft);
      draft.chunk = Buffer.allocUnsafe(Math.max(bytes, CHUNK_BYTES));
    }
    encodeEntry(draft.chunk.subarray(draft.usedBytes), { type, key, pieces, position });
    draft.usedBytes += bytes;
  }

  /** Ends what `begin` began. The summary is kept only if it got all records of the sealed segment. Never rejects. */
  end(segment: number, { isComplete }: { readonly isComplete: boolean }): Promise<void> {
    const draft = this.#drafts.get(segment);
    if (draft === undefined) return this.#queue;
    if (isComplete) this.#queueChunk(draft);
    else draft.isGivenUp = true;
    void this.#step(draft, (file) => this.#publish(draft, file));
    return this.#enqueue(async () => {
      this.#drafts.delete(segment);
      if (draft.file === undefined) return;
      await draft.file.close();
      if (draft.isGivenUp) await this.#unlink(this.#pathOf(segment, 'tmp'));
    });
  }

  /**
   * Yields the records in the summary of a sealed segment, which the caller holds.
   * @returns whether that were all. If not, the summary is missing or invalid; the records so far were right.
   */
  async *read(segment: number): AsyncGenerator<readonly SummarizedRecord[], boolean> {
    const { fileSystem, logId } = this.#options;
    let file: File;
    try {
      file = await fileSystem.open(this.#pathOf(segment, 'sum'), 'read');
    } catch (error) {
      if (!hasCode(error, 'ENOENT')) this.#options.onError(error);
      return false;
    }
    try {
      const header = await readBytes(file, { position: 0, lengthBytes: SUMMARY_HEADER_BYTES });
      const layout = claimedLayout(header);
      if (!header.equals(await this.#headerOf(segment, layout))) return false;
      for (let offset = SUMMARY_HEADER_BYTES; offset < layout.lengthBytes;) {
        const head = await readBytes(file, { position: offset, lengthBytes: CHUNK_HEADER_BYTES });
        const lengthBytes = head.readUInt32LE(0);
        if (lengthBytes === 0 || lengthBytes > MAX_RECORD_BYTES) return false;
        const entries = await readBytes(file, { position: offset + CHUNK_HEADER_BYTES, lengthBytes });
        if (!head.equals(encodeChunkHeader(entries, { logId, segment, offset }))) return false;
        yield decodeEntries(entries, segment);
        offset += CHUNK_HEADER_BYTES + lengthBytes;
      }
      return true;
    } catch (error) {
      this.#options.onError(error);
      return false;
    } finally {
      await file.close();
    }
  }

  /** Whether a sealed segment, which the caller holds, has a valid summary. Reads all of it. */
  async isValid(segment: number): Promise<boolean> {
    const chunks = this.read(segment);
    for (;;) {
      const next = await chunks.next();
      if (next.done === true) return next.value;
    }
  }

  /** Removes the summary of a segment that was dropped. Never rejects. */
  remove(segment: number): Promise<void> {
    return this.#enqueue(() => this.#unlink(this.#pathOf(segment, 'sum')));
  }

  /** Removes what a crash left unfinished, and the summaries of segments that an earlier version dropped. */
  async sweep(signal: AbortSignal): Promise<void> {
    const { fileSystem, directory, files } = this.#options;
    let names: readonly string[] = [];
    await this.#enqueue(async () => void (names = await fileSystem.readDirectory(directory)));
    for (const name of names) {
      const [, digits, kind] = /^(\d{10})\.(sum|tmp)$/.exec(name) ?? [];
      const segment = Number(digits);
      const isUsed = kind === 'sum' ? files.get(segment) !== undefined : this.#drafts.has(segment);
      if (kind === undefined || isUsed) continue;
      signal.throwIfAborted();
      await this.#enqueue(() => this.#unlink(`${directory}/${name}`));
    }
  }

  /** Finishes the summaries of sealed segments and gives up the others. Never rejects. */
  async close(): Promise<void> {
    await this.#queue;
    for (const segment of this.#drafts.keys()) await this.end(segment, { isComplete: false });
  }

  #queueChunk(draft: Draft): void {
    if (draft.usedBytes === 0) return;
    const { segment, lengthBytes: offset } = draft;
    const entries = draft.chunk.subarray(0, draft.usedBytes);
    draft.lengthBytes += CHUNK_HEADER_BYTES + entries.length;
    draft.usedBytes = 0;
    if (this.#waitingBytes > MAX_WAITING_BYTES) draft.isGivenUp = true;
    if (draft.isGivenUp) return;
    const heldBytes = draft.chunk.length;
    const head = encodeChunkHeader(entries, { logId: this.#options.logId, segment, offset });
    this.#waitingBytes += heldBytes;
    void this.#step(draft, (file) => file.write([head, entries], offset)).then(() => {
      this.#waitingBytes -= heldBytes;
    });
  }

  async #publish(draft: Draft, file: File): Promise<void> {
    const { fileSystem, files } = this.#options;
    const { segment } = draft;
    if (files.get(segment) === undefined) {
      draft.isGivenUp = true;
      return;
    }
    await file.write([await files.withFile(segment, () => this.#headerOf(segment, draft))], 0);
    await file.dataSync();
    // The directory isn't synced: if a crash undoes the rename, the segment merely has no summary.
    await fileSystem.rename(this.#pathOf(segment, 'tmp'), this.#pathOf(segment, 'sum'));
  }

  /** Returns the header that a summary of the segment, as it is on the disk now, must have. */
  #headerOf(segment: number, layout: SummaryLayout): Promise<Buffer> {
    const { files, logId } = this.#options;
    return files.useHeld(segment, async (file) => {
      const witness = await readBytes(file, {
        position: layout.witnessOffset,
        lengthBytes: RECORD_HEADER_BYTES,
      });
      return encodeSummaryHeader({ logId, segment, sizeBytes: await file.size(), witness }, layout);
    });
  }

  /** Queues a write to the draft's file. If it fails, or space is low, the draft is given up. */
  #step(draft: Draft, write: (file: File) => Promise<void>): Promise<void> {
    const { fileSystem, directory, reserveBytes } = this.#options;
    return this.#enqueue(async () => {
      try {
        if (!draft.isGivenUp && (await fileSystem.freeBytes(directory)) < reserveBytes)
          draft.isGivenUp = true;
        if (draft.isGivenUp) return;
        if (draft.file === undefined) {
          await this.#unlink(this.#pathOf(draft.segment, 'tmp'));
          draft.file = await fileSystem.open(this.#pathOf(draft.segment, 'tmp'), 'create');
        }
        await write(draft.file);
      } catch (error) {
        draft.isGivenUp = true;
        throw error;
      }
    });
  }

  #enqueue(change: () => Promise<void>): Promise<void> {
    this.#queue = this.#queue.then(change).catch((error: unknown) => {
      // A full disk is reported by the appends that it refuses.
      if (!isNoSpace(error)) this.#options.onError(error);
    });
    return this.#queue;
  }

  async #unlink(path: string): Promise<void> {
    try {
      await this.#options.fileSystem.unlink(path);
    } catch (error) {
      if (!hasCode(error, 'ENOENT')) throw error;
    }
  }

  #pathOf(segment: number, kind: 'sum' | 'tmp'): string {
    return `${this.#options.directory}/${String(segment).padStart(10, '0')}.${kind}`;
  }
}

/** Reads a range. What is missing or unreadable becomes zeros, which fail the checks. */
async function readBytes(
  file: File,
  range: { readonly position: number; readonly lengthBytes: number },
): Promise<Buffer> {
  const target = Buffer.alloc(range.lengthBytes);
  await readAround(file, { target, position: range.position });
  return target;
}
