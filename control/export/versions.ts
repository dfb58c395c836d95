import { randomUUID } from 'node:crypto';
import { open, unlink, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ownText } from '../../base/files/text_file.ts';
import { readListing } from '../../s3/client/listing.ts';
import type { BucketClient } from '../../s3/client/bucket_client.ts';

/** A version or delete marker in a listing. */
export interface ListedVersion {
  readonly key: string;
  readonly versionId: string;
  readonly isLatest: boolean;
  readonly isDeleteMarker: boolean;
  readonly lastModified: string;
  /** With its quotes; undefined for a delete marker. */
  readonly etag: string | undefined;
}

const maxVersionsInMemory = 10_000;

/** Returns `Enabled`, `Suspended`, or undefined for a bucket that never had versioning. */
export async function readVersioning(client: BucketClient): Promise<string | undefined> {
  const document = await client.document(
    { method: 'GET', query: { versioning: '' } },
    'VersioningConfiguration',
  );
  return document.text('Status');
}

/** Yields versions in the order of S3: by key, and the newest first. */
export async function* listVersions(
  client: BucketClient,
  { prefix, afterKey }: { readonly prefix?: string; readonly afterKey?: string | undefined } = {},
): AsyncGenerator<ListedVersion> {
  let markers: Record<string, string | undefined> = { 'key-marker': afterKey };
  // Pages start small, because most callers want only the first key.
  for (let size = 4; ; size = Math.min(4 * size, 1000)) {
    const query = { versions: '', 'encoding-type': 'url', 'max-keys': String(size), prefix, ...markers };
    const { text } = await client.retrying(() => client.send({ method: 'GET', query }));
    const { versions, next } = readListing(text);
    for (const { key, versionId, isLatest, deleteMarker, mtimeMs, etag } of versions) {
      yield {
        key,
        versionId,
        isLatest,
        isDeleteMarker: deleteMarker,
        lastModified: new Date(mtimeMs).toISOString(),
        etag: etag === '' ? undefined : `"${etag}"`,
      };
    }
    if (next === undefined) return;
    markers = { 'key-marker': next.keyMarker, 'version-id-marker': next.versionIdMarker };
  }
}

/** Yields the versions of one key, the newest first. */
export async function* versionsOfKey(client: BucketClient, key: string): AsyncGenerator<ListedVersion> {
  for await (const version of listVersions(client, { prefix: key })) {
    if (version.key !== key) return;
    yield version;
  }
}

/** Reverses the versions of each key in a listing. */
export async function* oldestFirst<T extends { readonly key: string }>(
  versions: AsyncIterable<T>,
): AsyncGenerator<T, void> {
  await using stack = new SpillingStack<T>();
  let key: string | undefined;
  for await (const version of versions) {
    if (version.key !== key) yield* stack.drain();
    ({ key } = version);
    await stack.push(version);
  }
  yield* stack.drain();
}

/** Stack that moves its items to a temporary file when there are many, because a key may have millions of versions. */
class SpillingStack<T> implements AsyncDisposable {
  readonly #items: T[] = [];
  readonly #spilled: { readonly position: number; readonly length: number }[] = [];
  #file: FileHandle | undefined;
  #fileBytes = 0;

  async push(item: T): Promise<void> {
    if (this.#items.push(item) < maxVersionsInMemory) return;
    if (this.#file === undefined) {
      const path = join(tmpdir(), `s3d-versions-${randomUUID()}`);
      this.#file = await open(path, 'ax+', 0o600);
      await unlink(path);
    }
    const bytes = Buffer.from(JSON.stringify(this.#items.splice(0)));
    await this.#file.appendFile(bytes);
    this.#spilled.push({ position: this.#fileBytes, length: bytes.length });
    this.#fileBytes += bytes.length;
  }

  async *drain(): AsyncGenerator<T> {
    yield* this.#items.splice(0).reverse();
    if (this.#file === undefined) return;
    for (const { position, length } of this.#spilled.splice(0).reverse()) {
      const { buffer } = await this.#file.read(Buffer.alloc(length), 0, length, position);
      yield* (JSON.parse(ownText(buffer)) as T[]).reverse();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file?.close();
  }
}
