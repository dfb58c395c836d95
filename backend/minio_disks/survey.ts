import type { UnreadableError, UnreadableReason } from './errors.ts';
import type { KeySpace } from './key_space.ts';
import { StoredObject, type ObjectTools } from './stored_object.ts';
import { walkKeys } from './walk.ts';

const maxExamples = 10;

export interface BucketSurvey {
  readonly name: string;
  /** Keys whose newest version is no delete marker. */
  objects: number;
  /** All versions, with delete markers and unreadable ones. */
  versions: number;
  /** Size of all versions as clients see them. */
  bytes: number;
  /** Versions, folders and settings that can't be read. */
  unreadable: number;
}

export interface Unreadable {
  readonly reason: UnreadableReason;
  count: number;
  /** The first few. The key is empty if the problem is that of the whole bucket. */
  readonly examples: {
    readonly bucket: string;
    readonly key: string;
    readonly versionId: string;
    readonly message: string;
  }[];
}

/** What the metadata on the disks tells. Content isn't read, so damaged shards are found only when they are copied. */
export class Survey {
  readonly buckets: BucketSurvey[] = [];
  readonly unreadable: Unreadable[] = [];

  async count(
    counts: BucketSurvey,
    { space, tools, signal }: { space: KeySpace; tools: ObjectTools; signal: AbortSignal | undefined },
  ): Promise<void> {
    const bucket = counts.name;
    for await (const { key, versions } of walkKeys(space, { bucket, prefix: '', first: '', signal })) {
      for (const found of versions) {
        const { listed, problem } = new StoredObject(found, { bucket, key, tools });
        if (found === versions[0] && !listed.deleteMarker) counts.objects += 1;
        counts.versions += 1;
        counts.bytes += listed.sizeBytes;
        if (problem !== undefined) this.report(counts, problem, listed);
      }
    }
  }

  report(
    counts: BucketSurvey,
    { reason, message }: UnreadableError,
    { key, versionId } = { key: '', versionId: 'null' },
  ): void {
    let entry = this.unreadable.find((other) => other.reason === reason);
    if (entry === undefined) this.unreadable.push((entry = { reason, count: 0, examples: [] }));
    counts.unreadable += 1;
    entry.count += 1;
    if (entry.examples.length < maxExamples)
      entry.examples.push({ bucket: counts.name, key, versionId, message });
  }
}
