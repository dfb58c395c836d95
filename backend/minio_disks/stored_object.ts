import type { RemoteVersion } from '../remotes/remote.ts';
import { readVarint } from './byte_reader.ts';
import {
  decrypt,
  decryptedBytes,
  encryptionOf,
  keyNameOf,
  openField,
  partKey,
  type StaticKey,
} from './encryption.ts';
import { asUnreadable, damaged, UnreadableError } from './errors.ts';
import { sum, type FoundVersion } from './key_space.ts';
import { isTiered } from './quorum.ts';
import { decompress, frameBefore } from './s2.ts';
import { ShardReader, type ShardTools } from './shards.ts';
import { internal, type Extent, type Part } from './xl_meta.ts';

export interface ObjectTools extends ShardTools {
  readonly staticKey: StaticKey;
}

/** Listed for a version whose ETag is unknown. */
const unknownEtag = 'unreadable';
const compressions = ['klauspost/compress/s2', 'golang/snappy/LZ77'];
/** Some releases stored wrong indexes for parts up to this size. */
const minIndexedBytes = 8 * 1024 ** 2;
/** The bit of each checksum in MinIO's type, and its length. */
const checksums = [
  ['sha256', 2, 32],
  ['sha1', 4, 20],
  ['crc32', 8, 4],
  ['crc32c', 16, 4],
  ['crc64nvme', 256, 8],
] as const;
const [multipartBit, wholeObjectBit] = [64, 512];

/** A version as clients see it: decrypted and decompressed. */
export class StoredObject {
  readonly listed: Omit<RemoteVersion, 'isLatest'>;
  /** Why the version can't be read, as far as its metadata tells. */
  readonly problem: UnreadableError | undefined;
  /** Size of each part as the client sent it. */
  readonly partSizes: readonly number[];
  readonly #found: FoundVersion;
  readonly #tools: ObjectTools;
  readonly #name: string;
  #key: Buffer | undefined;

  constructor(
    found: FoundVersion,
    { bucket, key, tools }: { bucket: string; key: string; tools: ObjectTools },
  ) {
    const { version, doubt } = found;
    const { id, metadata, content, kind } = version;
    this.#found = found;
    this.#tools = tools;
    this.#name = `${JSON.stringify(`${bucket}/${key}`)}${id === 'null' ? '' : ` (version ${id})`}`;
    const encryption = encryptionOf(version);
    const parts = content?.parts ?? [];
    const wholeBytes = parts.length === 1 ? metadata.get(`${internal}actual-size`) : undefined;
    this.partSizes = parts.map(({ storedBytes, actualBytes }) => {
      if (!this.#isCompressed) return encryption === undefined ? storedBytes : decryptedBytes(storedBytes);
      return /^\d{1,15}$/.test(wholeBytes ?? '') ? Number(wholeBytes) : Math.max(0, actualBytes);
    });
    let etag = metadata.get('etag') ?? metadata.get('md5sum') ?? '';
    const isSealed = encryption !== undefined && /^[0-9a-f]{64,}$/.test(etag);
    const sealedEtag = Buffer.from(isSealed ? etag : '', 'hex');
    if (isSealed) etag = etag.slice(-32);
    try {
      this.#check();
      if (encryption !== undefined) this.#key = tools.staticKey.objectKey(version, { bucket, key });
      if (this.#key !== undefined && isSealed && encryption === 'SSE-S3')
        etag = openField(sealedEtag, { key: this.#key, purpose: 'SSE-etag' }).toString('hex');
    } catch (error) {
      this.problem = this.#named(error);
    }
    this.listed = {
      key,
      versionId: id,
      mtimeMs: Math.max(0, Number(version.mtimeNs / 1_000_000n)),
      // A marker is copied without being read, which would settle the doubt in silence.
      deleteMarker: kind === 'marker' && doubt === undefined,
      etag: this.problem !== undefined && etag === '' ? unknownEtag : etag,
      sizeBytes: sum(this.partSizes),
      storageClass:
        metadata.get(isTiered(metadata) ? `${internal}transition-tier` : 'x-amz-storage-class') ?? 'STANDARD',
    };
  }

  get #isCompressed(): boolean {
    return this.#found.version.metadata.has(`${internal}compression`);
  }

  #check(): void {
    const {
      version: { kind, metadata, content },
      doubt,
    } = this.#found;
    if (doubt !== undefined) throw doubt;
    if (kind === 'legacy')
      throw new UnreadableError(
        'legacy',
        "it is in MinIO's format of before 2020; copy it onto itself with MinIO",
      );
    if (content === undefined) return;
    // A restored version has its shards on the disks again.
    if (isTiered(metadata) && metadata.get('x-amz-restore')?.includes('ongoing-request="false"') !== true)
      throw new UnreadableError(
        'tiered',
        `its content is in MinIO's tier ${metadata.get(`${internal}transition-tier`)}`,
      );
    if (this.#isCompressed && !compressions.includes(metadata.get(`${internal}compression`) ?? ''))
      throw new UnreadableError('unknown-format', 'it is compressed in an unknown way');
    const actualSize = metadata.get(`${internal}actual-size`) ?? '';
    const isTransformed = this.#isCompressed || encryptionOf(this.#found.version) !== undefined;
    if (
      sum(content.parts.map(({ storedBytes }) => storedBytes)) !== content.storedBytes ||
      (isTransformed && /^\d+$/.test(actualSize) && Number(actualSize) !== sum(this.partSizes)) ||
      (this.#isCompressed &&
        !/^\d+$/.test(actualSize) &&
        content.parts.some(({ actualBytes }) => actualBytes < 0))
    )
      throw damaged('the sizes of its parts do not add up');
  }

  get tags(): Map<string, string> {
    const text = this.#found.version.metadata.get('x-amz-tagging') ?? '';
    return new Map(new URLSearchParams(Buffer.from(text, 'latin1').toString()));
  }

  /** Returns the headers with which MinIO describes the whole version. */
  headers({ withChecksum }: { readonly withChecksum: boolean }): Record<string, string> {
    const { version } = this.#found;
    const { etag, mtimeMs, versionId } = this.listed;
    const headers: Record<string, string> = {};
    for (const [name, value] of version.metadata) {
      // MinIO removes a retention by emptying its fields.
      const isUnset = value === '' && !name.startsWith('x-amz-meta-');
      if (
        !isUnset &&
        !/^(?:x-minio-internal-|x-amz-tagging$|md5sum$|x-amz-meta-x-amz-unencrypted-content-)/.test(name)
      )
        headers[name] = value;
    }
    if (headers['x-amz-storage-class'] === 'STANDARD') delete headers['x-amz-storage-class'];
    Object.assign(headers, {
      server: 'MinIO',
      etag: `"${etag}"`,
      'last-modified': new Date(mtimeMs).toUTCString(),
    });
    if (versionId !== 'null') headers['x-amz-version-id'] = versionId;
    if (this.tags.size > 0) headers['x-amz-tagging-count'] = String(this.tags.size);
    const encryption = encryptionOf(version);
    if (encryption !== undefined)
      headers['x-amz-server-side-encryption'] = encryption === 'SSE-S3' ? 'AES256' : 'aws:kms';
    if (encryption === 'SSE-KMS')
      headers['x-amz-server-side-encryption-aws-kms-key-id'] = `arn:aws:kms:${keyNameOf(version)}`;
    return withChecksum ? { ...headers, ...this.#checksum() } : headers;
  }

  #checksum(): Record<string, string> {
    try {
      const stored = Buffer.from(this.#found.version.metadata.get(`${internal}crc`) ?? '', 'latin1');
      const bytes = this.#opened(stored, 'object-checksum');
      const position = { at: 0 };
      const type = readVarint(bytes, position);
      const [name, , lengthBytes = 0] = checksums.find(([, bit]) => (type & bit) !== 0) ?? [];
      if (name === undefined || position.at + lengthBytes > bytes.length) return {};
      const value = bytes.toString('base64', position.at, (position.at += lengthBytes));
      const isComposite =
        (type & multipartBit) !== 0 && (type & wholeObjectBit) === 0 && name !== 'crc64nvme';
      return { [`x-amz-checksum-${name}`]: isComposite ? `${value}-${readVarint(bytes, position)}` : value };
    } catch (error) {
      // There is none, or one that MinIO would leave out too.
      asUnreadable(error);
      return {};
    }
  }

  /**
   * Yields bytes of the version, which must have no `problem`.
   * @throws UnreadableError
   */
  async *read({ offset, lengthBytes }: Extent, onDamage?: () => void): AsyncGenerator<Buffer> {
    const { place, version } = this.#found;
    const { content } = version;
    if (place === undefined || content === undefined) return;
    const shards = new ShardReader({ place, version, content, onDamage }, this.#tools);
    try {
      let at = 0;
      for (const [index, part] of content.parts.entries()) {
        const sizeBytes = this.partSizes[index] ?? 0;
        const [start, end] = [Math.max(0, offset - at), Math.min(sizeBytes, offset + lengthBytes - at)];
        if (start < end) yield* this.#readPart(shards, { part, sizeBytes, start, end });
        at += sizeBytes;
      }
    } catch (error) {
      throw this.#named(error);
    }
  }

  #readPart(
    shards: ShardReader,
    { part, sizeBytes, start, end }: { readonly part: Part } & Record<'sizeBytes' | 'start' | 'end', number>,
  ): AsyncIterable<Buffer> {
    const { storedBytes } = part;
    const isMultipart = this.#found.version.metadata.has(`${internal}encrypted-multipart`);
    const key = this.#key !== undefined && isMultipart ? partKey(this.#key, part.number) : this.#key;
    const read = (span: { start: number; end: number }): AsyncIterable<Buffer> =>
      key === undefined
        ? shards.read(part, span)
        : decrypt((stored) => shards.read(part, stored), { ...span, key, storedBytes });
    if (!this.#isCompressed) return read({ start, end });
    const { plain, compressed } =
      start > 0 && sizeBytes > minIndexedBytes && part.index.length > 0
        ? frameBefore(this.#opened(part.index, 'compression-index'), { offset: start, sizeBytes })
        : { plain: 0, compressed: 0 };
    const frames = read({
      start: compressed,
      end: key === undefined ? storedBytes : decryptedBytes(storedBytes),
    });
    return decompress(frames, { start: start - plain, end: end - plain });
  }

  #opened(field: Buffer, purpose: string): Buffer {
    return this.#key === undefined ? field : openField(field, { key: this.#key, purpose });
  }

  #named(error: unknown): UnreadableError {
    const { reason, message } = asUnreadable(error);
    return new UnreadableError(reason, `${this.#name} can't be read from MinIO's disks: ${message}`);
  }
}
