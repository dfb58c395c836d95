import type { Buffer } from 'node:buffer';
import { X509Certificate, createHash, generateKeyPairSync, randomInt } from 'node:crypto';
import { type SecureContext, createSecureContext } from 'node:tls';
import { signCertificate } from '../../x509.ts';

const dayMs = 86_400_000;
/** How far a client's clock may differ from the server's. */
const leewayMs = 4 * dayMs;
/** Longest time in use. With the leeway at both ends, it must stay below WebTransport's limit of 14 days. */
const maxAgeMs = 5 * dayMs;
const name = 'webtransport.s3d';

/**
 * Short-lived, self-signed certificate of one listener, which clients pin by its hash. Its key never leaves this host,
 * so a client that has pinned this hash has a TLS session with this very listener.
 */
export class PinnedCertificate {
  /** Certificate and private key in PEM format. */
  readonly cert: string;
  readonly key: string;
  readonly context: SecureContext;
  readonly hash: Buffer;
  readonly #createdMs: number;
  /** Random, because a renewal closes HTTP/3 sessions: nodes that started together must not renew together. */
  readonly #renewAfterMs = maxAgeMs - randomInt(dayMs);

  constructor(nowMs: number) {
    const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    this.cert = signCertificate({
      kind: 'server',
      name,
      publicKey,
      issuer: { name, key: privateKey },
      notBeforeMs: nowMs - leewayMs,
      notAfterMs: nowMs + maxAgeMs + leewayMs,
    });
    this.key = privateKey.export({ type: 'pkcs8', format: 'pem' });
    this.context = createSecureContext({ cert: this.cert, key: this.key });
    this.hash = certificateHash(this.cert);
    this.#createdMs = nowMs;
  }

  /** Returns whether the certificate is old, or the clock was set back by more than a day. */
  needsRenewal(nowMs: number): boolean {
    const ageMs = nowMs - this.#createdMs;
    return ageMs >= this.#renewAfterMs || ageMs < -dayMs;
  }
}

/** Returns the SHA-256 hash by which WebTransport pins a certificate, given in PEM or DER format. */
export function certificateHash(certificate: string | Buffer): Buffer {
  return createHash('sha256').update(new X509Certificate(certificate).raw).digest();
}
