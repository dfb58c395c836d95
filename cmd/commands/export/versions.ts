import { randomUUID } from 'node:crypto';
import { open, unlink, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { decodeForm } from '../../../s3/http/percent.ts';
import { readXml } from '../../../s3/xml/read.ts';
import type { BucketClient } from '../../../s3/client/bucket_client.ts';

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
    // The parser keeps the order only among elements of the same name.
    const uniform = text
      .replaceAll('<DeleteMarker>', '<Version><IsDeleteMarker>true</IsDeleteMarker>')
      .replaceAll('</DeleteMarker>', '</Version>');
    const page = readXml(Buffer.from(uniform), 'ListVersionsResult');
    // Some stores ignore `encoding-type`. Decoding their keys would name objects that don't exist.
    const decode = page.text('EncodingType') === 'url' ? decodeForm : (key: string): string => key;
    for (const version of page.all('Version')) {
      const isDeleteMarker = version.text('IsDeleteMarker') === 'true';
      yield {
        key: decode(version.requiredText('Key')),
        versionId: version.requiredText('VersionId'),
        isLatest: version.text('IsLatest') === 'true',
        isDeleteMarker,
        lastModified: version.requiredText('LastModified'),
        etag: isDeleteMarker ? undefined : version.text('ETag'),
      };
    }
    if (page.requiredText('IsTruncated') !== 'true') return;
    markers = {
      'key-marker': decode(page.requiredText('NextKeyMarker')),
      'version-id-marker': page.text('NextVersionIdMarker'),
    };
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
      yield* (JSON.parse(buffer.toString()) as T[]).reverse();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file?.close();
  }
}
