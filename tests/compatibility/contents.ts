import { createHash } from 'node:crypto';
import type { RunningStore, StoreClient } from './store.ts';

const MiB = 1 << 20;
/** Date that no test reaches. */
const farAway = '2089-12-31T00:00:00Z';
const namespace = 'xmlns="http://s3.amazonaws.com/doc/2006-03-01/"';
const sse = 'x-amz-server-side-encryption';

/** Checksums of the text `checked`, calculated by other programs. */
const checksumsOfChecked = {
  crc32: 'rQO6gw==',
  crc32c: 'yptfkA==',
  crc64nvme: '51m+DUA5iNg=',
  sha1: 'deSu3OSPrzhPNTX/64QumgcYolw=',
  sha256: '5ho9eMZRM8cmDEPnGdl8RuFr1Qxk7ngAU2zxTGQHphc=',
};

/** Prefix of keys whose objects are encrypted with a client's own key (SSE-C). */
const customerPrefix = 'customer/';
const customerKey = noise('the key of a client', 32);

/** Returns the headers that a request for such an object needs. */
export function customerHeaders(key: string): Readonly<Record<string, string>> {
  if (!key.startsWith(customerPrefix)) return {};
  return {
    [`${sse}-customer-algorithm`]: 'AES256',
    [`${sse}-customer-key`]: customerKey.toString('base64'),
    [`${sse}-customer-key-md5`]: createHash('md5').update(customerKey).digest('base64'),
  };
}

/** Returns bytes that can't be compressed. The same seed gives the same bytes. */
export function noise(seed: string, sizeBytes: number): Buffer {
  return createHash('shake256', { outputLength: sizeBytes }).update(seed).digest();
}

/** Returns text that compresses well, but in which no two kilobytes are equal. The same seed gives the same text. */
export function text(seed: string, sizeBytes: number): Buffer {
  const filler = `${seed}: ${'the quick brown fox jumps over the lazy dog '.repeat(25)}`.slice(0, 1015);
  const lines = Array.from({ length: Math.ceil(sizeBytes / 1024) }, (_, i) => {
    return `${String(i).padStart(7, '0')} ${filler.padEnd(1015)}\n`;
  });
  return Buffer.from(lines.join('')).subarray(0, sizeBytes);
}

export function sha256(content: Uint8Array): string {
  return createHash('sha256').update(content).digest('hex');
}

interface Target {
  readonly bucket: string;
  readonly key: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** Writes to a store and records its expected contents. */
export class Writer {
  readonly #store: StoreClient;
  /** SHA-256 of each version's content, by the result of `nameOf`. */
  readonly #contents: Map<string, string>;

  /**
   * @param contents expected contents of the store: SHA-256 of each version's content, by the result of `nameOf`. Each
   *   write updates it.
   */
  constructor(store: StoreClient, contents: Map<string, string>) {
    this.#store = store;
    this.#contents = contents;
  }

  async bucket(name: string, headers: Readonly<Record<string, string>> = {}): Promise<void> {
    await this.#store.send({ method: 'PUT', bucket: name, headers });
  }

  /** Stores a configuration document of the bucket. */
  async setting(bucket: string, name: string, body: string): Promise<void> {
    const headers = { 'content-md5': createHash('md5').update(body).digest('base64') };
    await this.#store.send({ method: 'PUT', bucket, query: { [name]: '' }, headers, body });
  }

  /**
   * Stores an object.
   * @returns the version's ID, or '' in a bucket without versions
   */
  async put(target: Target, body: Buffer | string): Promise<string> {
    const headers = { ...target.headers, ...customerHeaders(target.key) };
    const answer = await this.#store.send({ ...target, method: 'PUT', headers, body });
    return this.#remember(target, String(answer.headers['x-amz-version-id'] ?? ''), Buffer.from(body));
  }

  /** Copies an object within its bucket. */
  async copy(target: Target, sourceKey: string): Promise<void> {
    const { bucket } = target;
    const headers = { ...target.headers, 'x-amz-copy-source': `/${bucket}/${sourceKey}` };
    await this.#store.send({ ...target, method: 'PUT', headers });
    const content = this.#contents.get(nameOf({ bucket, key: sourceKey, versionId: '' }));
    if (content === undefined) throw new Error(`${sourceKey} was not written before it was copied`);
    this.#contents.set(nameOf({ bucket, key: target.key, versionId: '' }), content);
  }

  /**
   * Deletes an object or a version.
   * @returns the delete marker's ID, or '' in a bucket without versions
   */
  async remove(target: Target, query: Readonly<Record<string, string>> = {}): Promise<string> {
    const answer = await this.#store.send({ ...target, method: 'DELETE', query });
    const versionId = String(answer.headers['x-amz-version-id'] ?? '');
    // A delete marker with the ID `null` replaces the previous `null` version.
    if (versionId === 'null' || versionId === '') this.#contents.delete(nameOf({ ...target, versionId }));
    return versionId;
  }

  /**
   * Starts an upload and stores its parts.
   * @returns its ID
   */
  async upload(target: Target, parts: readonly Buffer[]): Promise<string> {
    const headers = { ...target.headers, ...customerHeaders(target.key) };
    const begun = await this.#store.send({ ...target, method: 'POST', query: { uploads: '' }, headers });
    const uploadId = /<UploadId>(.+?)<\/UploadId>/.exec(begun.body.toString())?.[1];
    if (uploadId === undefined) throw new Error(`${target.key}: the answer names no upload`);
    for (const [i, part] of parts.entries()) await this.part(target, { uploadId, number: i + 1 }, part);
    return uploadId;
  }

  async part(
    { bucket, key }: Target,
    { uploadId, number }: { readonly uploadId: string; readonly number: number },
    body: Buffer,
  ): Promise<void> {
    const query = { partNumber: String(number), uploadId };
    await this.#store.send({ method: 'PUT', bucket, key, query, headers: customerHeaders(key), body });
  }

  /**
   * Completes an upload with the parts that the store lists.
   * @param content content of all parts together
   */
  async complete({ bucket, key }: Target, uploadId: string, content: Buffer): Promise<void> {
    const place = { bucket, key, query: { uploadId } };
    const listed = (await this.#store.send({ ...place, method: 'GET' })).body.toString();
    const parts = [...listed.matchAll(/<Part>.*?<\/Part>/gs)].map(([part]) => {
      const [number] = /<PartNumber>.*?<\/PartNumber>/.exec(part) ?? [];
      const [tag] = /<ETag>.*?<\/ETag>/.exec(part) ?? [];
      return `<Part>${number ?? ''}${tag ?? ''}</Part>`;
    });
    const body = `<CompleteMultipartUpload ${namespace}>${parts.join('')}</CompleteMultipartUpload>`;
    const answer = await this.#store.send({ ...place, method: 'POST', headers: customerHeaders(key), body });
    this.#remember({ bucket, key }, String(answer.headers['x-amz-version-id'] ?? ''), content);
  }

  #remember({ bucket, key }: Target, versionId: string, content: Buffer): string {
    this.#contents.set(nameOf({ bucket, key, versionId }), sha256(content));
    return versionId;
  }
}

/**
 * Returns the name of a version for messages and maps. A `null` version has the same name as an object in a bucket
 * without versions.
 */
export function nameOf(version: {
  readonly bucket: string;
  readonly key: string;
  readonly versionId: string;
}): string {
  const { bucket, key, versionId } = version;
  return `${bucket}/${key}${versionId === '' || versionId === 'null' ? '' : ` ${versionId}`}`;
}

/** Compression algorithms beside zstd. Each has a bucket of its name. */
export const otherAlgorithms = ['gzip', 'snappy', 'lz4'];

/** Parts of the uploads that are never completed. */
export const unfinishedParts: readonly Buffer[] = [text('unfinished', 5 * MiB)];

/** Stores objects and settings while the config has no encryption. */
export async function fillPlain(writer: Writer): Promise<void> {
  await fillObjects(writer);
  await fillVersions(writer);
  await fillLocked(writer);
  await fillUploads(writer);
  await fillSettings(writer);
}

async function fillObjects(writer: Writer): Promise<void> {
  const bucket = 'plain';
  await writer.bucket(bucket);
  await writer.put({ bucket, key: 'empty' }, '');
  await writer.put({ bucket, key: 'one byte' }, '1');
  await writer.put({ bucket, key: 'noise' }, noise('noise', 20_000));
  await writer.put({ bucket, key: 'stripes' }, text('stripes', 3 * MiB + 17));
  const keys = [
    'folder/',
    'folder/file',
    'folder',
    'Ünïcödé/日本語/🙂.txt',
    'a/../b',
    '../up',
    'double//slash',
    '/leading',
    'quotes\'"&<>',
    'plus+percent%41?question#hash=a&b;c',
    'k'.repeat(1024),
  ];
  for (const key of keys) await writer.put({ bucket, key }, `content of ${key}`);
  const headers = {
    'content-type': 'text/html; charset=utf-8',
    'cache-control': 'max-age=60, private',
    'content-language': 'de, en',
    'content-disposition': 'attachment; filename="a b.txt"',
    'content-encoding': 'identity',
    expires: 'Thu, 01 Dec 2089 16:00:00 GMT',
    'x-amz-website-redirect-location': '/elsewhere',
    'x-amz-meta-simple': 'value',
    'x-amz-meta-long': 'm'.repeat(1500),
  };
  await writer.put({ bucket, key: 'headers', headers }, 'headers');
  const tags = { 'x-amz-tagging': 'colour=blue&space=a%20b&empty=&unicode=%C3%BC' };
  await writer.put({ bucket, key: 'tags', headers: tags }, 'tags');
  const reduced = { 'x-amz-storage-class': 'REDUCED_REDUNDANCY' };
  await writer.put({ bucket, key: 'reduced', headers: reduced }, text('reduced', 50_000));
  for (const [name, value] of Object.entries(checksumsOfChecked)) {
    const checksum = { [`x-amz-checksum-${name}`]: value };
    await writer.put({ bucket, key: `checksum/${name}`, headers: checksum }, 'checked');
  }
  await writer.copy({ bucket, key: 'copied' }, 'headers');
  await writer.put({ bucket, key: 'granted', headers: { 'x-amz-acl': 'public-read' } }, 'for anyone');
}

async function fillVersions(writer: Writer): Promise<void> {
  const versioning = (status: string): string =>
    `<VersioningConfiguration ${namespace}><Status>${status}</Status></VersioningConfiguration>`;
  const bucket = 'versions';
  await writer.bucket(bucket);
  await writer.put({ bucket, key: 'document' }, 'from before versioning');
  await writer.setting(bucket, 'versioning', versioning('Enabled'));
  await writer.put({ bucket, key: 'document', headers: { 'x-amz-meta-n': '1' } }, 'first');
  await writer.put({ bucket, key: 'document', headers: { 'x-amz-tagging': 'n=2' } }, text('second', 100_000));
  await writer.put({ bucket, key: 'deleted' }, 'behind a delete marker');
  await writer.remove({ bucket, key: 'deleted' });
  await writer.put({ bucket, key: 'restored' }, 'its delete marker was deleted');
  const versionId = await writer.remove({ bucket, key: 'restored' });
  await writer.remove({ bucket, key: 'restored' }, { versionId });
  await writer.remove({ bucket, key: 'never there' });
  for (let n = 0; n < 12; n++) await writer.put({ bucket, key: `many/${n % 2}` }, `version ${n}`);

  await writer.bucket('suspended');
  await writer.setting('suspended', 'versioning', versioning('Enabled'));
  await writer.put({ bucket: 'suspended', key: 'document' }, 'a version');
  await writer.setting('suspended', 'versioning', versioning('Suspended'));
  await writer.put({ bucket: 'suspended', key: 'document' }, 'the null version');
  await writer.put({ bucket: 'suspended', key: 'deleted' }, 'gone');
  await writer.remove({ bucket: 'suspended', key: 'deleted' });
}

async function fillLocked(writer: Writer): Promise<void> {
  const bucket = 'locked';
  const until = { 'x-amz-object-lock-retain-until-date': farAway };
  await writer.bucket(bucket, { 'x-amz-bucket-object-lock-enabled': 'true' });
  const compliance = { 'x-amz-object-lock-mode': 'COMPLIANCE', ...until };
  await writer.put({ bucket, key: 'compliance', headers: compliance }, 'compliance');
  const governance = { 'x-amz-object-lock-mode': 'GOVERNANCE', ...until };
  await writer.put({ bucket, key: 'governance', headers: governance }, 'governance');
  const hold = { 'x-amz-object-lock-legal-hold': 'ON' };
  await writer.put({ bucket, key: 'hold', headers: hold }, 'legal hold');
  const rule = '<Mode>GOVERNANCE</Mode><Years>60</Years>';
  await writer.setting(
    bucket,
    'object-lock',
    `<ObjectLockConfiguration ${namespace}><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>${rule}</DefaultRetention></Rule></ObjectLockConfiguration>`,
  );
  await writer.put({ bucket, key: 'by default' }, 'sixty years');
}

async function fillUploads(writer: Writer): Promise<void> {
  const bucket = 'uploads';
  await writer.bucket(bucket);
  const parts = [text('first part', 5 * MiB), Buffer.from('last part')];
  const done = { bucket, key: 'done', headers: { 'x-amz-meta-made-of': 'parts', 'x-amz-tagging': 'a=b' } };
  await writer.complete(done, await writer.upload(done, parts), Buffer.concat(parts));
  const unfinished = { bucket, key: 'unfinished', headers: { 'x-amz-meta-made-of': 'two versions' } };
  await writer.upload(unfinished, unfinishedParts);
  await writer.upload({ bucket, key: 'begun' }, []);
}

async function fillSettings(writer: Writer): Promise<void> {
  const bucket = 'settings';
  await writer.bucket(bucket);
  await writer.put({ bucket, key: 'public/a' }, 'anyone may read this');
  const documents = {
    policy: JSON.stringify({
      Version: '2012-10-17',
      Statement: [
        {
          Sid: 'read',
          Effect: 'Allow',
          Principal: '*',
          Action: 's3:GetObject',
          Resource: 'arn:aws:s3:::settings/public/*',
        },
        {
          Sid: 'never',
          Effect: 'Deny',
          Principal: '*',
          Action: 's3:PutObject',
          Resource: 'arn:aws:s3:::settings/frozen/*',
        },
      ],
    }),
    cors: `<CORSConfiguration ${namespace}><CORSRule><ID>app</ID><AllowedOrigin>https://*.example.com</AllowedOrigin><AllowedMethod>GET</AllowedMethod><AllowedHeader>*</AllowedHeader><ExposeHeader>ETag</ExposeHeader><MaxAgeSeconds>600</MaxAgeSeconds></CORSRule></CORSConfiguration>`,
    lifecycle: `<LifecycleConfiguration ${namespace}><Rule><ID>old</ID><Filter><And><Prefix>nothing/</Prefix><Tag><Key>keep</Key><Value>no</Value></Tag></And></Filter><Status>Enabled</Status><Expiration><Days>36500</Days></Expiration></Rule></LifecycleConfiguration>`,
    website: `<WebsiteConfiguration ${namespace}><IndexDocument><Suffix>index.html</Suffix></IndexDocument><ErrorDocument><Key>error.html</Key></ErrorDocument></WebsiteConfiguration>`,
    tagging: `<Tagging ${namespace}><TagSet><Tag><Key>team</Key><Value>blue</Value></Tag></TagSet></Tagging>`,
    requestPayment: `<RequestPaymentConfiguration ${namespace}><Payer>BucketOwner</Payer></RequestPaymentConfiguration>`,
    notification: `<NotificationConfiguration ${namespace}><QueueConfiguration><Id>news</Id><Queue>arn:s3d:sqs::hook:webhook</Queue><Event>s3:ObjectCreated:*</Event><Filter><S3Key><FilterRule><Name>prefix</Name><Value>news/</Value></FilterRule></S3Key></Filter></QueueConfiguration></NotificationConfiguration>`,
  };
  for (const [name, body] of Object.entries(documents)) await writer.setting(bucket, name, body);

  await writer.bucket('closed');
  await writer.setting(
    'closed',
    'publicAccessBlock',
    `<PublicAccessBlockConfiguration ${namespace}><BlockPublicAcls>true</BlockPublicAcls><IgnorePublicAcls>true</IgnorePublicAcls><BlockPublicPolicy>false</BlockPublicPolicy><RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>`,
  );
  await writer.setting(
    'closed',
    'ownershipControls',
    `<OwnershipControls ${namespace}><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>`,
  );
}

/** Stores the settings that only the dialect `minio` accepts. */
export async function fillMinio(writer: Writer): Promise<void> {
  const bucket = 'of-minio';
  await writer.bucket(bucket);
  const statement = {
    Effect: 'Deny',
    Principal: { AWS: ['a*'] },
    Action: 's3:ListenBucketNotification',
    Resource: `arn:aws:s3:::${bucket}`,
  };
  const documents = {
    versioning: `<VersioningConfiguration ${namespace}><Status>Enabled</Status><ExcludedPrefixes><Prefix>t/</Prefix></ExcludedPrefixes><ExcludeFolders>true</ExcludeFolders></VersioningConfiguration>`,
    lifecycle: `<LifecycleConfiguration ${namespace}><Rule><ID>all</ID><Status>Enabled</Status><Filter/><Expiration><Days>36500</Days><ExpiredObjectAllVersions>true</ExpiredObjectAllVersions></Expiration><DelMarkerExpiration><Days>36500</Days></DelMarkerExpiration><NoncurrentVersionExpiration><NewerNoncurrentVersions>200</NewerNoncurrentVersions></NoncurrentVersionExpiration></Rule></LifecycleConfiguration>`,
    notification: `<NotificationConfiguration ${namespace}><QueueConfiguration><Id>gone</Id><Queue>arn:minio:sqs::hook:webhook</Queue><Event>s3:ObjectRemoved:*</Event></QueueConfiguration></NotificationConfiguration>`,
    policy: JSON.stringify({ Version: '2012-10-17', Statement: [statement] }),
  };
  for (const [name, body] of Object.entries(documents)) await writer.setting(bucket, name, body);
  for (const key of ['t/excluded', 'versioned']) await writer.put({ bucket, key }, key);
}

/** Stores further ones once the config has encryption and compression. */
export async function fillSealed(writer: Writer): Promise<void> {
  for (const bucket of otherAlgorithms) {
    await writer.bucket(bucket);
    await writer.put({ bucket, key: 'text' }, text(bucket, 200_000));
  }
  const bucket = 'sealed';
  await writer.bucket(bucket);
  await writer.put({ bucket, key: 'at rest/empty' }, '');
  await writer.put({ bucket, key: 'at rest/noise' }, noise('sealed', 20_000));
  await writer.put({ bucket, key: 'at rest/text' }, text('sealed', 3 * MiB + 17));
  await writer.put({ bucket, key: 's3', headers: { [sse]: 'AES256' } }, 'SSE-S3');
  const kms = { [sse]: 'aws:kms', [`${sse}-aws-kms-key-id`]: 'team' };
  await writer.put({ bucket, key: 'kms', headers: kms }, 'SSE-KMS');
  await writer.put({ bucket, key: `${customerPrefix}object` }, text('customer', 200_000));
  const parts = [text('first part', 5 * MiB), Buffer.from('last part')];
  const inParts = { bucket, key: `${customerPrefix}parts` };
  await writer.complete(inParts, await writer.upload(inParts, parts), Buffer.concat(parts));
  await writer.upload({ bucket, key: 'unfinished', headers: { [sse]: 'AES256' } }, unfinishedParts);
  await writer.bucket('sealed-by-default');
  await writer.setting(
    'sealed-by-default',
    'encryption',
    `<ServerSideEncryptionConfiguration ${namespace}><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>team</KMSMasterKeyID></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`,
  );
  await writer.put({ bucket: 'sealed-by-default', key: 'document' }, text('by default', 30_000));
}

/** Writes a copy whose source only an undo window has, and a deleted bucket. Returns a moment before the deletions. */
export async function fillUndone(writer: Writer, store: RunningStore): Promise<string> {
  for (const bucket of ['undone', 'removed']) {
    await writer.bucket(bucket);
    await store.admin('PUT', `/undo/buckets/${bucket}/window`, { window_s: 366 * 86_400 });
    await writer.put({ bucket, key: 'source' }, noise(bucket, 20_000));
  }
  await writer.copy({ bucket: 'undone', key: 'copy' }, 'source');
  const moment = new Date().toISOString();
  for (const bucket of ['undone', 'removed']) await writer.remove({ bucket, key: 'source' });
  await store.send({ method: 'DELETE', bucket: 'removed' });
  return moment;
}
