import { createPrivateKey, X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import {
  createAuthority,
  createPrivateKeyPem,
  isIssuedByS3d,
  issueCertificate,
  type KeyPair,
} from './authority.ts';
import { ensureClusterSecret } from './cluster_secret.ts';
import { CertificateError } from './errors.ts';
import { renewBeforeMs } from './expiry.ts';
import { createOnce, ensureDirectory, readIfPresent, replaceFile, requirePrivate } from './files.ts';
import { certificateNames, hostFiles, type HostRoles } from './hosts.ts';
import { type IdentityFiles, isNamed } from './identity.ts';

/** Options of `ensureCertificates`. */
interface EnsureOptions {
  /** Directory `<base_path>/certs`. It is created if it is missing. */
  readonly directory: string;
  /** Absolute path of `[cluster] secret_file`. */
  readonly secretFile: string;
  readonly hosts: readonly HostRoles[];
  /** Current time in milliseconds since 1970. */
  readonly nowMs: number;
}

/** Result of `ensureCertificates`. */
interface EnsuredCertificates {
  readonly clusterId: string;
  readonly secret: Uint8Array;
  /** Paths of each host's certificate files, by the host name in `hosts`. */
  readonly identities: ReadonlyMap<string, IdentityFiles>;
  /** Files that this call has written. Empty if nothing was missing. */
  readonly written: readonly string[];
  /** Paths of the certificates that s3d didn't issue. They are never changed, even if they lack names of the host. */
  readonly foreign: readonly string[];
}

/** Number of attempts if other processes write the certificate at the same time. */
const maxAttempts = 8;

/**
 * Creates the missing files of a cluster's secret, CA and certificates. Existing ones are kept.
 *
 * The process can be killed at any time, and several processes can run this at once: a key file appears complete under
 * its final name, written by one of them, and the others continue with that key. Certificates that two processes create
 * for one key are equally valid. A certificate is renewed with its old key if it lacks a name, was signed by an earlier
 * CA or ends within 60 days. Certificates of other issuers are never changed.
 *
 * A host without `ca.key` can't sign certificates, so all its files must have been copied there.
 * @throws CertificateError for files that can't be read or parsed, or that can't be created without `ca.key`
 */
export async function ensureCertificates(options: EnsureOptions): Promise<EnsuredCertificates> {
  const { directory, secretFile, hosts, nowMs } = options;
  const written: string[] = [];
  const { clusterId, secret, created } = await ensureClusterSecret(secretFile);
  if (created) written.push(secretFile);
  await ensureDirectory(directory);
  const caFile = join(directory, 'ca.pem');
  const authority = await ensureAuthority({ directory, caFile, clusterId, nowMs, written });
  const identities = new Map<string, IdentityFiles>();
  const foreign: string[] = [];
  for (const roles of hosts) {
    const files = hostFiles(directory, roles.host);
    const names = certificateNames(roles, clusterId);
    const keepsNames = roles.keepsNames === true;
    await ensureHost({ ...files, names, keepsNames, authority, nowMs, written, foreign });
    identities.set(roles.host, { ...files, caFile });
  }
  return { clusterId, secret, identities, written, foreign };
}

/** The cluster's certificate authority (CA). Not every host has its private key. */
interface Authority {
  readonly certificate: X509Certificate;
  /** The CA's certificate and private key. Undefined on hosts without `ca.key`. */
  readonly pair: KeyPair | undefined;
  readonly keyFile: string;
}

const withoutAuthority =
  'restore the right one. Without a copy, remove ca.key and ca.pem; all clients and hosts then need the new ca.pem';

interface AuthorityOptions {
  readonly directory: string;
  readonly caFile: string;
  readonly clusterId: string;
  readonly nowMs: number;
  readonly written: string[];
}

async function ensureAuthority(options: AuthorityOptions): Promise<Authority> {
  const { directory, caFile, clusterId, nowMs, written } = options;
  const keyFile = join(directory, 'ca.key');
  const present = await readIfPresent(caFile);
  let privateKeyPem = await readIfPresent(keyFile);
  if (privateKeyPem === undefined && present !== undefined) {
    return { certificate: parseCertificate(caFile, present), pair: undefined, keyFile };
  }
  privateKeyPem ??= await createKey(keyFile, written);
  await requirePrivate(keyFile);
  checkKey(keyFile, privateKeyPem, withoutAuthority);
  let certificatePem = present;
  if (certificatePem === undefined) {
    const { certificatePem: text } = await createAuthority({ clusterId, nowMs, privateKeyPem });
    const made = await createOnce(caFile, { text, mode: 0o644 });
    if (made.created) written.push(caFile);
    certificatePem = made.text;
  }
  const certificate = parseCertificate(caFile, certificatePem);
  if (!certificate.checkPrivateKey(createPrivateKey(privateKeyPem))) {
    throw new CertificateError('key-mismatch', keyFile, `isn't the key of ${caFile}; ${withoutAuthority}`);
  }
  return { certificate, pair: { certificatePem, privateKeyPem }, keyFile };
}

interface HostOptions {
  readonly certFile: string;
  readonly keyFile: string;
  readonly names: readonly string[];
  readonly keepsNames: boolean;
  readonly authority: Authority;
  readonly nowMs: number;
  readonly written: string[];
  readonly foreign: string[];
}

async function ensureHost(options: HostOptions): Promise<void> {
  for (let attempt = 0; attempt < maxAttempts; attempt++) if (await tryHost(options)) return;
  throw new CertificateError('unwritable', options.certFile, 'keeps changing; try again when it is at rest');
}

/**
 * Creates or renews the certificate of one host. Returns false if another process has written a certificate in the
 * meantime. The caller must then try again, which checks that certificate.
 */
async function tryHost(options: HostOptions): Promise<boolean> {
  const { certFile, keyFile, names, authority, nowMs, written } = options;
  const present = await readIfPresent(certFile);
  let privateKeyPem = await readIfPresent(keyFile);
  let keptNames: readonly string[] = [];
  if (present !== undefined) {
    const certificate = parseCertificate(certFile, present);
    if (!isIssuedByS3d(certificate)) {
      if (privateKeyPem === undefined) refuseWithoutKey(certFile, keyFile);
      options.foreign.push(certFile);
      return true;
    }
    if (privateKeyPem !== undefined) {
      checkKey(keyFile, privateKeyPem);
      if (isGood(certificate, privateKeyPem, options)) return true;
    }
    if (options.keepsNames && certificate.checkIssued(authority.certificate)) {
      keptNames = dnsNamesOf(certificate).filter((name) => !names.includes(name));
    }
  }
  const { pair } = authority;
  if (pair === undefined) {
    throw new CertificateError(
      'missing',
      authority.keyFile,
      `there is no such file, and without it ${certFile} can't be made for ${names.join(', ')}; ` +
        "run 's3d certs' where the CA's key is, and copy this host's pair",
    );
  }
  privateKeyPem ??= await createKey(keyFile, written);
  await requirePrivate(keyFile);
  checkKey(keyFile, privateKeyPem);
  const { certificatePem } = await issueCertificate(pair, {
    names: [...names, ...keptNames],
    nowMs,
    privateKeyPem,
  });
  const file = { text: certificatePem, mode: 0o644 };
  if (present === undefined) {
    if (!(await createOnce(certFile, file)).created) return false;
  } else {
    if ((await readIfPresent(certFile)) !== present) return false;
    await replaceFile(certFile, file);
  }
  written.push(certFile);
  return true;
}

async function createKey(keyFile: string, written: string[]): Promise<string> {
  const made = await createOnce(keyFile, { text: createPrivateKeyPem(), mode: 0o600 });
  if (made.created) written.push(keyFile);
  return made.text;
}

function refuseWithoutKey(certFile: string, keyFile: string): never {
  throw new CertificateError(
    'missing',
    keyFile,
    `there is no such file, and ${certFile} was not issued by s3d; ` +
      'put its key there, or remove the certificate to have a pair made',
  );
}

function isGood(certificate: X509Certificate, privateKeyPem: string, options: HostOptions): boolean {
  const { names, nowMs } = options;
  const authority = options.authority.certificate;
  return (
    certificate.checkPrivateKey(createPrivateKey(privateKeyPem)) &&
    certificate.checkIssued(authority) &&
    certificate.verify(authority.publicKey) &&
    certificate.validFromDate.getTime() <= nowMs &&
    certificate.validToDate.getTime() - nowMs > renewBeforeMs &&
    names.every((name) => isNamed(certificate, name))
  );
}

function dnsNamesOf(certificate: X509Certificate): string[] {
  const names = (certificate.subjectAltName ?? '').split(', ');
  return names.filter((name) => name.startsWith('DNS:')).map((name) => name.slice('DNS:'.length));
}

function parseCertificate(file: string, pem: string): X509Certificate {
  try {
    return new X509Certificate(pem);
  } catch {
    throw new CertificateError(
      'malformed',
      file,
      'holds no certificate that can be parsed; remove it to have it made anew',
    );
  }
}

function checkKey(file: string, pem: string, remedy = 'remove it to have it made anew'): void {
  try {
    createPrivateKey(pem);
  } catch {
    throw new CertificateError('malformed', file, `holds no private key that can be read; ${remedy}`);
  }
}
