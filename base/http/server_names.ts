import type { SecureContext, TlsOptions } from 'node:tls';

/** Returns the certificate for the name that a TLS client asks for (SNI). Undefined selects the listener's own. */
export type CertificateFor = (serverName: string) => SecureContext | undefined;

/** Returns the options with which a TLS server chooses its certificate by the client's server name. */
export function serverNameOptions(
  certificateFor: CertificateFor | undefined,
): Pick<TlsOptions, 'SNICallback'> {
  if (certificateFor === undefined) return {};
  return { SNICallback: (name, done) => done(null, certificateFor(name)) };
}
