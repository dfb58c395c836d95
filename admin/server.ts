import { createServer as createHttp, type RequestListener } from 'node:http';
import { createServer as createHttps } from 'node:https';
import { getRequestListener } from '@hono/node-server';
import { limitCalls, limitConnections } from '../base/http/connection_limits.ts';
import { answerHalfClosed } from '../base/runtime/socket_fields.ts';
import { listenOn } from '../base/http/listen.ts';
import { explainPlainHttp } from '../base/http/plain_http.ts';
import { TrustedProxies, type ProxySettings } from '../base/http/proxy/trusted_proxies.ts';
import { serverNameOptions, type CertificateFor } from '../base/http/server_names.ts';
import { tlsProtocols, type TlsIdentity } from '../s3/server.ts';
import { createAdminApp } from './app.ts';
import { claimsSession } from './http/session_proof.ts';
import type { AdminOptions } from './options.ts';
import { hasTraceTicket } from './diagnostics/trace_tickets.ts';

const maxConnections = 1024;

export interface AdminServer {
  readonly port: number;
  reloadCertificates(identity: TlsIdentity): void;
  close(): Promise<void>;
}

interface Listening {
  readonly host: string;
  readonly port: number;
  readonly identity: TlsIdentity | undefined;
  /** Chooses other certificates by the name that a client asks for. */
  readonly certificateFor?: CertificateFor | undefined;
  readonly proxy?: ProxySettings | undefined;
}

/** Opens a second listener, which takes only what another gateway passes on: reads with a session of the console, or a trace's ticket. */
type ServeRelay = (place: { host: string; port: number; identity: TlsIdentity }) => Promise<AdminServer>;

/** Starts the admin listener. Without a certificate in `identity` (`tls = false`), it uses plain HTTP. */
export async function serveAdmin(
  options: AdminOptions & Listening,
): Promise<AdminServer & { readonly serveRelay: ServeRelay }> {
  const app = createAdminApp(options);
  // By default the library replaces the global Response. The S3 listener would then no longer recognize its own
  // responses.
  const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false });
  const relayed: RequestListener = (request, response) => {
    if (
      request.method === 'GET' &&
      request.url?.startsWith('/diagnostics/') === true &&
      (claimsSession(request) || hasTraceTicket(request, options))
    )
      void listener(request, response);
    else response.writeHead(403).end('this port is only for the other gateways\n');
  };
  return {
    ...(await listen((request, response) => void listener(request, response), options)),
    serveRelay: (place) => listen(relayed, { ...place, logger: options.logger }),
  };
}

async function listen(
  listener: RequestListener,
  options: Listening & Pick<AdminOptions, 'logger'>,
): Promise<AdminServer> {
  const { identity } = options;
  const limits = { requestTimeout: 300_000, headersTimeout: 10_000, keepAliveTimeout: 30_000 };
  const proxies = TrustedProxies.of(options.proxy, {
    timeoutMs: limits.headersTimeout,
    logger: options.logger,
  });
  const handler = limitCalls((request, response) => {
    // Load balancers check the health by HTTP/1.0, which has no Host header.
    request.headers.host ??= 'localhost';
    proxies?.identify(request);
    listener(request, response);
  });
  const secure =
    identity === undefined
      ? undefined
      : createHttps(
          {
            ...limits,
            ...identity,
            ...serverNameOptions(options.certificateFor),
            minVersion: 'TLSv1.2',
            ALPNProtocols: tlsProtocols,
            handshakeTimeout: limits.headersTimeout,
          },
          handler,
        );
  const server = secure ?? createHttp(limits, handler);
  answerHalfClosed(server);
  explainPlainHttp(server);
  const connections = limitConnections(server, {
    max: maxConnections,
    proxies,
    onRefused: () =>
      options.logger.warn({ maxConnections }, 'the admin listener refused a connection: too many are open'),
  });
  proxies?.attach(server);
  await listenOn(server, { port: options.port, host: options.host });
  server.on('error', (error) => options.logger.error({ err: error }, 'the admin listener failed'));
  return {
    port: options.port,
    reloadCertificates: (next) => secure?.setSecureContext({ cert: next.cert, key: next.key }),
    close: async () => {
      const closed = new Promise<void>((resolve) => server.close(() => resolve()));
      proxies?.closeWaiting();
      connections.destroyAll();
      await closed;
    },
  };
}
