import type { GlobalState } from '../state/global_state.ts';
import type { ObjectLock, Retention, Tags } from '../requests/buckets.ts';
import type { ObjectMetadata } from '../requests/objects.ts';

/**
 * Name of the remote that stands for `[minio] disks` of the config. It has no row, and an administrator can't give this
 * name to another remote. So only who writes the config can name a local folder.
 */
export const disksRemote = 'minio:disks';

export interface BucketUse {
  /** Whether a client waits for the calls. The bandwidth limit doesn't delay them. */
  readonly isUrgent?: boolean;
  /** Whether the bucket is the source of a migration. `disksRemote` serves no other use. */
  readonly isSource?: boolean | undefined;
  /** Account to which the bucket must belong, or else the remote refuses each call. */
  readonly owner?: string | undefined;
}

/** Other S3 stores that an administrator has named. */
export interface Remotes {
  /**
   * Returns a bucket of a remote without sending a request. Connections and the bandwidth limit belong to the remote.
   * The bucket keeps the key that the remote has now, so get it again for each piece of work.
   * @throws RemoteError with the code `NoSuchRemote`
   */
  bucket(place: BucketPlace, use?: BucketUse): Promise<RemoteBucket>;
  /** Returns the names of the buckets that the remote's key can see. */
  listBuckets(remote: string): Promise<string[]>;
  /** Returns the address that `bucket` uses now. Remotes without sockets have none. */
  endpointOf?(remote: string): Promise<string>;
}

/** Returns what needs a remote, as phrases such as "the migration of bucket photos". */
export type RemoteUses = (state: GlobalState, remote: string) => Promise<readonly string[]>;

export interface BucketPlace {
  readonly remote: string;
  readonly bucket: string;
}

/** S3 calls on a bucket of another store. Each is sent once, has a deadline, and throws `RemoteError`. ETags have no quotes. */
export interface RemoteBucket {
  /** Lists versions and markers, newest first within a key. A store without versions lists its objects as `null` versions. */
  listVersions(request: RemoteListing & { readonly versionIdMarker?: string }): Promise<RemotePage>;
  /** Lists current objects. Their `versionId` is `null`, because this listing has none. */
  listObjects(request: RemoteListing): Promise<RemotePage>;
  head(request: RemoteRead): Promise<RemoteHead>;
  /** The body throws if it is cut short. Read it to its end, or call `return` on its iterator. */
  get(request: RemoteRead): Promise<RemoteHead & { readonly body: AsyncIterable<Uint8Array> }>;
  getTags(request: RemoteName): Promise<Tags>;

  put(request: RemoteWrite & RemoteBody): Promise<RemoteWritten>;
  createUpload(request: RemoteWrite): Promise<string>;
  /** Returns the part's ETag. */
  uploadPart(request: RemoteUpload & RemoteBody & { readonly partNumber: number }): Promise<string>;
  completeUpload(
    request: RemoteUpload & { readonly parts: readonly { partNumber: number; etag: string }[] },
  ): Promise<RemoteWritten>;
  abortUpload(request: RemoteUpload): Promise<void>;
  /** Returns the IDs of the key's unfinished uploads. */
  listUploads(request: RemoteName): Promise<string[]>;
  delete(request: RemoteName): Promise<Omit<RemoteWritten, 'etag'>>;
  putTags(request: RemoteName & { readonly tags: Tags }): Promise<void>;
  putRetention(request: RemoteName & { readonly retention: Retention | undefined }): Promise<void>;
  putLegalHold(request: RemoteName & { readonly legalHold: boolean }): Promise<void>;

  /** Sends any other call, such as GET `?versioning`, and reads the whole answer. */
  send(call: RemoteCall): Promise<{ readonly headers: RemoteHeaders; readonly text: string }>;
}

/** Headers with names in lower case. */
export type RemoteHeaders = Readonly<Record<string, string>>;

interface CallOptions {
  /** More headers to sign and send. */
  readonly headers?: RemoteHeaders;
  readonly signal?: AbortSignal | undefined;
}

export interface RemoteCall extends CallOptions {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  readonly key?: string;
  readonly query?: Readonly<Record<string, string | undefined>>;
  readonly body?: Uint8Array;
}

export interface RemoteName extends CallOptions {
  readonly key: string;
  readonly versionId?: string | undefined;
}

export interface RemoteRead extends RemoteName {
  /** An answer with another range or length is an error. */
  readonly range?: { readonly offset: number; readonly lengthBytes: number } | undefined;
  readonly partNumber?: number;
  /** An answer with another ETag is the error `PreconditionFailed`, also from a store that ignores `If-Match`. */
  readonly ifMatch?: string | undefined;
}

export interface RemoteHead {
  readonly versionId?: string;
  readonly etag: string;
  /** Length of the answer's body: that of the range or part, if one was asked for. */
  readonly sizeBytes: number;
  readonly partsCount?: number;
  readonly metadata: ObjectMetadata;
  /** Absent if the answer doesn't say. */
  readonly tagCount?: number;
  readonly lock?: ObjectLock;
  readonly headers: RemoteHeaders;
}

export interface RemoteListing extends CallOptions {
  readonly prefix?: string;
  readonly delimiter?: string;
  /** Key after which the page starts. */
  readonly keyMarker?: string;
  readonly maxKeys: number;
  /** Whether the versions get `shards`. Only `disksRemote` can tell them, by reading every disk. */
  readonly withShards?: boolean;
}

/** How a version lies on MinIO's disks. */
export interface StoredShards {
  /** ID of its erasure set, the number of the set's disks, and the positions of those that are missing. */
  readonly set: string;
  readonly disks: number;
  readonly absent: readonly number[];
  /** Numbers of disks that it can lose: if it were on all of them, and now. */
  readonly parity: number;
  readonly spare: number;
  /** Checksums of its key's metadata on all disks, which show a later change. */
  readonly stamps: readonly number[];
  /** Whether its metadata shows no reason why it can't be read. */
  readonly isReadable: boolean;
}

export interface RemoteVersion {
  readonly key: string;
  readonly versionId: string;
  readonly mtimeMs: number;
  /** When the version was written, if the store can change `mtimeMs` afterwards. */
  readonly createdMs?: number;
  readonly isLatest: boolean;
  readonly deleteMarker: boolean;
  /** Empty for a delete marker. */
  readonly etag: string;
  readonly sizeBytes: number;
  readonly storageClass: string;
  readonly shards?: StoredShards;
}

export interface RemotePage {
  readonly versions: readonly RemoteVersion[];
  readonly prefixes: readonly string[];
  /** Markers for the next page, which may be opaque. Absent on the last page. */
  readonly next?: { readonly keyMarker: string; readonly versionIdMarker?: string };
  /** Set in the listings of objects of SeaweedFS, where a folder can hide an object of its name. */
  readonly hasRealFolders?: true;
}

export interface RemoteWrite extends RemoteName {
  readonly metadata?: ObjectMetadata;
  readonly tags?: Tags;
  readonly lock?: ObjectLock;
  readonly storageClass?: string;
}

export interface RemoteBody {
  /** It is streamed. If it throws, the remote never gets the last byte, and the error is rethrown as it is. */
  readonly body: AsyncIterable<Uint8Array>;
  readonly sizeBytes: number;
  /** S3 requires it for content with a lock. */
  readonly contentMd5?: Uint8Array;
}

export interface RemoteUpload extends RemoteName {
  readonly uploadId: string;
}

export interface RemoteWritten {
  readonly etag: string;
  readonly versionId?: string;
  readonly headers: RemoteHeaders;
}

/** A call to a remote failed. Clients whose request needed it get ServiceUnavailable. */
export class RemoteError extends Error {
  override readonly name = 'RemoteError';
  /** S3's error code, `NoAnswer`, `InvalidAnswer` or `NoSuchRemote`. An answer to HEAD has none, and gets `status 404` or the like. */
  readonly code: string;
  /** Whether this is an outage and not a refusal. The call may have been applied. */
  readonly isTransient: boolean;
  /** Absent without an answer. */
  readonly status: number | undefined;
  readonly headers: RemoteHeaders;

  constructor(
    message: string,
    details: Pick<RemoteError, 'code' | 'isTransient'> & Partial<Pick<RemoteError, 'status' | 'headers'>>,
  ) {
    super(message);
    this.code = details.code;
    this.isTransient = details.isTransient;
    this.status = details.status;
    this.headers = details.headers ?? {};
  }
}

/** The remotes of a store that has none. */
export const noRemotes: Remotes = {
  bucket: ({ remote }) => Promise.reject(noSuchRemote(remote)),
  listBuckets: (remote) => Promise.reject(noSuchRemote(remote)),
};

export function noSuchRemote(name: string): RemoteError {
  return new RemoteError(`there is no remote '${name}'; add it with 's3d admin remote add'`, {
    code: 'NoSuchRemote',
    isTransient: false,
  });
}
