import { hash } from 'node:crypto';
import { Bucket, type StandInOptions, type Version } from './bucket.ts';
import { list } from './listings.ts';
import { answerLegalHold, answerRetention } from './locks.ts';
import { products, type Product } from './quirks.ts';
import { readObject, refuseAbsent } from './reads.ts';
import { answerSetting, answerVersioning, enableLock } from './settings.ts';
import { continueUpload, createUpload, listUploads } from './uploads.ts';
import { compareKeys, document, empty, encodePath, group, isoTime, noBytes, refuse, texts, type Call, type StandInAnswer, type StandInRequest } from './wire.ts';
import { deleteObject, putObject } from './writes.ts';

export type { StandInKind } from './quirks.ts';

const listingParameter = /^(?:versions|prefix|delimiter|max-keys|.*-type|.*marker|continuation-token|start-after)$/;

/** A store in memory that answers as MinIO, SeaweedFS or Garage does. It checks no keys or rights. */
export class StandIn {
  readonly #options: StandInOptions;
  readonly #product: Product;
  readonly #buckets = new Map<string, Bucket>();

  constructor(options: StandInOptions) {
    this.#options = options;
    this.#product = products[options.kind];
  }

  /** @throws Error for an operation that the real store has, but the stand-in lacks */
  answer(request: StandInRequest): StandInAnswer {
    const { status, headers, body } = this.#route(request);
    const { server } = this.#product;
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
   * the store takes `/x` for `x`, the writes of both are in the history of `x`, and `/x` has none.
   */
  history(bucket: string, key: string): readonly Pick<Version, 'versionId' | 'body'>[] {
    return (this.#buckets.get(bucket)?.versions(key) ?? []).map(({ versionId, body }) => ({ versionId, body }));
  }

  #route(request: StandInRequest): StandInAnswer {
    const { quirks } = this.#product;
    const { method, target, headers } = request;
    const [rawPath = ''] = target.split('?', 1);
    const query = new URLSearchParams(target.slice(rawPath.length));
    const path = decodeURIComponent(rawPath);
    if (quirks.has('signsRawPath') && 'authorization' in headers && rawPath !== encodePath(path))
      return refuse('403 AccessDenied');
    if (path === '/') return this.#listBuckets();
    if (path === '/minio/admin/v3/get-bucket-quota' && this.#options.kind === 'minio')
      return { status: 200, headers: {}, body: Buffer.from('{"quota":0,"size":0,"rate":0,"requests":0}') };
    const [, name = ''] = path.split('/', 2);
    let key = path.slice(name.length + 2);
    if (quirks.has('dropsLeadingSlashes')) key = key.replace(/^\/+/, '');
    if (quirks.has('noVersions')) query.delete('versionId');
    const call = { ...request, key, query };
    const isAboutBucket = key === '' && query.size === 0;
    if (isAboutBucket && method === 'PUT') return this.#createBucket(name, call);
    const bucket = this.#buckets.get(name);
    if (bucket === undefined) return refuse('404 NoSuchBucket');
    if (isAboutBucket && method === 'DELETE') return this.#deleteBucket(bucket);
    if ('content-md5' in headers && headers['content-md5'] !== hash('md5', call.body, 'base64'))
      return refuse('400 BadDigest');
    return key === '' ? answerBucket(bucket, call) : answerObject(bucket, call);
  }

  #listBuckets(): StandInAnswer {
    const stepMs = this.#product.quirks.has('listsWholeSeconds') ? 1000 : 1;
    const buckets = [...this.#buckets.values()]
      .sort((a, b) => compareKeys(a.name, b.name))
      .map(({ name, createdMs }) => group('Bucket', { Name: name, CreationDate: isoTime(createdMs, stepMs) }));
    return document('ListAllMyBucketsResult', `<Buckets>${buckets.join('')}</Buckets>`);
  }

  #createBucket(name: string, { headers }: Call): StandInAnswer {
    if (this.#buckets.has(name)) return refuse('409 BucketAlreadyOwnedByYou');
    const bucket = new Bucket(name, this.#product, this.#options);
    if (headers['x-amz-bucket-object-lock-enabled'] === 'true' && !bucket.has('noVersions')) enableLock(bucket);
    this.#buckets.set(name, bucket);
    return empty(200);
  }

  #deleteBucket(bucket: Bucket): StandInAnswer {
    if (bucket.objects.size > 0) return refuse('409 BucketNotEmpty');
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
  if (query.has('versions') && bucket.has('noVersions')) return refuse('501 NotImplemented');
  const setting = query.keys().find((name) => !listingParameter.test(name));
  return setting === undefined ? list(bucket, call) : answerSetting(bucket, call, setting);
}

function answerObject(bucket: Bucket, call: Call): StandInAnswer {
  const { method, query } = call;
  if ('x-amz-copy-source' in call.headers) throw new Error("the stand-in doesn't copy objects");
  if (query.has('uploads')) return createUpload(bucket, call);
  if (query.has('uploadId')) return continueUpload(bucket, call);
  if (query.has('tagging') || query.has('retention') || query.has('legal-hold')) return answerAttribute(bucket, call);
  if (method === 'PUT') return putObject(bucket, call);
  return method === 'DELETE' ? deleteObject(bucket, call) : readObject(bucket, call);
}

function answerAttribute(bucket: Bucket, call: Call): StandInAnswer {
  const { method, query, body } = call;
  if (bucket.has('noTags')) return refuse('501 NotImplemented');
  if (!query.has('tagging') && !bucket.settings.has('object-lock')) return refuse('400 InvalidRequest');
  const version = bucket.find(call.key, query.get('versionId'));
  if (version?.body === undefined) return refuseAbsent(bucket, call, version);
  if (query.has('retention')) return answerRetention(bucket, call, version);
  if (query.has('legal-hold')) return answerLegalHold(bucket, call, version);
  if (method === 'GET') {
    const tags = version.tags.map(([Key, Value]) => group('Tag', { Key, Value }));
    return document('Tagging', `<TagSet>${tags.join('')}</TagSet>`);
  }
  const values = texts(body, 'Value');
  version.tags = texts(body, 'Key').map((name, i) => [name, values[i] ?? '']);
  return empty(method === 'PUT' ? 200 : 204);
}
