import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import { inParts } from '../../base/bytes/in_parts.ts';
import type { EngineContext } from '../engine/context.ts';
import { findBucket } from '../engine/read_bucket.ts';
import { versionsOfKey } from '../engine/rows/row_keys.ts';
import { isSameBucket } from '../migration/source.ts';
import { RemoteError, type BucketPlace, type Remotes } from '../remotes/remote.ts';
import type { BackupPlace } from './place.ts';

/** One part is in memory at a time. S3's 10,000 parts then hold 156 GiB. */
const partBytes = 16 * 1024 ** 2;

/** Returns a prefix in the bucket of a remote as a place. A backup streams there without a local copy. */
export async function remotePlace(
  remotes: Remotes,
  { prefix, signal, ...where }: BucketPlace & { readonly prefix: string; readonly signal: AbortSignal },
  engine: EngineContext,
): Promise<BackupPlace> {
  const bucket = await remotes.bucket(where);
  const ours = await findBucket(engine, where.bucket);
  const isOurs = ours !== undefined && (await isSameBucket(bucket, ours.row).catch(unlessRefused));
  if (isOurs === true) throw ownStore(where);
  const at = (name: string): { key: string; signal: AbortSignal } => ({ key: prefix + name, signal });
  return {
    location: `${(await remotes.endpointOf?.(where.remote)) ?? where.remote}/${where.bucket}/${prefix}`,
    write: async (name, pieces) => {
      const upload = { ...at(name), uploadId: await bucket.createUpload(at(name)) };
      if (isOurs === undefined) {
        // The name is random, and nothing replicates an unfinished upload.
        const rows = {
          table: 'multipart',
          prefix: versionsOfKey(where.bucket, upload.key),
          limit: 1,
        } as const;
        if ((await engine.state.scan(rows)).items.length > 0) throw ownStore(where);
      }
      const parts: { partNumber: number; etag: string }[] = [];
      // Some stores demand that all parts but the last have the same size.
      for await (const bytes of inParts(pieces, partBytes)) {
        const partNumber = parts.length + 1;
        const content = {
          body: Readable.from(bytes),
          sizeBytes: bytes.length,
          contentMd5: hash('md5', bytes, 'buffer'),
        };
        parts.push({ partNumber, etag: await bucket.uploadPart({ ...upload, ...content, partNumber }) });
      }
      return { name, versionId: (await bucket.completeUpload({ ...upload, parts })).versionId };
    },
    async *read({ name }) {
      yield* (await bucket.get(at(name))).body;
    },
    remove: async ({ name, versionId }) => {
      try {
        // Without a version, the deletion would only add a marker.
        await bucket.delete({ ...at(name), versionId: versionId ?? (await bucket.head(at(name))).versionId });
      } catch (error) {
        if (!(error instanceof RemoteError && error.status === 404)) throw error;
      }
      return true;
    },
    removeParts: async (name) => {
      for (const uploadId of await bucket.listUploads(at(name)))
        await bucket.abortUpload({ ...at(name), uploadId });
    },
  };
}

/** A key for backups need not have the right to ask which bucket it is. */
function unlessRefused(error: unknown): undefined {
  if (error instanceof RemoteError && error.status !== undefined && error.status < 500) return undefined;
  throw error;
}

function ownStore({ remote }: BucketPlace): Error {
  return new Error(
    `the remote ${remote} leads to this store, so its backups would be lost with the metadata; give [backup] another store or a folder`,
  );
}
