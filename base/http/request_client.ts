import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { unmappedAddress } from './client_network.ts';

export interface TlsSession {
  /** Version of the protocol, such as `1.3`. */
  readonly version: string;
  /** OpenSSL's name of the cipher suite. */
  readonly cipher: string;
}

/** The client of a request, and how it is connected: to this server, or to a trusted proxy in front of it. */
export interface RequestClient {
  /** IP address. Undefined if the connection is closed, or if a proxy named something else. */
  readonly address: string | undefined;
  /** Addresses for which the request claims to be forwarded. Only `claimingClient` sets them. */
  readonly claimedAddresses?: readonly (string | undefined)[] | undefined;
  readonly scheme: 'http' | 'https';
  /** Undefined without TLS, and if a proxy ended TLS without describing it. */
  readonly tls: TlsSession | undefined;
}

const forwardedClients = new WeakMap<IncomingMessage, RequestClient>();
const socketClients = new WeakMap<Socket, RequestClient>();

/** Returns the client of a request. Code behind the S3 and admin listeners must ask this function, not the socket. */
export function requestClient(request: IncomingMessage): RequestClient {
  return forwardedClients.get(request) ?? socketClient(request.socket);
}

/** Records the client that a trusted proxy named for a request. */
export function setRequestClient(request: IncomingMessage, client: RequestClient): void {
  forwardedClients.set(request, client);
}

/** Returns the other end of a connection. It asks the system and OpenSSL only once: after the close they don't answer. */
export function socketClient(socket: Socket): RequestClient {
  const known = socketClients.get(socket);
  if (known !== undefined) return known;
  const client: RequestClient = {
    address: unmappedAddress(socket.remoteAddress),
    scheme: 'encrypted' in socket ? 'https' : 'http',
    tls: socket instanceof TLSSocket ? tlsSessionOf(socket) : undefined,
  };
  socketClients.set(socket, client);
  return client;
}

function tlsSessionOf(socket: TLSSocket): TlsSession | undefined {
  const version = socket.getProtocol()?.replace('TLSv', '');
  return version === undefined ? undefined : { version, cipher: socket.getCipher().name };
}
