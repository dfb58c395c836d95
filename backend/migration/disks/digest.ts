/** A digest of a source's listing. It shows whether the source has changed since a verification. */
import { createHash } from 'node:crypto';
import type { History } from '../source.ts';

export function emptyDigest(): Uint8Array {
  return new Uint8Array(32);
}

/** Adds histories in the order of the listing. The result doesn't depend on where pages end. */
export function withHistories(digest: Uint8Array, histories: readonly History[]): Uint8Array {
  let result = digest;
  for (const { key, versions } of histories) {
    const hash = createHash('sha256').update(result).update(JSON.stringify(key));
    for (const { versionId, mtimeMs, etag, sizeBytes, deleteMarker } of versions)
      hash.update(JSON.stringify([versionId, mtimeMs, etag, sizeBytes, deleteMarker]));
    result = hash.digest();
  }
  return result;
}
