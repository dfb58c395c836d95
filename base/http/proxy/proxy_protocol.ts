import type { Server, Socket } from 'node:net';
import { Server as TlsServer } from 'node:tls';
import { unmappedAddress } from '../client_network.ts';
import { parseProxyHeader, type ProxiedClient } from './proxy_header.ts';

interface ProxyProtocolOptions {
  readonly isTrusted: (address: string | undefined) => boolean;
  /** Maximum time from the start of a connection to the end of its header. */
  readonly timeoutMs: number;
  /** Called for each connection that is closed because its header is invalid or late. */
  readonly onRefused: (refusal: { readonly proxy: string | undefined; readonly reason: string }) => void;
}

/**
 * Reads the PROXY header of connections from trusted peers, before TLS or HTTP see their bytes. Other peers' connections
 * are passed on untouched, so a header of theirs is a malformed request.
 */
export class ProxyProtocol {
  readonly #options: ProxyProtocolOptions;
  /** Clients by `endpointsOf` their connection. Requests have a TLS socket, which doesn't name the TCP socket below it. */
  readonly #clients = new Map<string, ProxiedClient>();
  readonly #waiting = new Set<Socket>();

  constructor(options: ProxyProtocolOptions) {
    this.#options = options;
  }

  /** Delays the server's present `connection` listeners until the header has been read. */
  attach(server: Server): void {
    const listeners = server.listeners('connection') as ((socket: Socket) => void)[];
    const accept = (socket: Socket): void => listeners.forEach((listener) => listener.call(server, socket));
    server.removeAllListeners('connection').on('connection', (socket: Socket) => {
      if (!this.#options.isTrusted(unmappedAddress(socket.remoteAddress))) {
        accept(socket);
        return;
      }
      this.#readHeader(socket, () => {
        accept(socket);
        // TLS fetches the bytes after the header by itself. HTTP waits for them to flow.
        if (!(server instanceof TlsServer)) socket.resume();
      });
    });
  }

  /** Returns the client that the header of a connection named, if there was one. */
  clientOf(socket: Socket): ProxiedClient | undefined {
    return this.#clients.get(endpointsOf(socket));
  }

  /** Closes the connections whose header hasn't arrived. The HTTP server doesn't know them, but would wait for them. */
  closeWaiting(): void {
    for (const socket of this.#waiting) socket.destroy();
  }

  #readHeader(socket: Socket, accept: () => void): void {
    let received: Buffer = Buffer.alloc(0);
    // Health checks connect and leave without a byte, so an early end is not reported.
    const drop = (): void => void socket.destroy();
    const refuse = (reason: string): void => {
      this.#options.onRefused({ proxy: unmappedAddress(socket.remoteAddress), reason });
      drop();
    };
    const timer = setTimeout(() => refuse('not complete in time'), this.#options.timeoutMs);
    const stopWaiting = (): void => {
      clearTimeout(timer);
      this.#waiting.delete(socket);
    };
    const onData = (chunk: Buffer): void => {
      received = received.length === 0 ? chunk : Buffer.concat([received, chunk]);
      const header = parseProxyHeader(received);
      if (header.kind === 'invalid') refuse(header.reason);
      if (header.kind !== 'complete') return;
      stopWaiting();
      socket.pause().off('data', onData).off('end', drop).off('error', drop).off('close', stopWaiting);
      if (received.length > header.sizeBytes) socket.unshift(received.subarray(header.sizeBytes));
      this.#remember(socket, header.client);
      accept();
    };
    this.#waiting.add(socket);
    socket.on('data', onData).on('end', drop).on('error', drop).on('close', stopWaiting);
  }

  #remember(socket: Socket, client: ProxiedClient | undefined): void {
    // A new connection can have the endpoints of one whose `close` event is still to come.
    const key = endpointsOf(socket);
    this.#clients.delete(key);
    if (client === undefined) return;
    this.#clients.set(key, client);
    socket.once('close', () => {
      if (this.#clients.get(key) === client) this.#clients.delete(key);
    });
  }
}

function endpointsOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return [remoteAddress, remotePort, localAddress].join(' ');
}
