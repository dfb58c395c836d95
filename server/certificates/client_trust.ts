/** Tells commands that read a config which authorities they need to verify its listeners. */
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
  // Clients send no server name for an IP address.
  const offered = isIP(host) === 0 ? config.public_certificates : [];
  const certificates = await Promise.all(offered.map(({ cert }) => readCertificate(cert)));
  const isPublic = chooseByName(certificates, host) !== undefined;
  return isPublic ? config.public_ca : join(config.base_path, 'certs', 'ca.pem');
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
