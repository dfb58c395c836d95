import type { Bucket } from '../../backend.ts';
import { isUnversioned, unversionedKeysOf } from '../../unversioned_keys.ts';

/** S3's ID for a version that was written while versioning was not enabled. */
export const NULL_VERSION = 'null';

/** Versioning state of a bucket. Once enabled, it can only be suspended, not removed. */
export type Versioning = 'Never' | 'Enabled' | 'Suspended';

/**
 * Returns the versioning state. The setting `versioning` contains the status from the VersioningConfiguration document.
 */
export function versioningOf(bucket: Pick<Bucket, 'settings'>): Versioning {
  const text = bucket.settings.get('versioning');
  if (text === undefined) return 'Never';
  if (text === 'Enabled' || text === 'Suspended') return text;
  throw new Error(`a bucket's versioning is neither Enabled nor Suspended but ${text}`);
}

/** Returns the state by which a key is written: versioning is suspended for the keys that the bucket excludes. */
export function versioningOfKey(bucket: Pick<Bucket, 'settings'>, key: string): Versioning {
  return isUnversioned(unversionedKeysOf(bucket), key) ? 'Suspended' : versioningOf(bucket);
}
