import { X509Certificate } from 'node:crypto';
import { invalid } from '../refused_error.ts';

/** Returns the origin of an endpoint. No message quotes the text, which may contain a password. */
export function checkedEndpoint(text: string): string {
  const url = URL.parse(text);
  if (url === null || !['http:', 'https:'].includes(url.protocol))
    throw invalid('the endpoint must be a URL such as https://s3.example.com:9000');
  if (url.href !== `${url.origin}/`)
    throw invalid('the endpoint must have only a scheme, a host and a port, and no bucket, path or key');
  return url.origin;
}

/** Returns only the certificates of a PEM text, so that a private key in the same file isn't stored. */
export function checkedAuthorities(pem: string): string {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g);
  if (blocks === null) throw invalid('the CA must be a certificate in PEM format');
  try {
    // oxlint-disable-next-line s3d/decode-text -- This is no buffer.
    return blocks.map((block) => new X509Certificate(block).toString()).join('');
  } catch (error) {
    throw invalid(`a certificate of the CA is damaged: ${String(error)}`);
  }
}
