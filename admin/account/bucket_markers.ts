/**
 * Markers in the list of buckets. They are encrypted, because a page can end at a bucket that the caller must not know, and
 * a caller who could choose where a page begins could search for such names.
 */
import { SealedSecretError, type SecretSealer } from '../../iam/store/sealed_secret.ts';
import { invalidParameter } from '../http/validation.ts';

/** Binds the ciphertext to this use. No access key has such an ID. */
const purpose = 'account/buckets';
/** All markers have one length, so that it doesn't tell that of the name. */
const maxNameLength = 255;

/** Returns the marker of the page that begins after a bucket. */
export function markerAfter(bucket: string, sealer: SecretSealer): string {
  return Buffer.from(sealer.seal(bucket.padEnd(maxNameLength), purpose)).toString('base64url');
}

/** @throws BackendError InvalidArgument */
export function bucketOfMarker(marker: string, sealer: SecretSealer): string {
  try {
    return sealer.open(Buffer.from(marker, 'base64url'), purpose).trimEnd();
  } catch (error) {
    if (!(error instanceof SealedSecretError)) throw error;
    throw invalidParameter('marker', 'expected next_marker of the previous page');
  }
}
