import type { X509Certificate } from 'node:crypto';
import { createSecureContext, type SecureContext } from 'node:tls';
import type { CertificateFiles } from '../config/network.ts';
import { CertificateError } from './errors.ts';
import type { ValidityPeriod } from './expiry.ts';
import { readRequired, requirePrivate } from './files.ts';
import { parseCertificates, parseKey } from './identity.ts';

/** A checked certificate of `[tls]` with its key. It is called public because it is for clients, not for the cluster. */
export interface PublicCertificate {
  /** Text of the certificate's file. */
  readonly pem: string;
  readonly key: string;
  /** DNS names in lower case. They may begin with `*.`. */
  readonly names: readonly string[];
  readonly context: SecureContext;
  readonly period: ValidityPeriod;
}

/** The part of a certificate that can pass to another thread. */
export type CertificateCopy = Pick<PublicCertificate, 'pem' | 'key' | 'names'>;

const hint = '[tls] in the config names it';

/**
 * Reads a certificate with its chain and key, and checks that they are whole and belong together.
 * @throws CertificateError
 */
export async function loadPublicCertificate(files: CertificateFiles): Promise<PublicCertificate> {
  const { pem, certificate, names } = await readCertificate(files);
  const key = await readRequired(files.key, hint);
  await requirePrivate(files.key);
  if (!certificate.checkPrivateKey(parseKey(files.key, key))) {
    throw new CertificateError('key-mismatch', files.key, `isn't the key of ${files.cert}`);
  }
  const period = {
    file: files.cert,
    startsAtMs: certificate.validFromDate.getTime(),
    expiresAtMs: certificate.validToDate.getTime(),
    advice: 'renew it where it was issued',
  };
  try {
    return { ...withContext({ pem, key, names }), period };
  } catch (error) {
    throw new CertificateError('malformed', files.cert, `can't be used for TLS: ${String(error)}`);
  }
}

export function withContext(copy: CertificateCopy): Omit<PublicCertificate, 'period'> {
  return { ...copy, context: createSecureContext({ cert: copy.pem, key: copy.key, minVersion: 'TLSv1.2' }) };
}

/**
 * Reads the file of a certificate, without its key.
 * @throws CertificateError
 */
export async function readCertificate({ cert: file, isDefault }: CertificateFiles): Promise<{
  readonly pem: string;
  readonly certificate: X509Certificate;
  readonly names: string[];
}> {
  const pem = await readRequired(file, hint);
  // Without this check, a chain that is half written would pass as a shorter one.
  if (pem.split('-----BEGIN').length !== pem.split(/-----END [A-Z ]+-----/).length) {
    throw new CertificateError('malformed', file, 'ends in the middle of a certificate');
  }
  const [certificate] = parseCertificates(file, pem, hint);
  const names = (certificate.subjectAltName ?? '')
    .split(', ')
    .flatMap((entry) => /^DNS:([\w.*-]+)$/.exec(entry)?.[1]?.toLowerCase() ?? []);
  if (names.length === 0 && isDefault !== true) {
    throw new CertificateError(
      'wrong-name',
      file,
      'has no DNS name among its subject alternative names, so no client could ask for it',
    );
  }
  return { pem, certificate, names };
}

/** Returns the certificate for clients of S3 that ask for no name, if the config has one. */
export function defaultCertificate(
  files: readonly CertificateFiles[],
  [first]: readonly CertificateCopy[],
): { readonly cert: string; readonly key: string } | undefined {
  return first !== undefined && files[0]?.isDefault === true
    ? { cert: first.pem, key: first.key }
    : undefined;
}

/** Returns the first certificate that has the name itself, or else the first whose wildcard covers it. */
export function chooseByName<T extends Pick<PublicCertificate, 'names'>>(
  certificates: readonly T[],
  serverName: string,
): T | undefined {
  const name = serverName.toLowerCase().replace(/\.$/, '');
  const having = (wanted: string): T | undefined => certificates.find(({ names }) => names.includes(wanted));
  return having(name) ?? having(name.replace(/^[^.]+\./, '*.'));
}
