import type { IncomingMessage } from 'node:http';
import type { Server, Socket } from 'node:net';
import { clientNetwork, unmappedAddress } from '../client_network.ts';
import type { Logger } from '../../logger.ts';
import { setRequestClient, socketClient } from '../request_client.ts';
import { forwardedClient, forwardedHeaders, restoreHost, type ForwardedHeader } from './forwarded_headers.ts';
import { networkMatcher } from '../networks.ts';
import { ProxyProtocol } from './proxy_protocol.ts';

/** Which peers may speak for their clients, and how they do it. */
export interface ProxySettings {
  /** Addresses, or networks in CIDR notation. */
  readonly trusted: readonly string[];
  /**
   * Whether they use the PROXY protocol. HTTP headers are then never believed, because such a proxy may pass the
   * client's bytes on unread.
   */
  readonly protocol?: boolean | undefined;
  /** Headers that the proxies write. Default: all. */
  readonly headers?: readonly ForwardedHeader[] | undefined;
}

interface ListenerOptions {
  /** Time limit for a PROXY header. */
  readonly timeoutMs: number;
  readonly logger: Pick<Logger, 'warn'>;
}

/** Minimum time between two reports of refused PROXY headers. */
const reportEveryMs = 10_000;

/** Finds the clients behind the trusted proxies of one HTTP listener. */
export class TrustedProxies {
  readonly #isTrusted: (address: string | undefined) => boolean;
  readonly #headers: readonly ForwardedHeader[];
  readonly #protocol: ProxyProtocol | undefined;

  private constructor(settings: ProxySettings, { timeoutMs, logger }: ListenerOptions) {
    this.#isTrusted = networkMatcher(settings.trusted);
    this.#headers = settings.headers ?? forwardedHeaders;
    if (settings.protocol !== true) return;
    let reportedMs = -Infinity;
    this.#protocol = new ProxyProtocol({
      isTrusted: this.#isTrusted,
      timeoutMs,
      onRefused: (refusal) => {
        if (performance.now() - reportedMs < reportEveryMs) return;
        reportedMs = performance.now();
        logger.warn(refusal, 'connection refused: its PROXY header is invalid');
      },
    });
  }

  /** Returns undefined if no proxy is trusted. */
  static of(settings: ProxySettings | undefined, options: ListenerOptions): TrustedProxies | undefined {
    if (settings === undefined || settings.trusted.length === 0) return undefined;
    return new TrustedProxies(settings, options);
  }

  /** Makes the server read PROXY headers, if they are in use. Call it after all `connection` listeners were added. */
  attach(server: Server): void {
    this.#protocol?.attach(server);
  }

  /** Records the client of a request for `requestClient`, and restores the Host header that the client sent. */
  identify(request: IncomingMessage): void {
    const peer = socketClient(request.socket);
    if (this.#protocol !== undefined) {
      const client = this.#protocol.clientOf(request.socket);
      if (client === undefined) return;
      const { address, isSecure, tls } = client;
      setRequestClient(request, isSecure ? { address, scheme: 'https', tls } : { ...peer, address });
    } else if (this.#isTrusted(peer.address)) {
      const trust = { proxy: peer, isTrusted: this.#isTrusted, headers: this.#headers };
      setRequestClient(request, forwardedClient(request, trust));
      if (this.#headers.includes('x-forwarded-host')) restoreHost(request);
    }
  }

  /** Returns the client whose limit a connection counts for. Undefined if it carries the requests of many clients. */
  ownerOf(socket: Socket): string | undefined {
    const peer = unmappedAddress(socket.remoteAddress);
    if (this.#protocol !== undefined) return clientNetwork(this.#protocol.clientOf(socket)?.address ?? peer);
    return this.#isTrusted(peer) ? undefined : clientNetwork(peer);
  }

  /** Closes the connections that still wait for their PROXY header. */
  closeWaiting(): void {
    this.#protocol?.closeWaiting();
  }
}
