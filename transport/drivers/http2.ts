import {
  connect as connectHttp2,
  constants,
  createSecureServer,
  type ClientHttp2Session,
  type Http2SecureServer,
  type Http2Stream,
  type IncomingHttpHeaders,
  type SecureServerOptions,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2';
import type { Socket } from 'node:net';
import { formatAddress } from '../../base/http/address.ts';
import { bufferPool } from '../../base/bytes/buffer_pool.ts';
import { listenOn } from '../../base/http/listen.ts';
import { connectAny } from '../connect_any.ts';
import type {
  AcceptStream,
  ByteStream,
  Connection,
  Driver,
  DriverConnectOptions,
  DriverListenOptions,
  Listener,
} from '../driver.ts';
import { TransportError } from '../errors.ts';
import { laneKinds } from '../frame.ts';
import { handshakeMs } from '../limits.ts';
import { listenAny } from '../listen_any.ts';
import { destroyAfterGrace, limitClosing, socketOf } from './closing.ts';
import { DuplexByteStream } from './duplex.ts';
import {
  bindingOf,
  checkServerTls,
  connectError,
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
import { acceptTlsLanes, connectBare } from './tls.ts';

/** HTTP/2 over TLS 1.3 and TCP. Works everywhere, even if UDP is blocked. */
export const http2Driver: Driver = {
  name: 'http2',
  listen,
  connect: (options) => connectAny(options, connect),
};

/** Bare TLS, which takes less CPU time, or HTTP/2 if the server doesn't have that. Both share one listener. */
export const tlsDriver: Driver = {
  name: 'tls',
  listen,
  connect: (options) =>
    connectAny(options, async (one) => {
      const startMs = performance.now();
      const bare = await connectBare(one);
      return (
        bare ?? connect({ ...one, timeoutMs: Math.max(1, one.timeoutMs - (performance.now() - startMs)) })
      );
    }),
};

async function connect(options: DriverConnectOptions): Promise<Connection> {
  return new Http2Connection(await openHttp2Session(options));
}

async function listen(options: DriverListenOptions, accept: AcceptStream): Promise<Listener> {
  const tls = requireServerTls(options.tls, 'http2');
  checkServerTls(tls);
  const { server, ...listener } = await listenHttp2(
    { ...options, serverOptions: { cert: tls.cert, key: tls.key } },
    accept,
  );
  return {
    ...listener,
    reload: async (next) => {
      checkServerTls(next);
      server.setSecureContext({ cert: next.cert, key: next.key, minVersion: 'TLSv1.3' });
    },
  };
}

interface Http2ListenOptions extends Omit<DriverListenOptions, 'tls'> {
  /** Options that select the certificate, and additional HTTP/2 settings. */
  readonly serverOptions: SecureServerOptions;
  /** Handles a request that is not for a lane. If it returns false, the answer is 404. */
  readonly onRequest?: (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => boolean;
}

/**
 * Opens an HTTP/2 server that accepts lanes, with limits on connections, streams and idle time.
 * @throws ListenError
 */
export async function listenHttp2(
  options: Http2ListenOptions,
  accept: AcceptStream,
): Promise<Omit<Listener, 'reload'> & { readonly server: Http2SecureServer }> {
  const sessions = new Set<ServerHttp2Session>();
  const server = createSecureServer({
    ...options.serverOptions,
    minVersion: 'TLSv1.3',
    handshakeTimeout: handshakeMs,
    settings: {
      ...options.serverOptions.settings,
      initialWindowSize: http2StreamWindowBytes,
      maxConcurrentStreams: maxStreamsPerConnection,
      enablePush: false,
    },
  });
  server.maxConnections = laneKinds.length * maxConnections;
  const closeLanes = acceptTlsLanes(server, accept);
  const beginClosing = limitClosing(server);
  server.on('session', (session) => {
    sessions.add(session);
    session.setLocalWindowSize(http2ConnectionWindowBytes);
    session.setTimeout(idleMs, () => session.destroy());
    session.on('error', (error: Error) => {
      options.logger?.info({ error: error.message }, 'an HTTP/2 connection failed');
    });
    session.on('close', () => sessions.delete(session));
  });
  server.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    if (!isLaneRequest(headers[':method'], headers[':path'])) {
      stream.on('error', (error) => {
        options.logger?.info({ error: error.message }, 'an HTTP/2 request that is not for a lane failed');
      });
      if (options.onRequest?.(stream, headers) === true) return;
      stream.respond({ ':status': 404 }, { endStream: true });
      // An immediate reset would discard the answer.
      setImmediate(() => stream.close(constants.NGHTTP2_NO_ERROR));
      return;
    }
    stream.respond({ ':status': 200 });
    const address = stream.session?.socket.remoteAddress ?? '';
    accept(new Http2ByteStream(stream), {
      address,
      drop: () => {
        if (stream.session === undefined) stream.close(constants.NGHTTP2_CANCEL);
        else stream.session.destroy();
      },
    });
  });
  const port = await listenAny(options, (host) => listenOn(server, { port: options.port, host }));
  server.on('error', (error: Error) => {
    options.logger?.warn({ error: error.message }, 'the HTTP/2 listener reports an error');
  });
  const close = (): Promise<void> =>
    new Promise((resolve, reject) => {
      beginClosing();
      closeLanes();
      server.close((error) => (error === undefined ? resolve() : reject(error)));
      for (const session of sessions) session.destroy();
    });
  return { host: options.host, port, server, close };
}

/** Returns the blocks of shards to the pool when they are sent, which saves most of the garbage collection. */
export class Http2ByteStream extends DuplexByteStream {
  readonly #stream: Http2Stream;

  constructor(stream: Http2Stream) {
    super(stream, () => stream.close(constants.NGHTTP2_CANCEL), bindingOf(stream));
    this.#stream = stream;
  }

  protected override send(chunk: Uint8Array): boolean {
    return this.#stream.write(chunk, (error) => {
      // A write that was cancelled may still be in the socket's queue.
      if (!error && !this.#stream.destroyed && !this.#stream.closed) bufferPool.sent(chunk);
    });
  }
}

/**
 * Connects to one IP address, and verifies the server's certificate.
 * @throws TransportError `unreachable` or `refused`
 */
export async function openHttp2Session(options: DriverConnectOptions): Promise<ClientHttp2Session> {
  const tls = requireClientTls(options.tls, 'http2');
  const session = connectHttp2(`https://${formatAddress(options)}`, {
    ca: tls.ca,
    servername: options.servername,
    rejectUnauthorized: tls.insecureSkipVerify !== true,
    minVersion: 'TLSv1.3',
    settings: { initialWindowSize: http2StreamWindowBytes, enablePush: false },
  });
  try {
    await connected(session, options);
  } catch (error) {
    session.destroy();
    throw connectError(error, 'HTTP/2');
  }
  session.setLocalWindowSize(http2ConnectionWindowBytes);
  return session;
}

function connected(session: ClientHttp2Session, options: DriverConnectOptions): Promise<void> {
  const { timeoutMs, signal } = options;
  return new Promise((resolve, reject) => {
    const settle = (error: Error | undefined): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', onAbort);
      if (error === undefined) resolve();
      else reject(error);
    };
    const timer = setTimeout(() => settle(new Error(`no connection in ${timeoutMs} ms`)), timeoutMs);
    const onAbort = (): void => settle(new Error('given up'));
    signal?.addEventListener('abort', onAbort);
    if (signal?.aborted === true) onAbort();
    session.once('connect', () => settle(undefined));
    // Keep this listener: a session that is destroyed while it connects reports an error afterwards.
    session.on('error', settle);
  });
}

class Http2Connection implements Connection {
  readonly via = 'http2';
  readonly #session: ClientHttp2Session;
  readonly #socket: Socket;
  #closed = false;
  #error: Error | undefined;
  #onLost: ((error: Error) => void) | undefined;

  constructor(session: ClientHttp2Session) {
    this.#session = session;
    this.#socket = socketOf(session);
    session.on('error', (error: Error) => (this.#error ??= error));
    session.on('goaway', () => session.destroy());
    session.on('close', () => {
      if (!this.#closed) this.#onLost?.(this.#error ?? new Error('the HTTP/2 connection was closed'));
    });
  }

  async openStream(): Promise<ByteStream> {
    if (this.#session.destroyed) throw new TransportError('unreachable', 'the HTTP/2 connection is closed');
    const stream = this.#session.request({ ':method': 'POST', ':path': lanePath }, { endStream: false });
    return new Http2ByteStream(stream);
  }

  onLost(listener: (error: Error) => void): void {
    this.#onLost = listener;
  }

  close(): Promise<void> {
    this.#closed = true;
    destroyAfterGrace(this.#socket);
    return new Promise((resolve) => {
      if (this.#session.destroyed) {
        resolve();
        return;
      }
      this.#session.once('close', () => resolve());
      this.#session.destroy();
    });
  }
}
