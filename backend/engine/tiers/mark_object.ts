/** The object in a tier's bucket that names the tier's owner. */
import { Readable } from 'node:stream';
import { readWhole } from '../../../base/bytes/read_whole.ts';
import { RemoteError, type RemoteBucket } from '../../remotes/remote.ts';
import type { Mark, TierRow } from '../rows/tier_rows.ts';
import { deleteTierObject, tierMetadata } from './tier_objects.ts';

const maxBytes = 1024;

export class MarkObject {
  readonly #bucket: RemoteBucket;
  readonly #name: { readonly key: string; readonly signal: AbortSignal | undefined };

  constructor(bucket: RemoteBucket, tier: TierRow, signal: AbortSignal | undefined) {
    this.#bucket = bucket;
    // The time keeps apart the tiers of unrelated stores that share a folder.
    this.#name = { key: `${tier.prefix}s3d-owner-${tier.name}-${tier.createdMs}`, signal };
  }

  /** Resolves with undefined if the object is missing, or is no mark. */
  async read(): Promise<Mark | undefined> {
    const tooLong = new RangeError('the object is too long for a mark');
    try {
      const { body } = await this.#bucket.get(this.#name);
      const text = String(await readWhole(body, { bytes: maxBytes, error: () => tooLong }));
      const [, term, count, token] = /^(\d{1,15}) (\d{1,15}) ([\da-f]{32})\n/.exec(text) ?? [];
      return token === undefined ? undefined : { term: Number(term), count: Number(count), token };
    } catch (error) {
      if (error === tooLong || (error instanceof RemoteError && error.code === 'NoSuchKey')) return undefined;
      throw error;
    }
  }

  /** Resolves with the ID of the new version, if the bucket has versions. */
  async write({ term, count, token }: Mark): Promise<string | undefined> {
    const bytes = Buffer.from(`${term} ${count} ${token}\n`);
    const content = { body: Readable.from([bytes]), sizeBytes: bytes.length, metadata: tierMetadata };
    return (await this.#bucket.put({ ...this.#name, ...content })).versionId;
  }

  /** Deletes the versions that renewals have left. */
  async prune(writtenId: string): Promise<void> {
    const { key, signal } = this.#name;
    const { versions } = await this.#bucket.listVersions({ prefix: key, maxKeys: 10, signal });
    for (const { key: listed, versionId, isLatest } of versions)
      if (listed === key && !isLatest && versionId !== writtenId)
        await this.#bucket.delete({ key, versionId, signal });
  }

  delete(): Promise<void> {
    return deleteTierObject(this.#bucket, { key: this.#name.key, sizeBytes: maxBytes });
  }
}
