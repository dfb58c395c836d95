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
    (secret.includes('\uFFFD') && secret.replaceAll('\uFFFD', '').length < 8)
  );
}
