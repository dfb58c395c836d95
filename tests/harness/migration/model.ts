/** What a store must hold, and the checks against it. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import type { S3Answer } from '../s3_caller.ts';
import type { Listed, PlainClient } from './plain_client.ts';

export const buckets = ['plain', 'history', 'locked'] as const;

export interface Version extends Listed {
  /** SHA-256 of the content. Absent for a delete marker. */
  readonly digest?: string;
  /** Headers with which it was written: metadata, tags and lock. */
  readonly headers?: Readonly<Record<string, string>>;
}

/** Keys with a common prefix. Only one client uses a folder, so it knows what each listing must show. */
export interface Folder {
  readonly bucket: (typeof buckets)[number];
  readonly prefix: string;
  /** The versions of each key, newest first. */
  readonly keys: Map<string, readonly Version[]>;
}

export function listed({ key, id, timeMs, etag, sizeBytes }: Version): Listed {
  return { key, id, timeMs, etag, sizeBytes };
}

/** Returns the histories in the order of a listing. */
export function historiesOf({ keys }: Folder): (readonly Version[])[] {
  return [...keys]
    .sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
    .map(([, versions]) => versions);
}

/** Checks the answer to a GET of a version. */
export function checkContent({ status, headers, body }: S3Answer, version: Version): void {
  const name = `${version.key} ${version.id}`;
  assert.equal(status, 200, `${name}: ${status} ${body.toString('utf8', 0, 300)}`);
  assert.equal(hash('sha256', body), version.digest, `content of ${name}`);
  assert.equal(headers['etag'], version.etag, `ETag of ${name}`);
  assert.equal(headers['last-modified'], new Date(version.timeMs).toUTCString(), `time of ${name}`);
  for (const [header, value] of Object.entries(version.headers ?? {})) {
    if (header === 'x-amz-tagging') assert.equal(headers['x-amz-tagging-count'], '1', `tags of ${name}`);
    else if (header.endsWith('-date'))
      assert.equal(Date.parse(String(headers[header])), Date.parse(value), name);
    else assert.equal(headers[header], value, `${header} of ${name}`);
  }
}

/** Checks that the listings of versions have exactly the model's keys, IDs, times, ETags and sizes, in order. */
export async function checkListings(client: PlainClient, folders: readonly Folder[]): Promise<void> {
  for (const bucket of new Set(folders.map((folder) => folder.bucket))) {
    const expected = folders
      .filter((folder) => folder.bucket === bucket)
      .flatMap(historiesOf)
      .flat();
    const found = await client.list(bucket);
    for (const [i, version] of expected.entries()) assert.deepEqual(found[i], listed(version));
    assert.deepEqual(found.slice(expected.length), []);
  }
}

/** Reads every version, with its metadata, tags and lock. */
export async function checkContents(client: PlainClient, folders: readonly Folder[]): Promise<void> {
  await mapConcurrently(folders, 16, async ({ bucket, keys }) => {
    for (const version of [...keys.values()].flat()) {
      const { key, id: versionId, digest, headers } = version;
      if (digest === undefined) continue;
      checkContent(await client.send('GET', { bucket, key, query: { versionId } }), version);
      const [name, value] = headers?.['x-amz-tagging']?.split('=') ?? [];
      if (name === undefined) continue;
      const { body } = await client.ok('GET', { bucket, key, query: { versionId, tagging: '' } });
      assert.ok(body.includes(`<Key>${name}</Key><Value>${value!}</Value>`), `tags of ${key}`);
    }
  });
}
