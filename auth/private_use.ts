/** A secret that everybody knows may be accepted for private networks alone. */
import type { Credential } from './credentials.ts';
import { AuthError } from './errors.ts';
import { isExampleKey } from './example_keys.ts';

/** Returns whether a request comes from a private network. Few keys depend on that, so it is asked only for those. */
export type PrivateCheck = () => boolean;

export const publicUseRefusal =
  'Access Denied. This password is well known, so it works only from private addresses, and this request comes from a public or unknown one, or from a foreign web page. ' +
  'Choose another password, or start the server with S3D_ALLOW_WELL_KNOWN_PASSWORD=on. ' +
  'For a page of your own, name its origin in MINIO_API_CORS_ALLOW_ORIGIN or [minio] cors_origins; * is not enough. For the console, name its host in [admin] hosts';

/** Returns the credential, limited to private networks if everybody knows its secret. */
export function privateIfKnown(credential: Credential): Credential {
  return isExampleKey(credential) ? { ...credential, isPrivateOnly: true } : credential;
}

/**
 * Call this wherever a secret has been verified. Without a check, the request counts as public.
 * @throws AuthError AccessDenied
 */
export function refusePublicUse(credential: Credential, isPrivate: PrivateCheck | undefined): void {
  if (credential.isPrivateOnly === true && isPrivate?.() !== true)
    throw new AuthError('AccessDenied', publicUseRefusal);
}
