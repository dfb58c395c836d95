import type {
  RemoteBucket,
  RemoteCall,
  RemoteHead,
  RemoteHeaders,
  RemoteListing,
  RemoteName,
  RemotePage,
  RemoteRead,
} from '../remotes/remote.ts';
import type { Tags } from '../requests/buckets.ts';
import { messageOf } from '../../base/text/error_causes.ts';
import type { BucketSettings } from './bucket_settings.ts';
import { damaged, refusal, refuseWrite } from './errors.ts';
import { sum, type KeySpace } from './key_space.ts';
import { listPage, type ListRequest } from './listing.ts';
import { StoredObject, type ObjectTools } from './stored_object.ts';
import { unknownKeys } from './walk.ts';
import type { Extent } from './xl_meta.ts';

/** Parses the headers of an answer. Pass `readHead` of s3/client, so that they mean the same as those of a running MinIO. */
export type ReadHead = (headers: RemoteHeaders, request: RemoteRead) => RemoteHead;

/** Receives the key of a read that has met a damaged shard, maybe several times. */
export type OnDamage = (key: string) => void;

interface BucketPorts {
  readonly onDamage: OnDamage | undefined;
  readonly space: KeySpace;
  readonly tools: ObjectTools;
  readonly readHead: ReadHead;
  /** Throws `NoSuchBucket`, like `check`. */
  readonly settings: (bucket: string) => Promise<BucketSettings>;
  /** Throws unless the disks and the bucket are there. */
  readonly check: (bucket: string) => Promise<void>;
}

/** A bucket on MinIO's disks. It answers as MinIO would, and refuses all writes. */
export class DiskBucket implements RemoteBucket {
  readonly #bucket: string;
  readonly #ports: BucketPorts;

  constructor(bucket: string, ports: BucketPorts) {
    this.#bucket = bucket;
    this.#ports = ports;
  }

  listVersions(request: RemoteListing & { readonly versionIdMarker?: string }): Promise<RemotePage> {
    return this.#list({ ...request, bucket: this.#bucket, isOnlyCurrent: false });
  }

  listObjects(request: RemoteListing): Promise<RemotePage> {
    return this.#list({ ...request, bucket: this.#bucket, isOnlyCurrent: true });
  }

  async head(request: RemoteRead): Promise<RemoteHead> {
    return this.#describe(await this.#find(request), request).head;
  }

  async get(request: RemoteRead): Promise<RemoteHead & { readonly body: AsyncIterable<Uint8Array> }> {
    const object = await this.#find(request);
    const { head, extent } = this.#describe(object, request);
    const pieces = object.read(extent, () => this.#ports.onDamage?.(request.key));
    return { ...head, body: this.#body(pieces, request.signal) };
  }

  async getTags(request: RemoteName): Promise<Tags> {
    return (await this.#find(request)).tags;
  }

  /** Answers the HEAD of a key, the GET of a bucket's setting, and in the bucket `minio` the admin API's GET of a quota. */
  async send({ method, key, query = {}, signal }: RemoteCall): ReturnType<RemoteBucket['send']> {
    if (method !== 'GET' && method !== 'HEAD') return refuseWrite();
    const headers = { server: 'MinIO' };
    if (this.#bucket === 'minio' && key === 'admin/v3/get-bucket-quota')
      return { headers, text: (await this.#ports.settings(query['bucket'] ?? '')).quota };
    if (key === undefined) {
      const settings = await this.#ports.settings(this.#bucket);
      return { headers, text: method === 'HEAD' ? '' : settings.document(Object.keys(query)[0] ?? '') };
    }
    if (method === 'GET') throw refusal([501, 'NotImplemented'], 'objects are only read as streams');
    return { headers: (await this.head({ key, versionId: query['versionId'], signal })).headers, text: '' };
  }

  readonly put = refuseWrite;
  readonly createUpload = refuseWrite;
  readonly uploadPart = refuseWrite;
  readonly completeUpload = refuseWrite;
  readonly abortUpload = refuseWrite;
  readonly listUploads = refuseWrite;
  readonly delete = refuseWrite;
  readonly putTags = refuseWrite;
  readonly putRetention = refuseWrite;
  readonly putLegalHold = refuseWrite;

  async #list(request: ListRequest): Promise<RemotePage> {
    try {
      return await listPage(this.#ports, request);
    } finally {
      // Afterwards, because a disk may have gone in between.
      await this.#ports.check(this.#bucket);
    }
  }

  async #find({ key, versionId, signal }: RemoteName): Promise<StoredObject> {
    signal?.throwIfAborted();
    const { space, tools, check } = this.#ports;
    const bucket = this.#bucket;
    const { versions } = await space.find(bucket, key);
    const found =
      versionId === undefined
        ? versions[0]
        : (versions.find(({ version }) => version.id === versionId) ??
          versions.find(({ version, doubt }) => doubt !== undefined && version.kind === 'legacy'));
    const object = found && new StoredObject(found, { bucket, key, tools });
    if (object !== undefined && object.problem === undefined && !object.listed.deleteMarker) return object;
    await check(bucket);
    if (object?.problem?.reason === 'damaged') this.#ports.onDamage?.(key);
    if (object?.problem !== undefined) throw object.problem;
    // The listing throws why the folder can't be read.
    if (key.endsWith(`/${unknownKeys}`)) await this.listVersions({ prefix: key, maxKeys: 1 });
    const name = JSON.stringify(`${bucket}/${key}`);
    const headers = object && { 'x-amz-delete-marker': 'true', 'x-amz-version-id': object.listed.versionId };
    if (versionId === undefined) throw refusal([404, 'NoSuchKey'], `${name} does not exist`, headers);
    if (object === undefined) throw refusal([404, 'NoSuchVersion'], `${name} has no version ${versionId}`);
    throw refusal([405, 'MethodNotAllowed'], `version ${versionId} of ${name} is a delete marker`, headers);
  }

  #describe(object: StoredObject, request: RemoteRead): { head: RemoteHead; extent: Extent } {
    const { key, range, partNumber, ifMatch } = request;
    const {
      partSizes,
      listed: { etag, sizeBytes },
    } = object;
    const name = JSON.stringify(`${this.#bucket}/${key}`);
    if (ifMatch !== undefined && ifMatch !== etag)
      throw refusal([412, 'PreconditionFailed'], `${name} has the ETag ${etag}, not ${ifMatch}`);
    let extent = range;
    if (partNumber !== undefined) {
      const lengthBytes = partSizes[partNumber - 1];
      if (lengthBytes === undefined)
        throw refusal([416, 'InvalidPartNumber'], `${name} has no part ${partNumber}`);
      extent ??= { offset: sum(partSizes.slice(0, partNumber - 1)), lengthBytes };
    }
    const withChecksum = extent === undefined && request.headers?.['x-amz-checksum-mode'] === 'ENABLED';
    const headers = object.headers({ withChecksum });
    const { offset, lengthBytes } = extent ?? { offset: 0, lengthBytes: sizeBytes };
    if (offset < 0 || lengthBytes < 0 || offset + lengthBytes > sizeBytes)
      throw refusal([416, 'InvalidRange'], `${name} has only ${sizeBytes} bytes`);
    headers['content-length'] = String(lengthBytes);
    if (extent !== undefined && lengthBytes > 0)
      headers['content-range'] = `bytes ${offset}-${offset + lengthBytes - 1}/${sizeBytes}`;
    if (partNumber !== undefined && etag.includes('-'))
      headers['x-amz-mp-parts-count'] = String(partSizes.length);
    try {
      return { head: this.#ports.readHead(headers, request), extent: { offset, lengthBytes } };
    } catch (error) {
      throw damaged(`${name} has invalid metadata on MinIO's disks: ${messageOf(error)}`);
    }
  }

  async *#body(pieces: AsyncIterable<Buffer>, signal: AbortSignal | undefined): AsyncGenerator<Uint8Array> {
    try {
      for await (const piece of pieces) {
        signal?.throwIfAborted();
        yield piece;
      }
    } catch (error) {
      // An outage must not be taken for a damaged object.
      if (signal?.aborted !== true) await this.#ports.space.confirm();
      throw error;
    }
  }
}
