import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { ArchivedObject, ArchivedVersion } from './archive_reader.ts';
import type { BucketCall, BucketClient } from '../../s3/client/bucket_client.ts';
import { download, readAttributes, type Attributes, type VersionName } from './download.ts';
import { TransferError } from './errors.ts';
import { covers, lockOf } from './locks.ts';
import { stageObject } from './upload.ts';
import { oldestFirst, versionsOfKey, type ListedVersion } from './versions.ts';
import { historyHeader } from '../../s3/request/history.ts';

/** `less locked`: the bucket has the version, but not all of its retention and legal hold. */
type Outcome = 'imported' | 'present' | 'less locked' | 'conflict';

/**
 * Imports the versions of one key. Those that the bucket has must be the archive's first ones; the others are added. So the
 * bucket itself tells where an interrupted import continues, and nothing else is ever overwritten or hidden.
 */
export class KeyImport {
  readonly key: string;
  readonly #client: BucketClient;
  readonly #versioned: boolean;
  readonly #existing: AsyncGenerator<ListedVersion, void>;
  /** The bucket's copy of the last version that was added. */
  #last: ListedVersion | undefined;
  #conflicts = false;

  /** @param target.versioned whether the bucket has, or once had, versioning */
  constructor(client: BucketClient, target: { readonly key: string; readonly versioned: boolean }) {
    this.key = target.key;
    this.#client = client;
    this.#versioned = target.versioned;
    this.#existing = oldestFirst(versionsOfKey(client, target.key));
  }

  /** Takes the key's next version. After a conflict, all further ones are conflicts too. */
  async add(version: ArchivedVersion): Promise<Outcome> {
    if (this.#conflicts) return 'conflict';
    const existing = await this.#existing.next();
    if (existing.done !== true) {
      this.#last = existing.value;
      const outcome = await this.#compare(version, existing.value);
      this.#conflicts = outcome === 'conflict';
      return outcome;
    }
    await this.#commit(
      version.type === 'object'
        ? await stageObject(this.#client, version)
        : { method: 'DELETE', key: this.key },
    );
    return 'imported';
  }

  /** Ends the import of the key. Resolves with whether the bucket has further versions after those of the archive. */
  async finish(): Promise<boolean> {
    const { done } = await this.#existing.next();
    await this.#existing.return();
    return done !== true && !this.#conflicts;
  }

  /** Adds exactly one version. The condition refuses the write if a request of a killed import has arrived first. */
  async #commit(call: BucketCall): Promise<void> {
    const client = this.#client;
    const etag = this.#last?.etag;
    const condition = etag === undefined ? { 'if-none-match': '*' } : { 'if-match': etag };
    const headers = {
      ...call.headers,
      [historyHeader]: 'true',
      ...(call.method === 'DELETE' && etag === undefined ? {} : condition),
    };
    await client.retrying(async (attempt) => {
      const wasApplied = attempt > 0 && (await this.#added()).length > 0;
      if (!wasApplied) await client.send({ ...call, headers });
    });
    if (!this.#versioned) return;
    const added = await this.#added();
    if (added.length !== 1) {
      throw new TransferError(
        `${JSON.stringify(this.key)} was changed by another request during the import, or is excluded from versioning; check its versions`,
      );
    }
    [this.#last] = added;
  }

  /** Returns up to two versions that are newer than the last known one. */
  async #added(): Promise<ListedVersion[]> {
    const added: ListedVersion[] = [];
    for await (const version of versionsOfKey(this.#client, this.key)) {
      if (version.versionId === this.#last?.versionId || added.push(version) === 2) break;
    }
    return added;
  }

  async #compare(version: ArchivedVersion, existing: ListedVersion): Promise<Outcome> {
    if (version.type === 'delete_marker') return existing.isDeleteMarker ? 'present' : 'conflict';
    if (existing.isDeleteMarker) return 'conflict';
    const client = this.#client;
    const { key } = this;
    const versionId = this.#versioned ? existing.versionId : undefined;
    const { headers } = await client.retrying(() =>
      client.send({ method: 'HEAD', key, query: { versionId } }),
    );
    const found = await readAttributes(client, { key, versionId, headers });
    if (!isDeepStrictEqual(comparable(found), comparable(version))) return 'conflict';
    if (found.etag !== version.etag && !(await this.#hasContent(version, { key, versionId })))
      return 'conflict';
    return covers(lockOf(headers), version.lock) ? 'present' : 'less locked';
  }

  /** Compares the bytes, because other parts or another encryption give the same content another ETag. */
  async #hasContent(version: ArchivedObject, name: VersionName): Promise<boolean> {
    const archived = await sha256Of(version.content);
    using stored = await download(this.#client, name);
    return archived === (await sha256Of(stored.content));
  }
}

export function withoutEncryption(headers: Attributes['headers']): Attributes['headers'] {
  return Object.fromEntries(
    Object.entries(headers).filter(([name]) => !name.startsWith('x-amz-server-side-encryption')),
  );
}

function comparable({ size, headers, tags }: Attributes): object {
  return { size, headers: withoutEncryption(headers), tags: new Map(tags) };
}

async function sha256Of(content: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash('sha256');
  for await (const piece of content) hash.update(piece);
  return hash.digest('hex');
}
