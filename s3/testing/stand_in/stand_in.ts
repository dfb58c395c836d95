import { hash } from 'node:crypto';
import { Bucket, type StandInOptions, type Version } from './bucket.ts';
import { FilerBucket } from './filer_bucket.ts';
import { list } from './listings.ts';
import { answerLegalHold, answerRetention, isLocked } from './locks.ts';
import { dialects, hasQuirk, type Quirk } from './quirks.ts';
import { absence, readObject } from './reads.ts';
import { answerSetting, answerVersioning, canLock, enableLock } from './settings.ts';
import { answerTags } from './tags.ts';
import { continueUpload, createUpload, listUploads } from './uploads.ts';
import {
  compareKeys,
  document,
  empty,
  encodePath,
  group,
  noBytes,
  refuse,
  type Call,
  type StandInAnswer,
  type StandInRequest,
} from './wire.ts';
import { deleteObject, putObject } from './writes.ts';

export type { StandInKind } from './quirks.ts';

const listingParameter =
  /^(?:versions|prefix|delimiter|max-keys|.*-type|.*marker|continuation-token|start-after)$/;

/** A store in memory that answers as MinIO, SeaweedFS or Garage does. It checks no keys or rights. */
export class StandIn {
  readonly #options: StandInOptions;
  readonly #buckets = new Map<string, Bucket>();

  constructor(options: StandInOptions) {
    this.#options = options;
  }

  /** @throws Error for an operation that the real store has, but the stand-in lacks */
  answer(request: StandInRequest): StandInAnswer {
    const { status, headers, body } = this.#route(request);
    const { server } = dialects[this.#options.kind];
    return {
      status,
      headers: {
        'content-length': String(body.length),
        date: new Date(this.#options.clock()).toUTCString(),
        ...(server !== undefined && { server }),
        ...headers,
      },
      // The caller may overwrite what it gets.
      body: request.method === 'HEAD' ? noBytes : Buffer.from(body),
    };
  }

  /**
   * Returns what is kept under exactly this key, newest first, whatever the listings say. A delete marker has no body. If
   * the store takes `/x` for `x`, the writes of both are in the history of `x`, and `/x` has none. SeaweedFS may serve
   * another version than the first, once the latest one was deleted by its ID.
   */
  history(bucket: string, key: string): readonly Pick<Version, 'versionId' | 'body'>[] {
    return (this.#buckets.get(bucket)?.versions(key) ?? []).map(({ versionId, body }) => ({
      versionId,
      body,
    }));
  }

  #has(quirk: Quirk): boolean {
    return hasQuirk(this.#options.kind, quirk);
  }

  #route(request: StandInRequest): StandInAnswer {
    const { target, headers } = request;
    const [rawPath = ''] = target.split('?', 1);
    const query = new URLSearchParams(target.slice(rawPath.length));
    const path = decodeURIComponent(rawPath);
    if (this.#has('signsRawPath') && 'authorization' in headers && rawPath !== encodePath(path))
      return refuse('403 AccessDenied');
    if (path === '/') return this.#listBuckets();
    if (path === '/minio/admin/v3/get-bucket-quota' && this.#options.kind === 'minio')
      return { status: 200, headers: {}, body: Buffer.from('{"quota":0,"size":0,"rate":0,"requests":0}') };
    const [, name = ''] = path.split('/', 2);
    const sentKey = path.slice(name.length + 2).replace(/^\/+/, '');
    if (this.#has('refusesOddPaths') && /(?:^|\/)\.\.?(?:\/|$)|\/\//.test(query.get('prefix') ?? sentKey))
      return refuse('400 XMinioInvalidObjectName');
    const key = this.#has('keepsFiles') ? sentKey.replace(/[/\\]+/g, '/') : sentKey;
    return this.#answerIn(name, { ...request, key, query });
  }

  #answerIn(name: string, call: Call): StandInAnswer {
    const { method, key, query, headers } = call;
    const isAboutBucket = key === '' && query.size === 0;
    if (isAboutBucket && method === 'PUT') return this.#createBucket(name, call);
    if (method === 'PUT' && query.size === 0 && this.#has('putCreatesBucket')) this.#createBucket(name, call);
    const bucket = this.#buckets.get(name);
    if (bucket === undefined) return refuse('404 NoSuchBucket');
    if (bucket instanceof FilerBucket) bucket.removeEmptyDirectories();
    if (isAboutBucket && method === 'DELETE') return this.#deleteBucket(bucket, call);
    if ('content-md5' in headers && headers['content-md5'] !== hash('md5', call.body, 'base64'))
      return refuse(bucket.dialect.wrongDigest);
    return key === '' ? answerBucket(bucket, call) : answerObject(bucket, call);
  }

  #listBuckets(): StandInAnswer {
    const buckets = [...this.#buckets.values()]
      .sort((a, b) => compareKeys(a.name, b.name))
      .map((bucket) =>
        group('Bucket', { Name: bucket.name, CreationDate: bucket.isoTime(bucket.createdMs) }),
      );
    return document('ListAllMyBucketsResult', `<Buckets>${buckets.join('')}</Buckets>`);
  }

  #createBucket(name: string, { headers }: Call): StandInAnswer {
    if (this.#buckets.has(name)) return refuse(dialects[this.#options.kind].bucketExists);
    const bucket = new (this.#has('keepsFiles') ? FilerBucket : Bucket)(name, this.#options);
    if (headers['x-amz-bucket-object-lock-enabled'] === 'true' && !bucket.has('plainObjectsOnly'))
      enableLock(bucket);
    this.#buckets.set(name, bucket);
    return empty(200);
  }

  #deleteBucket(bucket: Bucket, call: Call): StandInAnswer {
    const versions = [...bucket.objects.values()].flat();
    if (versions.some((version) => !bucket.has('deletesFullBuckets') || isLocked(bucket, call, version)))
      return refuse('409 BucketNotEmpty');
    this.#buckets.delete(bucket.name);
    return empty(204);
  }
}

function answerBucket(bucket: Bucket, call: Call): StandInAnswer {
  const { method, query } = call;
  if (method === 'HEAD') return empty(200);
  if (method === 'POST') throw new Error(`the stand-in lacks POST ${call.target}`);
  if (query.has('uploads')) return listUploads(bucket, call);
  if (query.has('versioning')) return answerVersioning(bucket, call);
  if (query.has('versions') && bucket.has('plainObjectsOnly')) return refuse('501 NotImplemented');
  const setting = query.keys().find((name) => !listingParameter.test(name));
  return setting === undefined ? list(bucket, call) : answerSetting(bucket, call, setting);
}

function answerObject(bucket: Bucket, call: Call): StandInAnswer {
  const { method, query } = call;
  if ('x-amz-copy-source' in call.headers) throw new Error("the stand-in doesn't copy objects");
  if (bucket.versioning === undefined && bucket.has('ignoresIdsWithoutVersioning')) query.delete('versionId');
  if (
    bucket.has('idsAreUuids') &&
    !/^(?:null|[\da-f]{32}|[\da-f-]{36})$/.test(query.get('versionId') ?? 'null')
  )
    return refuse('400 InvalidArgument');
  if (query.has('uploads')) return createUpload(bucket, call);
  if (query.has('uploadId')) return continueUpload(bucket, call);
  if (query.has('tagging') || query.has('retention') || query.has('legal-hold'))
    return answerAttribute(bucket, call);
  if (method === 'PUT') return putObject(bucket, call);
  return method === 'DELETE' ? deleteObject(bucket, call) : readObject(bucket, call);
}

function answerAttribute(bucket: Bucket, call: Call): StandInAnswer {
  const { query } = call;
  const { tagsOfAbsentPlainObject } = bucket.dialect;
  if (bucket.has('plainObjectsOnly')) return refuse('501 NotImplemented');
  if (!query.has('tagging') && !canLock(bucket)) return refuse('400 InvalidRequest');
  const version = bucket.find(call.key, query.get('versionId'));
  if (version?.body === undefined) {
    const isPlain = bucket.versioning === undefined && !query.has('versionId');
    return refuse(isPlain ? tagsOfAbsentPlainObject : absence(bucket, call, version));
  }
  if (query.has('tagging')) return answerTags(bucket, call, version);
  const isIgnored = query.get('versionId') === 'null' && bucket.has('ignoresLockOfNull');
  return (query.has('retention') ? answerRetention : answerLegalHold)(
    bucket,
    call,
    isIgnored ? { ...version } : version,
  );
}
