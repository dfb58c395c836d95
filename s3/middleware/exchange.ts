import type { MiddlewareHandler } from 'hono';
import { randomBytes } from '../../base/bytes/random_bytes.ts';
import { isFromForeignPage } from '../../base/http/foreign_pages.ts';
import { arePrivate, isPrivateRequest } from '../../base/http/private_clients.ts';
import { addressesInHeaders, claimedAddresses } from '../../base/http/proxy/claimed_addresses.ts';
import { requestClient } from '../../base/http/request_client.ts';
import type { Exchange, S3Env, Services } from '../exchange.ts';
import { IncomingClientBody, WebClientBody } from '../http/client_body.ts';
import { RequestHeaders } from '../http/headers.ts';
import { splitTarget } from '../http/target.ts';
import type { TransferMemory } from '../transfer_memory.ts';
import { observationOf } from './observation.ts';
import { logRequest } from './request_log.ts';

interface ExchangeOptions {
  readonly services: Services;
  readonly transferMemory?: TransferMemory | undefined;
  readonly corsOrigins?: readonly string[] | undefined;
  /** Returns a new `x-amz-request-id`; default: 16 random characters. */
  readonly requestId?: (() => string) | undefined;
}

/**
 * The outermost middleware. Gives the request an id and reads it from node:http or, for calls in process, from a fetch
 * request. Logs and counts the request when its answer has been sent.
 */
export function beginExchange(options: ExchangeOptions): MiddlewareHandler<S3Env> {
  const { services, corsOrigins } = options;
  const requestId = options.requestId ?? randomId;
  return async function exchange(c, next) {
    const begun = performance.now();
    const { incoming, outgoing, translated } = c.env;
    const common = {
      requestId: requestId(),
      startedMs: begun,
      status: 0,
      sentBytes: 0,
      access: {},
      broken: false,
      onSettled: [],
      expectsContinue: c.env.expectsContinue === true,
    };
    let exchange: Exchange;
    if (incoming === undefined || outgoing === undefined) {
      const url = c.req.raw.url;
      const fields = (): Record<string, string> => Object.fromEntries(c.req.raw.headers);
      exchange = {
        ...common,
        method: c.req.raw.method,
        target: splitTarget(c.env.target ?? url),
        remoteAddress: c.env.client?.address,
        claimedAddresses: () => c.env.client?.claimedAddresses ?? addressesInHeaders(fields()),
        isPrivate: () =>
          arePrivate([c.env.client?.address, ...(c.env.client?.claimedAddresses ?? [])], fields()) &&
          !isFromForeignPage(fields(), corsOrigins),
        scheme: c.env.client?.scheme ?? (url.startsWith('https:') ? 'https' : 'http'),
        tls: c.env.client?.tls,
        headers: RequestHeaders.fromWeb(c.req.raw.headers),
        body: new WebClientBody(c.req.raw),
        signal: c.env.signal ?? c.req.raw.signal,
      };
    } else {
      const client = requestClient(incoming);
      const vanished = new AbortController();
      outgoing.once('close', () => {
        if (!outgoing.writableFinished) vanished.abort();
      });
      exchange = {
        ...common,
        method: translated?.method ?? incoming.method ?? 'GET',
        target: splitTarget(c.env.target ?? incoming.url ?? '/'),
        remoteAddress: client.address,
        claimedAddresses: () => claimedAddresses(incoming),
        // The console signs only for its own page, whose names this app doesn't know.
        isPrivate: () =>
          isPrivateRequest(incoming) &&
          (c.env.isSignedHere === true || !isFromForeignPage(incoming.headers, corsOrigins)),
        scheme: client.scheme,
        tls: client.tls,
        headers: translated?.headers ?? RequestHeaders.fromRaw(incoming.rawHeaders),
        body: new IncomingClientBody(
          { incoming, outgoing },
          {
            expectsContinue: common.expectsContinue,
            pace: services.limits.pace,
            memory: options.transferMemory,
          },
        ),
        signal: vanished.signal,
      };
    }
    c.set('exchange', exchange);
    services.metrics?.requestStarted();
    exchange.onSettled.push(() => report(exchange, services));
    await (services.watcher?.watch(exchange, next) ?? next());
  };
}

function randomId(): string {
  return randomBytes(8).toString('hex').toUpperCase();
}

/** Counts and logs a finished request. */
function report(exchange: Exchange, services: Services): void {
  const durationMs = performance.now() - exchange.startedMs;
  services.metrics?.requestFinished(observationOf(exchange, durationMs));
  services.accessLog?.note(exchange, durationMs);
  logRequest(exchange, services);
}
