/**
 * WebTransport sessions over HTTP/2. Only this file uses private fields of the library, to work around the faults that
 * `library.integration.test.ts` reproduces. Check it when the library's version changes.
 */
import type { Buffer } from 'node:buffer';
import type { EventEmitter } from 'node:events';
import type { Http2Session, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import type { TLSSocket } from 'node:tls';
import { messageOf } from '../../errors.ts';
import { kib } from '../../limits.ts';
import { socketOf } from '../closing.ts';
import { http2ConnectionWindowBytes, http2StreamWindowBytes } from '../http.ts';
import { windows } from './library.ts';
import type { Library, LibrarySession } from './library_types.ts';
import { webTransportPath } from './offer.ts';
import { type PinnedCertificate, certificateHash } from './pinned_certificate.ts';
import { Session } from './session.ts';

interface CapsuleParser {
  /** Start of a capsule that has not arrived completely. */
  readonly saveddata?: Buffer;
  parseData(data: Buffer): void;
}

/** Private fields of a session. */
export interface SessionInternals {
  readonly objint: { readonly capsParser: CapsuleParser };
}

/** Private fields of a client. */
export interface ClientInternals {
  readonly sessionint: {
    readonly parentobj: { readonly transportInt: { readonly clientInt: Http2Session } };
    setSessionObj(inner: SessionInternals['objint'], reliable: boolean): void;
  };
}

interface ServerInternals {
  readonly transportInt: { readonly serverInt: EventEmitter; addPath(path: string): void };
  readonly sessionController: Record<string, { enqueue(session: LibrarySession & SessionInternals): void }>;
  createTransportInt(): Promise<void>;
}

/** Limit for a capsule that the parser collects before it acts. Stream data is not collected. */
const maxControlCapsuleBytes = 2 * kib;

/** Takes over a client that the library has just created for HTTP/2. */
export function http2ClientSession(client: LibrarySession, hash: Buffer): Session {
  const { sessionint } = client as unknown as ClientInternals;
  const connection = sessionint.parentobj.transportInt.clientInt;
  const socket = socketOf(connection);
  const session = sessionOn(socket, { session: client, hash });
  // The library pings from a timer, which throws if the connection has just failed. Lanes have their own heartbeats.
  connection.ping = () => false;
  connection.once('connect', () => {
    if (connection.destroyed || socket.destroyed) return;
    // The library ignores the pinned hash if a public CA has issued the certificate.
    const presented = socket.getPeerX509Certificate();
    if (presented === undefined || !certificateHash(presented.raw).equals(hash)) {
      session.close("the server's certificate does not have the pinned hash");
      return;
    }
    connection.settings({ initialWindowSize: http2StreamWindowBytes });
    connection.setLocalWindowSize(http2ConnectionWindowBytes);
  });
  const attach = sessionint.setSessionObj.bind(sessionint);
  sessionint.setSessionObj = (inner, reliable) => {
    guardParser(inner.capsParser, session);
    attach(inner, reliable);
  };
  return session;
}

/**
 * Turns CONNECT requests of our own HTTP/2 server into sessions. The library's server never listens, because it has
 * only one certificate and no limits, and can't close its connections.
 */
export class Http2Acceptor {
  readonly #server: ServerInternals;
  readonly #connectionsInUse = new WeakSet<Http2Session>();

  private constructor(server: ServerInternals) {
    this.#server = server;
  }

  /** The library requires a certificate, although it will not use it. */
  static async open(library: Library, { cert, key }: PinnedCertificate): Promise<Http2Acceptor> {
    const options = { ...windows, cert, privKey: key, secret: 'unused' };
    const server = new library.Http2Server(options) as unknown as ServerInternals;
    await server.createTransportInt();
    server.transportInt.addPath(webTransportPath);
    return new Http2Acceptor(server);
  }

  /** Answers a request for a session. Returns undefined, without an answer, if its connection has had one already. */
  accept(stream: ServerHttp2Stream, hash: Buffer): Session | undefined {
    const connection = stream.session;
    if (connection === undefined || this.#connectionsInUse.has(connection)) return undefined;
    this.#connectionsInUse.add(connection);
    let accepted: Session | undefined;
    // The public queue of sessions delivers too late: the parser must be guarded before it reads.
    this.#server.sessionController[webTransportPath] = {
      enqueue: (session) => {
        accepted = sessionOn(socketOf(connection), { session, hash });
        guardParser(session.objint.capsParser, accepted);
      },
    };
    const headers: IncomingHttpHeaders = {
      ':method': 'CONNECT',
      ':protocol': 'webtransport',
      ':path': webTransportPath,
    };
    this.#server.transportInt.serverInt.emit('stream', stream, headers);
    return accepted;
  }
}

/** Returns a session that ends together with its socket. The library's own `close` waits for the other side. */
function sessionOn(
  socket: TLSSocket,
  parts: { readonly session: LibrarySession; readonly hash: Buffer },
): Session {
  const session = new Session(parts.session, { hash: parts.hash, disconnect: () => socket.destroy() });
  socket.on('error', (error: Error) => session.close(error.message));
  socket.on('close', () => session.close('the WebTransport connection was closed'));
  return session;
}

/** Makes invalid input end the session. The parser would throw from an event handler, which ends the process. */
function guardParser(parser: CapsuleParser, session: Session): void {
  const parse = parser.parseData.bind(parser);
  parser.parseData = (data) => {
    try {
      parse(data);
      if ((parser.saveddata?.length ?? 0) > maxControlCapsuleBytes) throw new Error('it is too large');
    } catch (error) {
      parser.parseData = () => undefined;
      session.close(`invalid WebTransport capsule: ${messageOf(error)}`);
    }
  };
}
