import type { ServerHttp2Stream } from 'node:http2';
import { given } from '../../base/given.ts';
import type * as Http3 from '@currentspace/http3';
import { formatAddress } from '../../base/http/address.ts';
import { endOfTurn } from '../../base/async/end_of_turn.ts';
import { withTimeout } from '../../base/async/waiting.ts';
import { native } from '../../base/runtime/native.ts';
import { CreditBudget } from '../body_reader.ts';
import { connectAny } from '../connect_any.ts';
import { limitClosing } from './closing.ts';
import { withPrivateTemp } from './private_temp.ts';
import type {
  AcceptStream,
  ByteStream,
  Connection,
  Driver,
  DriverConnectOptions,
  DriverListenOptions,
  Listener,
  ServerTls,
} from '../driver.ts';
import { TransportError, messageOf } from '../errors.ts';
import { closeGraceMs, mib, receiveBudgetBytes } from '../limits.ts';
import { listenAny, requireFreePort } from '../listen_any.ts';
import {
  checkServerTls,
  http2ConnectionWindowBytes,
  http2StreamWindowBytes,
  idleMs,
  isLaneRequest,
  lanePath,
  maxConnections,
  maxStreamsPerConnection,
  requireClientTls,
  requireServerTls,
} from './http.ts';
import { Http2ByteStream } from './http2.ts';
import { fields } from './http3_fields.ts';
import { QuicByteStream } from './quic_stream.ts';
import { acceptTlsLanes } from './tls.ts';

/**
 * HTTP/3 over QUIC (Cloudflare's quiche). The library is loaded on first use, because it has no binary for some
 * platforms. Its server always accepts HTTP/2 and bare TLS on the same port of TCP too; those lanes work like any other.
 */
export const http3Driver: Driver = {
  name: 'http3',
  // One budget for the process, because all client connections of the library share one socket.
  receiveBudget: new CreditBudget(receiveBudgetBytes),
  listen,
  connect: (options) => connectAny(options, connect),
};

/** QUIC flow-control windows, in bytes. Measurements show that smaller ones limit the speed of a transfer. */
const windows = { initialMaxData: 1_000_000_000, initialMaxStreamDataBidiLocal: 64 * mib };
/**
 * Sizes of datagrams that the library should not use on loopback. It sends four in one call, and four of these are too
 * large for that, so it sends each alone, at a quarter more CPU time. It ignores its option for the largest size, but
 * both sides settle below these if their probes are lost. The range is narrower than the smallest QUIC packet, so a full
 * packet that arrives together with another one is never in it.
 */
const unbatchedSizes = { aboveBytes: 16_368, upToBytes: 16_383 };
/** HTTP/3 error codes H3_NO_ERROR and H3_REQUEST_CANCELLED (RFC 9114, section 8.1). */
const noError = 0x100;
const requestCancelled = 0x10c;
/** Time for sending the 404 response to a request that does not open a lane, before its connection is closed. */
const answerMs = 500;
/** With port 0: maximum number of attempts to find a port that is free for both UDP and TCP. */
const freePortAttempts = 8;

/**
 * Loads the HTTP/3 library.
 * @throws TransportError `unreachable` if it has no binary for this platform
 */
export async function loadHttp3(): Promise<typeof Http3> {
  try {
    return await import('@currentspace/http3');
  } catch (error) {
    throw new TransportError('unreachable', `HTTP/3 isn't available here: ${messageOf(error)}`, {
      cause: error,
    });
  }
}

async function listen(options: DriverListenOptions, accept: AcceptStream): Promise<Listener> {
  const tls = requireServerTls(options.tls, 'http3');
  checkServerTls(tls);
  const library = await loadHttp3();
  for (let attempt = 1; ; attempt++) {
    try {
      const listener = new Http3Listener(library, options, accept);
      await listener.open(tls, options.port);
      return listener;
    } catch (error) {
      if (options.port !== 0 || attempt === freePortAttempts) throw error;
    }
  }
}

class Http3Listener implements Listener {
  readonly host: string;
  readonly #library: typeof Http3;
  readonly #options: DriverListenOptions;
  readonly #accept: AcceptStream;
  #server: Http3.Http3SecureServer | undefined;
  #beginClosing: (() => void) | undefined;
  #tls: ServerTls | undefined;
  #port = 0;

  constructor(library: typeof Http3, options: DriverListenOptions, accept: AcceptStream) {
    this.host = options.host;
    this.#library = library;
    this.#options = options;
    this.#accept = accept;
  }

  get port(): number {
    return this.#port;
  }

  async open(tls: ServerTls, port: number): Promise<void> {
    const sessions = new Map<number, Http3.Http3ServerSession>();
    const server = this.#library.createSecureServer({
      cert: tls.cert,
      key: tls.key,
      runtimeMode: 'portable',
      ...windows,
      maxIdleTimeoutMs: idleMs,
      initialMaxStreamsBidi: maxStreamsPerConnection,
      maxConnections,
      metricsIntervalMs: 0,
      settings: {
        initialWindowSize: http2StreamWindowBytes,
        maxConcurrentStreams: maxStreamsPerConnection,
      },
    });
    server.on('session', (session: Http3.Http3ServerSession) => {
      this.#session(session, sessions);
      if (this.#closing.has(server)) fields.http2Session(session)?.destroy();
    });
    server.on('stream', (stream: Http3.ServerHttp3Stream, headers: Http3.IncomingHeaders) => {
      this.#stream(stream, headers, sessions);
    });
    await listenAny({ ...this.#options, port }, async (address) => {
      // Check the TCP port first. The library binds a UDP port even if another of its servers uses it. Until it noticed
      // that the TCP port is taken, it would receive packets for that other server.
      if (port !== 0) await requireFreePort(port, address);
      await listening(server, port, address);
    });
    server.on('error', (error: Error) => {
      this.#options.logger?.warn({ error: error.message }, 'the HTTP/3 listener reports an error');
    });
    this.#server = server;
    const tcp = fields.http2Server(server);
    const closers = [limitClosing(tcp), acceptTlsLanes(tcp, this.#accept)];
    this.#beginClosing = () => closers.forEach((close) => close());
    this.#tls = tls;
    this.#port = server.address()?.port ?? port;
    await this.#guideProbes(sessions);
  }

  async #guideProbes(sessions: ReadonlyMap<number, Http3.Http3ServerSession>): Promise<void> {
    if (native === undefined) return;
    // The library probes for the path's MTU, but lets the kernel split a probe that is too large. It would then send
    // 16 KiB in fragments on every network, and never notice a narrow link that drops its medium packets.
    native.forbidFragments(this.#port);
    native.loseLoopbackDatagrams(this.#port, unbatchedSizes);
    // The library's thread has answered since the port was bound. Its clients may have settled on a size that no longer
    // arrives, so they must connect again. Settling takes several round trips, so the next whole turn of the event loop
    // announces the last of those.
    await endOfTurn().then(endOfTurn);
    for (const session of sessions.values()) this.#settle(session.close(noError));
  }

  #session(session: Http3.Http3ServerSession, sessions: Map<number, Http3.Http3ServerSession>): void {
    session.on('error', (error: Error) => {
      this.#options.logger?.info({ error: error.message }, 'a connection failed');
    });
    const http2 = fields.http2Session(session);
    if (http2 !== null) {
      // The library ignores `metricsIntervalMs` for HTTP/2, and would wake the process each second for each connection.
      fields.stopMetrics(session);
      http2.setTimeout(idleMs, () => http2.destroy());
      if ('setLocalWindowSize' in http2 && typeof http2.setLocalWindowSize === 'function') {
        http2.setLocalWindowSize(http2ConnectionWindowBytes);
      }
      return;
    }
    const handle = fields.handle(session);
    sessions.set(handle, session);
    session.on('close', () => sessions.delete(handle));
  }

  #stream(
    stream: Http3.ServerHttp3Stream,
    headers: Http3.IncomingHeaders,
    sessions: ReadonlyMap<number, Http3.Http3ServerSession>,
  ): void {
    const session = sessions.get(fields.handle(stream));
    const drop = (): void => {
      if (session === undefined) stream.close();
      else this.#settle(session.close(noError));
    };
    if (!isLaneRequest(headers[':method'], headers[':path'])) {
      stream.on('error', (error: Error) => {
        this.#options.logger?.info({ error: error.message }, 'a request that is not for a lane failed');
      });
      stream.resume();
      stream.respond({ ':status': '404' });
      stream.end();
      setTimeout(drop, answerMs).unref();
      return;
    }
    const origin = { address: session?.remoteAddress ?? '', drop };
    const http2 = fields.http2Stream(stream);
    if (http2 !== undefined) {
      this.#accept(answerOverHttp2(stream, http2), origin);
      return;
    }
    stream.respond({ ':status': '200' });
    const bytes = new QuicByteStream(stream, {
      abort: () => stream.close(requestCancelled),
      sendNow: (chunk) => fields.sendAsServer(stream, chunk),
    });
    this.#accept(bytes, origin);
  }

  #settle(closing: Promise<void>): void {
    closing.catch((error: unknown) => {
      this.#options.logger?.warn({ error: messageOf(error) }, 'closing a connection failed');
    });
  }

  /**
   * Servers that are closing. The library ends their HTTP/2 connections first and then waits until there is none, so it
   * would wait for ever for a client that connects again in between.
   */
  readonly #closing = new WeakSet<Http3.Http3SecureServer>();

  async reload(tls: ServerTls): Promise<void> {
    checkServerTls(tls);
    const before = this.#tls;
    // The library can't change the certificate of an open port. Closing it ends the calls under way.
    if (before?.cert === tls.cert && before.key === tls.key) return;
    // The ports are free long before the last connection has ended, which may be one that never says anything.
    await withTimeout(this.close(), { ms: closeGraceMs, late: () => undefined });
    try {
      await this.open(tls, this.#port);
    } catch (error) {
      if (before !== undefined) await this.open(before, this.#port);
      // Do not throw a ListenError here: it would mean that nothing listens any more.
      throw new TransportError('unreachable', `the listener could not be opened again: ${messageOf(error)}`, {
        cause: error,
      });
    }
  }

  close(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    if (server === undefined) return Promise.resolve();
    this.#closing.add(server);
    this.#beginClosing?.();
    return new Promise((resolve, reject) => {
      server.close((error) => (error === undefined ? resolve() : reject(error))).catch(reject);
    });
  }
}

/**
 * Answers a lane's request past the library's wrapper. That would copy each chunk and pass it through a second stream. It
 * would also announce trailers, with which Node.js can abort the process when the stream is reset.
 */
function answerOverHttp2(wrapper: Http3.ServerHttp3Stream, stream: ServerHttp2Stream): ByteStream {
  if (!stream.closed && !stream.destroyed) stream.respond({ ':status': 200 });
  stream.pause().removeAllListeners('data');
  wrapper.on('error', (error: Error) => stream.destroy(error));
  return new Http2ByteStream(stream);
}

function listening(server: Http3.Http3SecureServer, port: number, host: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.once('listening', () => {
      server.off('error', reject);
      resolve();
    });
    withPrivateTemp(() => server.listen(port, host));
  });
}

async function connect(options: DriverConnectOptions): Promise<Connection> {
  const tls = requireClientTls(options.tls, 'http3');
  const library = await loadHttp3();
  const session = library.connect(
    { host: options.host, port: options.port },
    {
      ca: tls.ca,
      servername: options.servername,
      rejectUnauthorized: tls.insecureSkipVerify !== true,
      runtimeMode: 'portable',
      ...windows,
      maxIdleTimeoutMs: idleMs,
      connectTimeoutMs: options.timeoutMs,
      ...given({ signal: options.signal }),
      metricsIntervalMs: 0,
    },
  );
  const connection = new Http3Connection(session);
  try {
    await session.ready();
  } catch (error) {
    await connection.close();
    throw connectError(connection.error ?? error, options);
  }
  return connection;
}

/**
 * Error message of the HTTP/3 library if the server's certificate is not valid. The library does not say what is wrong
 * with the certificate.
 */
const closedEarly = 'session closed before handshake completed';

function connectError(error: unknown, options: DriverConnectOptions): TransportError {
  const message = messageOf(error);
  if (!message.includes(closedEarly)) {
    return new TransportError('unreachable', `HTTP/3: ${message}`, { cause: error });
  }
  return new TransportError(
    'refused',
    `HTTP/3: ${message}; does the certificate of ${formatAddress(options)} come from the cluster's CA ` +
      `and name ${options.servername}?`,
    { cause: error },
  );
}

class Http3Connection implements Connection {
  readonly via = 'http3';
  readonly #session: Http3.Http3ClientSession;
  #closing: Promise<void> | undefined;
  #error: Error | undefined;
  #onLost: ((error: Error) => void) | undefined;

  constructor(session: Http3.Http3ClientSession) {
    this.#session = session;
    session.on('error', (error: Error) => (this.#error ??= error));
    session.on('goaway', () => this.#lost());
    session.on('close', () => this.#lost());
  }

  get error(): Error | undefined {
    return this.#error;
  }

  #lost(): void {
    if (this.#closing === undefined)
      this.#onLost?.(this.#error ?? new Error('the HTTP/3 connection was closed'));
  }

  async openStream(): Promise<ByteStream> {
    const stream = await this.#session.requestAsync({
      ':method': 'POST',
      ':path': lanePath,
      ':scheme': 'https',
      ':authority': 's3d',
    });
    return new QuicByteStream(stream, {
      abort: () => stream.close(requestCancelled),
      sendNow: (chunk) => fields.sendAsClient(stream, chunk),
    });
  }

  onLost(listener: (error: Error) => void): void {
    this.#onLost = listener;
  }

  close(): Promise<void> {
    this.#closing ??= this.#session.close(noError);
    return this.#closing;
  }
}
