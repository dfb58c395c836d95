/** Turns the rows of a listing into its entries. */
import { mapConcurrently } from '../../../base/async/concurrently.ts';
import { given } from '../../../base/given.ts';
import type { Bucket, BucketRequest, ObjectSummary } from '../../backend.ts';
import { BackendError } from '../../errors.ts';
import { contentOf } from '../content/find_content.ts';
import { encryptionField } from '../content/protection.ts';
import { refuse, type EngineContext } from '../context.ts';
import type { VersionRow } from '../rows/version_row.ts';
import { findVersion } from '../versions/find_version.ts';
import { existingObject } from '../versions/targets.ts';
import { createdMs } from '../versions/withdrawn.ts';

const readsAtOnce = 16;
const maxAttempts = 4;
const goneCodes: readonly string[] = ['NoSuchKey', 'NoSuchVersion', 'MethodNotAllowed'];

export function summaryOf(key: string, row: VersionRow): ObjectSummary {
  return {
    key,
    sizeBytes: row.sizeBytes,
    etag: row.etag,
    lastModifiedMs: createdMs(row),
    owner: row.owner,
    storageClass: row.storageClass,
    ...given({ checksum: row.checksum, isImported: row.isImported }),
  };
}

/**
 * Adds `details` to the entries of a page. Clients delete objects for lacking a tag, so an entry is never returned without
 * them: one that is gone meanwhile is left out, and any other failure fails the listing.
 * @param page.rows the row of each entry
 */
export async function withDetails<Entry extends ObjectSummary & { readonly versionId?: string }>(
  context: EngineContext,
  request: BucketRequest,
  page: {
    readonly bucket: Bucket;
    readonly entries: readonly Entry[];
    readonly rows: readonly { readonly row: VersionRow }[];
  },
): Promise<Entry[]> {
  const detailed = await mapConcurrently([...page.entries.entries()], readsAtOnce, async ([at, entry]) => {
    const { key, versionId } = entry;
    let [bucket, row] = [page.bucket, page.rows[at]?.row];
    if (row?.deleteMarker === true) return [entry];
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      request.signal?.throwIfAborted();
      const content =
        row !== undefined && row.contentId.length > 0 ? await contentOf(context, row.contentId) : undefined;
      if (row !== undefined && content !== undefined) {
        const { metadata = { system: {}, user: {} }, sse } = content.row;
        const object = existingObject(key, row);
        const details = { bucket, object, metadata, ...encryptionField(sse), ...given({ lock: row.lock }) };
        return [{ ...entry, ...summaryOf(key, row), details }];
      }
      // The version was replaced, or is still at the source of a migration. Then this read fetches its rows.
      try {
        const authorize = (now: Bucket): void => request.authorize(now);
        const found = await findVersion(context, { ...request, authorize, key, ...given({ versionId }) });
        [bucket, row] = [found.bucket.row, found.version];
      } catch (error) {
        if (error instanceof BackendError && goneCodes.includes(error.code)) return [];
        throw error;
      }
    }
    return refuse('SlowDown', 'An object keeps changing. Please try again.');
  });
  return detailed.flat();
}
