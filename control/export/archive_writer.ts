import { createHash } from 'node:crypto';
import { Header, Pax } from 'tar';
import { TransferError } from './errors.ts';
import { describeVersion, nextChain, type ArchiveRecord, type RecordOf } from './records.ts';

const blockBytes = 512;
const maxFileNameBytes = 255;

/** Everything that a writer needs to continue an archive. */
export interface WriterState {
  sizeBytes: number;
  records: number;
  chain: string;
  /** Keys that are files below `objects/` and that later keys may begin with. */
  files: string[];
}

/** Writes an archive entry by entry, so that it can be cut and continued between any two records. */
export class ArchiveWriter {
  readonly #write: (bytes: Uint8Array) => Promise<void>;
  readonly #state: WriterState;

  constructor(write: (bytes: Uint8Array) => Promise<void>, state?: WriterState) {
    this.#write = write;
    this.#state = { sizeBytes: 0, records: 0, chain: '', files: [], ...state };
  }

  get state(): WriterState {
    return { ...this.#state };
  }

  async record(record: ArchiveRecord): Promise<void> {
    const chain = nextChain(this.#state.chain, record);
    const body = Buffer.from(`${JSON.stringify({ record, chain })}\n`);
    const header = tarHeader({
      path: `records/${this.#number()}.json`,
      size: body.length,
      mtime: new Date(),
    });
    await this.#append(Buffer.concat([header, body, padding(body.length)]));
    this.#state.chain = chain;
    this.#state.records++;
  }

  /** Writes a version's record, its content and its digest. Keys must come in ascending order. */
  async object(
    record: Omit<RecordOf<'object'>, 'path'>,
    { content, isLatest }: { readonly content: AsyncIterable<Uint8Array>; readonly isLatest: boolean },
  ): Promise<void> {
    const { key, size } = record;
    const path = isLatest && this.#claimFile(key) ? `objects/${key}` : `versions/${this.#number()}`;
    await this.record({ ...record, path });
    await this.#append(tarHeader({ path, size, mtime: new Date(record.last_modified) }));
    const hash = createHash('sha256');
    let readBytes = 0;
    for await (const piece of content) {
      hash.update(piece);
      readBytes += piece.length;
      await this.#append(piece);
    }
    if (readBytes !== size)
      throw new TransferError(`${describeVersion(record)} has ${readBytes} bytes instead of ${size}`);
    await this.#append(padding(size));
    await this.record({ type: 'digest', sha256: hash.digest('hex') });
  }

  async end(): Promise<void> {
    await this.record({ type: 'end' });
    await this.#append(Buffer.alloc(2 * blockBytes));
  }

  /** Returns whether a key can be a path: it stays inside its folder, and doesn't lie below another key's file. */
  #claimFile(key: string): boolean {
    const files = this.#state.files.filter((file) => key.startsWith(file));
    if (!key.split('/').every(isFileName) || files.some((file) => key[file.length] === '/')) return false;
    this.#state.files = [...files, key];
    return true;
  }

  #number(): string {
    return String(this.#state.records).padStart(12, '0');
  }

  async #append(bytes: Uint8Array): Promise<void> {
    await this.#write(bytes);
    this.#state.sizeBytes += bytes.length;
  }
}

function isFileName(name: string): boolean {
  return !/^\.{0,2}$|[\p{Cc}\\]/u.test(name) && Buffer.byteLength(name) <= maxFileNameBytes;
}

function tarHeader(file: { readonly path: string; readonly size: number; readonly mtime: Date }): Uint8Array {
  const block = Buffer.alloc(blockBytes);
  const needsPax = new Header({ ...file, type: 'File', mode: 0o600, uid: 0, gid: 0 }).encode(block);
  return needsPax ? Buffer.concat([new Pax(file).encode(), block]) : block;
}

function padding(sizeBytes: number): Buffer {
  return Buffer.alloc((blockBytes - (sizeBytes % blockBytes)) % blockBytes);
}
