import { mapConcurrently } from '../../base/async/concurrently.ts';
import type * as api from '../backend.ts';
import { BackendError } from '../errors.ts';
import { refuse, type EngineContext } from '../engine/context.ts';
import type { Engine } from '../engine/engine.ts';
import {
  ingestFrom,
  metadataOfCopy,
  refuseOntoItself,
  sourceRequest,
} from '../engine/objects/copy_object.ts';
import { readBucket } from '../engine/read_bucket.ts';
import { refuseSourceRange } from '../engine/uploads/upload_part.ts';
import { translateErrors } from '../engine/translate_errors.ts';
import { translateFileErrors } from './served_directory/file_errors.ts';
import type { ServedDirectory } from './served_directory/served_directory.ts';
import { refuseEncryption, type TreeBucket } from './served_directory/tree_bucket.ts';
import { whileActive } from '../engine/uploads/upload_activity.ts';

/**
 * Settings that buckets with a `pathname` can't have, because they depend on the engine's object rows. Files have no
 * such rows.
 */
export const ofEngineAlone = [
  'encryption',
  'lifecycle',
  'notification',
  'object-lock',
  'quota',
  'versioning',
] as const;

/** Files can't be deleted in batches. */
const deletionsAtOnce = 16;

function refuseHere(feature: string): never {
  return refuse('NotImplemented', `A bucket that serves a directory has no ${feature}.`);
}

/**
 * Engine in which some buckets are served from directories. The engine stores their bucket rows and uploads; their
 * objects are files.
 */
export class ServedBuckets implements Engine {
  readonly type = 'filesystem';
  readonly locks: Engine['locks'];
  readonly tiers: Engine['tiers'];
  readonly undo: Engine['undo'];
  readonly replication: Engine['replication'];
  readonly changes: Engine['changes'];
  readonly inspector: Engine['inspector'];
  readonly #engine: Engine;
  readonly #context: EngineContext;
  readonly #trees: ReadonlyMap<string, ServedDirectory>;

  constructor(engine: Engine, context: EngineContext, trees: ReadonlyMap<string, ServedDirectory>) {
    this.locks = engine.locks;
    this.tiers = engine.tiers;
    this.undo = engine.undo;
    this.replication = engine.replication;
    this.changes = engine.changes;
    this.inspector = engine.inspector;
    this.#engine = engine;
    this.#context = context;
    this.#trees = trees;
  }

  kmsKeyName(keyId: string): Promise<string> {
    return this.#engine.kmsKeyName?.(keyId) ?? Promise.resolve(keyId);
  }
  listBuckets(request: api.ListBucketsRequest): Promise<api.BucketPage> {
    return this.#engine.listBuckets(request);
  }
  createBucket(request: api.CreateBucketRequest): Promise<api.BucketInfo> {
    return this.#engine.createBucket(request);
  }
  headBucket(request: api.HeadBucketRequest): Promise<api.Bucket> {
    return this.#engine.headBucket(request);
  }
  updateBucketSettings(request: api.UpdateBucketSettingsRequest): Promise<void> {
    if (!this.#trees.has(request.bucket)) return this.#engine.updateBucketSettings(request);
    return this.#engine.updateBucketSettings({
      ...request,
      change: (bucket) => {
        const changes = request.change(bucket);
        for (const name of ofEngineAlone) if (changes[name] !== undefined) refuseHere(name);
        return changes;
      },
    });
  }

  async deleteBucket(request: api.BucketRequest): Promise<void> {
    if (!this.#trees.has(request.bucket)) return this.#engine.deleteBucket(request);
    await this.#engine.headBucket(request);
    return refuse('MethodNotAllowed', 'This bucket is part of the configuration and can not be deleted.');
  }

  async putObject(request: api.PutObjectRequest): Promise<api.ObjectWritten> {
    this.#checkFeatures(request);
    return this.#writing(request, (objects) => objects.putObject(this.#withoutAcl(request)));
  }
  stageContent(request: api.StageContentRequest): Promise<api.StagedContent> {
    return this.#engine.stageContent(request);
  }
  getObject(request: api.GetObjectRequest): Promise<api.ObjectRead> {
    return this.#on(request, (objects) => objects.getObject(request));
  }
  headObject(request: api.HeadObjectRequest): Promise<api.ObjectHead> {
    return this.#on(request, (objects) => objects.headObject(request));
  }
  describeVersion(request: api.DescribeVersionRequest): Promise<string> {
    return this.#engine.describeVersion(request);
  }
  deleteObject(request: api.DeleteObjectRequest): Promise<api.ObjectDeleted> {
    return this.#on(request, (objects) => objects.deleteObject(request));
  }
  async deleteObjects(
    requests: readonly api.DeleteObjectRequest[],
  ): Promise<PromiseSettledResult<api.ObjectDeleted>[]> {
    if (!requests.some(({ bucket }) => this.#trees.has(bucket))) return this.#engine.deleteObjects(requests);
    const outcomes: PromiseSettledResult<api.ObjectDeleted>[] = [];
    const byKey = Map.groupBy(requests.entries(), ([, { key }]) => key);
    await mapConcurrently([...byKey.values()], deletionsAtOnce, async (ofKey) => {
      for (const [at, request] of ofKey)
        [outcomes[at]] = await Promise.allSettled([this.deleteObject(request)]);
    });
    return outcomes;
  }
  listObjects(request: api.ListObjectsRequest): Promise<api.ObjectPage> {
    return this.#on(request, (objects) => objects.listObjects(request));
  }
  listObjectVersions(request: api.ListVersionsRequest): Promise<api.VersionPage> {
    return this.#on(request, (objects) => objects.listObjectVersions(request));
  }

  async copyObject(request: api.CopyObjectRequest): Promise<api.ObjectWritten> {
    const { source } = request;
    if (!this.#trees.has(source.bucket) && !this.#trees.has(request.bucket))
      return this.#engine.copyObject(request);
    refuseOntoItself(request);
    await this.#run(() => readBucket(this.#context, request));
    const read = await this.#openSource(source, request.signal);
    const algorithm = request.checksumAlgorithm ?? read.checksum?.algorithm ?? 'CRC64NVME';
    return ingestFrom({ source, body: read.body }, (stream) =>
      this.putObject({
        ...(request.fallbackTags !== undefined && { tags: request.fallbackTags }),
        ...request,
        metadata: metadataOfCopy(request, read.metadata),
        body: { stream, sizeBytes: read.sizeBytes, checksum: { algorithm, value: () => undefined } },
      }),
    );
  }

  renameObject(request: api.RenameObjectRequest): Promise<void> {
    return this.#engine.renameObject(request);
  }

  async updateObjectAcl(request: api.UpdateObjectAclRequest): Promise<api.ObjectAclUpdated> {
    if (!this.#trees.has(request.bucket)) return this.#engine.updateObjectAcl(request);
    await this.#engine.headBucket(request);
    return refuseAcl();
  }

  async updateObject(request: api.UpdateObjectRequest): Promise<api.ObjectUpdated> {
    if (!this.#trees.has(request.bucket)) return this.#engine.updateObject(request);
    await this.#engine.headBucket(request);
    return refuseHere('tags or locks of objects');
  }

  async createMultipartUpload(request: api.CreateUploadRequest): Promise<api.UploadCreated> {
    this.#checkFeatures(request);
    if (request.encryption !== undefined && this.#trees.has(request.bucket)) refuseEncryption();
    return this.#engine.createMultipartUpload(this.#withoutAcl(request));
  }
  uploadPart(request: api.UploadPartRequest): Promise<api.PartWritten> {
    return this.#engine.uploadPart(request);
  }

  async uploadPartCopy(request: api.UploadPartCopyRequest): Promise<api.PartWritten> {
    const { source, range } = request;
    if (!this.#trees.has(source.bucket)) return this.#engine.uploadPartCopy(request);
    await this.#engine.listParts({ ...request, partNumberMarker: 0, maxParts: 0 });
    const { sizeBytes } = await this.#headSource(source, request.signal);
    if (range !== undefined && (range.start > range.end || range.end >= sizeBytes)) {
      refuseSourceRange(range, sizeBytes);
    }
    const read = await this.#openSource(source, request.signal, range);
    const lengthBytes = read.range === undefined ? read.sizeBytes : read.range.end - read.range.start + 1;
    return ingestFrom({ source, body: read.body }, (stream) => {
      // The file may have been replaced by a shorter one since its size was checked.
      if (range !== undefined && read.range?.end !== range.end) refuseSourceRange(range, read.sizeBytes);
      return this.#engine.uploadPart({ ...request, body: { stream, sizeBytes: lengthBytes } });
    });
  }

  listParts(request: api.ListPartsRequest): Promise<api.PartPage> {
    return this.#engine.listParts(request);
  }
  completeMultipartUpload(request: api.CompleteUploadRequest): Promise<api.ObjectWritten> {
    const complete = (): Promise<api.ObjectWritten> =>
      this.#writing(request, (objects) => objects.completeMultipartUpload(request));
    return this.#trees.has(request.bucket)
      ? this.#run(() => whileActive(this.#context, request, complete))
      : complete();
  }
  async abortMultipartUpload(request: api.UploadRequest): Promise<void> {
    const directory = this.#trees.get(request.bucket);
    const abort = (): Promise<void> => this.#engine.abortMultipartUpload(request);
    if (directory === undefined) return abort();
    const tree = await this.#run(() => directory.use());
    return tree.between(request.key, abort);
  }
  listMultipartUploads(request: api.ListUploadsRequest): Promise<api.UploadPage> {
    return this.#engine.listMultipartUploads(request);
  }

  async previewLifecycle(request: api.LifecyclePreviewRequest): Promise<api.LifecyclePreview> {
    if (!this.#trees.has(request.bucket)) return this.#engine.previewLifecycle(request);
    await this.#engine.headBucket(request);
    return refuseHere('lifecycle');
  }
  runLifecycle(): Promise<boolean> {
    return this.#engine.runLifecycle();
  }
  collectGarbage(): Promise<boolean> {
    return this.#engine.collectGarbage();
  }
  auditReferences(): Promise<boolean> {
    return this.#engine.auditReferences();
  }
  reloadKeys(): Promise<void> {
    return this.#engine.reloadKeys();
  }
  encryptionStatus(): ReturnType<Engine['encryptionStatus']> {
    return this.#engine.encryptionStatus();
  }
  rotateKeys(): Promise<boolean> {
    return this.#engine.rotateKeys();
  }
  get content(): Engine['content'] {
    return this.#engine.content;
  }

  admitOtherSite(): Promise<void> {
    return this.#engine.admitOtherSite();
  }

  takesNotices(): Promise<boolean> {
    return this.#engine.takesNotices();
  }

  keyProblems(): readonly string[] {
    return this.#engine.keyProblems();
  }

  async close(): Promise<void> {
    for (const tree of this.#trees.values()) await tree.close();
    await this.#engine.close();
  }

  /**
   * Adds a check to the request that refuses an ACL, or an owner other than the bucket's, because neither is stored for
   * files.
   */
  #withoutAcl<Request extends api.PutObjectRequest | api.CreateUploadRequest>(request: Request): Request {
    const { owner, ownership } = request;
    if (!this.#trees.has(request.bucket)) return request;
    return {
      ...request,
      authorize: (...found: Parameters<api.Authorize>) => {
        const [bucket] = found;
        request.authorize(...found);
        const decided = ownership?.(bucket) ?? { owner };
        if (decided.acl !== undefined || decided.owner.id !== bucket.owner.id) refuseAcl();
      },
    };
  }

  async #headSource(source: api.ObjectSource, signal: AbortSignal | undefined): Promise<api.ObjectHead> {
    return asSource(() => this.headObject(sourceRequest(source, signal)));
  }

  async #openSource(
    source: api.ObjectSource,
    signal: AbortSignal | undefined,
    range?: api.RangeRequest,
  ): Promise<api.ObjectRead> {
    const request = sourceRequest(source, signal);
    return asSource(() => this.getObject(range === undefined ? request : { ...request, range }));
  }

  #on<Answer>(
    request: { readonly bucket: string; readonly foreign?: api.ForeignVersion },
    operation: (objects: Engine | TreeBucket) => Promise<Answer>,
  ): Promise<Answer> {
    const directory = this.#trees.get(request.bucket);
    if (directory === undefined) return operation(this.#engine);
    return this.#run(async () => {
      if (request.foreign !== undefined) refuseHere('versions of another store');
      return operation(await directory.use());
    });
  }

  /**
   * Runs an operation that writes an object. If the bucket serves a directory, then records that the directory contains
   * `.s3d` (see `ServedDirectory`).
   */
  #writing<Answer>(
    request: { readonly bucket: string },
    operation: (objects: Engine | TreeBucket) => Promise<Answer>,
  ): Promise<Answer> {
    return this.#on(request, async (objects) => {
      const answer = await operation(objects);
      await this.#trees.get(request.bucket)?.written();
      return answer;
    });
  }

  #checkFeatures(request: api.PutObjectRequest | api.CreateUploadRequest): void {
    const { storageClass = 'STANDARD', tags, lock } = request;
    const marked = lock !== undefined || (tags !== undefined && tags.size > 0);
    if (this.#trees.has(request.bucket) && marked) refuseHere('tags or locks of objects');
    if (this.#trees.has(request.bucket) && storageClass !== 'STANDARD') refuseHere(`class ${storageClass}`);
  }

  #run<Answer>(operation: () => Promise<Answer>): Promise<Answer> {
    return translateErrors(this.#context, () => translateFileErrors(operation));
  }
}

function refuseAcl(): never {
  return refuse(
    'NotImplemented',
    'Objects of a bucket that serves a directory belong to the owner of the bucket and have no ACL.',
  );
}

/** Reads the source of a copy. A condition that gives 304 for GET gives 412 here. */
async function asSource<Answer>(read: () => Promise<Answer>): Promise<Answer> {
  try {
    return await read();
  } catch (error) {
    if (!(error instanceof BackendError) || error.code !== 'NotModified') throw error;
    return refuse('PreconditionFailed', 'At least one of the pre-conditions you specified did not hold');
  }
}
