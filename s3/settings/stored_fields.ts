/**
 * Says for each stored field and row of a bucket if a paired site gets it. Only the texts of table.ts travel, so a setting
 * that is stored in another way stays at its site. A new field or row doesn't compile until it is named here.
 */
import type { LoadedBucket } from '../../backend/engine/bucket_settings.ts';
import type { Quota } from '../../backend/quotas/quota.ts';
import type { RateLimit, Tenant } from '../../backend/rate_limits/rows.ts';
import type { BucketKeyStart } from '../../backend/state/keys.ts';

/** Compiles only if each stored name is among the decided ones. */
type Decided<Stored extends Names[keyof Names], Names> = Stored;

interface OfBucket {
  readonly shared: 'name' | 'owner' | 'settings' | 'settingPlaces';
  readonly keptOnlyIfBothHaveIt: 'isVersionedByPair';
  readonly setAtEachSite: 'undo';
  readonly setByEachConfig: 'region' | 'public' | 'isEncryptedAtRest';
  readonly recordedByEachSite: 'id' | 'createdMs' | 'showsAtRest' | 'hasForeignIds' | 'sendsDeletions';
}

interface OfRows {
  readonly recordedByEachSite:
    | 'usage:'
    | `engine:${'ended-bucket' | 'lifecycle:bucket' | 'tags' | 'renamed'}:`
    | `engine:undo:${'entry' | 'bucket' | 'log' | 'job'}:`
    | `tree:${'directory' | 'facts' | 'hidden' | 'made'}:`
    | `migration:${'bucket' | 'work' | 'problem' | 'disks:bucket' | 'disks:freed'}:`;
}

export type DecidedForPairs =
  | Decided<keyof LoadedBucket, OfBucket>
  | Decided<keyof Quota, { shared: 'maxBytes' | 'maxObjects' | 'countsUploads' }>
  | Decided<keyof RateLimit, { setAtEachSite: keyof Tenant | 'requestsPerSecond' | 'bytesPerSecond' }>
  | Decided<BucketKeyStart, OfRows>;
