import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { isIssuedByS3d } from './authority.ts';
import { CertificateError } from './errors.ts';
import type { ValidityPeriod } from './expiry.ts';
import { readRequired, requirePrivate } from './files.ts';

/** Paths of the files that identify a host. */
export interface IdentityFiles {
  /** The host's certificate as PEM, followed by intermediate ones if there are any. */
  readonly certFile: string;
  /** Private key as PEM, not encrypted. */
  readonly keyFile: string;
  /** The cluster's CA as PEM. The file can contain several certificates while one CA replaces another. */
  readonly caFile: string;
}

/** Checked certificate, private key and CA of a host. They are PEM, as Node's TLS and the HTTP/3 library expect. */
export interface Identity {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
  /** End of the certificate's validity in milliseconds since 1970. */
  readonly expiresAtMs: number;
  /** Validity of the certificate and of the CA. */
  readonly periods: readonly ValidityPeriod[];
}

const hint = "make it with 's3d certs'";

/**
 * Parses a PEM file.
 * @throws CertificateError `malformed` if it contains no certificate or an invalid one
 */
export function parseCertificates(
  file: string,
  pem: string,
  advice = hint,
): [X509Certificate, ...X509Certificate[]] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
  const [first, ...rest] = blocks.map((block) => {
    try {
      return new X509Certificate(block);
    } catch {
      // OpenSSL's message is only a position in the ASN.1 data, which doesn't help operators.
      throw new CertificateError('malformed', file, `holds a certificate that can't be parsed; ${advice}`);
    }
  });
  if (first === undefined)
    throw new CertificateError(
      'malformed',
      file,
      `holds no PEM certificate (one in DER needs: openssl x509 -inform der); ${advice}`,
    );
  return [first, ...rest];
}

/** @throws CertificateError `malformed` */
export function parseKey(file: string, pem: string): KeyObject {
  try {
    return createPrivateKey(pem);
  } catch {
    throw new CertificateError(
      'malformed',
      file,
      'holds no private key that can be read (PEM, without passphrase)',
    );
  }
}

function checkPeriod(file: string, certificate: X509Certificate, nowMs: number): void {
  if (nowMs >= certificate.validToDate.getTime()) {
    const renewal = isIssuedByS3d(certificate) ? `${hint} again` : 'renew it where it was issued';
    throw new CertificateError(
      'expired',
      file,
      `expired at ${certificate.validToDate.toISOString()}; ${renewal}`,
    );
  }
  if (nowMs < certificate.validFromDate.getTime()) {
    throw new CertificateError(
      'not-yet-valid',
      file,
      `is valid only from ${certificate.validFromDate.toISOString()}; check this machine's clock`,
    );
  }
}

function isCurrent(certificate: X509Certificate, nowMs: number): boolean {
  return certificate.validFromDate.getTime() <= nowMs && nowMs < certificate.validToDate.getTime();
}

function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/**
 * Returns whether a chain of issuers leads from `certificate` to one of the trusted `authorities`. Each intermediate
 * certificate is used at most once, so certificates that issued each other cause no endless loop.
 */
function leadsTo(
  authorities: readonly X509Certificate[],
  certificate: X509Certificate,
  intermediates: readonly X509Certificate[],
): boolean {
  if (authorities.some((authority) => isIssuedBy(certificate, authority))) return true;
  const next = intermediates.find((issuer) => issuer.ca && isIssuedBy(certificate, issuer));
  if (next === undefined) return false;
  return leadsTo(
    authorities,
    next,
    intermediates.filter((other) => other !== next),
  );
}

/** Returns whether a certificate is valid for a DNS name or an IP address. */
export function isNamed(certificate: X509Certificate, name: string): boolean {
  if (isIP(name) !== 0) return certificate.checkIP(name) !== undefined;
  if (name.startsWith('*.')) return (certificate.subjectAltName ?? '').split(', ').includes(`DNS:${name}`);
  return certificate.checkHost(name, { subject: 'never' }) !== undefined;
}

/**
 * Returns the validity of the certificate in a file that ends last. While one CA replaces another, the file of the CA has
 * both.
 */
function periodOf(file: string, certificates: readonly X509Certificate[]): ValidityPeriod {
  const [last] = certificates.toSorted((a, b) => b.validToDate.getTime() - a.validToDate.getTime());
  return {
    file,
    startsAtMs: last?.validFromDate.getTime() ?? 0,
    expiresAtMs: last?.validToDate.getTime() ?? 0,
  };
}

/**
 * Reads a host's certificate and key and the cluster's CA, and checks that they match and are valid now. So a wrong
 * file stops the start with a clear message, instead of causing failed handshakes later. Without `names`, only S3
 * clients verify the certificate. It may then come from any issuer that these clients trust, instead of the cluster's
 * CA.
 * @param options.names names that the certificate must have, such as `node-3.<cluster id>.s3d`
 * @throws CertificateError
 */
export async function loadIdentity(
  files: IdentityFiles,
  options: { readonly nowMs: number; readonly names?: readonly string[] },
): Promise<Identity> {
  const { certFile, keyFile, caFile } = files;
  const ca = await readRequired(caFile, `${hint}, or copy it from another host of the cluster`);
  const cert = await readRequired(certFile, hint);
  const key = await readRequired(keyFile, hint);
  await requirePrivate(keyFile);
  const authorities = parseCertificates(caFile, ca);
  const [certificate, ...intermediates] = parseCertificates(certFile, cert);
  const privateKey = parseKey(keyFile, key);
  const current = authorities.filter((authority) => isCurrent(authority, options.nowMs));
  if (current.length === 0) checkPeriod(caFile, authorities[0], options.nowMs);
  checkPeriod(certFile, certificate, options.nowMs);
  if (!certificate.checkPrivateKey(privateKey)) {
    throw new CertificateError('key-mismatch', keyFile, `isn't the key of ${certFile}; ${hint} again`);
  }
  const names = options.names ?? [];
  const forClientsAlone = names.length === 0 && !isIssuedByS3d(certificate);
  if (!forClientsAlone && !leadsTo(current, certificate, intermediates)) {
    throw new CertificateError(
      'wrong-authority',
      certFile,
      `isn't signed by the CA in ${caFile}; both must be of one cluster`,
    );
  }
  const missing = names.filter((name) => !isNamed(certificate, name));
  if (missing.length > 0) {
    throw new CertificateError(
      'wrong-name',
      certFile,
      `isn't made out to ${missing.join(', ')}; ${hint} again`,
    );
  }
  const expiresAtMs = certificate.validToDate.getTime();
  return {
    cert,
    key,
    ca,
    expiresAtMs,
    periods: [periodOf(certFile, [certificate]), periodOf(caFile, current)],
  };
}
