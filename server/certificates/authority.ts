// The certificate library needs this polyfill when it is loaded.
import 'reflect-metadata';
import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  webcrypto,
  type X509Certificate,
} from 'node:crypto';
import { isIP } from 'node:net';

/** Certificate and its private key, both as PEM. The key is in PKCS #8. */
export interface KeyPair {
  readonly certificatePem: string;
  readonly privateKeyPem: string;
}

/** Contents of a host's certificate. */
interface CertificateRequest {
  /** DNS names and IP addresses. There must be at least one. DNS names may begin with `*.`. */
  readonly names: readonly string[];
  /** Current time in milliseconds since 1970. */
  readonly nowMs: number;
  /** Private key as PEM. Default: a new key. */
  readonly privateKeyPem?: string;
}

export const dayMs = 24 * 60 * 60 * 1000;
const authorityLifetimeMs = 3652 * dayMs;
/** Validity of a host's certificate. Apple's TLS accepts at most 825 days. */
const certificateLifetimeMs = 730 * dayMs;
/** Certificates become valid this long before they are created, for hosts whose clocks are slow. */
const leewayMs = 30 * dayMs;

const curve = { name: 'ECDSA', namedCurve: 'P-256' } as const;
const signing = { name: 'ECDSA', hash: 'SHA-256' } as const;

/** Returns whether s3d issued the certificate, for this or any other cluster. */
export function isIssuedByS3d(certificate: X509Certificate): boolean {
  return /^CN=s3d \S+ CA$/m.test(certificate.issuer);
}

/** Returns a new ECDSA P-256 key as PEM in PKCS #8. */
export function createPrivateKeyPem(): string {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return privateKey.export({ type: 'pkcs8', format: 'pem' });
}

/**
 * Loads the library that creates certificates. It is big, so it is loaded only when it is needed. Reading certificates
 * doesn't need it.
 */
async function loadLibrary() {
  return await import('@peculiar/x509');
}

async function keysOf(
  privateKey: KeyObject,
): Promise<{ privateKey: webcrypto.CryptoKey; publicKey: webcrypto.CryptoKey }> {
  const pkcs8 = privateKey.export({ type: 'pkcs8', format: 'der' });
  const spki = createPublicKey(privateKey).export({ type: 'spki', format: 'der' });
  return {
    privateKey: await webcrypto.subtle.importKey('pkcs8', pkcs8, curve, false, ['sign']),
    publicKey: await webcrypto.subtle.importKey('spki', spki, curve, true, ['verify']),
  };
}

/** Returns 126 random bits as a 16-byte number. It is positive, as RFC 5280 requires. */
function serialNumber(): string {
  const bytes = randomBytes(16);
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40;
  return bytes.toString('hex');
}

/** Returns the validity period. Certificates store times in whole seconds. */
function validity(nowMs: number, lifetimeMs: number): { notBefore: Date; notAfter: Date } {
  const startMs = Math.floor(nowMs / 1000) * 1000;
  return { notBefore: new Date(startMs - leewayMs), notAfter: new Date(startMs + lifetimeMs) };
}

/**
 * Creates a cluster's certificate authority: self-signed, with an ECDSA P-256 key, valid for ten years. It can sign
 * host certificates, but not other CAs. If the CA certificate is later replaced by one with the same key, existing host
 * certificates stay valid.
 */
export async function createAuthority(options: {
  /** ID of the cluster, which becomes part of the certificate's subject. */
  readonly clusterId: string;
  readonly nowMs: number;
  /** Private key as PEM. Default: a new key. */
  readonly privateKeyPem?: string;
}): Promise<KeyPair> {
  const x509 = await loadLibrary();
  const privateKeyPem = options.privateKeyPem ?? createPrivateKeyPem();
  const keys = await keysOf(createPrivateKey(privateKeyPem));
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: serialNumber(),
    name: [{ CN: [`s3d ${options.clusterId} CA`] }],
    ...validity(options.nowMs, authorityLifetimeMs),
    signingAlgorithm: signing,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { certificatePem: `${certificate.toString('pem')}\n`, privateKeyPem };
}

/**
 * Issues a host's certificate, valid for two years, for TLS servers and clients.
 * @throws RangeError when `names` is empty
 */
export async function issueCertificate(authority: KeyPair, request: CertificateRequest): Promise<KeyPair> {
  const [firstName] = request.names;
  if (firstName === undefined) throw new RangeError('names: a certificate needs at least one name');
  const x509 = await loadLibrary();
  const issuer = new x509.X509Certificate(authority.certificatePem);
  const issuerKeys = await keysOf(createPrivateKey(authority.privateKeyPem));
  const privateKeyPem = request.privateKeyPem ?? createPrivateKeyPem();
  const keys = await keysOf(createPrivateKey(privateKeyPem));
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(),
    // A common name has at most 64 characters. Nothing reads it, because names are verified by the extension below.
    subject: [{ CN: [firstName.slice(0, 64)] }],
    issuer: issuer.subjectName,
    ...validity(request.nowMs, certificateLifetimeMs),
    signingAlgorithm: signing,
    signingKey: issuerKeys.privateKey,
    publicKey: keys.publicKey,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([
        x509.ExtendedKeyUsage.serverAuth,
        x509.ExtendedKeyUsage.clientAuth,
      ]),
      new x509.SubjectAlternativeNameExtension(
        request.names.map((name) => ({ type: isIP(name) === 0 ? 'dns' : 'ip', value: name })),
      ),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(issuerKeys.publicKey),
    ],
  });
  return { certificatePem: `${certificate.toString('pem')}\n`, privateKeyPem };
}
