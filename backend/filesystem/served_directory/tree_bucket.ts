import { given } from '../../../base/given.ts';
import { typeOfName } from '../../../base/bytes/file_type.ts';
import type { FileHandle } from 'node:fs/promises';
import type * as api from '../../backend.ts';
import type { Operation } from '../../../s3db/database.ts';
import { commit } from '../../engine/commit.ts';
import { checksumField, storeVerified, type IngestedContent } from '../../engine/content/ingest.ts';
import { rangeOf, type ByteRange } from '../../engine/content/ranges.ts';
import {
  assemble,
  checkOrder,
  chooseParts,
  completedRow,
  repeatedAnswer,
  writtenOf,
} from '../../engine/uploads/complete_upload.ts';
import type { ChosenPart } from '../../engine/uploads/composite_checksum.ts';
import { openContent } from '../../engine/content/content_stream.ts';
import { checkReaderKey } from '../../engine/content/protection.ts';
import { refuse, type EngineContext } from '../../engine/context.ts';
import { partPage } from '../../engine/objects/get_object.ts';
import { contentIdOf, mintId } from '../../engine/ids.ts';
import { checkKey } from '../../engine/object_keys.ts';
import { OwnedStream } from '../../../base/async/owned_stream.ts';
import {
  checkDeletePreconditions,
  checkReadPreconditions,
  checkWritePreconditions,
} from '../../engine/objects/preconditions.ts';
import type { BucketRow } from '../../engine/rows/bucket_row.ts';
import { completedUploads } from '../../engine/rows/upload_rows.ts';
import { checkVersionId } from '../../engine/versions/version_ids.ts';
import { isConfirmed, readBucket, rowUnchanged } from '../../engine/read_bucket.ts';
import { endUpload, findUpload } from '../../engine/uploads/find_upload.ts';
import { FactsCache, mtimeMsOf, sameStamp, stampOf, type FileFacts, type FileStamp } from './file_facts.ts';
import { HeldDirectory } from './held_directory.ts';
import { HiddenIndex } from './hidden_index.ts';
import { KeyLocks } from './key_locks.ts';
import { MadeDirectories } from './made_directories.ts';
import { Omissions } from './omissions.ts';
import { Staging, stagedName } from './staging.ts';
import { TreeFiles } from './tree_files.ts';
import { listTree, type TreeObject } from './tree_listing.ts';

const defaultAlgorithm = 'CRC64NVME';
const STANDARD = 'STANDARD';
const maxReads = 4;

/** File that was opened for a read, with what is known about the object. */
interface OpenedObject {
  readonly file: FileHandle;
  readonly stamp: FileStamp;
  readonly head: api.ObjectHead;
}

/**
 * Bucket that is an existing directory. The files are authoritative: changes by other programs are visible at once.
 * Writes to a key through this process run one after another. Other processes are not locked out, but every file
 * appears only when complete. The engine stores the multipart uploads and the bucket row.
 */
export class TreeBucket {
  readonly #context: EngineContext;
  readonly #files: TreeFiles;
  readonly #facts: FactsCache;
  readonly #hidden: HiddenIndex;
  readonly #staging: Staging;
  readonly #omissions: Omissions;
  readonly #locks = new KeyLocks();

  private constructor(context: EngineContext, bucket: string, files: TreeFiles) {
    this.#context = context;
    this.#files = files;
    this.#facts = new FactsCache({ ...context, bucket });
    this.#hidden = new HiddenIndex(context.state, bucket);
    this.#staging = new Staging(files);
    this.#omissions = new Omissions(context.logger, bucket);
  }

  /**
   * Opens the directory.
   * @param bucket name of a bucket that has a row in the engine, and the directory to serve
   */
  static async open(
    context: EngineContext,
    bucket: { readonly name: string; readonly pathname: string },
  ): Promise<TreeBucket> {
    const tree = new TreeBucket(
      context,
      bucket.name,
      new TreeFiles(
        await HeldDirectory.open(bucket.pathname),
        new MadeDirectories(context.state, bucket.name),
      ),
    );
    try {
      await tree.#files.dropTemporary();
      const hidden = await tree.#files.hiddenDirectory();
      try {
        await tree.#hidden.rebuild(hidden);
      } finally {
        await hidden?.close();
      }
      return tree;
    } catch (error) {
      await tree.close();
      throw error;
    }
  }

  async headObject(request: api.HeadObjectRequest): Promise<api.ObjectHead> {
    const { file, head } = await this.#openForRead(request);
    await file.close();
    return head;
  }

  async getObject(request: api.GetObjectRequest): Promise<api.ObjectRead> {
    const { file, head, stamp } = await this.#openForRead(request);
    const range = head.range ?? { start: 0, end: head.sizeBytes - 1 };
    await request.admit?.(range.end - range.start + 1)?.catch(async (error: unknown) => {
      await file.close();
      throw error;
    });
    const bytes = readFile(file, { ...range, stamp, signal: request.signal });
    return { ...head, body: new OwnedStream(bytes, () => file.close()) };
  }

  async putObject(request: api.PutObjectRequest): Promise<api.ObjectWritten> {
    checkKey(request.key);
    await readBucket(this.#context, request);
    if (request.encryption !== undefined) refuseEncryption();
    await this.#checkWrite(request.key, request.preconditions);
    const algorithm = request.body.checksum?.algorithm ?? defaultAlgorithm;
    const content = await storeVerified(
      this.#context,
      {
        contentId: contentIdOf(request.bucket, request.key, mintId(this.#context)),
        body: request.body,
        algorithms: [algorithm],
        signal: request.signal,
      },
      (id, body, options) => this.#staging.write(id, body, options),
    );
    const facts: FileFacts = {
      etag: Buffer.from(content.md5).toString('hex'),
      metadata: request.metadata,
      ...checksumField(content, algorithm),
    };
    return this.#locks.run(request.key, () =>
      this.#orRemove(content.written.locator, async () => {
        request.signal?.throwIfAborted();
        await request.renewCaller?.();
        await readBucket(this.#context, request);
        await this.#checkWrite(request.key, request.preconditions);
        const { key, preconditions } = request;
        const stamp = await this.#place({ key, locator: content.written.locator, facts, preconditions });
        return writtenAnswer(facts, stamp);
      }),
    );
  }

  async deleteObject(request: api.DeleteObjectRequest): Promise<api.ObjectDeleted> {
    checkKey(request.key);
    const { versionId } = request;
    await readBucket(this.#context, request);
    if (versionId !== undefined) checkVersionId(versionId);
    if (versionId !== undefined && versionId !== 'null') {
      checkDeletePreconditions(request.preconditions, undefined);
      return { versionId };
    }
    await this.#locks.run(request.key, async () => {
      if (request.preconditions !== undefined) {
        const current = await this.#find(request.key);
        checkDeletePreconditions(
          request.preconditions,
          current && { ...conditioned(current), sizeBytes: current.stamp.sizeBytes },
        );
        if (current === undefined) return;
      }
      await this.#files.remove(request.key);
      await this.#hidden.remove(request.key);
      await this.#facts.forgetOthers(request.key);
    });
    return versionId === undefined ? {} : { versionId };
  }

  async listObjects(request: api.ListObjectsRequest): Promise<api.ObjectPage> {
    const tree = { files: this.#files, hidden: this.#hidden, omissions: this.#omissions };
    return this.#reading(request, async (bucket) => {
      // Files have no tags.
      if (request.tag !== undefined) return { objects: [], prefixes: [] };
      const page = await listTree(tree, request, (key) => this.#find(key));
      const objects = page.objects.map((object) => ({
        ...summaryOf(object, bucket),
        ...(request.withDetails === true ? { details: detailsOf(object, bucket) } : {}),
      }));
      return { ...page, objects };
    });
  }

  async listObjectVersions(request: api.ListVersionsRequest): Promise<api.VersionPage> {
    const { keyMarker, ...rest } = request;
    const page = await this.listObjects({
      ...rest,
      ...given({ startAfter: keyMarker }),
    });
    const last = page.objects.at(-1);
    return {
      versions: page.objects.map((object) => ({
        ...object,
        versionId: 'null',
        isLatest: true,
        deleteMarker: false,
      })),
      prefixes: page.prefixes,
      ...given({ nextKeyMarker: page.next }),
      ...(page.next !== undefined && page.next === last?.key ? { nextVersionIdMarker: 'null' } : {}),
    };
  }

  /**
   * Joins the parts in one file. The file is moved to its place before the upload ends, so after a crash between the
   * two steps the upload can be completed again. Abort waits for the lock on the key, so it can't delete the parts
   * meanwhile.
   */
  async completeMultipartUpload(request: api.CompleteUploadRequest): Promise<api.ObjectWritten> {
    checkKey(request.key);
    checkOrder(request);
    return this.#locks.run(request.key, async () => {
      const { bucket, uploadId, upload, completed: before } = await findUpload(this.#context, request);
      if (upload === undefined) return repeatedAnswer(this.#context, request, before);
      await this.#checkWrite(request.key, request.preconditions);
      const parts = await chooseParts(this.#context, { request, uploadId, upload: upload.row });
      const object = assemble(this.#context, { request, upload, parts });
      const content = await this.#join(request, { parts, sizeBytes: object.sizeBytes });
      const facts: FileFacts = {
        etag: object.etag,
        checksum: object.checksum,
        metadata: upload.row.metadata,
        parts: partsOf(parts),
      };
      const { locator } = content.written;
      const { key, preconditions } = request;
      const stamp = await this.#orRemove(locator, async () => {
        // Joining the parts may have taken long, so the caller's permission is checked again.
        await request.renewCaller?.();
        await findUpload(this.#context, request);
        return this.#place({ key, locator, facts, preconditions });
      });
      const completed = completedRow(request, {
        bucket: bucket.row,
        upload: upload.row,
        object,
        mtimeMs: mtimeMsOf(stamp),
      });
      await commit(this.#context, async () => {
        const operations: Operation[] = [
          ...endUpload({ upload, uploadId }),
          completedUploads.at(uploadId).put(completed),
        ];
        return {
          conditions: [rowUnchanged('multipart', upload.key, upload)],
          operations,
          changes: [{ uploadKey: upload.key }],
          // The file is in its place already, and the parts become garbage.
          freesSpace: true,
          result: undefined,
        };
      });
      this.#context.wakeGarbage();
      return writtenOf(completed);
    });
  }

  /**
   * Runs work that ends an upload of the key, such as an abort. It never runs at the same time as a
   * CompleteMultipartUpload request for the key.
   */
  async between<Result>(key: string, work: () => Promise<Result>): Promise<Result> {
    return this.#locks.run(key, work);
  }

  async close(): Promise<void> {
    await this.#files.close();
  }

  /**
   * Reads under the settings of the bucket. If they have changed when the read ends, reads again: what was read may have
   * been stored after the caller's access was taken away.
   * @param release frees what was read and isn't used.
   */
  async #reading<Read>(
    request: api.BucketRequest,
    read: (bucket: BucketRow & api.Bucket) => Promise<Read>,
    release: (read: Read) => Promise<void> = () => Promise.resolve(),
  ): Promise<Read> {
    for (let reads = 0; reads < maxReads; reads++) {
      const bucket = await readBucket(this.#context, request);
      const found = await read(bucket.row);
      if (await isConfirmed(this.#context, request, bucket)) return found;
      await release(found);
    }
    return refuse('SlowDown', 'The bucket keeps changing. Please try again.');
  }

  async #openForRead(request: api.HeadObjectRequest): Promise<OpenedObject> {
    checkKey(request.key);
    return this.#reading(
      request,
      () => this.#openObject(request),
      ({ file }) => file.close(),
    );
  }

  async #openObject(request: api.HeadObjectRequest): Promise<OpenedObject> {
    if (request.versionId !== undefined && request.versionId !== 'null') refuseVersion(request.versionId);
    const opened = await this.#files.open(request.key);
    if (opened === undefined) {
      if (request.versionId !== undefined) refuseVersion(request.versionId);
      refuse('NoSuchKey', 'The specified key does not exist.', { Key: request.key });
    }
    try {
      const object = await this.#facts.of(request.key, opened.file);
      if (!object.known) await this.#forgetEarlier(request.key);
      checkReadPreconditions(request.preconditions, conditioned(object));
      const head = headOf(request, object);
      checkReaderKey(undefined, request.customerKey);
      return { file: opened.file, stamp: object.stamp, head };
    } catch (error) {
      await opened.file.close();
      throw error;
    }
  }

  async #find(key: string): Promise<TreeObject | undefined> {
    return this.#withFile(key, async (file) => ({ key, ...(await this.#facts.of(key, file)) }));
  }

  async #findStamp(key: string): Promise<FileStamp | undefined> {
    return this.#withFile(key, stampOf);
  }

  async #withFile<Result>(
    key: string,
    look: (file: FileHandle) => Promise<Result>,
  ): Promise<Result | undefined> {
    const opened = await this.#files.open(key);
    if (opened === undefined) return undefined;
    try {
      return await look(opened.file);
    } finally {
      await opened.file.close();
    }
  }

  /**
   * Deletes the stored attributes of an object's earlier content, after another program has changed the file. Takes the
   * key's lock, so that attributes that a writer has just stored are kept.
   */
  async #forgetEarlier(key: string): Promise<void> {
    await this.#locks.run(key, async () => this.#facts.forgetOthers(key, await this.#findStamp(key)));
  }

  /**
   * Checks the preconditions of a write. Without any, the file isn't read, because that is only needed for its ETag.
   */
  async #checkWrite(key: string, preconditions: api.Preconditions | undefined): Promise<void> {
    if (preconditions !== undefined)
      checkWritePreconditions(preconditions, conditioned(await this.#find(key)));
  }

  /** Moves an uploaded file to its place. Before that, stores the object's attributes, such as its ETag. */
  async #place(object: {
    readonly key: string;
    readonly locator: Uint8Array;
    readonly facts: FileFacts;
    readonly preconditions: api.Preconditions | undefined;
  }): Promise<FileStamp> {
    const { key, facts, preconditions } = object;
    const { placement, stamp } = await this.#files.place(stagedName(object.locator), key, {
      remember: (finished) => this.#facts.remember(key, finished, facts),
      check: () => this.#checkWrite(key, preconditions),
    });
    const placed = await this.#findStamp(key);
    if (placement === 'plain') {
      await this.#files.removeHidden(key);
      await this.#hidden.remove(key);
    } else {
      await this.#hidden.add(key);
    }
    if (placed !== undefined && sameStamp(placed, stamp)) await this.#facts.rememberOnly(key, placed, facts);
    else await this.#facts.forgetOthers(key, stamp);
    return stamp;
  }

  async #orRemove<Result>(locator: Uint8Array, work: () => Promise<Result>): Promise<Result> {
    try {
      return await work();
    } catch (error) {
      await this.#staging.remove(locator);
      throw error;
    }
  }

  async #join(
    request: api.CompleteUploadRequest,
    object: { readonly parts: readonly ChosenPart[]; readonly sizeBytes: number },
  ): Promise<Pick<IngestedContent, 'written'>> {
    const range = object.sizeBytes === 0 ? undefined : { start: 0, end: object.sizeBytes - 1 };
    const stream = await openContent(
      this.#context,
      {
        contentId: new Uint8Array(0),
        row: { sizeBytes: object.sizeBytes, parts: partsOf(object.parts) },
      },
      { range, signal: request.signal },
    );
    const written = await this.#staging.write(
      contentIdOf(request.bucket, request.key, mintId(this.#context)),
      stream,
      request.signal === undefined ? {} : { signal: request.signal },
    );
    if (written.sizeBytes !== object.sizeBytes)
      throw new Error('the parts are not as long as their rows say');
    return { written };
  }
}

function conditioned(object: Pick<TreeObject, 'facts' | 'stamp'>): { etag: string; mtimeMs: number };
function conditioned(
  object: Pick<TreeObject, 'facts' | 'stamp'> | undefined,
): { etag: string; mtimeMs: number } | undefined;
function conditioned(
  object: Pick<TreeObject, 'facts' | 'stamp'> | undefined,
): { etag: string; mtimeMs: number } | undefined {
  return object === undefined ? undefined : { etag: object.facts.etag, mtimeMs: mtimeMsOf(object.stamp) };
}

function headOf(request: api.HeadObjectRequest, object: Pick<TreeObject, 'facts' | 'stamp'>): api.ObjectHead {
  const { facts, stamp } = object;
  const content = {
    sizeBytes: stamp.sizeBytes,
    ...given({ parts: facts.parts }),
  };
  const range = rangeOf(request, content);
  const part = facts.parts?.find(({ partNumber }) => partNumber === request.partNumber);
  const checksum =
    part?.checksum === undefined || facts.checksum === undefined
      ? facts.checksum
      : { ...facts.checksum, value: Buffer.from(part.checksum).toString('base64') };
  return {
    key: request.key,
    sizeBytes: stamp.sizeBytes,
    etag: facts.etag,
    lastModifiedMs: mtimeMsOf(stamp),
    metadata: typedMetadata(facts.metadata, request.key),
    storageClass: STANDARD,
    ...given({ checksum }),
    ...(facts.parts === undefined ? {} : { partsCount: facts.parts.length }),
    ...(facts.parts === undefined || request.parts === undefined
      ? {}
      : { parts: partPage(facts.parts, { ...request.parts, checksum: facts.checksum }) }),
    ...given({ range }),
  };
}

/** Adds the type by the file's name, where no upload has given one. */
function typedMetadata(metadata: api.ObjectMetadata, key: string): api.ObjectMetadata {
  const contentType = metadata.system.contentType ?? typeOfName(key);
  return contentType === undefined ? metadata : { ...metadata, system: { ...metadata.system, contentType } };
}

function summaryOf(object: TreeObject, bucket: BucketRow): api.ObjectSummary {
  const { facts, stamp } = object;
  return {
    key: object.key,
    sizeBytes: stamp.sizeBytes,
    etag: facts.etag,
    lastModifiedMs: mtimeMsOf(stamp),
    owner: bucket.owner,
    storageClass: STANDARD,
    ...(facts.checksum === undefined
      ? {}
      : { checksum: { algorithm: facts.checksum.algorithm, type: facts.checksum.type } }),
  };
}

function detailsOf({ key, facts }: TreeObject, bucket: api.Bucket): api.ObjectDetails {
  return {
    bucket,
    object: { key, owner: bucket.owner, versionId: 'null' },
    metadata: typedMetadata(facts.metadata, key),
  };
}

function writtenAnswer(facts: FileFacts, stamp: FileStamp): api.ObjectWritten {
  return {
    etag: facts.etag,
    lastModifiedMs: mtimeMsOf(stamp),
    sizeBytes: stamp.sizeBytes,
    ...given({ checksum: facts.checksum }),
  };
}

function partsOf(parts: readonly ChosenPart[]): NonNullable<FileFacts['parts']> {
  return parts.map(({ row, partNumber }) => ({
    contentId: row.contentId,
    sizeBytes: row.sizeBytes,
    checksum: row.checksum,
    partNumber,
  }));
}

function refuseVersion(versionId: string): never {
  checkVersionId(versionId);
  return refuse('NoSuchVersion', 'The specified version does not exist.', { VersionId: versionId });
}

/** Yields the bytes of a range. Throws at the end if the file was changed during the read. */
async function* readFile(
  file: FileHandle,
  options: ByteRange & { readonly stamp: FileStamp; readonly signal: AbortSignal | undefined },
): AsyncGenerator<Uint8Array> {
  const readBytes = 1024 * 1024;
  for (let at = options.start; at <= options.end;) {
    options.signal?.throwIfAborted();
    const buffer = Buffer.allocUnsafe(Math.min(readBytes, options.end - at + 1));
    const { bytesRead } = await file.read(buffer, 0, buffer.length, at);
    if (bytesRead === 0) throw new Error('the file was shortened while it was read');
    at += bytesRead;
    // Before sending the last bytes, check that the file wasn't changed during the read.
    if (at > options.end && !sameStamp(options.stamp, await stampOf(file))) {
      throw new Error('the file was changed while it was read');
    }
    yield buffer.subarray(0, bytesRead);
  }
}

/** Refuses encryption, because files of a served directory are stored unchanged. */
export function refuseEncryption(): never {
  return refuse('NotImplemented', 'Objects of a bucket that serves a directory can not be encrypted.');
}
