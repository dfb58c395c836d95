/** Reads certificates in MinIO's layout: `public.crt` and `private.key`, and the same in a subfolder for each further domain. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { hasCode } from '../../base/system_errors.ts';
import { UsageError } from '../../server/errors.ts';
import { readText } from './given.ts';

export interface ClientCertificates {
  /** The folder with CAs for providers and webhooks, if it has any. */
  readonly authorities?: string | undefined;
  /** The folders that have a pair, the main one first. Without any, clients get plain HTTP. */
  readonly folders: readonly string[];
  /** Password of the private keys. */
  readonly passphrase: string | undefined;
}

const names = { cert: 'public.crt', key: 'private.key' } as const;

/**
 * Returns the folders with certificates. As in MinIO, subfolders count only beside a pair in the folder itself.
 * @throws UsageError if it is unknown whether there are any, because plain HTTP would then be a guess
 */
export function findCertificates(folder: string, notices: string[]): string[] {
  const subfolders = entriesOf(folder)
    .filter((name) => name !== 'CAs' && !name.startsWith('..'))
    .sort()
    .map((name) => join(folder, name))
    .filter(hasPair);
  if (findAuthorities(folder) !== undefined)
    notices.push(
      `${join(folder, 'CAs')} counts only for sign-in and webhooks: NODE_EXTRA_CA_CERTS names a file with further authorities to trust`,
    );
  if (hasPair(folder)) return [folder, ...subfolders];
  if (subfolders.length > 0)
    notices.push(`${subfolders.join(', ')} can't be used without ${join(folder, names.cert)}`);
  return [];
}

function hasPair(folder: string): boolean {
  const entries = entriesOf(folder);
  const [hasCert, hasKey] = [entries.includes(names.cert), entries.includes(names.key)];
  if (hasCert === hasKey) return hasCert;
  throw new UsageError(`${folder} has only one of ${names.cert} and ${names.key}; TLS needs both`);
}

function entriesOf(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch (error) {
    if (hasCode(error, 'ENOENT', 'ENOTDIR')) return [];
    const { code = String(error) } = error as NodeJS.ErrnoException;
    throw new UsageError(
      `the certificates in ${folder} can't be read (${code}); --certs-dir names another folder`,
      { cause: error },
    );
  }
}

/** Returns the names of a pair's copies in the run folder. */
export function copyNames(at: number): { readonly cert: string; readonly key: string } {
  return { cert: `tls/${at}-${names.cert}`, key: `tls/${at}-${names.key}` };
}

/**
 * Returns the files for the run folder. The server reads copies, because it accepts no key that has a password or that
 * others can read, and mounted keys are often both.
 * @throws UsageError
 */
export function certificateCopies({ folders, passphrase }: ClientCertificates): Record<string, string> {
  const read = (path: string): string =>
    readText({ name: '--certs-dir', value: path }, { hasAsciiValues: true });
  const decrypted = (path: string): string => {
    const key = read(path);
    try {
      return createPrivateKey({ key, passphrase: passphrase ?? '' }).export({ type: 'pkcs8', format: 'pem' });
    } catch {
      throw new UsageError(`${path} holds no private key, or MINIO_CERT_PASSWD isn't its password`);
    }
  };
  return Object.fromEntries(
    folders.flatMap((folder, at) => [
      [copyNames(at).key, decrypted(join(folder, names.key))],
      [copyNames(at).cert, read(join(folder, names.cert))],
    ]),
  );
}

/**
 * Returns the keys of `[tls]` that follow from the main certificate. Unless that names only hosts, clients that use an IP
 * address get it too. Otherwise they get the store's own, which the commands of s3d can verify.
 * @throws UsageError
 */
export function mainCertificateKeys(copies: Readonly<Record<string, string>>, run: string): object {
  const { cert } = copyNames(0);
  let certificate: X509Certificate;
  try {
    certificate = new X509Certificate(copies[cert] ?? '');
  } catch {
    throw new UsageError(`--certs-dir: ${names.cert} holds no certificate`);
  }
  const kinds = new Set((certificate.subjectAltName ?? '').split(', ').map((name) => name.split(':')[0]));
  const isSelfSigned = certificate.verify(certificate.publicKey);
  return {
    by_address: kinds.has('IP Address') || !kinds.has('DNS'),
    ...(isSelfSigned && { ca: join(run, cert) }),
  };
}

/** Returns a warning for each private key that every user of the machine can read. */
export function openKeyWarnings({ folders }: ClientCertificates): string[] {
  return folders
    .map((folder) => join(folder, names.key))
    .filter((path) => ((statSync(path, { throwIfNoEntry: false })?.mode ?? 0) & 0o004) !== 0)
    .map((path) => `every user who can reach ${path} can read it`);
}

/** Returns the subfolder with further CAs, unless it is empty. */
export function findAuthorities(folder: string): string | undefined {
  return entriesOf(join(folder, 'CAs')).length > 0 ? join(folder, 'CAs') : undefined;
}
