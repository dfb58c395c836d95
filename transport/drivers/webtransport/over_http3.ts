/** WebTransport sessions over HTTP/3, by either engine. */
import type { Buffer } from 'node:buffer';
import { randomBytes } from 'node:crypto';
import { withTimeout } from '../../../base/async/waiting.ts';
import { maxConnections } from '../http.ts';
import { windows } from './library.ts';
import type { Library, LibraryServer, LibrarySession } from './library_types.ts';
import { webTransportPath } from './offer.ts';
import type { PinnedCertificate } from './pinned_certificate.ts';
import { Session } from './session.ts';

/** Time limit for opening or closing the UDP socket. The library reports some failures only by never finishing. */
const socketMs = 5000;

interface Http3ListenOptions {
  /** IP address. */
  readonly address: string;
  readonly port: number;
  readonly certificate: PinnedCertificate;
  onSession(session: Session): void;
  onError(error: unknown): void;
}

/** Takes over either side of a session over HTTP/3. */
export function http3Session(session: LibrarySession, hash: Buffer): Session {
  // The library ignores `close` while it connects. If connecting fails, it cleans up by itself.
  return new Session(session, {
    hash,
    disconnect: () => void Promise.allSettled([session.ready.then(() => session.close())]),
  });
}

/** UDP listener with one certificate. Neither engine can change it. */
export class Http3Listener {
  readonly #server: LibraryServer;
  readonly #sessions = new Set<Session>();

  private constructor(server: LibraryServer) {
    this.#server = server;
  }

  static async open(library: Library, options: Http3ListenOptions): Promise<Http3Listener> {
    const settings = {
      ...windows,
      host: options.address,
      port: options.port,
      cert: options.certificate.cert,
      privKey: options.certificate.key,
      secret: randomBytes(32).toString('hex'),
      // By default, the library would share a port that another process has bound.
      quicheNodeSocketOptions: { reuseAddr: false },
    };
    const server = new library.Http3Server(settings);
    const listener = new Http3Listener(server);
    listener.#acceptSessions(options).catch((error: unknown) => options.onError(error));
    server.startServer();
    try {
      await inTime(server.ready, 'open');
    } catch (error) {
      await listener.close().catch((cause: unknown) => options.onError(cause));
      throw error;
    }
    return listener;
  }

  async close(): Promise<void> {
    const sessions = [...this.#sessions];
    for (const session of sessions) session.close('the HTTP/3 listener closes');
    await Promise.all(sessions.map((session) => session.ended));
    this.#server.stopServer();
    await inTime(this.#server.closed, 'close');
  }

  async #acceptSessions(options: Http3ListenOptions): Promise<void> {
    for await (const incoming of this.#server.sessionStream(webTransportPath)) {
      const session = http3Session(incoming, options.certificate.hash);
      this.#sessions.add(session);
      void session.ended.then(() => this.#sessions.delete(session));
      if (this.#sessions.size > maxConnections) session.close('too many sessions are open');
      else options.onSession(session);
    }
  }
}

function inTime(step: Promise<void>, verb: string): Promise<void> {
  return withTimeout(step, {
    ms: socketMs,
    late: () => {
      throw new Error(`the HTTP/3 listener did not ${verb} in ${socketMs} ms`);
    },
  });
}
