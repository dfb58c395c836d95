import { createHash } from 'node:crypto';
import { entries, type ReadEntry } from 'tar';
import { z } from 'zod';
import { ArchiveError } from './errors.ts';
import {
  archiveFormat,
  archiveRecord,
  describeVersion,
  nextChain,
  type ArchiveRecord,
  type RecordOf,
} from './records.ts';

const maxRecordBytes = 1024 * 1024;
const sealedRecord = z.object({ record: z.unknown(), chain: z.string() });

export interface ArchivedObject extends RecordOf<'object'> {
  /** Hash that identifies this version in this archive. */
  readonly chain: string;
  /** The content. It ends without an error only if its digest is right, so nothing may be committed before. */
  readonly content: AsyncGenerator<Uint8Array>;
}

export type ArchivedVersion = ArchivedObject | RecordOf<'delete_marker'>;

/** Reads and verifies an archive. All methods throw ArchiveError. */
export class ArchiveReader {
  readonly #entries: AsyncIterator<ReadEntry, undefined>;
  #chain = '';
  #path: string | undefined;

  constructor(input: AsyncIterable<Uint8Array>) {
    this.#entries = entries(input, { strict: true, maxDecompressionRatio: Infinity });
  }

  async start(): Promise<RecordOf<'start'>> {
    const record = await this.#record();
    if (record.type !== 'start') throw this.#damaged('its first record is missing');
    if (record.format === archiveFormat) return record;
    throw new ArchiveError(
      `the archive has format ${record.format}, but this s3d reads only format ${archiveFormat}`,
    );
  }

  /** Yields what follows the start. Content that the caller doesn't read is verified all the same. */
  async *versions(): AsyncGenerator<ArchivedVersion | RecordOf<'skipped'>> {
    for (let record = await this.#record(); record.type !== 'end'; record = await this.#record()) {
      if (record.type === 'start' || record.type === 'digest')
        throw this.#damaged('a record is out of place');
      if (record.type !== 'object') {
        yield record;
        continue;
      }
      const content = this.#content(record);
      yield { ...record, chain: this.#chain, content };
      for await (const _unread of content);
    }
    const rest = await this.#entries.next().catch((error: unknown) => Promise.reject(this.#damaged(error)));
    if (rest.done !== true) throw this.#damaged('files follow its last record');
  }

  async *#content(record: RecordOf<'object'>): AsyncGenerator<Uint8Array> {
    const hash = createHash('sha256');
    try {
      const entry = await this.#entry();
      if (entry.size !== record.size) throw this.#damaged(`${describeVersion(record)} has the wrong size`);
      for await (const piece of entry.body) {
        hash.update(piece);
        yield piece;
      }
    } catch (error) {
      throw this.#damaged(error);
    }
    const digest = await this.#record();
    if (digest.type === 'digest' && digest.sha256 === hash.digest('hex')) return;
    throw this.#damaged(`the content of ${describeVersion(record)} does not match its SHA-256`);
  }

  async #record(): Promise<ArchiveRecord> {
    try {
      const entry = await this.#entry();
      if (!entry.path.startsWith('records/') || entry.size > maxRecordBytes)
        throw this.#damaged('a record was expected');
      const { record, chain } = sealedRecord.parse(JSON.parse(await entry.text()));
      if (chain !== nextChain(this.#chain, record))
        throw this.#damaged('a record was changed, moved or removed');
      this.#chain = chain;
      return archiveRecord.parse(record);
    } catch (error) {
      throw this.#damaged(error instanceof z.ZodError ? z.prettifyError(error) : error);
    }
  }

  async #entry(): Promise<ReadEntry> {
    const { value: entry } = await this.#entries.next();
    if (entry === undefined) throw this.#damaged('it ends before its last record');
    this.#path = entry.path;
    return entry;
  }

  #damaged(cause: unknown): ArchiveError {
    if (cause instanceof ArchiveError) return cause;
    const reason = cause instanceof Error ? cause.message : String(cause);
    const what =
      this.#chain === ''
        ? 'the input is not an archive of s3d export'
        : `the archive is truncated or damaged at ${JSON.stringify(this.#path)}`;
    return new ArchiveError(`${what}: ${reason}`);
  }
}
