import { XMLParser } from 'fast-xml-parser';
import type { S3Answer } from '../harness/s3_caller.ts';
import { customerHeaders, nameOf, sha256 } from './contents.ts';
import type { StoreClient } from './store.ts';

/** Answer of the store: its status, and its fields, or its text if it isn't XML. */
export interface Said {
  readonly status: number;
  readonly body: unknown;
}

export interface SeenVersion {
  readonly bucket: string;
  readonly key: string;
  readonly versionId: string;
  readonly isDeleteMarker: boolean;
  /** This and the following fields are absent for a delete marker. */
  readonly sha256?: string;
  readonly headers?: Readonly<Record<string, unknown>>;
  readonly tagging?: Said;
  readonly acl?: Said;
  readonly attributes?: Said;
}

export interface SeenBucket {
  readonly created: string;
  readonly settings: Readonly<Record<string, Said>>;
  /** Rows of the listing of objects in their order. */
  readonly listed: readonly Fields[];
  readonly commonPrefixes: readonly Fields[];
  /** Rows of the listing of versions in their order. */
  readonly versions: readonly Fields[];
  readonly uploads: readonly { readonly key: string; readonly uploadId: string; readonly parts: Said }[];
}

/** Everything that clients can see of a store's buckets and objects. */
export interface Seen {
  readonly buckets: Readonly<Record<string, SeenBucket>>;
  readonly versions: readonly SeenVersion[];
}

/** Returns the SHA-256 of each version's content, by the result of `nameOf`. */
export function contentsOf(seen: Seen): Map<string, string> {
  return new Map(
    seen.versions.flatMap((version) =>
      version.sha256 === undefined ? [] : [[nameOf(version), version.sha256]],
    ),
  );
}

/** Fields of an XML element by name. Each is an array, so that an element that occurs twice has no other type. */
export type Fields = Readonly<Record<string, readonly unknown[] | undefined>>;

/** Page size of listings. It is small, so that the markers between pages are also tested. */
const pageSize = '7';
const settings = [
  'acl',
  'cors',
  'encryption',
  'lifecycle',
  'location',
  'logging',
  'notification',
  'object-lock',
  'ownershipControls',
  'policy',
  'publicAccessBlock',
  'requestPayment',
  'tagging',
  'versioning',
  'website',
];
/** Headers that belong to the answer and not to the object. */
const passingHeaders = new Set([
  'date',
  'server',
  'connection',
  'keep-alive',
  'transfer-encoding',
  'x-amz-request-id',
  'x-amz-id-2',
]);
const parser = new XMLParser({
  isArray: () => true,
  ignoreAttributes: false,
  ignoreDeclaration: true,
  parseTagValue: false,
  trimValues: false,
});

/** Returns what clients see of the buckets whose names begin with the prefix. */
export async function observe(store: StoreClient, prefix = ''): Promise<Seen> {
  const buckets: Record<string, SeenBucket> = {};
  const versions: SeenVersion[] = [];
  const all = rootOf(await store.send({ method: 'GET' }));
  for (const row of rowsOf((all['Buckets']?.[0] ?? {}) as Fields, 'Bucket')) {
    const bucket = textOf(row, 'Name');
    if (!bucket.startsWith(prefix)) continue;
    const seen = await observeBucket(store, bucket, textOf(row, 'CreationDate'));
    buckets[bucket] = seen;
    for (const version of seen.versions) versions.push(await observeVersion(store, bucket, version));
  }
  return { buckets, versions };
}

async function observeBucket(store: StoreClient, bucket: string, created: string): Promise<SeenBucket> {
  const documents = await Promise.all(
    settings.map(async (name): Promise<[string, Said]> => {
      return [name, saidBy(await store.call({ method: 'GET', bucket, query: { [name]: '' } }))];
    }),
  );
  const listed: Fields[] = [];
  for await (const page of pages(store, bucket, { 'list-type': '2' }))
    listed.push(...rowsOf(page, 'Contents'));
  const commonPrefixes: Fields[] = [];
  for await (const page of pages(store, bucket, { 'list-type': '2', delimiter: '/' }))
    commonPrefixes.push(...rowsOf(page, 'CommonPrefixes'));
  const versions: Fields[] = [];
  for await (const page of pages(store, bucket, { versions: '' })) {
    const markers = rowsOf(page, 'DeleteMarker').map((row) => ({ ...row, isDeleteMarker: ['true'] }));
    versions.push(...rowsOf(page, 'Version'), ...markers);
  }
  const uploads = rowsOf(
    rootOf(await store.send({ method: 'GET', bucket, query: { uploads: '' } })),
    'Upload',
  );
  return {
    created,
    settings: Object.fromEntries(documents),
    listed: listed.filter(isLasting),
    commonPrefixes,
    versions: versions.filter(isLasting),
    uploads: await Promise.all(
      uploads.map(async (row) => {
        const key = textOf(row, 'Key');
        const uploadId = textOf(row, 'UploadId');
        const parts = await store.call({ method: 'GET', bucket, key, query: { uploadId } });
        return { key, uploadId, parts: saidBy(parts) };
      }),
    ),
  };
}

/** The store is the remote of its own tier, whose mark it rewrites all the time. */
function isLasting(row: Fields): boolean {
  return !textOf(row, 'Key').startsWith('s3d-owner-');
}

/** Yields all pages of a listing. */
async function* pages(
  store: StoreClient,
  bucket: string,
  query: Readonly<Record<string, string>>,
): AsyncGenerator<Fields> {
  let marker: Record<string, string> = {};
  for (;;) {
    const request = { method: 'GET', bucket, query: { ...query, 'max-keys': pageSize, ...marker } } as const;
    const page = rootOf(await store.send(request));
    yield page;
    if (textOf(page, 'IsTruncated') !== 'true') return;
    marker =
      query['versions'] === undefined
        ? { 'continuation-token': textOf(page, 'NextContinuationToken') }
        : {
            'key-marker': textOf(page, 'NextKeyMarker'),
            'version-id-marker': textOf(page, 'NextVersionIdMarker'),
          };
  }
}

async function observeVersion(store: StoreClient, bucket: string, row: Fields): Promise<SeenVersion> {
  const key = textOf(row, 'Key');
  const versionId = textOf(row, 'VersionId');
  const isDeleteMarker = row['isDeleteMarker'] !== undefined;
  if (isDeleteMarker) return { bucket, key, versionId, isDeleteMarker };
  const secret = customerHeaders(key);
  const ask = (
    query: Readonly<Record<string, string>>,
    headers: Readonly<Record<string, string>>,
  ): Promise<S3Answer> => store.call({ method: 'GET', bucket, key, query: { ...query, versionId }, headers });
  const names = 'ETag,Checksum,ObjectParts,StorageClass,ObjectSize';
  const [content, tagging, acl, attributes] = await Promise.all([
    ask({}, { 'x-amz-checksum-mode': 'ENABLED', ...secret }),
    ask({ tagging: '' }, secret),
    ask({ acl: '' }, secret),
    ask({ attributes: '' }, { 'x-amz-object-attributes': names, ...secret }),
  ]);
  const { status, body } = content;
  if (status !== 200) throw new Error(`${bucket}/${key} ${versionId}: ${status} ${body.toString()}`);
  return {
    bucket,
    key,
    versionId,
    isDeleteMarker,
    sha256: sha256(body),
    headers: Object.fromEntries(
      Object.entries(content.headers).filter(([name]) => !passingHeaders.has(name)),
    ),
    tagging: saidBy(tagging),
    acl: saidBy(acl),
    attributes: saidBy(attributes),
  };
}

function saidBy(answer: S3Answer): Said {
  const { status, headers, body } = answer;
  const isXml = String(headers['content-type']).includes('xml') && body.length > 0;
  if (!isXml) return { status, body: body.toString() };
  // Keep only the code of an error, because the rest depends on the request.
  return { status, body: status < 300 ? rootOf(answer) : textOf(rootOf(answer), 'Code') };
}

function rootOf(answer: S3Answer): Fields {
  const document = parser.parse(answer.body.toString()) as Fields;
  return (Object.values(document)[0]?.[0] ?? {}) as Fields;
}

function rowsOf(fields: Fields, name: string): Fields[] {
  return (fields[name] ?? []) as Fields[];
}

function textOf(fields: Fields, name: string): string {
  const value = fields[name]?.[0];
  return typeof value === 'string' ? value : '';
}
