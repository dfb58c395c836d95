import type { RowChanges } from '../../../s3db/tables/row_changes.ts';
import type { Bucket } from '../../backend.ts';
import { cacheDefaults, type CacheOptions } from '../../content/cache/options.ts';
import { RowCopies, type RowReader } from '../../state/row_copies.ts';
import type { BucketRow } from '../rows/bucket_row.ts';
import type { VersionRow } from '../rows/version_row.ts';

/** The buckets and versions that GET and HEAD have read in this thread. Undefined stands for one that doesn't exist. */
export interface VersionCache {
  readonly buckets: RowCopies<(BucketRow & Bucket) | undefined>;
  readonly versions: RowCopies<VersionRow | undefined>;
}

/** The cache takes about a third as much memory as that of the content rows. Returns undefined if it is off. */
export function versionCache(
  state: RowReader,
  {
    rowChanges: changes,
    cache,
  }: { readonly rowChanges?: RowChanges | undefined; readonly cache?: CacheOptions },
): VersionCache | undefined {
  const { locationBytes = cacheDefaults.locationBytes } = cache ?? {};
  if (changes === undefined || locationBytes === 0) return undefined;
  return {
    buckets: new RowCopies(state, { changes, limitBytes: locationBytes / 16, extraBytes: settingBytes }),
    versions: new RowCopies(state, { changes, limitBytes: locationBytes / 4 }),
  };
}

function settingBytes(bucket: (BucketRow & Bucket) | undefined): number {
  return [...(bucket?.settings.values() ?? [])].reduce((sum, text) => sum + text.length, 0);
}
