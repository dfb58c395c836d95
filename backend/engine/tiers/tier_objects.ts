/** Writes and deletes objects in the bucket of a tier. */
import { given } from '../../../base/given.ts';
import { RemoteError, type RemoteBody, type RemoteBucket, type RemoteWritten } from '../../remotes/remote.ts';
import type { TierObject } from '../rows/tier_rows.ts';

/** A part of 5 GiB doesn't fit into one PUT together with its authentication tags. */
const defaultPartBytes = 256 * 1024 ** 2;

/** Name in the user metadata of a tier's objects. They never move to a tier, which might lead back to their own bucket. */
export const TIER_MARK = 's3d-tier-object';
export const tierMetadata = { system: {}, user: { [TIER_MARK]: 'true' } };

interface ObjectRequest extends TierObject {
  readonly signal?: AbortSignal;
  /** Size above which an object is uploaded in parts. */
  readonly partBytes?: number;
}

/** Stores an object. The result has a version ID only if the remote finds the object by it. */
export async function putTierObject(
  bucket: RemoteBucket,
  request: ObjectRequest & RemoteBody,
): Promise<Omit<RemoteWritten, 'headers'>> {
  const { key, signal, sizeBytes, partBytes = defaultPartBytes } = request;
  const { etag, versionId } = await (sizeBytes > partBytes
    ? putInParts(bucket, { ...request, partBytes })
    : bucket.put({ ...request, metadata: tierMetadata }));
  try {
    if (versionId !== undefined) await bucket.head({ key, versionId, signal });
    return { etag, ...given({ versionId }) };
  } catch (error) {
    // Cloudflare R2 answers with version IDs, but has no versions.
    if (isRefusal(error)) return { etag };
    throw error;
  }
}

async function putInParts(
  bucket: RemoteBucket,
  { key, signal, body, sizeBytes, partBytes }: ObjectRequest & RemoteBody & { readonly partBytes: number },
): Promise<RemoteWritten> {
  const upload = {
    key,
    signal,
    uploadId: await bucket.createUpload({ key, signal, metadata: tierMetadata }),
  };
  const chunks = body[Symbol.asyncIterator]();
  let rest: Uint8Array = new Uint8Array(0);
  async function* take(wantedBytes: number): AsyncGenerator<Uint8Array> {
    for (let leftBytes = wantedBytes; leftBytes > 0;) {
      if (rest.length === 0) {
        const next = await chunks.next();
        if (next.done === true) return;
        rest = next.value;
      }
      const chunk = rest.subarray(0, leftBytes);
      rest = rest.subarray(chunk.length);
      leftBytes -= chunk.length;
      yield chunk;
    }
  }
  try {
    const parts: { partNumber: number; etag: string }[] = [];
    for (let at = 0; at < sizeBytes; at += partBytes) {
      const part = { partNumber: parts.length + 1, sizeBytes: Math.min(partBytes, sizeBytes - at) };
      parts.push({
        ...part,
        etag: await bucket.uploadPart({ ...upload, ...part, body: take(part.sizeBytes) }),
      });
    }
    return await bucket.completeUpload({ ...upload, parts });
  } finally {
    await chunks.return?.();
  }
}

/** Deletes all versions and unfinished uploads of an object. It asks for them, because the answer to a write may have been lost. */
export async function deleteTierObject(bucket: RemoteBucket, request: ObjectRequest): Promise<void> {
  const { key, signal, sizeBytes, partBytes = defaultPartBytes } = request;
  for (const uploadId of sizeBytes > partBytes ? await bucket.listUploads({ key, signal }) : [])
    await bucket.abortUpload({ key, uploadId, signal });
  const { versions } = await bucket.listVersions({ prefix: key, maxKeys: 100, signal });
  for (const { versionId } of versions.filter((version) => version.key === key)) {
    try {
      await bucket.delete({ key, versionId, signal });
    } catch (error) {
      // A store without versions may refuse even the ID `null`.
      if (versionId !== 'null' || !isRefusal(error)) throw error;
      await bucket.delete({ key, signal });
    }
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof RemoteError && (!error.isTransient || error.status === 501);
}
