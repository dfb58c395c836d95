import type { IncomingHttpHeaders, SecureServerOptions, ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { type SecureContext, type TLSSocket, createSecureContext } from 'node:tls';
import { type Clock, sleep } from '../../../base/time/clock.ts';
import type { AcceptStream, DriverListenOptions, Listener, ServerTls } from '../../driver.ts';
import { messageOf } from '../../errors.ts';
import { checkServerTls, requireServerTls } from '../http.ts';
import { listenHttp2 } from '../http2.ts';
import type { Library } from './library_types.ts';
import { sendOffer, webTransportPath } from './offer.ts';
import { Http2Acceptor } from './over_http2.ts';
import { Http3Listener } from './over_http3.ts';
import { PinnedCertificate } from './pinned_certificate.ts';
import type { Session } from './session.ts';

/** Interval for checking the pinned certificate's age. One long timer would miss changes of the wall clock. */
const renewalCheckMs = 60_000;

interface ListenOptions extends DriverListenOptions {
  readonly library: Library;
  readonly clock: Clock;
}

/**
 * Listens on TCP for offer requests, WebTransport sessions and lanes of the `http2` driver, and on UDP for sessions if
 * HTTP/3 is available.
 * @throws ListenError
 */
export async function listen(options: ListenOptions, accept: AcceptStream): Promise<Listener> {
  return new Endpoint(options, accept).open();
}

class Endpoint {
  readonly #options: ListenOptions;
  readonly #accept: AcceptStream;
  readonly #closing = new AbortController();
  readonly #sessions = new Set<Session>();
  #hostContext: SecureContext;
  #pinned: PinnedCertificate;
  #http3: Http3Listener | undefined;

  constructor(options: ListenOptions, accept: AcceptStream) {
    this.#options = options;
    this.#accept = accept;
    this.#hostContext = contextOf(requireServerTls(options.tls, 'webtransport'));
    this.#pinned = new PinnedCertificate(options.clock.nowMs());
  }

  async open(): Promise<Listener> {
    const { library, logger } = this.#options;
    const acceptor = await Http2Acceptor.open(library, this.#pinned);
    const tcp = await listenHttp2(
      {
        ...this.#options,
        // The library's client dials an IP address, so it is the only one that sends no server name.
        serverOptions: serverOptions((hasName) => (hasName ? this.#hostContext : this.#pinned.context)),
        onRequest: (stream, headers) => this.#onRequest(stream, { headers, acceptor }),
      },
      this.#accept,
    );
    if (library.http3Problem !== undefined) {
      logger?.info({ reason: library.http3Problem }, 'listening for WebTransport over HTTP/2 only');
    }
    const address = tcp.server.address() as AddressInfo;
    await this.#openHttp3(address);
    const renewing = this.#keepRenewing(address);
    return {
      host: tcp.host,
      port: tcp.port,
      reload: async (tls) => {
        this.#hostContext = contextOf(tls);
      },
      close: async () => {
        this.#closing.abort();
        await renewing;
        await this.#closeHttp3();
        for (const session of this.#sessions) session.close('the listener closes');
        await tcp.close();
      },
    };
  }

  #onRequest(
    stream: ServerHttp2Stream,
    { headers, acceptor }: { readonly headers: IncomingHttpHeaders; readonly acceptor: Http2Acceptor },
  ): boolean {
    if (headers[':path'] !== webTransportPath) return false;
    const { hash } = this.#pinned;
    if (headers[':method'] === 'GET') {
      sendOffer(stream, { hash, http3: this.#http3 !== undefined });
      return true;
    }
    if (headers[':method'] !== 'CONNECT' || headers[':protocol'] !== 'webtransport') return false;
    const session = acceptor.accept(stream, hash);
    if (session !== undefined) this.#serve(session);
    return session !== undefined;
  }

  #serve(session: Session): void {
    this.#sessions.add(session);
    void session.ended.then(({ message }) => {
      this.#sessions.delete(session);
      this.#options.logger?.info({ reason: message }, 'a WebTransport session ended');
    });
    session.serve(this.#accept);
  }

  /** Renews the pinned certificate when it is due, and retries an HTTP/3 listener that failed to open. */
  async #keepRenewing(address: AddressInfo): Promise<void> {
    const { clock, logger } = this.#options;
    const { signal } = this.#closing;
    for (;;) {
      await sleep(renewalCheckMs, { clock, signal });
      if (signal.aborted) return;
      if (this.#pinned.needsRenewal(clock.nowMs())) {
        this.#pinned = new PinnedCertificate(clock.nowMs());
        logger?.info({ port: address.port }, 'the pinned WebTransport certificate was renewed');
        await this.#closeHttp3();
      }
      await this.#openHttp3(address);
    }
  }

  async #openHttp3({ address, port }: AddressInfo): Promise<void> {
    const { library } = this.#options;
    if (library.http3Problem !== undefined || this.#http3 !== undefined) return;
    try {
      this.#http3 = await Http3Listener.open(library, {
        address,
        port,
        certificate: this.#pinned,
        onSession: (session) => this.#serve(session),
        onError: (error) => this.#onHttp3Error(error),
      });
    } catch (error) {
      this.#onHttp3Error(error);
    }
  }

  async #closeHttp3(): Promise<void> {
    const http3 = this.#http3;
    this.#http3 = undefined;
    await http3?.close().catch((error: unknown) => this.#onHttp3Error(error));
  }

  #onHttp3Error(error: unknown): void {
    this.#options.logger?.warn(
      { error: messageOf(error) },
      'the WebTransport listener for HTTP/3 failed; peers use HTTP/2',
    );
  }
}

function contextOf(tls: ServerTls): SecureContext {
  checkServerTls(tls);
  return createSecureContext({ cert: tls.cert, key: tls.key });
}

/**
 * Selects the certificate during ALPN, which takes place with and without a server name. `SNICallback` would need a
 * default certificate, which OpenSSL may prefer to the selected one if their key types differ.
 */
function serverOptions(select: (hasServerName: boolean) => SecureContext): SecureServerOptions {
  return {
    settings: { enableConnectProtocol: true },
    ALPNCallback(this: TLSSocket, { servername, protocols }) {
      this.setKeyCert(select(Boolean(servername)));
      return protocols.find((protocol) => protocol === 'h2');
    },
  };
}
