import { createPrivateKey, X509Certificate } from 'node:crypto';
import type { Http2Stream } from 'node:http2';
import { createSecureContext, type TLSSocket } from 'node:tls';
import type { ClientTls, ServerTls } from '../driver.ts';
import { TransportError, messageOf } from '../errors.ts';
import { mib } from '../limits.ts';

/**
 * URL path of the requests that open lanes. Each lane is one POST request that never ends by itself. The number is the
 * version of the frame format.
 */
export const lanePath = '/s3d/lane/1';

/**
 * HTTP/2 flow-control windows of a stream and of a connection. They are large, because the credit of the lanes limits
 * memory already.
 */
export const http2StreamWindowBytes = 16 * mib;
export const http2ConnectionWindowBytes = 64 * mib;
/** Maximum number of connections of one server. Over bare TLS, each has three sockets. */
export const maxConnections = 1024;
/** Maximum number of open streams per connection; a peer needs three. */
export const maxStreamsPerConnection = 16;
/** Time after which an idle connection is closed. Heartbeats are sent every quarter of a second. */
export const idleMs = 8000;

export function isLaneRequest(method: unknown, path: unknown): boolean {
  return method === 'POST' && path === lanePath;
}

/** Returns the `tls-exporter` channel binding of the stream's TLS session (RFC 9266), unless the session has ended. */
export function bindingOf({ session }: Http2Stream): Uint8Array | undefined {
  if (session === undefined || session.destroyed) return undefined;
  return bindingOfSocket(session.socket as TLSSocket);
}

export function bindingOfSocket(socket: TLSSocket): Uint8Array {
  return socket.exportKeyingMaterial(32, 'EXPORTER-Channel-Binding', Buffer.alloc(0));
}

export function codeOf(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : '';
}

/** Returns `refused` if the server's certificate is not valid, and otherwise `unreachable`. */
export function connectError(error: unknown, protocol: string): TransportError {
  // Error codes of OpenSSL: CERT_HAS_EXPIRED, UNABLE_TO_VERIFY_LEAF_SIGNATURE, SELF_SIGNED_CERT_IN_CHAIN, ...
  const certificate = /^ERR_TLS|CERT|VERIFY|SELF_SIGNED/.test(codeOf(error));
  return new TransportError(certificate ? 'refused' : 'unreachable', `${protocol}: ${messageOf(error)}`, {
    cause: error,
  });
}

export function requireServerTls(tls: ServerTls | undefined, driver: string): ServerTls {
  if (tls === undefined)
    throw new TypeError(`listenTransport: tls: the driver ${driver} needs cert, key and ca`);
  return tls;
}

export function requireClientTls(tls: ClientTls | undefined, driver: string): ClientTls {
  if (tls === undefined) throw new TypeError(`dialPeer: tls: the driver ${driver} needs the cluster's ca`);
  return tls;
}

/**
 * Checks that a certificate and its key can be used, before they replace others.
 * @throws TransportError `refused` that says what is wrong
 */
export function checkServerTls(tls: ServerTls): void {
  try {
    createSecureContext({ cert: tls.cert, key: tls.key, ca: tls.ca });
    if (!new X509Certificate(tls.cert).checkPrivateKey(createPrivateKey(tls.key))) {
      throw new Error('the key is not that of the certificate');
    }
  } catch (error) {
    throw new TransportError('refused', `the certificate can't be used: ${messageOf(error)}`, {
      cause: error,
    });
  }
}
