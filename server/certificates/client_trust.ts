/** Tells commands and clients which authorities they need to verify the listeners of a config. */
import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { getCACertificates } from 'node:tls';
import type { Config } from '../config/config.ts';
import { readRequired } from './files.ts';
import { chooseByName, readCertificate } from './public_certificate.ts';

/**
 * Returns the file of the authority whose certificate a client gets when it connects to `host`. Undefined if that is one
 * of the system's.
 * @throws CertificateError if a certificate of `[tls]` can't be read
 */
export async function authorityFileFor(config: Config, host: string): Promise<string | undefined> {
  return (await hasPublicCertificate(config, host)) ? config.public_ca : ownAuthorityFile(config);
}

/**
 * Returns the certificates that a client of `host` must trust beside the system's, and whether the one that it gets names `host`.
 * @param own the host's cluster certificate as PEM, and the file of its authority if a flag names one
 * @throws CertificateError
 */
export async function clientTrust(
  config: Config,
  {
    host,
    own,
  }: { readonly host: string; readonly own: { readonly cert: string; readonly caFile: string | undefined } },
): Promise<{ readonly authority: string | undefined; readonly namesHost: boolean }> {
  const isPublic = await hasPublicCertificate(config, host);
  const file = isPublic ? config.public_ca : (own.caFile ?? ownAuthorityFile(config));
  const pem = file === undefined ? '' : await readRequired(file, 'clients need it to trust the store');
  // Everybody who signs in gets this, and an operator's file may hold a private key too.
  const certificates = pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g);
  const certificate = new X509Certificate(own.cert);
  const name = isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host);
  return {
    authority: certificates?.map((one) => `${one}\n`).join(''),
    namesHost: isPublic || name !== undefined,
  };
}

function ownAuthorityFile(config: Config): string {
  return join(config.cluster.certs_dir, 'ca.pem');
}

async function hasPublicCertificate(config: Config, host: string): Promise<boolean> {
  if (config.public_certificates[0]?.isDefault === true) return true;
  // Clients send no server name for an IP address.
  const offered = isIP(host) === 0 ? config.public_certificates : [];
  const certificates = await Promise.all(offered.map(readCertificate));
  return chooseByName(certificates, host) !== undefined;
}

/**
 * Returns the authorities of the certificates in `[tls]` as PEM; none if there are no such certificates. The certificates
 * themselves aren't read, because an administrator's machine may not have them.
 * @throws CertificateError if `[tls] ca` can't be read
 */
export async function publicAuthorities(config: Config): Promise<readonly string[]> {
  if (config.public_certificates.length === 0) return [];
  if (config.public_ca === undefined)
    return [...getCACertificates('default'), ...getCACertificates('system')];
  return [await readRequired(config.public_ca, '[tls] ca in the config names it')];
}
