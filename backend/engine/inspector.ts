import type { ListUploadsRequest, UploadPage, UploadSummary } from '../backend.ts';
import type { ContentId, Locator } from '../data_store.ts';
import { disksRemote, type RemotePage, type StoredShards } from '../remotes/remote.ts';
import { refuse, type EngineContext } from './context.ts';
import { parseUploadId } from './ids.ts';
import { checkKey } from './object_keys.ts';
import { uploadKey } from './rows/row_keys.ts';
import { decodeContent, type ContentRow } from './rows/content_row.ts';
import { decodeUpload } from './rows/upload_rows.ts';
import type { VersionRow } from './rows/version_row.ts';
import { translateErrors } from './translate_errors.ts';
import { listMultipartUploads } from './uploads/list_uploads.ts';
import { readAllParts } from './uploads/read_parts.ts';
import { findVersion } from './versions/find_version.ts';
import { remoteReader } from './content/remote_content.ts';

/** An object, and the pieces of content that it consists of. An object that was written at once has one, number 1. */
export interface InspectedObject extends Pick<
  VersionRow,
  'versionId' | 'sizeBytes' | 'mtimeMs' | 'storageClass'
> {
  readonly parts: readonly {
    readonly partNumber: number;
    readonly contentId: ContentId;
    readonly sizeBytes: number;
  }[];
}

export interface InspectedContent {
  /** Empty if the content is in a remote. */
  readonly locator: Locator;
  readonly remote?: { readonly name: string; readonly bucket: string; readonly key: string };
  readonly storedBytes: number;
  readonly isEncrypted: boolean;
  readonly isCompressed: boolean;
}

export interface InspectedUpload extends UploadSummary {
  readonly parts: number;
  readonly sizeBytes: number;
  /** Time of the start or of the newest part, in milliseconds since 1970. */
  readonly activeMs: number;
  /** Time since then. It is never more than the time since the start by the store's clock, which nobody can set. */
  readonly idleMs: number;
}

const authorize = (): void => undefined;
/** Most keys have few versions, and a page also reads the keys behind its last one. */
const versionsPerPage = 16;

/**
 * Tells operators how objects and uploads are stored, in the buckets of all accounts. It changes nothing, and returns no
 * encryption keys. Methods throw BackendError.
 */
export class Inspector {
  readonly #context: EngineContext;

  constructor(context: EngineContext) {
    this.#context = context;
  }

  object(name: {
    readonly bucket: string;
    readonly key: string;
    readonly versionId?: string;
  }): Promise<InspectedObject> {
    return this.#run(async () => {
      checkKey(name.key);
      const { version } = await findVersion(this.#context, { ...name, authorize });
      const { versionId, sizeBytes, mtimeMs, storageClass, contentId } = version;
      const { parts = [{ partNumber: 1, contentId, sizeBytes }] } = await this.#row(contentId);
      return { versionId, sizeBytes, mtimeMs, storageClass, parts };
    });
  }

  /** Returns where one of an object's parts is now. */
  content(contentId: ContentId): Promise<InspectedContent> {
    return this.#run(async () => {
      const { locator, remote, sealed, sizeBytes } = await this.#row(contentId);
      return {
        locator:
          locator ??
          (remote && new Uint8Array(0)) ??
          refuse('InternalError', 'The row of a part has no locator.'),
        ...(remote && { remote: { name: remote.remote, bucket: remote.bucket, key: remote.key } }),
        storedBytes: sealed?.storedBytes ?? sizeBytes,
        isEncrypted: sealed?.key !== undefined,
        isCompressed: sealed?.table !== undefined,
      };
    });
  }

  /**
   * Reads content as it is stored, without the cache, and drops the bytes.
   * @throws the errors of `DataStore.read`
   */
  async readThrough(locator: Locator, signal: AbortSignal): Promise<void> {
    for await (const _ of await this.#context.data.read(locator, { signal })) signal.throwIfAborted();
  }

  /**
   * Does the same for content in a remote.
   * @throws RemoteError, ContentDamagedError
   */
  async readRemote(contentId: ContentId, signal: AbortSignal): Promise<void> {
    const { remote, sealed, sizeBytes } = await this.#row(contentId);
    if (remote === undefined || sizeBytes === 0) return;
    const range = { offset: 0, lengthBytes: sealed?.storedBytes ?? sizeBytes };
    for await (const _ of await remoteReader(this.#context, remote, signal)(range)) signal.throwIfAborted();
  }

  /**
   * Returns how content lies on MinIO's disks, by their metadata. Undefined if it is elsewhere, or they don't list it.
   * @throws RemoteError
   */
  async shardsInMinio(contentId: ContentId, signal: AbortSignal): Promise<StoredShards | undefined> {
    const { remote } = await this.#row(contentId);
    if (remote?.remote !== disksRemote) return undefined;
    const { key, versionId = 'null' } = remote;
    const bucket = await this.#context.remotes.bucket(remote, { isUrgent: true, isSource: true });
    let next: RemotePage['next'];
    do {
      const listing = { prefix: key, maxKeys: versionsPerPage, withShards: true, signal };
      const page = await bucket.listVersions({ ...listing, ...next });
      const found = page.versions.find((one) => one.key === key && one.versionId === versionId);
      if (found !== undefined) return found.shards;
      ({ next } = page);
    } while (next?.keyMarker === key);
    return undefined;
  }

  /** Returns a page of a bucket's unfinished uploads. */
  uploads(
    request: Omit<ListUploadsRequest, 'authorize' | 'delimiter'>,
  ): Promise<Omit<UploadPage, 'uploads'> & { readonly uploads: readonly InspectedUpload[] }> {
    return this.#run(async () => {
      const page = await listMultipartUploads(this.#context, { ...request, authorize });
      const uploads: InspectedUpload[] = [];
      for (const upload of page.uploads) uploads.push(...(await this.#upload(request.bucket, upload)));
      return { ...page, uploads };
    });
  }

  /** Returns nothing for an upload that has ended meanwhile. */
  async #upload(bucket: string, upload: UploadSummary): Promise<InspectedUpload[]> {
    const { state, clock } = this.#context;
    const uploadId =
      parseUploadId(upload.uploadId) ?? refuse('InternalError', 'An upload has an invalid ID.');
    const bytes = await state.get('multipart', uploadKey(bucket, { key: upload.key, uploadId }));
    if (bytes === undefined) return [];
    const { initiatedMs, storedMs = initiatedMs } = decodeUpload(bytes);
    const parts = [...(await readAllParts(this.#context, uploadId)).values()].map(({ row }) => row);
    const activeMs = parts.reduce((newest, { mtimeMs }) => Math.max(newest, mtimeMs), initiatedMs);
    const idleMs = Math.max(0, Math.min(clock() - activeMs, (state.timeMs() ?? storedMs) - storedMs));
    const sizeBytes = parts.reduce((sum, part) => sum + part.sizeBytes, 0);
    return [{ ...upload, parts: parts.length, sizeBytes, activeMs, idleMs }];
  }

  async #row(contentId: ContentId): Promise<ContentRow> {
    const bytes = await this.#context.state.get('objects', contentId);
    return decodeContent(bytes ?? refuse('NoSuchKey', 'The object was deleted or replaced meanwhile.'));
  }

  #run<T>(work: () => Promise<T>): Promise<T> {
    return translateErrors(this.#context, work);
  }
}
