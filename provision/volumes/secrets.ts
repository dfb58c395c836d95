/** Makes, opens and seals again the secrets of a store. Nothing here writes to a disk. */
import { createHmac, randomBytes } from 'node:crypto';
import { makeKeyPair } from '../../iam/store/key_pair.ts';
import { createAuthority } from '../../server/certificates/authority.ts';
import { formatSecret, parseSecret } from '../../server/certificates/cluster_secret.ts';
import { UsageError } from '../../server/errors.ts';
import { parseRecoveryKey } from '../../server/recovery_file/recovery_key.ts';
import type { AccessKey } from '../plan/config_tables.ts';
import { garbledForms } from './garbled_passwords.ts';
import type { Passwords, RootKey } from './settings.ts';
import { openSeal, sealSecrets, type Seal, type SecretFiles, type StoreFile } from './store_file.ts';

export const secretFileName = 'cluster.secret';
export const authorityFiles = { cert: 'certs/ca.pem', key: 'certs/ca.key' } as const;
/** Only the secrets of a cluster have this file. */
export const clusterFileName = 'cluster.json';

export interface Secrets {
  readonly clusterId: string;
  readonly files: SecretFiles;
  readonly root: RootKey;
  /** The seal that all disks should have. */
  readonly seal: Seal;
  /** Whether the seal is for a password that no disk has yet. */
  readonly isResealed: boolean;
}

/** Makes the cluster secret and the CA of a new store. */
export async function makeSecretFiles(): Promise<SecretFiles> {
  const clusterId = randomBytes(8).toString('hex');
  const { certificatePem, privateKeyPem } = await createAuthority({ clusterId, nowMs: Date.now() });
  return {
    [secretFileName]: formatSecret(clusterId, randomBytes(32).toString('hex')),
    [authorityFiles.cert]: certificatePem,
    [authorityFiles.key]: privateKeyPem,
  };
}

/** Seals secrets for the operator's password. Without one, it makes a key. */
export async function sealFor(
  files: SecretFiles,
  given: RootKey | undefined,
  generation = 1,
): Promise<Secrets> {
  const { clusterId } = clusterSecretOf(files);
  const made = makeKeyPair(randomBytes);
  const root = given ?? { user: made.accessKeyId, password: made.secretAccessKey };
  const seal = await sealSecrets(files, { clusterId, generation, root, isMade: given === undefined });
  return { clusterId, files, root, seal, isResealed: generation > 1 };
}

/**
 * Opens the newest seal of a store's files. If only the old password does that, seals the secrets for the new one. An
 * older seal is never tried, so that a disk that has missed a change can't bring the old password back.
 * @param recover returns the secrets by a recovery key, which may stand in for the old password
 * @throws UsageError if no password opens it
 */
export async function openSecrets(
  found: readonly StoreFile[],
  passwords: Passwords,
  recover?: (key: string) => Promise<SecretFiles>,
): Promise<Secrets> {
  const { root, old } = passwords;
  const generation = Math.max(...found.map(({ seal }) => seal.generation));
  const newest = found.filter(({ seal }) => seal.generation === generation);
  // Two changes that each reached other disks have the same generation.
  const distinct = [...new Map(newest.map((file) => [file.seal.sealed, file])).values()];
  for (const file of distinct) {
    const { clusterId, seal } = file;
    const key = seal.madeKey ?? root;
    const files = key && (await openSeal(file, key.password));
    if (key === undefined || files === undefined) continue;
    if (seal.isDecoded === true || seal.madeKey !== undefined) requireReadable(passwords);
    if (root !== undefined && seal.madeKey !== undefined) return sealFor(files, root, generation + 1);
    return { clusterId, files, root: key, seal, isResealed: false };
  }
  requireReadable(passwords);
  if (root === undefined)
    throw new UsageError(
      "the store's secrets are sealed under its password; set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD as before",
    );
  for (const file of distinct) {
    const files = old === undefined ? undefined : await openSeal(file, old);
    if (files !== undefined) return sealFor(files, root, generation + 1);
  }
  if (old !== undefined && recover !== undefined && parseRecoveryKey(old) !== undefined)
    return sealFor(await recover(old), root, generation + 1);
  for (const file of distinct.filter(({ seal }) => seal.isDecoded !== true)) {
    const files = await openGarbled(file, passwords);
    if (files !== undefined) return sealFor(files, root, generation + 1);
  }
  throw new UsageError(
    old === undefined
      ? "the password doesn't open the store's secrets, and nothing was changed; to change the password, start once with the last one in MINIO_ROOT_PASSWORD_OLD"
      : "neither the password nor the old one opens the store's secrets, and nothing was changed",
  );
}

/** Refuses a garbled user or password. Call it before anything is sealed under them. */
export function requireReadable({ unreadable }: Passwords): void {
  if (unreadable !== undefined) throw new UsageError(unreadable);
}

async function openGarbled(
  file: StoreFile,
  { root, old, former }: Passwords,
): Promise<SecretFiles | undefined> {
  const given = [root?.password, old].filter((password) => password !== undefined);
  const tried = new Set(given);
  for (const forms of [former?.() ?? [], ...given.map(garbledForms)]) {
    for (const form of forms) {
      const files = tried.has(form) ? undefined : await openSeal(file, form);
      if (files !== undefined) return files;
      tried.add(form);
    }
  }
  return undefined;
}

/** Returns the access key of the metadata database. It follows from the cluster secret, so all hosts have the same. */
export function databaseKey(files: SecretFiles): AccessKey {
  const hmac = createHmac('sha256', clusterSecretOf(files).secret).update('s3d server database key');
  return { access_key_id: 'database', secret_access_key: hmac.digest('base64') };
}

function clusterSecretOf(files: SecretFiles): ReturnType<typeof parseSecret> {
  return parseSecret(secretFileName, files[secretFileName] ?? '');
}
