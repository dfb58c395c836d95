import type { IncomingMessage } from 'node:http';
import type { MiddlewareHandler } from 'hono';
import { isFromForeignPage, pageOrigin } from '../../base/http/foreign_pages.ts';
import { isPrivateRequest } from '../../base/http/private_clients.ts';

const reading: ReadonlySet<string> = new Set(['GET', 'HEAD']);

/**
 * Prevents cross-site request forgery: a browser adds its saved Basic credentials even to requests of a page from
 * another origin. Such requests are refused if they change something. Browsers mark them in `Sec-Fetch-Site`, which no
 * page can forge. Browsers without this header send `Origin`, which must then be the origin of this listener. Clients
 * other than browsers send neither.
 * @param hosts further names of the listener, as HOST or HOST:PORT
 */
export function fromOwnPages(hosts: readonly string[] = []): MiddlewareHandler {
  return async (c, next) => {
    if (!reading.has(c.req.method)) {
      const site = c.req.header('sec-fetch-site');
      const origin = c.req.header('origin');
      const isOwn =
        site === undefined
          ? origin === undefined || isOwnOrigin(origin, [c.req.header('host') ?? '', ...hosts])
          : site === 'same-origin' || site === 'none';
      if (!isOwn) {
        return c.json(
          { error: 'AccessDenied', message: 'the request comes from a page of another origin' },
          403,
        );
      }
    }
    return next();
  };
}

/** An origin is `null` for sandboxed pages and files, which are never ours. */
export function isOwnOrigin(origin: string, hosts: readonly string[]): boolean {
  if (!URL.canParse(origin)) return false;
  const { protocol, host } = new URL(origin);
  // The URL leaves out a port that is the default of the protocol.
  return hosts.some((own) => URL.parse(`${protocol}//${own}`)?.host === host);
}

/** Returns whether a request to the admin listener may use a well-known password. */
export function isPrivateCall(request: IncomingMessage, hosts: readonly string[] = []): boolean {
  const { headers } = request;
  return (
    isPrivateRequest(request) &&
    (isOwnOrigin(pageOrigin(headers) ?? '', hosts) || !isFromForeignPage(headers))
  );
}
