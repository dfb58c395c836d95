import { isGarbled } from '../base/files/text_file.ts';
import type { Credential } from './credentials.ts';
import { AuthError } from './errors.ts';

/** Publicly known secrets in lower case: examples from documentation, defaults of object stores, and weak passwords. */
const knownSecrets: ReadonlySet<string> = new Set([
  // Examples in AWS's documentation
  'wjalrxutnfemi/k7mdeng/bpxrficyexamplekey',
  'wjalrxutnfemi/k7mdeng+bpxrficyexamplekey',
  // Defaults of other stores and tools
  'predastore',
  'minioadmin',
  'minio123',
  'minio12345',
  'rustfsadmin',
  'seaweedfs',
  'garage',
  'localstack',
  'zuf+tfteslswru7bj86wekitnifilbzam1kyy3tg', // play.min.io
  // Weak passwords
  'admin',
  'administrator',
  'changeme',
  'change-me',
  'default',
  'dev',
  'example',
  'password',
  'password123',
  's3d',
  'secret',
  'secretkey',
  'test',
  'test123',
  'testing',
  '12345678',
]);

const fillers = /^(?:\.+|x+|\*+|<.*>|your[-_ ].*)$/i;

/**
 * Returns whether a key pair is useless because its secret is public: an example from documentation, a default of some
 * product, the access key id itself, a placeholder that was never replaced, or one that a wrong encoding has wiped out.
 * Such a pair is acceptable only on the loopback interface.
 *
 * Only the secret matters: a well-known id with a private secret is safe.
 */
export function isExampleKey(pair: {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}): boolean {
  const secret = pair.secretAccessKey.toLowerCase();
  return (
    knownSecrets.has(secret) ||
    secret === pair.accessKeyId.toLowerCase() ||
    secret.includes('examplekey') ||
    fillers.test(secret) ||
    (isGarbled(secret) && secret.replaceAll('\uFFFD', '').length < 8)
  );
}

/** Returns whether a request comes from a private network. Few keys depend on that, so it is asked only for those. */
export type PrivateCheck = () => boolean;

export const publicUseRefusal =
  'Access Denied. This password is well known, so it works only from private addresses, and this request comes from a public or unknown one. ' +
  'Choose another password, or start the server with S3D_ALLOW_WELL_KNOWN_PASSWORD=on';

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
