import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import type { S3Answer } from '../s3_caller.ts';
import type { Random } from '../../sim/random.ts';
import { buckets, type Folder, type Version } from './model.ts';
import type { PlainClient, Request } from './plain_client.ts';

const keysPerFolder = 25;
const partBytes = 5 * 1024 * 1024;
const maxLargeBytes = 24 * 1024 * 1024;
/** Names that both sources store as they are. The order of the last two differs between UTF-8 and UTF-16. */
const oddNames = [
  ...['a b+c%20', 'a-', 'a/b', 'a0', `<&>"'`, '?x=1#y', 'tab\tand\nline', 'long'.repeat(50), 'dir/'],
  ...['ü\uffee', 'ü😀'],
];
const retention = { 'x-amz-object-lock-retain-until-date': '2099-01-01T00:00:00Z' };
const locks = [
  {},
  { 'x-amz-object-lock-legal-hold': 'ON' },
  { 'x-amz-object-lock-mode': 'GOVERNANCE', ...retention },
  { 'x-amz-object-lock-mode': 'COMPLIANCE', ...retention },
];

type Written = Pick<Version, 'id' | 'digest' | 'headers'>;

interface WrittenFolder extends Omit<Folder, 'keys'> {
  readonly written: ReadonlyMap<string, readonly Written[]>;
}

interface Content {
  readonly sizeBytes: number;
  readonly isMultipart: boolean;
}

/** Writes at least `objects` keys into three new buckets, and returns the model with the times that the source lists. */
export async function fill(
  client: PlainClient,
  { objects, random }: { readonly objects: number; readonly random: Random },
): Promise<Folder[]> {
  for (const bucket of buckets) {
    const headers = bucket === 'locked' ? { 'x-amz-bucket-object-lock-enabled': 'true' } : {};
    await client.ok('PUT', { bucket, headers });
    await warmUp(client, bucket);
  }
  await enableVersioning(client);

  const plans = Array.from({ length: Math.ceil(objects / keysPerFolder) }, (_, at) => ({
    at,
    random: random.fork(),
  }));
  const folders = await mapConcurrently(plans, 32, async ({ at, random }) => {
    const bucket = buckets[at % buckets.length]!;
    const prefix = `${String(at).padStart(6, '0')}/`;
    const isSpecial = at % 300 < buckets.length;
    const written = new Map<string, Written[]>();
    for (let i = 0; i < keysPerFolder; i++) {
      const key = prefix + ((isSpecial ? oddNames[i] : undefined) ?? `object-${i}`);
      const first = isSpecial && i === 0 ? { sizeBytes: partBytes + 1000, isMultipart: true } : undefined;
      written.set(key, await writeHistory(client, { bucket, key, random, first }));
    }
    return { bucket, prefix, written };
  });
  return modelOf(client, folders);
}

interface BulkOptions {
  /** Returns how many bytes of content are still wanted. */
  readonly missingBytes: () => Promise<number>;
  /** Number of the keys in each folder that have a version of many mebibytes. */
  readonly largeKeys: number;
  readonly random: Random;
}

/** Fills the new bucket `history` with objects of all sizes, until none are missing. Returns the model. */
export async function fillOneBucket(
  client: PlainClient,
  { missingBytes, largeKeys, random: parent }: BulkOptions,
): Promise<Folder[]> {
  const bucket = 'history';
  await client.ok('PUT', { bucket });
  await enableVersioning(client);
  const folders: WrittenFolder[] = [];
  const fillFolders = async (): Promise<void> => {
    while ((await missingBytes()) > 0) {
      const [at, random] = [folders.length, parent.fork()];
      const prefix = `${String(at).padStart(6, '0')}/`;
      const written = new Map<string, Written[]>();
      folders.push({ bucket, prefix, written });
      for (let i = 0; i < keysPerFolder; i++) {
        const missing = await missingBytes();
        if (missing <= 0 && i > 0) return;
        const name = i % 3 === 1 ? `in/${i % 2}/object-${i}` : `object-${i}`;
        const key = prefix + ((at % 10 === 0 ? oddNames[i - largeKeys] : undefined) ?? name);
        const first = bulkContent(random, { isLarge: i < largeKeys && missing > maxLargeBytes });
        written.set(key, await writeHistory(client, { bucket, key, random, first }));
      }
    }
  };
  await Promise.all([fillFolders(), fillFolders()]);
  return modelOf(client, folders);
}

function bulkContent(random: Random, { isLarge }: { readonly isLarge: boolean }): Content | undefined {
  if (isLarge)
    return { sizeBytes: random.between(2 * partBytes + 1, maxLargeBytes), isMultipart: random.chance(0.7) };
  // MinIO keeps these in files of their own, and smaller ones in `xl.meta`.
  if (random.chance(0.2)) return { sizeBytes: random.between(100_000, 1_500_000), isMultipart: false };
  return undefined;
}

async function enableVersioning(client: PlainClient): Promise<void> {
  const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
  await client.ok('PUT', { bucket: 'history', query: { versioning: '' }, body });
}

async function modelOf(client: PlainClient, folders: readonly WrittenFolder[]): Promise<Folder[]> {
  const names = new Set(folders.map(({ bucket }) => bucket));
  const listings = await Promise.all([...names].map((bucket) => client.list(bucket)));
  const found = Map.groupBy(listings.flat(), ({ key }) => key);
  return folders.map(({ bucket, prefix, written }) => {
    const keys = [...written].map(([key, versions]): [string, Version[]] => {
      const entries = found.get(key) ?? [];
      assert.deepEqual(
        entries.map(({ id }) => id),
        versions.map(({ id }) => id),
        `the source lists ${key} wrongly`,
      );
      return [key, entries.map((entry, i) => ({ ...entry, ...versions[i] }))];
    });
    return { bucket, prefix, keys: new Map(keys) };
  });
}

/** SeaweedFS makes a bucket's volumes at the first write, and can answer 500 until it has them. */
async function warmUp(client: PlainClient, bucket: string): Promise<void> {
  const name = { bucket, key: 'first' };
  for (let attempt = 1; ; attempt++) {
    const answer = await client.send('PUT', { ...name, body: 'content' });
    if (answer.status === 200) {
      await client.ok('DELETE', { ...name, query: { versionId: idOf(answer) } });
      return;
    }
    assert.ok(attempt < 100, answer.body.toString());
    await sleep(200);
  }
}

function smallSize(random: Random): number {
  // Stores treat empty objects specially, so even a small run must have some.
  if (random.chance(0.05)) return 0;
  return random.below(random.chance(0.02) ? 200_000 : 8000);
}

function idOf({ headers }: S3Answer): string {
  return String(headers['x-amz-version-id'] ?? 'null');
}

/** The oldest version is `first`, if that is given. All others are small. */
async function writeHistory(
  client: PlainClient,
  { bucket, key, random, first }: { bucket: string; key: string; random: Random; first: Content | undefined },
): Promise<Written[]> {
  // Both sources keep neither versions nor content for the name of a folder.
  if (key.endsWith('/')) {
    await client.ok('PUT', { bucket, key });
    return [{ id: 'null', digest: hash('sha256', '') }];
  }
  const versions: Written[] = [];
  const count = bucket !== 'plain' && random.chance(0.15) ? random.between(2, 4) : 1;
  for (let i = 0; i < count; i++) {
    if (versions[0]?.digest !== undefined && random.chance(0.4)) {
      versions.unshift({ id: idOf(await client.ok('DELETE', { bucket, key })) });
      continue;
    }
    const { sizeBytes, isMultipart } = (i === 0 ? first : undefined) ?? {
      sizeBytes: smallSize(random),
      isMultipart: false,
    };
    const body = randomBytes(sizeBytes);
    const headers = {
      'content-type': 'image/png',
      'x-amz-meta-step': String(i),
      ...(random.chance(0.05) ? { 'x-amz-tagging': `step=${i}` } : {}),
      ...(bucket === 'locked' ? random.pick(locks) : {}),
    };
    const request = { bucket, key, headers, body };
    const answer = await (isMultipart ? upload(client, request) : client.ok('PUT', request));
    versions.unshift({ id: idOf(answer), digest: hash('sha256', body), headers });
  }
  return versions;
}

async function upload(
  client: PlainClient,
  { body, headers = {}, ...name }: Request & { readonly body: Buffer },
): Promise<S3Answer> {
  const created = await client.ok('POST', { ...name, headers, query: { uploads: '' } });
  const uploadId = /<UploadId>([^<]+)/.exec(created.body.toString())![1]!;
  let parts = '';
  for (let i = 0; i * partBytes < body.length; i++) {
    const part = body.subarray(i * partBytes, (i + 1) * partBytes);
    const partNumber = String(i + 1);
    const answer = await client.ok('PUT', { ...name, query: { uploadId, partNumber }, body: part });
    parts += `<Part><PartNumber>${partNumber}</PartNumber><ETag>${String(answer.headers['etag'])}</ETag></Part>`;
  }
  return client.ok('POST', {
    ...name,
    query: { uploadId },
    body: `<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`,
  });
}
