import { given } from '../../../base/given.ts';
import { createHash } from 'node:crypto';
import type { FileHandle } from 'node:fs/promises';
import type { Checksum, ObjectMetadata } from '../../backend.ts';
import type { Checksums } from '../../content/checksums/checksums.ts';
import type { GlobalState } from '../../state/global_state.ts';
import type { Operation } from '../../../s3db/database.ts';
import { decodeRecord, encodeRecord } from '../../../base/bytes/cbor_record.ts';
import { decodeContent, encodeContent, type ContentRow } from '../../engine/rows/content_row.ts';
import { orderedPrefix } from '../../engine/rows/row_keys.ts';
import { defineRow } from '../../state/row.ts';
import { deleteRow } from '../../state/state_rows.ts';

const VERSION = 1;
const factRows = defineRow({ key: 'tree:facts:', encode: encodeFacts, decode: decodeFacts });
const readBytes = 1024 * 1024;
/**
 * Attributes that were computed from a file, such as its ETag, are stored only if its last change is older than this. A
 * file system's clock is coarse, so a second change soon after the first may leave the modification time as it is.
 */
const settledMs = 2000;
const maxReadings = 3;

/** State of a file. While all of it stays the same, the content counts as unchanged. */
export interface FileStamp {
  readonly inode: bigint;
  readonly sizeBytes: number;
  readonly mtimeNs: bigint;
  /**
   * Change time. Programs can set the modification time back after a change, but not this one. It also changes without
   * a change of the content: with mode, owner, name and hard links.
   */
  readonly ctimeNs: bigint;
}

/** Attributes of an object that the file system doesn't know, such as its ETag. */
export interface FileFacts {
  readonly etag: string;
  readonly checksum?: Checksum;
  readonly metadata: ObjectMetadata;
  /** Parts of a multipart object. */
  readonly parts?: ContentRow['parts'];
}

interface StoredFacts {
  readonly facts: FileFacts;
  /** Change time of the file when its content was known to fit. Undefined in records of earlier versions. */
  readonly ctimeNs: bigint | undefined;
}

interface KnownFile {
  readonly stamp: FileStamp;
  readonly facts: FileFacts;
  /** Whether `facts` is in the database as it is. If not, the database may have records that are no longer needed. */
  readonly known: boolean;
}

export async function stampOf(file: FileHandle): Promise<FileStamp> {
  const { ino, size, mtimeNs, ctimeNs } = await file.stat({ bigint: true });
  return { inode: ino, sizeBytes: Number(size), mtimeNs, ctimeNs };
}

/**
 * Compares everything but the change time. That one changes even when the file is moved to its place, or replaced while
 * it is read.
 */
export function sameStamp(a: FileStamp, b: FileStamp): boolean {
  return a.inode === b.inode && a.sizeBytes === b.sizeBytes && a.mtimeNs === b.mtimeNs;
}

/** Returns the modification time in whole milliseconds since 1970. */
export function mtimeMsOf(stamp: FileStamp): number {
  return Number(stamp.mtimeNs / 1_000_000n);
}

interface FactsOptions {
  readonly state: GlobalState;
  readonly checksums: Checksums;
  readonly clock: () => number;
  readonly bucket: string;
}

/**
 * Stores attributes of objects, such as the ETag, by object key, inode, size and modification time. For files that were
 * written through the backend, they are stored with the write. For other files, they are computed when needed and kept
 * until the file changes. If the file is another one or has other times, it is read again, and the attributes are kept if
 * the content still has their ETag. So they survive a copy of the directory.
 */
export class FactsCache {
  readonly #options: FactsOptions;

  constructor(options: FactsOptions) {
    this.#options = options;
  }

  /**
   * Returns the attributes of an object, such as its ETag. If the file changes faster than it can be read, the ETag is
   * computed from its inode, size and times.
   */
  async of(key: string, file: FileHandle): Promise<KnownFile> {
    for (let reading = 0; reading < maxReadings; reading++) {
      const stamp = await stampOf(file);
      const stored = await this.#rowOf(key, stamp).read(this.#options.state);
      if (stored !== undefined && isCurrent(stored, stamp))
        return { stamp, facts: stored.facts, known: true };
      const earlier = stored === undefined ? await this.#ofSize(key, stamp.sizeBytes) : [stored.facts];
      const facts = await this.#compute(file, stamp, earlier);
      const after = await stampOf(file);
      if (!sameStamp(stamp, after) || stamp.ctimeNs !== after.ctimeNs) continue;
      const settled = this.#hasSettled(stamp);
      if (settled) await this.remember(key, stamp, facts);
      // Until the file has settled, the earlier record is the only one with its metadata.
      return { stamp, facts, known: earlier.includes(facts) && (stored !== undefined || !settled) };
    }
    const stamp = await stampOf(file);
    const text = `${stamp.inode.toString()}:${stamp.mtimeNs.toString()}:${stamp.ctimeNs.toString()}:${stamp.sizeBytes}`;
    const etag = createHash('md5').update(text).digest('hex');
    return { stamp, facts: { etag, metadata: { system: {}, user: {} } }, known: false };
  }

  /**
   * Stores the attributes of an object, such as its ETag. Call it before the file is moved to its place, so that no
   * file is ever there without its attributes.
   */
  async remember(key: string, stamp: FileStamp, facts: FileFacts): Promise<void> {
    await this.#options.state.batch({ conditions: [], operations: [this.#putOperation(key, stamp, facts)] });
  }

  /**
   * Stores the attributes of an object whose file has been moved to its place, and deletes all others of the key. The
   * move has changed the change time, so without this the file would be read again.
   */
  async rememberOnly(key: string, stamp: FileStamp, facts: FileFacts): Promise<void> {
    await this.#forget(key, stamp, [this.#putOperation(key, stamp, facts)]);
  }

  /** Deletes all attributes that are stored for the object key, except those for the file state `keep`. */
  async forgetOthers(key: string, keep?: FileStamp): Promise<void> {
    await this.#forget(key, keep, []);
  }

  async #forget(key: string, keep: FileStamp | undefined, operations: Operation[]): Promise<void> {
    const kept = keep === undefined ? undefined : this.#rowOf(key, keep).key;
    for await (const rowKey of this.#options.state.listKeys('state', this.#rowsOf(key).key)) {
      if (kept !== undefined && Buffer.compare(kept, rowKey) === 0) continue;
      operations.push(deleteRow(rowKey));
    }
    if (operations.length > 0) await this.#options.state.batch({ conditions: [], operations });
  }

  /**
   * Whether another change would give the file another time. Looks at both times, because some file systems have no
   * real change time.
   */
  #hasSettled(stamp: FileStamp): boolean {
    const changedNs = stamp.ctimeNs > stamp.mtimeNs ? stamp.ctimeNs : stamp.mtimeNs;
    return Number(changedNs / 1_000_000n) + settledMs < this.#options.clock();
  }

  /** Returns all attributes that are stored for the object key and a file of this size. */
  async #ofSize(key: string, sizeBytes: number): Promise<FileFacts[]> {
    const found: FileFacts[] = [];
    for await (const rowKey of this.#options.state.listKeys('state', this.#rowsOf(key).key)) {
      if (Buffer.from(rowKey.subarray(-8)).readBigUInt64BE() !== BigInt(sizeBytes)) continue;
      const bytes = await this.#options.state.get('state', rowKey);
      if (bytes !== undefined) found.push(decodeFacts(bytes).facts);
    }
    return found;
  }

  /** Returns those of the earlier attributes whose ETag the content has. If there are none, returns new ones. */
  async #compute(file: FileHandle, stamp: FileStamp, earlier: readonly FileFacts[]): Promise<FileFacts> {
    for (const facts of earlier)
      if (facts.parts !== undefined && (await etagOfParts(file, facts.parts)) === facts.etag) return facts;
    const md5 = createHash('md5');
    const crc = this.#options.checksums.create('CRC64NVME');
    for await (const piece of piecesOf(file, { start: 0, sizeBytes: stamp.sizeBytes })) {
      md5.update(piece);
      crc.update(piece);
    }
    const etag = md5.digest('hex');
    const same = earlier.find((facts) => facts.etag === etag);
    if (same !== undefined) return same;
    const value = Buffer.from(crc.digest()).toString('base64');
    return {
      etag,
      checksum: { algorithm: 'CRC64NVME', type: 'FULL_OBJECT', value },
      metadata: { system: {}, user: {} },
    };
  }

  #putOperation(key: string, stamp: FileStamp, facts: FileFacts): Operation {
    return this.#rowOf(key, stamp).put({ facts, ctimeNs: stamp.ctimeNs });
  }

  #rowsOf(key: string): typeof factRows {
    return factRows.at(orderedPrefix(this.#options.bucket, key), Buffer.of(0, 0));
  }

  #rowOf(key: string, stamp: FileStamp): typeof factRows {
    const numbers = Buffer.alloc(24);
    numbers.writeBigUInt64BE(BigInt.asUintN(64, stamp.inode), 0);
    numbers.writeBigUInt64BE(BigInt.asUintN(64, stamp.mtimeNs), 8);
    numbers.writeBigUInt64BE(BigInt(stamp.sizeBytes), 16);
    return this.#rowsOf(key).at(numbers);
  }
}

/** Whether stored attributes are those of the file's content, without reading it. */
function isCurrent({ ctimeNs }: StoredFacts, stamp: FileStamp): boolean {
  if (ctimeNs !== undefined) return ctimeNs === stamp.ctimeNs;
  // An earlier version stored no change time. If the file's last change came right after its last modification, nobody
  // has set the modification time back since then. This spares reading all files again after an upgrade.
  const laterNs = stamp.ctimeNs - stamp.mtimeNs;
  return laterNs >= 0n && laterNs < BigInt(settledMs) * 1_000_000n;
}

/** Computes the ETag that the content has as a multipart object with parts of these sizes. */
async function etagOfParts(
  file: FileHandle,
  parts: readonly { readonly sizeBytes: number }[],
): Promise<string> {
  const all = createHash('md5');
  let start = 0;
  for (const { sizeBytes } of parts) {
    const md5 = createHash('md5');
    for await (const piece of piecesOf(file, { start, sizeBytes })) md5.update(piece);
    all.update(md5.digest());
    start += sizeBytes;
  }
  return `${all.digest('hex')}-${parts.length}`;
}

/** Yields the bytes of a range, up to the end of the file. Each piece is valid only until the next one is read. */
async function* piecesOf(
  file: FileHandle,
  range: { readonly start: number; readonly sizeBytes: number },
): AsyncGenerator<Uint8Array> {
  const buffer = Buffer.allocUnsafe(Math.min(readBytes, range.sizeBytes));
  const end = range.start + range.sizeBytes;
  for (let at = range.start; at < end;) {
    const { bytesRead } = await file.read(buffer, 0, Math.min(buffer.length, end - at), at);
    if (bytesRead === 0) return;
    yield buffer.subarray(0, bytesRead);
    at += bytesRead;
  }
}

/** Encodes the facts as a record that contains the ETag and a content row of the engine without a locator. */
function encodeFacts({ facts, ctimeNs }: StoredFacts): Uint8Array {
  const content = encodeContent({
    sizeBytes: 0,
    metadata: facts.metadata,
    parts: facts.parts ?? [],
    ...given({ checksum: facts.checksum }),
  });
  return encodeRecord(VERSION, {
    etag: facts.etag,
    content,
    multipart: facts.parts !== undefined,
    ctimeNs: ctimeNs?.toString(),
  });
}

function decodeFacts(bytes: Uint8Array): StoredFacts {
  const fields = decodeRecord(bytes, { kind: 'file facts', newest: VERSION });
  const content = decodeContent(fields.bytes('content'));
  const ctimeNs = fields.optionalText('ctimeNs');
  const facts: FileFacts = {
    etag: fields.text('etag'),
    metadata: content.metadata ?? { system: {}, user: {} },
    ...given({ checksum: content.checksum }),
    ...(fields.boolean('multipart') && content.parts !== undefined ? { parts: content.parts } : {}),
  };
  return { facts, ctimeNs: ctimeNs === undefined ? undefined : BigInt(ctimeNs) };
}
