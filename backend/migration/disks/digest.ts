/** Digests of a source's listing. They show whether the source has changed since a verification. */
import { createHash } from 'node:crypto';
import type { Proof } from '../rows.ts';
import type { History } from '../source.ts';

/** Returns the proof of a verification that has listed nothing yet. */
export function emptyProof(sinceMs: number): Proof {
  return { digest: new Uint8Array(32), sum: new Uint8Array(32), sinceMs: Math.floor(sinceMs) };
}

/** Adds histories in the order of the listing. The result doesn't depend on where pages end. */
export function withHistories(proof: Proof, histories: readonly History[]): Proof {
  return {
    ...proof,
    digest: histories.reduce(hashAfter, proof.digest),
    sum: proof.sum && toggled(proof.sum, histories),
  };
}

/** Adds histories to a sum, or takes them out again, in any order. */
export function toggled(sum: Uint8Array, histories: readonly History[]): Uint8Array {
  return histories
    .map((history) => hashAfter(new Uint8Array(0), history))
    .reduce((result, hash) => result.map((byte, at) => byte ^ (hash[at] ?? 0)), sum);
}

function hashAfter(before: Uint8Array, { key, versions }: History): Uint8Array {
  const hash = createHash('sha256').update(before).update(JSON.stringify(key));
  for (const { versionId, mtimeMs, etag, sizeBytes, deleteMarker } of versions)
    hash.update(JSON.stringify([versionId, mtimeMs, etag, sizeBytes, deleteMarker]));
  return hash.digest();
}
