import type { CertificateFor } from '../../base/http/server_names.ts';
import type { TlsIdentity } from '../../s3/server.ts';
import { defaultCertificate } from '../certificates/public_certificate.ts';
import { PublicCertificates } from '../certificates/public_certificates.ts';
import type { ProcessContext } from '../process/context.ts';

/**
 * Opens the certificates of `[tls]` for the listeners of this process, and keeps them current. Undefined if there are none.
 * @param useDefault gets the certificate of `by_address`, now and after each renewal
 * @throws CertificateError
 */
export async function openPublicCertificates(
  context: ProcessContext,
  useDefault: (tls: TlsIdentity) => void,
): Promise<CertificateFor | undefined> {
  const { config, identity, logger, clock, shutdown, onReload } = context;
  if (config.public_certificates.length === 0) return undefined;
  const certificates = await PublicCertificates.open(config.public_certificates, {
    logger,
    clock,
    onUse: identity.noteUsed,
    onRead: (publicCertificates) => {
      context.threads?.share({ publicCertificates });
      const tls = defaultCertificate(config.public_certificates, publicCertificates);
      if (tls !== undefined) useDefault(tls);
    },
  });
  shutdown.add('certificates of [tls]', () => certificates.close());
  onReload('tls', () => certificates.reload());
  return (serverName) => certificates.contextFor(serverName);
}
