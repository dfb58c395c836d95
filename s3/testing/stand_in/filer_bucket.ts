import { Bucket, type Content, type Version } from './bucket.ts';
import { noBytes } from './wire.ts';

/** SeaweedFS removes an empty directory after 5 to 15 seconds. */
const emptyDirectoryMs = 15_000;

/**
 * A bucket of SeaweedFS. The version `null` of `k` is the file `k`. The others lie in the directory `k.versions`, which
 * points to the latest of them. Writing `a/b` turns the file `a` into a directory, which keeps the file's bytes.
 */
export class FilerBucket extends Bucket {
  /** The pointers by key. One may lead to a deleted version, which the listing of objects then still shows. */
  readonly latest = new Map<string, Version>();
  /** When something in each directory has last changed. Paths have no slash at their end. */
  readonly directories = new Map<string, number>();
  #lastIdNs = 0n;

  override isDirectory(key: string): boolean {
    return this.directories.has(key);
  }

  override find(key: string, versionId: string | null = null): Version | undefined {
    const id = versionId ?? (key.endsWith('/') ? undefined : this.latest.get(key)?.versionId) ?? 'null';
    const version = super.find(key, id);
    const timeMs = this.directories.get(key);
    if (version !== undefined || id !== 'null' || timeMs === undefined) return version;
    // A directory is read as an empty object.
    return (
      super.find(`${key}/`, id) ?? {
        versionId: id,
        timeMs,
        body: noBytes,
        etag: '""',
        metadata: {},
        tags: [],
      }
    );
  }

  override add(key: string, content: Content): Version {
    const isMarker = content.body === undefined;
    if (isMarker && this.versioning === 'Suspended') this.remove(key, 'null');
    this.#touchParents(key);
    // The bytes of a key that ends in a slash are acknowledged, but can't be read.
    if (key.endsWith('/') && !isMarker) return this.put(key, { ...content, body: noBytes }, 'null');
    const version = isMarker ? this.put(key, content, this.newId()) : super.add(key, content);
    if (version.versionId === 'null') this.latest.delete(key);
    else this.latest.set(key, version);
    return version;
  }

  override remove(key: string, versionId: string): void {
    if (this.objects.has(key)) this.#touchParents(key);
    super.remove(key, versionId);
    const path = key.replace(/\/$/, '');
    if (versionId === 'null' && this.#isEmpty(path)) this.directories.delete(path);
    if (this.latest.get(key)?.versionId !== versionId) return;
    const others = this.versions(key).filter((version) => version.versionId !== 'null');
    // The pointer skips delete markers, so a deleted object can return.
    const next = others.find(({ body }) => body !== undefined);
    if (next !== undefined) this.latest.set(key, next);
    else if (others.length === 0) this.latest.delete(key);
  }

  /** IDs begin with the inverted time, so the newest sorts first, and `null` last. */
  override newId(): string {
    const nowNs = BigInt(Math.floor(this.clock())) * 1_000_000n;
    this.#lastIdNs = nowNs > this.#lastIdNs ? nowNs : this.#lastIdNs + 1n;
    return (2n ** 63n - 1n - this.#lastIdNs).toString(16) + super.newId().slice(16);
  }

  removeEmptyDirectories(): void {
    for (const [path, changedMs] of this.directories) {
      const hasBytes = super.find(path, 'null') !== undefined;
      if (this.clock() - changedMs >= emptyDirectoryMs && !hasBytes && this.#isEmpty(path))
        this.directories.delete(path);
    }
  }

  #isEmpty(path: string): boolean {
    return !this.objects.keys().some((key) => key.startsWith(`${path}/`));
  }

  #touchParents(key: string): void {
    for (const { index } of key.matchAll(/\//g)) this.directories.set(key.slice(0, index), this.clock());
  }
}
