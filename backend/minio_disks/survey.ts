import type { UnreadableError, UnreadableReason } from './errors.ts';
import type { FoundVersion, KeySpace } from './key_space.ts';
import { StoredObject, type ObjectTools } from './stored_object.ts';
import { walkKeys } from './walk.ts';

const maxExamples = 10;
/** File systems give out space in such blocks. */
const blockBytes = 4096;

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
  /** Number of the readable versions with each parity. */
  readonly parities = new Map<number, number>();
  /** Estimated space that the readable versions take on each disk of an erasure set, by the set's ID. */
  readonly bytesBySet = new Map<string, number>();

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
        else this.#countShards(found, { isFirst: found === versions[0] });
      }
    }
  }

  #countShards({ version: { content }, place }: FoundVersion, { isFirst }: { isFirst: boolean }): void {
    if (content === undefined || place === undefined) return;
    const { data, parity, storedBytes } = content;
    this.parities.set(parity, (this.parities.get(parity) ?? 0) + 1);
    // The versions of a key share the file with their metadata.
    const bytes = Math.ceil(storedBytes / data) + (isFirst ? blockBytes : 0);
    this.bytesBySet.set(place.set.id, (this.bytesBySet.get(place.set.id) ?? 0) + bytes);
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
