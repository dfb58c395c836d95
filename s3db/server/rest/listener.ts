import { getRequestListener } from '@hono/node-server';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { limitCalls, limitConnections, type OpenConnections } from '../../../base/http/connection_limits.ts';
import { answerHalfClosed } from '../../../base/runtime/socket_fields.ts';
import { listenOn } from '../../../base/http/listen.ts';
import { explainPlainHttp } from '../../../base/http/plain_http.ts';
import { listenAny } from '../../../transport/listen_any.ts';
import { databaseApp, type AppOptions } from './app.ts';

interface ListenerOptions extends AppOptions {
  readonly host: string;
  /** IP address to listen on instead of `host`. */
  readonly bind?: string | undefined;
  /** Port to listen on; 0 selects a free one. */
  readonly port: number;
  /** Certificate and key in PEM format. */
  readonly tls: { readonly cert: string | Buffer; readonly key: string | Buffer };
}

/** The HTTPS listener of the REST service. */
export interface RestListener {
  readonly host: string;
  readonly port: number;
  /** Uses another certificate for new connections. */
  reloadCertificates(tls: ListenerOptions['tls']): void;
  /** Stops accepting connections. Closes idle connections at once and the others after a short delay. */
  close(): Promise<void>;
}

const headersTimeoutMs = 10_000;
const keepAliveTimeoutMs = 65_000;
const closeGraceMs = 2000;
const maxConnections = 4096;

/**
 * Starts the REST service. Resolves once the port is bound.
 * @throws ListenError
 */
export async function listenRest(options: ListenerOptions): Promise<RestListener> {
  const app = databaseApp(options);
  const { cert, key } = options.tls;
  const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false });
  const server = createServer(
    {
      cert,
      key,
      minVersion: 'TLSv1.3',
      handshakeTimeout: headersTimeoutMs,
      headersTimeout: headersTimeoutMs,
      keepAliveTimeout: keepAliveTimeoutMs,
      noDelay: true,
    },
    limitCalls((incoming, outgoing) => void listener(incoming, outgoing)),
  );
  answerHalfClosed(server);
  explainPlainHttp(server);
  const connections = limitConnections(server, {
    max: maxConnections,
    onRefused: () =>
      options.logger.warn({ maxConnections }, 'the REST listener refused a connection: too many are open'),
  });
  await listenAny(options, (host) => listenOn(server, { port: options.port, host }));
  server.on('error', (error) => options.logger.error({ error: error.message }, 'the REST listener failed'));
  return {
    host: options.host,
    port: (server.address() as AddressInfo).port,
    reloadCertificates: (tls) => server.setSecureContext({ ...tls, minVersion: 'TLSv1.3' }),
    close: () => closeServer(server, connections),
  };
}

async function closeServer(server: Server, connections: OpenConnections): Promise<void> {
  const closed = new Promise<void>((resolve) => server.close(() => resolve()));
  server.closeIdleConnections();
  const timer = setTimeout(() => connections.destroyAll(), closeGraceMs);
  await closed;
  clearTimeout(timer);
}
