import { limitCalls, limitConnections } from '../base/http/connection_limits.ts';
import { enableDirectReads } from '../base/runtime/direct_reads.ts';
import { answerHalfClosed, isAnswering } from '../base/runtime/socket_fields.ts';
import { listenOn } from '../base/http/listen.ts';
import { explainPlainHttp } from '../base/http/plain_http.ts';
import type { Logger } from '../base/logger.ts';
import { TrustedProxies, type ProxySettings } from '../base/http/proxy/trusted_proxies.ts';
import { serverNameOptions, type CertificateFor } from '../base/http/server_names.ts';
import { ConnectionSpread, type PortSharer } from '../base/threads/connection_spread.ts';
import { setMaxListeners } from 'node:events';
import { createServer as createHttpServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createHttpsServer, type Server as HttpsServer } from 'node:https';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { getRequestListener, type HttpBindings } from '@hono/node-server';
import type { S3App } from './app.ts';
import { errorElement } from './error_reply.ts';
import { errorTable, S3Error } from './errors.ts';
import type { S3Env } from './exchange.ts';
import { xmlDeclaration } from './xml/write.ts';
import { tlsPolicy } from './http/tls_policy.ts';

/** Certificate chain and private key of a server, both in PEM format. */
export interface TlsIdentity {
  readonly cert: string | Buffer;
  readonly key: string | Buffer;
}

interface ServeS3Options {
  readonly app: S3App;
  readonly host: string;
  /** 0 chooses any free port. */
  readonly port: number;
  /** Given if other threads listen on the same port. */
  readonly sharer?: PortSharer | undefined;
  /** Certificate and private key for HTTPS. Absent: plain HTTP. */
  readonly tls?: TlsIdentity | undefined;
  /** Chooses other certificates by the name that a client asks for. */
  readonly certificateFor?: CertificateFor | undefined;
  /** Proxies that may name their clients. Default: none. */
  readonly proxy?: ProxySettings | undefined;
  readonly logger: Pick<Logger, 'info' | 'warn' | 'error'>;
  readonly limits?: Partial<ServerLimits>;
}

export interface ServerLimits {
  /**
   * Maximum number of open connections, of which one client may have three quarters. Further ones are closed at once.
   */
  readonly maxConnections: number;
  /**
   * Maximum milliseconds for a PROXY header, for the TLS handshake, and again for each request's headers. For a
   * connection's first request, that time begins at the end of the handshake; for later ones, at the request's first byte.
   */
  readonly headersTimeoutMs: number;
  /** Milliseconds after which a connection without a request is closed. */
  readonly keepAliveTimeoutMs: number;
  /**
   * Milliseconds after which a connection without any traffic is closed. This is the last resort after the app's body
   * timeouts.
   */
  readonly socketIdleMs: number;
  /** Maximum size of all headers of one request. */
  readonly maxHeaderBytes: number;
  /** Bytes of a body that are buffered before the handler reads them. */
  readonly bodyBufferBytes: number;
}

const defaultServerLimits: ServerLimits = {
  maxConnections: 4096,
  headersTimeoutMs: 20_000,
  keepAliveTimeoutMs: 65_000,
  socketIdleMs: 330_000,
  maxHeaderBytes: 16 * 1024,
  bodyBufferBytes: 256 * 1024,
};

export interface S3Server {
  readonly port: number;
  /** Serves a connection that another thread has passed on. */
  adopt(socket: Socket): void;
  /** Asks the clients that this thread has beyond its share to connect again, each with its next answer. */
  rebalance(): void;
  /**
   * Ends every connection with its next answer, but goes on serving. A client can't tell that an idle connection is being
   * closed, so a request that it sends at that moment fails. Call this some time before `close`.
   */
  dismissClients(): void;
  /**
   * Accepts no more connections, waits up to `graceMs` milliseconds for requests in progress, then closes the remaining
   * connections.
   */
  close(graceMs: number): Promise<void>;
  /** Uses this certificate for new connections. Throws if it is invalid, and then keeps the old one. */
  reloadCertificates(tls: TlsIdentity): void;
}

/** Protocols that TLS clients may choose. Health checks of load balancers may offer only HTTP/1.0. */
export const tlsProtocols = ['http/1.1', 'http/1.0'];
/** Interval at which idle connections are closed while the server stops. */
const idleCheckMs = 100;
/** Time that a client has to read the answer to a rejected request before its connection is closed. */
const lingerMs = 2000;

/** The app reads a request from `incoming`. If Hono saw a HEAD, it would make a Response that nobody sends. */
const placeholder = new Request('http://localhost/');

/** Serves the app over HTTP/1.1, with or without TLS. Resolves when the server listens. */
export async function serveS3(options: ServeS3Options): Promise<S3Server> {
  const limits = { ...defaultServerLimits, ...options.limits };
  if ((await enableDirectReads()) === 'failed')
    options.logger.warn(
      { node: process.version },
      'large uploads take more CPU time, because reading them directly fails its self-test on this Node.js',
    );
  const proxies = TrustedProxies.of(options.proxy, {
    timeoutMs: limits.headersTimeoutMs,
    logger: options.logger,
  });
  const stopping = new AbortController();
  setMaxListeners(0, stopping.signal);
  let isDismissing = false;
  const waiting = new WeakSet<IncomingMessage>();
  const targets = new WeakMap<IncomingMessage, string>();
  const listener = getRequestListener(
    (_request, env) => {
      const { incoming, outgoing } = env as HttpBindings;
      const bindings: S3Env['Bindings'] = {
        incoming,
        outgoing,
        target: targets.get(incoming) ?? '/',
        expectsContinue: waiting.has(incoming),
        draining: () => isDismissing || stopping.signal.aborted || spread?.sheds() === true,
        stopping: stopping.signal,
      };
      return options.app.fetch(placeholder, bindings);
    },
    {
      hostname: 'localhost',
      overrideGlobalObjects: false,
      // The app itself reads or leaves the rest of a body, because it knows whether the client waits for
      // `100 Continue`.
      autoCleanupIncoming: false,
      errorHandler: badRequest,
    },
  );

  const onRequest = limitCalls((incoming, outgoing) => {
    // A URL object would resolve dots and normalize the path, but a key must arrive as it was sent. So the app gets the
    // original target separately.
    targets.set(incoming, incoming.url ?? '/');
    incoming.url = '/';
    proxies?.identify(incoming);
    void listener(incoming, outgoing);
  });

  const serverOptions = {
    maxHeaderSize: limits.maxHeaderBytes,
    headersTimeout: limits.headersTimeoutMs,
    // Bodies may take long; the app enforces a minimum speed instead.
    requestTimeout: 0,
    keepAliveTimeout: limits.keepAliveTimeoutMs,
    connectionsCheckingInterval: Math.min(5_000, Math.max(50, limits.headersTimeoutMs / 4)),
    highWaterMark: limits.bodyBufferBytes,
    noDelay: true,
  };
  const { tls } = options;
  const server =
    tls === undefined
      ? createHttpServer(serverOptions, onRequest)
      : createHttpsServer(
          {
            ...serverOptions,
            ...tls,
            ...serverNameOptions(options.certificateFor),
            ...tlsPolicy(),
            ALPNProtocols: tlsProtocols,
            handshakeTimeout: limits.headersTimeoutMs,
          },
          onRequest,
        );
  answerHalfClosed(server);
  explainPlainHttp(server);
  const connections = limitConnections(server, {
    max: limits.maxConnections,
    proxies,
    onRefused: () =>
      options.logger.warn(
        { maxConnections: limits.maxConnections },
        'connection refused: too many open connections, or too many of one client',
      ),
  });
  proxies?.attach(server);
  const spread = options.sharer && new ConnectionSpread(server, options.sharer);
  server.timeout = limits.socketIdleMs;
  server.on('checkContinue', (incoming: IncomingMessage, outgoing: ServerResponse) => {
    waiting.add(incoming);
    onRequest(incoming, outgoing);
  });
  // Like S3, ignores expectations other than `100-continue`.
  server.on('checkExpectation', onRequest);
  // A failed handshake is a client error too, but an answer would wait for the end of that handshake for ever.
  server.prependListener('tlsClientError', (_error, socket: Duplex) => socket.destroy());
  server.on('clientError', (error, socket) => answerRejected(error, { socket, limits }));

  const port = await listenOn(server, {
    port: options.port,
    host: options.host,
    reusePort: spread !== undefined,
  });
  server.on('error', (error) => options.logger.error({ err: error }, 'S3 server failed'));

  return {
    port,
    adopt: (socket) => spread?.adopt(socket),
    rebalance: () => spread?.rebalance(),
    dismissClients: () => void (isDismissing = true),
    async close(graceMs) {
      stopping.abort();
      const closed = new Promise<void>((resolve) => {
        server.close(() => {
          resolve();
        });
      });
      proxies?.closeWaiting();
      // Clients keep their connections after an answer. Close each one as soon as it is idle.
      const idle = setInterval(() => server.closeIdleConnections(), idleCheckMs);
      server.closeIdleConnections();
      const timer = setTimeout(() => connections.destroyAll(), graceMs);
      await Promise.all([closed, spread?.close()]);
      clearTimeout(timer);
      clearInterval(idle);
    },
    reloadCertificates(identity) {
      if (!isHttps(server)) throw new Error('This server has no certificates: it speaks plain HTTP.');
      server.setSecureContext({ ...identity, ...tlsPolicy() });
    },
  };
}

function isHttps(server: object): server is HttpsServer {
  return 'setSecureContext' in server;
}

function malformedRequest(): S3Error {
  return new S3Error('InvalidRequest', 'The request could not be understood.');
}

function bodyOf(error: S3Error): string {
  return xmlDeclaration + errorElement(error, { resource: '', requestId: '' });
}

function refusalOf(code: string | undefined, limits: ServerLimits): S3Error {
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') return new S3Error('RequestTimeout');
  if (code !== 'HPE_HEADER_OVERFLOW') return malformedRequest();
  const maxBytes = limits.maxHeaderBytes;
  return new S3Error(
    'RequestHeaderSectionTooLarge',
    `Your request headers and URL can have at most ${maxBytes} bytes.`,
    { MaxSizeAllowed: String(maxBytes) },
  );
}

/** Answers a request without a usable Host header, which never reaches the app. */
function badRequest(): Response {
  return new Response(bodyOf(malformedRequest()), {
    status: errorTable.InvalidRequest.status,
    headers: { 'content-type': 'application/xml', connection: 'close', server: 's3d' },
  });
}

/**
 * Answers a request that node:http rejected, then closes the connection. Either the data isn't HTTP, the headers are
 * too large, or the request didn't arrive in time. In the last case the error is RequestTimeout, after which clients
 * retry.
 */
function answerRejected(
  error: NodeJS.ErrnoException,
  to: {
    readonly socket: Duplex;
    readonly limits: ServerLimits;
  },
): void {
  const { socket, limits } = to;
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy();
    return;
  }
  const status =
    error.code === 'HPE_HEADER_OVERFLOW' ? '431 Request Header Fields Too Large' : '400 Bad Request';
  const body = bodyOf(refusalOf(error.code, limits));
  const refusal =
    `HTTP/1.1 ${status}\r\nContent-Type: application/xml\r\nContent-Length: ${Buffer.byteLength(body)}\r\n` +
    `Connection: close\r\nServer: s3d\r\n\r\n${body}`;
  // In the middle of an earlier answer, the client would take the refusal for content.
  socket.end(isAnswering(socket) ? '' : refusal);
  // That closes only our half of the connection, and the client may never close its own.
  const timer = setTimeout(() => socket.destroy(), lingerMs);
  socket.once('close', () => clearTimeout(timer));
}
