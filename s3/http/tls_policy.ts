import tls from 'node:tls';

const fastest = 'TLS_AES_128_GCM_SHA256';

/**
 * Returns the versions and cipher suites of the S3 listener. The suites are those that Node.js allows. Like Go and the
 * browsers, it prefers AES-128, which has 10 rounds in place of 14: encryption is the largest cost of a download.
 */
export function tlsPolicy(): { readonly minVersion: 'TLSv1.2'; readonly ciphers: string } {
  const allowed = tls.DEFAULT_CIPHERS.split(':');
  const ciphers = allowed.toSorted((a, b) => Number(b === fastest) - Number(a === fastest)).join(':');
  return { minVersion: 'TLSv1.2', ciphers };
}
